// Open transactions, and the resumption of their checks.

import { button, linkButton } from "../components/button";
import { excerpt } from "../components/excerpt";
import { formDialog } from "../components/form";
import { pageHeader, row } from "../components/layout";
import { pagedTable } from "../components/paged-table";
import { toast } from "../components/toast";
import { age } from "../components/values";
import { whyButton } from "../components/why";
import { api, type RowOf } from "../lib/api";
import { common } from "../lib/common.texts";
import { h } from "../lib/dom";
import { ifAllowed } from "../lib/rights";
import type { Page } from "../lib/router";
import { path, withQuery } from "../lib/url";
import { idLink, messageUrl, topicCell } from "./message/preview";
import { t as names } from "./message/texts";
import { t } from "./transactions.texts";

/** Holds the half messages that exceeded transactionCheckMax. */
export const EXHAUSTED_TOPIC = "TRANS_CHECK_MAX_TIME_TOPIC";

const REFRESH_MS = 10_000;

type Transaction = RowOf<"transaction list", "transactions", "topic" | "msgId">;

export function confirmResume(topic: string, id: string, onResumed?: () => void): void {
  formDialog({
    title: t.confirm,
    fields: h("p", null, t.consequence),
    submitLabel: t.resume,
    async submit() {
      toast(t.resumed, await api.post(path`/transactions/${topic}/${id}/resume`, { body: {} }));
      onResumed?.();
    },
  });
}

export function transactionsPage(page: Page): void {
  const idOf = (open: Transaction) => open.uniqKey ?? open.msgId;
  function actions(open: Transaction): HTMLElement {
    const resume = () => confirmResume(open.topic, open.msgId, list.refresh);
    return row(
      whyButton({ about: "message", topic: open.topic, id: idOf(open) }),
      ifAllowed(
        ["Update", "Topic", open.topic],
        button(t.resume, resume, { small: true, name: `${t.resume} ${idOf(open)}` }),
      ),
    );
  }
  const producer = (open: Transaction) => excerpt(open.producerGroup);
  const list = pagedTable<Transaction>(page, {
    label: t.title,
    path: "/transactions",
    field: "transactions",
    sort: "bornTimestamp",
    everyMs: REFRESH_MS,
    columns: [
      { label: names.id, cell: (open) => idLink(messageUrl(open.topic, idOf(open)), idOf(open)) },
      { label: common.topic, key: "topic", optional: true, cell: (open) => topicCell(open.topic) },
      { label: t.producerGroup, key: "producerGroup", optional: true, cell: producer },
      { label: common.broker, key: "brokerName", optional: true },
      { label: t.begun, key: "bornTimestamp", cell: (open) => age(open.bornTimestamp) },
      { label: t.checks, key: "checkTimes", numeric: true, optional: true },
      { label: common.actions, actions: true, cell: actions },
    ],
    empty: { icon: "transaction", title: t.empty, hint: t.emptyHint },
  });
  const exhausted = linkButton(t.exhausted, withQuery("/messages", { topic: EXHAUSTED_TOPIC }));
  const header = { title: t.title, description: t.description, actions: exhausted };
  page.root.append(pageHeader(page, header), list.element);
}
