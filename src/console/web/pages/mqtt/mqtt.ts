// What the MQTT pages share.

import { button } from "../../components/button";
import { printable } from "../../components/excerpt";
import { checkField } from "../../components/fields";
import { confirmDialog } from "../../components/form";
import { pendingLosses } from "../../components/losses";
import { type Column, table } from "../../components/table";
import { toast } from "../../components/toast";
import { badge } from "../../components/values";
import { api, type Result, type RowOf } from "../../lib/api";
import { type Child, h, replace } from "../../lib/dom";
import { ifAllowed } from "../../lib/rights";
import type { Page } from "../../lib/router";
import { withQuery } from "../../lib/url";
import { t } from "./texts";

export const REFRESH_MS = 5_000;
const QUOTED_ID_LENGTH = 64;

export type Session = RowOf<"mqtt sessions", "sessions">;
export type Drop = RowOf<"mqtt status", "drops">;

/** The session broker that the URL selects, which matters only if there are several. */
export function whereOf(page: Page): { brokerAddr?: string } {
  const brokerAddr = page.query("brokerAddr");
  return brokerAddr ? { brokerAddr } : {};
}

export function sessionUrl(page: Page, clientId: string, topic?: string): string {
  return withQuery("/mqtt/session", { clientId, topic, ...whereOf(page) });
}

/** Translates a name from the API. One that a later version adds is shown as it is. */
export function named(prefix: "drop" | "limit" | "wait" | "state", name: string): string {
  const found: unknown = Object.entries(t).find(([key]) => key === `${prefix}_${name}`)?.[1];
  return typeof found === "string" ? found : name;
}

export function connectionBadge({ connected }: Session): HTMLElement {
  return connected ? badge(t.connected, "ok") : badge(t.offline);
}

export function dropsTable(rows: readonly Drop[]): HTMLElement {
  const columns: Column<Drop>[] = [
    { label: t.reason, cell: ({ reason }) => named("drop", reason) },
    { label: t.messages, key: "count", numeric: true },
  ];
  return table({ label: t.drops, columns, rows });
}

/** What discarding the session takes away; for a connected client, once the user chooses that. */
function discardFields(page: Page, { clientId, connected }: Session): Child {
  const body = { clientId, discard: true, dryRun: true, ...whereOf(page) };
  const count = () => pendingLosses(api.post<Result<"mqtt kick">>("/mqtt/kick", { body }));
  if (!connected) return count();
  const choice = checkField({ name: "discard", label: t.alsoDiscard, hint: t.discardHint });
  const losses = h("div", null);
  choice.addEventListener("change", () =>
    replace(losses, choice.querySelector(":checked") && count()),
  );
  return [choice, losses];
}

/** Disconnects a client. Of a session without a connection, it only offers to discard it. */
export function kickButton(page: Page, session: Session, done: () => void, small = false): Child {
  const { clientId, connected } = session;
  const shown = printable(clientId.slice(0, QUOTED_ID_LENGTH));
  const label = connected ? t.kick : t.discard;
  const open = () =>
    confirmDialog({
      title: connected ? t.kickTitle : t.discardTitle,
      message: (connected ? t.kickEffect : t.discardEffect)(shown),
      confirmLabel: label,
      fields: discardFields(page, session),
      async action(values) {
        const discard = !connected || values.checked("discard");
        const body = { clientId, discard, ...whereOf(page) };
        const answer = await api.post<Result<"mqtt kick">>("/mqtt/kick", { body });
        const kicked = answer.wasConnected ? t.kicked : t.wasOffline;
        toast((discard ? t.discarded : kicked)(shown), answer);
        done();
      },
    });
  const icon = connected ? "logout" : "trash";
  return ifAllowed(
    ["Update", "Cluster"],
    button(label, open, { icon, small, name: `${label} ${shown}` }),
  );
}
