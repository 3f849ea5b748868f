// What a consumer says about itself: its rates, queues, settings and threads.

import { api, type Result, type RowOf } from "../lib/api";
import { common } from "../lib/common.texts";
import { type Child, h, replace } from "../lib/dom";
import { path } from "../lib/url";
import { button } from "./button";
import { commandLine } from "./copy";
import { type Dialog, openDialog } from "./dialog";
import { excerpt, printable, verbatim } from "./excerpt";
import { disclosure, selectField } from "./fields";
import { card, facts, row, stack } from "./layout";
import { load } from "./load";
import { emptyState, notice } from "./notice";
import { t } from "./running-info.texts";
import { type Column, table } from "./table";
import { age, badge, duration, number, rate } from "./values";

type Info = Result<"group consumer">;
type Queue = RowOf<"group consumer", "queues">;
type PopQueue = RowOf<"group consumer", "popQueues">;

const optional = { numeric: true, optional: true };
const topicColumn = {
  label: common.topic,
  cell: ({ topic }: { topic: string | null }) => excerpt(topic),
};

function section<Row>(label: string, rows: Row[] | undefined, columns: Column<Row>[]): Child {
  return rows?.length ? card({ title: label }, table({ label, rows, columns })) : null;
}

function placeOf({ brokerName, queueId }: Queue | PopQueue): Child {
  const queue = queueId !== null && queueId < 0 ? t.allQueues : number(queueId);
  return h("span", { class: "nowrap" }, printable(brokerName ?? ""), " · ", queue);
}

function queueCell(queue: Queue): Child {
  return row(
    placeOf(queue),
    queue.locked && badge(t.locked),
    queue.droped && badge(t.dropped, "warning"),
  );
}

function tablesOf(info: Info): Child {
  return [
    section(t.rates, info.rates, [
      topicColumn,
      { label: t.consumed, numeric: true, cell: (one) => rate(one.consumeOKTPS) },
      { label: t.failed, numeric: true, cell: (one) => rate(one.consumeFailedTPS) },
      { label: t.consumeTime, ...optional, cell: (one) => duration(one.consumeRT) },
      { label: t.pulled, ...optional, cell: (one) => rate(one.pullTPS) },
    ]),
    section(t.queues, info.queues, [
      topicColumn,
      { label: common.queue, cell: queueCell },
      { label: t.buffered, key: "cachedMsgCount", numeric: true },
      { label: t.offset, key: "commitOffset", ...optional },
      { label: t.lastPull, ...optional, cell: (one) => age(one.lastPullTimestamp) },
      { label: t.lastConsume, ...optional, cell: (one) => age(one.lastConsumeTimestamp) },
    ]),
    section(t.popQueues, info.popQueues, [
      topicColumn,
      { label: common.queue, cell: placeOf },
      { label: t.unacknowledged, key: "waitAckCount", numeric: true },
      { label: t.lastPull, ...optional, cell: (one) => age(one.lastPopTimestamp) },
    ]),
    section(t.subscriptions, info.subscriptions, [
      topicColumn,
      { label: t.filter, cell: (one) => verbatim(one.subExpression, "code") },
    ]),
  ];
}

function threadsOf({ jstack = [] }: Info): Child {
  const dump = jstack?.join("\n").trim();
  if (!dump) return notice("info", t.noThreads);
  return h("pre", { tabindex: 0, role: "group", "aria-label": t.threads }, printable(dump));
}

function settingsOf({ properties = [] }: Info): Child {
  if (properties.length === 0) return notice("info", t.onlyThreads);
  return disclosure(
    common.settings,
    facts(properties.map(({ key, value }) => [printable(key), verbatim(value, "code")])),
  );
}

/** A thread dump pauses the consumer, so it is taken only on request, and nothing is polled. */
function infoView(dialog: Dialog, group: string, clientId: string): Child {
  let jstack = false;
  const view = load<Info>(dialog, {
    fetch: (signal) =>
      api.get(path`/groups/${group}/consumer`, { query: { clientId, jstack }, signal }),
    render: (info) => [
      info.clientId
        ? [jstack && threadsOf(info), tablesOf(info), settingsOf(info)]
        : notice("info", t.notYet),
      info.command && commandLine(info.command),
    ],
  });
  const ask = (withThreads: boolean) => () => {
    jstack = withThreads;
    view.refresh();
  };
  const refresh = button(common.refresh, ask(false), { icon: "refresh", small: true });
  return stack(row(refresh, button(t.showThreads, ask(true), { small: true })), view.element);
}

function chooser(dialog: Dialog, group: string, clientIds: string[]): Child {
  const [first] = clientIds;
  if (first === undefined)
    return emptyState({ icon: "client", title: t.offline, hint: t.offlineHint });
  const shown = h("div", null, infoView(dialog, group, first));
  const onchange = ({ target }: Event) =>
    replace(shown, infoView(dialog, group, (target as HTMLSelectElement).value));
  const choices = clientIds.map((id) => [id, printable(id)] as const);
  return [
    selectField({ name: "consumer", label: t.consumer, choices, attributes: { onchange } }),
    shown,
  ];
}

export function runningInfoButton(group: string, clientId: string): HTMLElement {
  const name = t.titleOf(printable(clientId));
  const open = () =>
    openDialog({ title: name, wide: true }, (dialog) => infoView(dialog, group, clientId));
  return button(t.title, open, { small: true, name });
}

/** Replaces the dialog with the running info, first of the consumer that holds the most lag. */
export function groupRunningInfoButton(group: string, parent: Dialog): HTMLElement {
  function render(dialog: Dialog, { members = [], queues = [] }: Result<"group describe">): Child {
    const lags = new Map<string | null, number>();
    for (const { holder, lag } of queues) lags.set(holder, (lags.get(holder) ?? 0) + (lag ?? 0));
    const ids = members.map(({ clientId }) => clientId);
    return chooser(
      dialog,
      group,
      ids.sort((a, b) => (lags.get(b) ?? 0) - (lags.get(a) ?? 0)),
    );
  }
  const content = (dialog: Dialog) =>
    load<Result<"group describe">>(dialog, {
      fetch: (signal) => api.get(path`/groups/${group}`, { signal }),
      render: (answer) => render(dialog, answer),
    }).element;
  function open(): void {
    parent.close();
    openDialog({ title: t.titleOf(group), wide: true }, content);
  }
  return button(t.title, open, { icon: "client", small: true });
}
