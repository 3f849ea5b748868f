// The open remoting and gRPC connections, and closing one.

import { button, linkButton } from "../components/button";
import { excerpt } from "../components/excerpt";
import { confirmDialog } from "../components/form";
import { pageHeader } from "../components/layout";
import { notice } from "../components/notice";
import { pagedTable } from "../components/paged-table";
import { tabs } from "../components/tabs";
import { toast } from "../components/toast";
import { age, badge, byteRate, rate, unknown } from "../components/values";
import { type Answer, api, type Result, type RowOf } from "../lib/api";
import { common } from "../lib/common.texts";
import { type Child, h, replace } from "../lib/dom";
import { formatNumber } from "../lib/format";
import { may } from "../lib/rights";
import type { Page } from "../lib/router";
import { ifWritable, session } from "../lib/session";
import { path } from "../lib/url";
import { clientsTab } from "./clients";
import { t as clientTexts } from "./clients.texts";
import { t } from "./connections.texts";

const REFRESH_MS = 5000;

type Connection = RowOf<"connection list", "connections">;

function note(...content: Child[]): HTMLElement {
  return h("div", { class: "hint" }, content);
}

function clientCell({ address, clientId, shared }: Connection): Child {
  return [
    h("code", { class: "nowrap" }, address),
    shared && [" ", badge(t.shared, "info")],
    clientId && note(excerpt(clientId)),
  ];
}

function serverCell({ server, protocol, relayed }: Connection): Child {
  const name = protocol === "grpc" ? "gRPC" : "Remoting";
  return [excerpt(server), note(name, relayed && ` · ${t.relayed}`)];
}

function tlsCell({ tls, certificateName }: Connection): Child {
  if (tls === null) return unknown();
  return [
    tls ? badge(t.encrypted, "ok") : badge(t.plaintext),
    certificateName && note(excerpt(certificateName)),
  ];
}

function confirmClose({ id, address, shared, relayed }: Connection, onClosed: () => void): void {
  confirmDialog({
    title: t.disconnectOf(address),
    message: shared ? t.sharedText : [t.disconnectText, relayed && t.relayedText],
    confirmLabel: t.disconnect,
    ...(shared && { typeName: address }),
    async action() {
      toast(t.closed(address), await api.delete(path`/connections/${id}`, { query: { shared } }));
      onClosed();
    },
  });
}

function closeButton(row: Connection, onClosed: () => void): Child {
  const isOwn = row.user === session.username && !row.shared;
  if (!isOwn && !may("Update", "Cluster")) return null;
  const look = { small: true, name: t.disconnectOf(row.address) };
  return ifWritable(button(t.disconnect, () => confirmClose(row, onClosed), look));
}

function connectionsTab(page: Page): Child {
  const figure = { numeric: true, optional: true };
  const more = h("div", { hidden: true });
  const list = pagedTable<Connection>(page, {
    label: t.title,
    path: "/connections",
    field: "connections",
    everyMs: REFRESH_MS,
    // The servers search too, because each lists only so many.
    query: () => ({ search: page.query("q") }),
    onAnswer(_, { omitted }: Answer & Pick<Result<"connection list">, "omitted">) {
      more.hidden = !omitted;
      replace(more, omitted ? notice("info", t.omitted(formatNumber(omitted))) : null);
    },
    columns: [
      { label: t.client, key: "address", cell: clientCell },
      { label: t.user, key: "user", cell: (row) => excerpt(row.user) },
      { label: t.server, key: "server", optional: true, cell: serverCell },
      { label: t.encrypted, key: "tls", optional: true, cell: tlsCell },
      { label: t.requests, key: "requestRate", ...figure, cell: (row) => rate(row.requestRate) },
      { label: t.fromClient, key: "inRate", ...figure, cell: (row) => byteRate(row.inRate) },
      { label: t.toClient, key: "outRate", ...figure, cell: (row) => byteRate(row.outRate) },
      {
        label: t.opened,
        key: "openedTimestamp",
        ...figure,
        cell: (row) => age(row.openedTimestamp),
      },
      {
        label: common.actions,
        actions: true,
        cell: (row): Child => closeButton(row, list.refresh),
      },
    ],
    empty: { icon: "plug", title: t.empty, hint: t.emptyHint },
  });
  return [more, list.element];
}

export function connectionsPage(page: Page): void {
  const description = may("Get", "Cluster") ? t.description : t.ownOnly;
  const actions = linkButton(t.mqtt, "/mqtt", { icon: "signal" });
  page.root.append(
    pageHeader(page, { title: t.title, description, actions }),
    tabs(page, t.title, [
      { id: "connections", label: t.title, render: connectionsTab },
      { id: "clients", label: clientTexts.title, render: clientsTab },
    ]),
  );
}

/** The address that the list of clients had as a page of its own. */
export function clientsPage(page: Page): void {
  page.setQuery({ tab: "clients" });
  connectionsPage(page);
}
