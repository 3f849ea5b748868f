// Every page and its URL.

import type { Route } from "./lib/router";

export const routes: readonly Route[] = [
];
