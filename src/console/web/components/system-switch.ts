// The check box that adds the system's own topics or groups to a list. Its state is in the URL.

import type { Page } from "../lib/router";
import type { Query } from "../lib/url";
import { checkField } from "./fields";

export function systemSwitch(page: Page, label: string, refresh: () => void) {
  const isOn = () => page.query("all") === "true";
  function onchange({ target }: Event): void {
    page.setQuery({ all: (target as HTMLInputElement).checked ? "true" : null, page: null });
    refresh();
  }
  return {
    toolbar: checkField({ name: "all", label, checked: isOn(), attributes: { onchange } }),
    query: (): Query => ({ all: isOn() || null }),
  };
}
