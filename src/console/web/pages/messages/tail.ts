// The live tail: the newest messages, with new ones added at the top.

import { button, linkButton } from "../../components/button";
import { errorNotice } from "../../components/error";
import { row } from "../../components/layout";
import { load } from "../../components/load";
import { emptyState, failuresNotice, notice } from "../../components/notice";
import { grid } from "../../components/table";
import { badge, muted } from "../../components/values";
import { type Child, h, replace } from "../../lib/dom";
import { formatNumber } from "../../lib/format";
import { poll } from "../../lib/poll";
import { type Page, reloadPage } from "../../lib/router";
import { withQuery } from "../../lib/url";
import { type Batch, fetchBatch, FILTERS, messageColumns, parameters, type Row } from "./batch";
import { t } from "./texts";

const POLL_MS = 1000;
const FIRST_ROWS = 10;
const MAX_ROWS = 200;

/** A table whose rows stay in place, so that open bodies and the focus survive new messages. */
function tailTable(page: Page, topic: string, onOpen: () => void) {
  const columns = messageColumns(page, topic, onOpen);
  const build = (rows: Row[]) => grid({ label: t.title, columns, rows }, null, () => null);
  const table = build([]);
  const body = table.querySelector("tbody");
  const waiting = emptyState({ icon: "clock", title: t.waiting, hint: t.waitingHint });
  return {
    elements: [table, waiting],
    prepend(rows: Row[]): void {
      body?.prepend(...build(rows).querySelectorAll("tbody tr"));
      const surplus = body?.querySelectorAll(":scope > tr:not(.expansion)")[MAX_ROWS];
      while (surplus?.isConnected) body?.lastElementChild?.remove();
      waiting.hidden = Boolean(body?.rows.length);
    },
    clear(): void {
      body?.replaceChildren();
      waiting.hidden = false;
    },
  };
}

function follow(page: Page, topic: string, first: Batch): Child {
  let cursor = first.cursor;
  let received = 0;
  let isPaused = false;
  const table = tailTable(page, topic, () => setPaused(true));
  const state = h("span", { role: "status" });
  const count = muted();
  const problem = h("div", { class: "view-problem" });
  const behind = notice("warning", t.behind, row(button(t.skip, reloadPage, { small: true })));
  const toggle = button(t.pause, () => setPaused(!isPaused), { small: true });

  function setPaused(paused: boolean): void {
    isPaused = paused;
    toggle.textContent = paused ? t.resume : t.pause;
    replace(state, paused ? badge(t.paused, "warning") : badge(t.live, "ok"));
  }

  function show(newestFirst: Row[], isBehind: boolean): void {
    table.prepend(newestFirst);
    count.textContent = t.received(formatNumber(received), formatNumber(MAX_ROWS));
    behind.hidden = !isBehind;
  }

  function accept(batch: Batch): void {
    // An answer that arrives during a pause is dropped, and fetched again after it.
    if (isPaused) return;
    cursor = batch.cursor;
    received += batch.messages.length;
    replace(problem, failuresNotice(batch));
    show(batch.messages.reverse(), batch.more);
  }

  async function fetchNewer(): Promise<void> {
    if (isPaused) return;
    const query = { ...parameters(page, ...FILTERS), cursor, limit: MAX_ROWS };
    try {
      accept(await fetchBatch(topic, query, page.signal));
    } catch (error) {
      const shown = errorNotice(error, { retry: reloadPage });
      if (shown.textContent !== problem.textContent) replace(problem, shown);
    }
  }

  setPaused(false);
  show(first.messages, false);
  poll(page.signal, POLL_MS, fetchNewer);
  const stopped = parameters(page, "topic", ...FILTERS);
  const controls = row(
    toggle,
    button(t.clear, () => table.clear(), { small: true }),
    linkButton(t.stop, withQuery("/messages", stopped), { small: true }),
  );
  const toolbar = h("div", { class: "toolbar table-toolbar" }, state, count, controls);
  return [problem, behind, h("div", { class: "table" }, toolbar, table.elements)];
}

export function liveTail(page: Page, topic: string): HTMLElement {
  const query = { ...parameters(page, ...FILTERS), limit: FIRST_ROWS };
  return load(page, {
    fetch: (signal) => fetchBatch(topic, query, signal),
    render: (first: Batch) => follow(page, topic, first),
  }).element;
}
