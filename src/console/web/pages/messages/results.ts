// The result of a search, a page at a time.

import { button, linkButton } from "../../components/button";
import { load } from "../../components/load";
import { type EmptyOptions, emptyState } from "../../components/notice";
import { Stepper } from "../../components/stepper";
import { grid } from "../../components/table";
import { type Child, h } from "../../lib/dom";
import { formatNumber } from "../../lib/format";
import type { Page } from "../../lib/router";
import { path } from "../../lib/url";
import { type Batch, fetchBatch, messageColumns, parameters } from "./batch";
import { t } from "./texts";

/** A cursor replaces the parameters that say where to start; the filters go with each request. */
const START = ["from", "offset", "queue", "brokerName", "key", "id"];
const FILTERS = ["to", "tags", "sql"];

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
    if (has("cursor", ...START, ...FILTERS)) {
      return { icon: "search", title: t.noMatch, hint: t.noMatchHint };
    }
    const action = linkButton(t.openTopic, path`/topics/${topic}`);
    return { title: t.empty, hint: t.emptyHint, action };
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

  function fetch(signal: AbortSignal): Promise<Batch> {
    const position = has("cursor") ? ["cursor"] : START;
    return fetchBatch(topic, parameters(page, ...position, ...FILTERS), signal);
  }

  const view = load(page, { fetch, render });
  return view.element;
}
