// One group's dead letters, with the selection that is to be resent or dismissed.

import { button, linkButton } from "../../components/button";
import { InputError } from "../../components/error";
import { excerpt } from "../../components/excerpt";
import { pageHeader, row } from "../../components/layout";
import { load } from "../../components/load";
import { emptyState } from "../../components/notice";
import { Stepper } from "../../components/stepper";
import { type Column, grid } from "../../components/table";
import { toastError } from "../../components/toast";
import { badge, muted, number, time, unknown } from "../../components/values";
import { whyButton } from "../../components/why";
import { api, apiUrl, type Result, type RowOf } from "../../lib/api";
import { common } from "../../lib/common.texts";
import { type Child, h } from "../../lib/dom";
import { formatNumber } from "../../lib/format";
import { may } from "../../lib/rights";
import type { Page } from "../../lib/router";
import { path, withQuery } from "../../lib/url";
import { openEditor } from "../message/edit";
import * as preview from "../message/preview";
import { t as names } from "../message/texts";
import { DLQ_PREFIX, dismissDialog, maySettle, resendDialog, resendsView } from "./resend";
import { t } from "./texts";

const MAX_SELECTED = 1000;
const TONES = { pending: "warning", resent: "ok", dismissed: "neutral" } as const;

interface Letter extends RowOf<"dlq show", "deadLetters", "msgId" | "offsetId"> {
  /** Null if the broker keeps no marks. */
  state: keyof typeof TONES | null;
}

/** `rest` says where the list continues, on each broker that has more. */
interface Letters extends Result<"dlq show"> {
  deadLetters: Letter[];
}

/** The ids of the chosen dead letters. They stay chosen while the user turns pages. */
class Selection {
  readonly ids = new Set<string>();
  readonly count = muted();
  readonly pageBox = h("input", { type: "checkbox", onchange: () => this.choosePage() });
  private readonly boxes = new Map<string, HTMLInputElement>();

  /** Returns the check box of each row of a new page. */
  column(letters: Letter[]): Column<Letter> {
    this.boxes.clear();
    for (const { offsetId, msgId } of letters) {
      const onchange = () => this.choose([offsetId], !this.ids.has(offsetId));
      const box = h("input", { type: "checkbox", "aria-label": t.select(msgId), onchange });
      this.boxes.set(offsetId, box);
    }
    this.choose([], false);
    return { label: t.selection, actions: true, cell: (row) => this.boxes.get(row.offsetId) };
  }

  choose(ids: string[], isChosen: boolean): void {
    for (const id of ids) {
      if (isChosen) this.ids.add(id);
      else this.ids.delete(id);
    }
    for (const [id, box] of this.boxes) box.checked = this.ids.has(id);
    const checked = [...this.boxes.values()].map((box) => box.checked);
    this.pageBox.checked = !checked.includes(false);
    this.pageBox.indeterminate = checked.includes(true) && checked.includes(false);
    this.count.textContent = t.selected(formatNumber(this.ids.size));
  }

  private choosePage(): void {
    this.choose([...this.boxes.keys()], this.pageBox.checked);
  }
}

function letterColumns(
  page: Page,
  group: string,
  letters: Letter[],
  refresh: () => void,
): Column<Letter>[] {
  const topic = DLQ_PREFIX + group;
  const id = (row: Letter) => preview.idLink(preview.messageUrl(topic, row.offsetId), row.msgId);
  const origin = ({ originTopic }: Letter) =>
    originTopic ? preview.topicCell(originTopic) : unknown();
  const why = ({ originTopic, msgId }: Letter) =>
    whyButton({ about: "message", topic: originTopic ?? topic, id: msgId, group });
  const edit = ({ originTopic, offsetId }: Letter) =>
    may("Pub", "Topic", originTopic ?? undefined) &&
    button(names.edit, () => openEditor(topic, offsetId, refresh), {
      icon: "edit",
      small: true,
    });
  const reason = { label: t.reason, optional: true, cell: (row: Letter) => excerpt(row.reason) };
  return [
    preview.expanderColumn<Letter>(page, (row) => [topic, row.offsetId], undefined, edit),
    { label: names.id, cell: id },
    {
      label: t.state,
      optional: true,
      cell: ({ state }) => (state ? badge(t[state], TONES[state]) : unknown()),
    },
    { label: t.origin, optional: true, cell: origin },
    { label: t.died, optional: true, cell: (row) => time(row.storeTimestamp) },
    ...preview.labelColumns,
    ...(letters.some((letter) => letter.reason) ? [reason] : []),
    { label: names.retries, numeric: true, optional: true, cell: (r) => number(r.reconsumeTimes) },
    { label: common.actions, actions: true, cell: why },
  ];
}

/** With several brokers, the user chooses the one to continue on. */
function pagerOf(stepper: Stepper, { deadLetters, rest }: Letters): HTMLElement {
  const choices = (rest ?? []).map(({ brokerAddr, offset, letters }) => ({
    label: t.moreOn(formatNumber(letters), brokerAddr),
    position: { brokerAddr, offset },
  }));
  const buttons = choices.map(({ label, position }) =>
    button(label, () => stepper.forward(position), { small: true }),
  );
  const later = (rest ?? []).reduce((sum, { letters }) => sum + letters, 0);
  const summary = [
    t.listed(formatNumber(deadLetters.length)),
    later > 0 && [" · ", t.later(formatNumber(later))],
  ];
  return stepper.render(
    t.title,
    summary,
    choices[0]?.position ?? null,
    buttons.length > 1 && row(buttons),
  );
}

export function groupDeadLettersPage(page: Page): void {
  const group = page.param("group");
  const selection = new Selection();
  const origins = new Set<string>();
  const stepper = new Stepper(page, ["brokerAddr", "offset"], () => view.refresh());
  const whySend = () => [...origins].map((topic) => whyButton({ about: "send", topic }));
  const resends = resendsView(page, group, whySend, () => view.refresh());

  function refresh(): void {
    resends.refresh();
    view.refresh();
  }

  function exportLink(label: string, format: string): HTMLElement {
    const url = apiUrl(path`/dead-letters/${group}/export`, { format });
    const link = linkButton(label, url, { icon: "download" });
    link.download = `${group}.${format}`;
    return link;
  }

  function confirmSelected(dialog: typeof resendDialog): void {
    const ids = [...selection.ids];
    if (ids.length === 0 || ids.length > MAX_SELECTED) {
      toastError(
        new InputError(ids.length ? t.selectFewer(formatNumber(MAX_SELECTED)) : t.selectFirst),
      );
      return;
    }
    dialog(group, ids, () => {
      selection.choose(ids, false);
      refresh();
    });
  }

  const toolbar = h(
    "div",
    { class: "toolbar table-toolbar" },
    h("label", { class: "row" }, selection.pageBox, t.selectPage),
    selection.count,
    row(
      button(t.resendSelected, () => confirmSelected(resendDialog), { icon: "send", small: true }),
      button(t.resendAll, () => resendDialog(group, null, resends.refresh), { small: true }),
      button(t.dismissSelected, () => confirmSelected(dismissDialog), { small: true }),
      button(t.dismissAll, () => dismissDialog(group, null, refresh), { small: true }),
    ),
  );

  function render(answer: Letters): Child {
    const rows = answer.deadLetters;
    if (rows.length === 0 && stepper.isAtStart) {
      return h(
        "div",
        { class: "card" },
        emptyState({ icon: "ok", title: t.empty, hint: t.emptyHint }),
      );
    }
    for (const { originTopic } of rows) if (originTopic) origins.add(originTopic);
    const columns = letterColumns(page, group, rows, refresh);
    if (maySettle(group)) columns.unshift(selection.column(rows));
    const table = grid({ label: t.title, columns, rows }, null, () => null);
    return h(
      "div",
      { class: "table" },
      maySettle(group) && toolbar,
      table,
      pagerOf(stepper, answer),
    );
  }

  function fetch(signal: AbortSignal) {
    const query = { brokerAddr: page.query("brokerAddr"), offset: page.query("offset") };
    return api.get<Letters>(path`/dead-letters/${group}`, { query, signal });
  }

  const view = load(page, { fetch, render });
  const header = pageHeader(page, {
    title: t.ofGroup(group),
    description: t.staysHint,
    parent: { label: t.title, href: "/dead-letters" },
    actions: [
      linkButton(t.search, withQuery("/messages", { topic: DLQ_PREFIX + group }), {
        icon: "search",
      }),
      exportLink(common.exportCsv, "csv"),
      exportLink(t.exportJson, "jsonl"),
      linkButton(t.openGroup, path`/groups/${group}`),
    ],
  });
  page.root.append(header, resends.element, view.element);
}
