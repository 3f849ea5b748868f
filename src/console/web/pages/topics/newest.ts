// The newest messages of a topic, for its page.

import { card } from "../../components/layout";
import { grid } from "../../components/table";
import { link } from "../../components/values";
import { ApiError } from "../../lib/api";
import { type Child, h } from "../../lib/dom";
import type { Page } from "../../lib/router";
import { withQuery } from "../../lib/url";
import { fetchBatch, messageColumns, type Row } from "../messages/batch";
import { t } from "./texts";
import type { Topic } from "./topic";

const SHOWN = 5;
/** Browsing reads every queue, so a topic with more queues is read only once per visit. */
const MAX_FOLLOWED_QUEUES = 64;

/** Returns a function that browses again only after the topic has grown, and never after a 403. */
export function newestFetcher(): (topic: Topic, signal: AbortSignal) => Promise<Row[]> {
  let rows: Row[] = [];
  let seenEnd = 0;
  let isDone = false;
  return async ({ topic, queues }, signal) => {
    const end = queues.reduce((sum, queue) => sum + queue.maxOffset, 0);
    if (isDone || end === seenEnd) return rows;
    try {
      rows = (await fetchBatch(topic, { limit: SHOWN }, signal)).messages;
      seenEnd = end;
      isDone = queues.length > MAX_FOLLOWED_QUEUES;
    } catch (error) {
      // The page is of use without this card, and the message browser explains the failure.
      isDone = error instanceof ApiError && error.status === 403;
    }
    return rows;
  };
}

export function newestCard(page: Page, topic: string, rows: readonly Row[]): Child {
  if (rows.length === 0) return null;
  // The page's next poll would close a row that the user has expanded.
  const columns = messageColumns(page, topic).filter((column) => !column.actions);
  const tail = link(withQuery("/messages", { topic, live: true }), t.liveTail);
  return card(
    { title: t.newest, actions: tail },
    h(
      "div",
      { class: "table" },
      grid({ label: t.newest, columns, rows }, null, () => null),
    ),
  );
}
