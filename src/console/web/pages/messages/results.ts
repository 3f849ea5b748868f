// The result of a search, a page at a time.

import { button } from "../../components/button";
import { load } from "../../components/load";
import { type EmptyOptions, emptyState } from "../../components/notice";
import { Stepper } from "../../components/stepper";
import { grid } from "../../components/table";
import { ApiError } from "../../lib/api";
import { type Child, h } from "../../lib/dom";
import { formatNumber } from "../../lib/format";
import type { Page } from "../../lib/router";
import { EXHAUSTED_TOPIC } from "../transactions";
import { t as transactions } from "../transactions.texts";
import { type Batch, fetchBatch, FILTERS, messageColumns, parameters } from "./batch";
import { t } from "./texts";

/** A cursor replaces the parameters that say where to start; the filters go with each request. */
const START = ["from", "offset", "key", "id"];
const NO_MESSAGES = { messages: [], cursor: null, more: false, olderCursor: null, scanned: 0 };

export function searchResults(page: Page, topic: string): HTMLElement {
  const has = (...names: string[]) => names.some((name) => page.query(name) !== null);
  const isOldestFirst = has("from", "offset") && !has("key", "id");
  const stepper = new Stepper(page, ["cursor"], () => view.refresh());

  function explainNone(batch: Batch, cursor: string | null): EmptyOptions {
    if (cursor) {
      const action = button(t.keepSearching, () => stepper.forward({ cursor }));
      const title = t.noMatchYet(formatNumber(batch.scanned));
      return { icon: "search", title, hint: t.noMatchYetHint, action };
    }
    if (has("cursor", ...START, "to", ...FILTERS)) {
      return { icon: "search", title: t.noMatch, hint: t.noMatchHint };
    }
    if (topic === EXHAUSTED_TOPIC) {
      return {
        icon: "ok",
        title: transactions.noneExhausted,
        hint: transactions.noneExhaustedHint,
      };
    }
    return { title: t.empty, hint: t.emptyHint };
  }

  function render(batch: Batch): Child {
    const newer = batch.more ? batch.cursor : null;
    const cursor = isOldestFirst ? newer : batch.olderCursor;
    const rows = batch.messages;
    const summary = [
      t.listed(formatNumber(rows.length)),
      isOldestFirst ? t.oldestFirst : t.newestFirst,
      ...(has("tags", "sql") ? [t.scanned(formatNumber(batch.scanned))] : []),
    ];
    const content =
      rows.length > 0
        ? grid({ label: t.title, columns: messageColumns(page, topic), rows }, null, () => null)
        : emptyState(explainNone(batch, cursor));
    const steps = stepper.render(t.title, summary.join(" · "), cursor ? { cursor } : null);
    return h("div", { class: "table" }, content, (rows.length > 0 || has("cursor")) && steps);
  }

  async function fetch(signal: AbortSignal): Promise<Batch> {
    const position = has("cursor") ? ["cursor"] : START;
    try {
      return await fetchBatch(topic, parameters(page, ...position, "to", ...FILTERS), signal);
    } catch (error) {
      // A broker creates this topic with its first message.
      const isMissing = error instanceof ApiError && error.status === 404;
      if (!isMissing || topic !== EXHAUSTED_TOPIC) throw error;
      return { ...NO_MESSAGES, remaining: 0, unreadable: 0, command: error.command };
    }
  }

  const view = load(page, { fetch, render });
  return view.element;
}
