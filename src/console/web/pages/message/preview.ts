// The parts that every table of messages has: a preview of the body, and the body below the row.

import { linkButton } from "../../components/button";
import { excerpt } from "../../components/excerpt";
import { expander } from "../../components/expander";
import type { Column } from "../../components/table";
import { link } from "../../components/values";
import { type Child, h } from "../../lib/dom";
import type { Maybe } from "../../lib/format";
import type { Page } from "../../lib/router";
import { path } from "../../lib/url";
import { bodyView } from "./body";
import { t } from "./texts";

export interface Listed {
  msgId: string;
  offsetId: string;
  tags: Maybe<string>;
  keys: Maybe<string>;
}

export function messageUrl(topic: string, id: string): string {
  return path`/messages/${topic}/${id}`;
}

/** Shows the end of the id, where the ids of one producer differ. */
export function idLink(href: string, id: string): HTMLElement {
  const element = link(href, excerpt(id, "code"));
  element.className = "message-id";
  return element;
}

export function topicCell(topic: string): HTMLElement {
  return link(path`/topics/${topic}`, excerpt(topic));
}

/** `locate` gives the topic and the id by which a row's body is fetched. */
export function expanderColumn<Row extends Listed>(
  page: Page,
  locate: (row: Row) => [topic: string, id: string],
  onOpen?: () => void,
  actionsOf?: (row: Row) => Child,
): Column<Row> {
  function panel(owner: Page, row: Row): Child {
    onOpen?.();
    const [topic, id] = locate(row);
    const open = linkButton(t.open, messageUrl(topic, id), { small: true });
    // Several panels can be open, so their views stay out of the URL.
    return bodyView({ ...owner, setQuery: () => undefined }, topic, id, [open, actionsOf?.(row)]);
  }
  const cell = (row: Row) => expander(page, t.expand(row.msgId), (owner) => panel(owner, row));
  return { label: t.details, actions: true, cell };
}

export const labelColumns: readonly Column<Listed>[] = [
  { label: t.tag, optional: true, cell: (row) => excerpt(row.tags) },
  { label: t.keys, optional: true, cell: (row) => excerpt(row.keys) },
];

/** Makes the cell take the width that the other columns leave. */
export function filling(content: Child): HTMLElement {
  return h("div", { class: "fill" }, content);
}
