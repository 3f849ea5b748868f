// MQTT: the session broker's totals, and tabs with its lists and limits.

import { button } from "../../components/button";
import { textField } from "../../components/fields";
import { formDialog } from "../../components/form";
import { card, pageHeader, row, showCommand, stack, stats } from "../../components/layout";
import { load } from "../../components/load";
import { emptyState, notice } from "../../components/notice";
import { prose } from "../../components/prose";
import { type Column, table } from "../../components/table";
import { tabs } from "../../components/tabs";
import { bytes, link, mono, number, percent, text } from "../../components/values";
import { type Answer, api, type Result, type RowOf } from "../../lib/api";
import { common } from "../../lib/common.texts";
import { type Child, replace } from "../../lib/dom";
import { navigate, type Page } from "../../lib/router";
import { withQuery } from "../../lib/url";
import { clientsList, retainedList, sessionsList } from "./lists";
import { dropsTable, named, REFRESH_MS, sessionUrl, whereOf } from "./mqtt";
import { t } from "./texts";

type Limit = RowOf<"mqtt status", "limits">;
type Broker = RowOf<"mqtt status", "brokers">;

/** The figures are there only while the state is "running". */
type Status = Result<"mqtt status">;

const limitColumns: Column<Limit>[] = [
  { label: t.limit, cell: ({ limit }) => named("limit", limit) },
  {
    label: t.used,
    numeric: true,
    cell: ({ usedPercent }) => (usedPercent === null ? text("") : percent(usedPercent)),
  },
  { label: t.refused, key: "refused", numeric: true },
  { label: common.settings, optional: true, cell: ({ settings }) => mono(settings) },
];

function brokersCard({ brokers, state }: Status): HTMLElement {
  const name = (broker: Broker) => {
    const shown = broker.brokerName ?? broker.brokerAddr;
    const href = withQuery("/mqtt", { brokerAddr: broker.brokerAddr });
    return state === "several" && broker.state !== "unused" ? link(href, shown) : shown;
  };
  const columns: Column<Broker>[] = [
    { label: common.broker, cell: name },
    { label: t.state, cell: (broker) => named("state", broker.state) },
    { label: t.feed, numeric: true, optional: true, cell: (b) => bytes(b.feedBacklogBytes) },
    { label: t.outbox, key: "outboxBacklog", numeric: true, optional: true },
    { label: t.problem, cell: ({ problem }) => (problem ? prose(problem) : text("")) },
  ];
  return card({ title: t.masters }, table({ label: t.masters, columns, rows: brokers }));
}

function loadStatus(page: Page, secondary: boolean, render: (status: Status & Answer) => Child) {
  const fetch = (signal: AbortSignal) => api.get<Status>("/mqtt", { query: whereOf(page), signal });
  return load<Status>(page, { fetch, render, secondary, everyMs: REFRESH_MS }).element;
}

function limitsTab(page: Page): HTMLElement {
  return loadStatus(page, false, (status) => [
    card(
      { title: t.limits, description: t.sinceRecovery },
      table({ label: t.limits, columns: limitColumns, rows: status.limits ?? [] }),
    ),
    card({ title: t.drops, description: t.sinceRecovery }, dropsTable(status.drops ?? [])),
    brokersCard(status),
  ]);
}

function summary(status: Status): Child {
  if (status.state === "unused") {
    return card({}, emptyState({ icon: "signal", title: t.unused, hint: t.unusedHint }));
  }
  if (status.state !== "running") {
    const tone = ["failed", "unreachable"].includes(status.state) ? "error" : "info";
    const title = named("state", status.state);
    return [notice(tone, title, prose(status.message)), brokersCard(status)];
  }
  const drops = status.drops ?? [];
  const dropped = drops.length > 0 ? drops.reduce((sum, drop) => sum + drop.count, 0) : null;
  return stats([
    { label: t.clients, value: number(status.clients), note: t.on(status.sessionBroker ?? "") },
    { label: t.sessions, value: number(status.sessions) },
    { label: t.subscriptions, value: number(status.subscriptions) },
    { label: t.queued, value: number(status.queued) },
    { label: t.dropped, value: number(dropped), tone: dropped ? "warning" : "neutral" },
    { label: t.retained, value: number(status.retained), note: bytes(status.retainedBytes) },
  ]);
}

function openWhy(page: Page): void {
  formDialog({
    title: t.whyTitle,
    submitLabel: t.explain,
    fields: [
      textField({ name: "clientId", label: t.clientId, required: true }),
      textField({ name: "topic", label: t.mqttTopic, hint: t.topicHint }),
    ],
    submit: (values) =>
      navigate(sessionUrl(page, values.text("clientId") ?? "", values.text("topic"))),
  });
}

export function mqttPage(page: Page): void {
  const [actions, lists] = [row(), stack()];
  let running: AbortController | null = null;

  function showLists(isRunning: boolean): void {
    if (isRunning === (running !== null)) return;
    running?.abort();
    running = isRunning ? new AbortController() : null;
    replace(actions, running && button(common.why, () => openWhy(page), { icon: "help" }));
    replace(
      lists,
      running &&
        tabs({ ...page, signal: AbortSignal.any([page.signal, running.signal]) }, t.title, [
          { id: "clients", label: t.clients, render: clientsList },
          { id: "sessions", label: t.sessions, render: sessionsList },
          { id: "retained", label: t.retained, render: retainedList },
          { id: "limits", label: t.limits, render: limitsTab },
        ]),
    );
  }

  const status = loadStatus(page, true, (answer) => {
    showLists(answer.state === "running");
    if (!running) showCommand(page, answer.command);
    return summary(answer);
  });
  const header = pageHeader(page, { title: t.title, description: t.description, actions });
  page.root.append(header, status, lists);
}
