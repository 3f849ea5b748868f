// The tab of the Connections page that lists the members of producer and consumer groups.

import { excerpt, verbatim } from "../components/excerpt";
import { pagedTable } from "../components/paged-table";
import { badge, link, mono } from "../components/values";
import type { RowOf } from "../lib/api";
import { type Child, h } from "../lib/dom";
import type { Page } from "../lib/router";
import { path } from "../lib/url";
import { t } from "./clients.texts";

const REFRESH_MS = 10_000;

interface Client extends RowOf<"client list", "clients", "group" | "clientId"> {
  kind: "producer" | "consumer";
}

export function clientsTab(page: Page): Child {
  const kind = (row: Client) => badge(t[row.kind], row.kind === "consumer" ? "info" : "neutral");
  const group = (row: Client) =>
    row.kind === "consumer"
      ? link(path`/groups/${row.group}`, excerpt(row.group))
      : excerpt(row.group);
  // Brokers write a producer's address after a slash, as Java does, and an unknown port as 0.
  const address = (row: Client) => mono(row.clientAddr?.replace(/^\/|:0$/g, ""));
  const list = pagedTable<Client>(page, {
    label: t.title,
    path: "/clients",
    field: "clients",
    prefix: "clients.",
    query: () => ({ noInternal: true }),
    everyMs: REFRESH_MS,
    columns: [
      { label: t.id, key: "clientId", cell: (row) => verbatim(row.clientId, "code") },
      { label: t.kind, key: "kind", cell: kind },
      { label: t.group, key: "group", cell: group },
      { label: t.address, key: "clientAddr", optional: true, cell: address },
      { label: t.language, key: "language", optional: true },
      { label: t.version, key: "version", optional: true },
    ],
    empty: { icon: "client", title: t.empty, hint: t.emptyHint },
  });
  return [h("p", { class: "hint" }, t.description), list.element];
}
