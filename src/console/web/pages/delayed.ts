// Delayed messages that are not yet due, one by one and counted by topic.

import { button } from "../components/button";
import { confirmDialog, form } from "../components/form";
import { card, pageHeader } from "../components/layout";
import { load } from "../components/load";
import { notice } from "../components/notice";
import { pagedTable } from "../components/paged-table";
import { suggestField } from "../components/suggest";
import { type Column, table, tableState } from "../components/table";
import { tabs } from "../components/tabs";
import { toast } from "../components/toast";
import { link, muted, time } from "../components/values";
import { api, type Result, type RowOf } from "../lib/api";
import { common } from "../lib/common.texts";
import { type Child, h } from "../lib/dom";
import { formatAge, formatNumber } from "../lib/format";
import { may } from "../lib/rights";
import type { Page } from "../lib/router";
import { session } from "../lib/session";
import { path, withQuery } from "../lib/url";
import { t } from "./delayed.texts";
import { expanderColumn, idLink, labelColumns, messageUrl, topicCell } from "./message/preview";
import { t as names } from "./message/texts";

const MAX_LISTED = 500;
const REVIVE_TOPIC_PREFIX = "rmq_sys_REVIVE_LOG_";
const EMPTY = { icon: "clock", title: t.empty, hint: t.emptyHint } as const;

interface Delayed extends RowOf<
  "timer show",
  "messages",
  "msgId" | "offsetId" | "topic" | "dueTimestamp" | "cancellable"
> {
  kind: "timer" | "level";
}

interface Listing extends Result<"timer show", "more"> {
  messages: Delayed[];
}

type Count = RowOf<"timer list", "timers">;

function cancelButton({ topic, msgId, offsetId }: Delayed, refresh: () => void): HTMLElement {
  const confirm = () =>
    confirmDialog({
      title: t.confirm,
      message: t.consequence(msgId, topic),
      confirmLabel: t.cancel,
      async action() {
        toast(t.cancelled, await api.delete(path`/timers/${topic}/${offsetId}`));
        refresh();
      },
    });
  const look = { small: true, icon: "close", name: `${t.cancel} ${msgId}` } as const;
  const control = button(t.cancel, confirm, look);
  control.classList.add("shrinking");
  return control;
}

function delayedColumns(page: Page, refresh: () => void): Column<Delayed>[] {
  const due = ({ dueTimestamp: ms }: Delayed) => [
    time(ms),
    h("p", { class: "hint nowrap" }, formatAge(ms)),
  ];
  const cancel = (row: Delayed) =>
    row.cancellable && may("Pub", "Topic", row.topic) && cancelButton(row, refresh);
  return [
    expanderColumn<Delayed>(page, (row) => [row.topic, row.msgId]),
    { label: names.id, cell: (row) => idLink(messageUrl(row.topic, row.msgId), row.msgId) },
    { label: common.topic, key: "topic", optional: true, cell: (row) => topicCell(row.topic) },
    { label: t.due, key: "dueTimestamp", cell: due },
    ...labelColumns,
    { label: t.kind, optional: true, cell: (row) => t[row.kind] },
    { label: common.actions, actions: true, cell: cancel },
  ];
}

function messagesTab(page: Page): Child {
  const state = tableState("dueTimestamp");
  const columns = delayedColumns(page, () => view.refresh());
  const render = ({ messages: rows, more }: Listing) => [
    more && notice("info", t.more(formatNumber(rows.length))),
    !session.readOnly && rows.some((row) => !row.cancellable) && muted(t.cannotCancel),
    table({ label: t.title, columns, rows, empty: EMPTY, state }),
  ];
  function fetch(signal: AbortSignal) {
    const query = { topic: page.query("topic"), limit: MAX_LISTED };
    return api.get<Listing>("/timers/messages", { query, signal });
  }
  const view = load(page, { fetch, render });
  const filter = form({
    fields: suggestField("topics", "topic", {
      name: "topic",
      label: common.topic,
      value: page.query("topic"),
      attributes: { placeholder: t.allTopics },
    }),
    submitLabel: t.show,
    submit(values) {
      page.setQuery({ topic: values.text("topic") ?? null });
      view.refresh();
    },
  });
  filter.classList.add("inline-form");
  return card({}, filter, view.element);
}

function countsTab(page: Page): Child {
  const open = ({ topic }: Count) =>
    topic.startsWith(REVIVE_TOPIC_PREFIX)
      ? [topic, h("p", { class: "hint" }, t.revive)]
      : link(withQuery("/delayed", { topic }), topic);
  return pagedTable<Count>(page, {
    label: t.byTopic,
    path: "/timers",
    field: "timers",
    sort: "-waiting",
    columns: [
      { label: common.topic, key: "topic", cell: open },
      { label: common.broker, key: "brokerName" },
      { label: t.waiting, key: "waiting", numeric: true },
    ],
    empty: EMPTY,
  }).element;
}

export function delayedPage(page: Page): void {
  page.root.append(
    pageHeader(page, { title: t.title, description: t.description }),
    tabs(page, t.title, [
      { id: "messages", label: t.list, render: messagesTab },
      { id: "topics", label: t.byTopic, render: countsTab },
    ]),
  );
}
