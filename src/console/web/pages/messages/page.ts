// The message browser, and the choice of a topic that comes before it.

import { linkButton } from "../../components/button";
import { pageHeader } from "../../components/layout";
import { pagedTable } from "../../components/paged-table";
import { link, rate } from "../../components/values";
import type { RowOf } from "../../lib/api";
import { common } from "../../lib/common.texts";
import type { Page } from "../../lib/router";
import { path, withQuery } from "../../lib/url";
import { typeBadge } from "../topics/topic";
import { bodySearch } from "./body-search";
import { searchResults } from "./results";
import { searchCard } from "./search";
import { liveTail } from "./tail";
import { t } from "./texts";

type Topic = RowOf<"topic list", "topics">;

function topicChooser(page: Page): HTMLElement {
  const browse = ({ topic }: Topic) => link(withQuery("/messages", { topic }), topic);
  return pagedTable<Topic>(page, {
    label: t.topics,
    path: "/topics",
    field: "topics",
    columns: [
      { label: common.topic, key: "topic", cell: browse },
      { label: t.type, key: "type", optional: true, cell: (row) => typeBadge(row.type) },
      { label: t.count, key: "messages", numeric: true },
      { label: t.rate, key: "inTps", numeric: true, cell: (row) => rate(row.inTps) },
    ],
    empty: { title: t.noTopics, hint: t.noTopicsHint, action: linkButton(t.toTopics, "/topics") },
  }).element;
}

export function messagesPage(page: Page): void {
  const topic = page.query("topic");
  if (!topic) {
    const header = pageHeader(page, { title: t.title, description: t.chooseTopic });
    page.root.append(header, topicChooser(page));
    return;
  }
  const results = page.query("contains") ? bodySearch : searchResults;
  const actions = linkButton(t.openTopic, path`/topics/${topic}`);
  page.root.append(
    pageHeader(page, { title: t.title, description: t.description, actions }),
    searchCard(page),
    page.query("live") ? liveTail(page, topic) : results(page, topic),
  );
}
