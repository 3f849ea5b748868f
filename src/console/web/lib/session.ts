// The logged-in user. The brokers decide on rights; pages only hide what would be refused.

import { api } from "./api";
import type { Child } from "./dom";

interface Session {
  /** Null while no broker has said whether it demands a login. */
  authentication: boolean | null;
  username: string | null;
  userType: "Super" | "Normal" | null;
  readOnly: boolean;
  /** The user's ACL applies; see rights.ts. */
  restricted: boolean;
  version: string;
  namesrv: string;
}

/** Set before the first page is shown. Logging in or out loads the document again. */
export let session: Session;

export async function loadSession(): Promise<void> {
  session = await api.get<Session>("/session");
}

export function needsLogin(): boolean {
  return session.authentication === true && session.username === null;
}

/** Returns the controls, or nothing for a read-only user. */
export function ifWritable(...controls: Child[]): Child {
  return session.readOnly ? null : controls;
}
