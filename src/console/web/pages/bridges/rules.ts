// The list of rules, and one rule with its progress.

import { button, linkButton } from "../../components/button";
import { excerpt, verbatim } from "../../components/excerpt";
import { card, facts, pageHeader, stats } from "../../components/layout";
import { pagedTable } from "../../components/paged-table";
import { age, groupLink, number, topicLink } from "../../components/values";
import type { Result, RowOf } from "../../lib/api";
import { common } from "../../lib/common.texts";
import type { Child } from "../../lib/dom";
import { may } from "../../lib/rights";
import type { Page } from "../../lib/router";
import { ifWritable } from "../../lib/session";
import { path } from "../../lib/url";
import { lastTime, listColumns, REFRESH_MS, stateBadge } from "./bridge";
import { detailPage } from "./detail";
import { createButton } from "./dialogs";
import { definition } from "./rule-form";
import { openTest } from "./rule-test";
import { t } from "./rules.texts";
import { t as shared } from "./texts";

type Row = RowOf<"rule list", "rules", "topic" | "target">;
type Rule = Required<Result<"rule status">>;

function groupOf({ name }: Rule): string {
  return `skylark-rule-${name}`;
}

function targetCell({ target }: Row): Child {
  return target.includes("://") ? excerpt(target, "code") : topicLink(target);
}

export function rulesPage(page: Page): void {
  const list = pagedTable<Row>(page, {
    label: t.title,
    path: "/rules",
    field: "rules",
    sort: "name",
    everyMs: REFRESH_MS,
    columns: listColumns<Row>("rule", [
      { label: t.topic, key: "topic", optional: true, cell: ({ topic }) => topicLink(topic) },
      { label: t.target, key: "target", optional: true, cell: targetCell },
      { label: common.lag, key: "lag", numeric: true },
    ]),
    empty: { icon: "rule", title: t.empty, hint: t.emptyHint },
  });
  const header = { title: t.title, description: t.description, actions: createButton(definition) };
  page.root.append(pageHeader(page, header), list.element);
}

function progress(rule: Rule): Child {
  const counted = (label: string, value: number | null) => ({
    label,
    value: number(value),
    note: shared.sinceStart,
  });
  return [
    stats([
      { label: shared.state, value: stateBadge(rule) },
      { label: common.lag, value: number(rule.lag) },
      counted(t.delivered, rule.delivered),
      counted(t.filtered, rule.filtered),
      {
        ...counted(t.deadLetters, rule.deadLetters),
        tone: rule.deadLetters ? "warning" : "neutral",
      },
    ]),
    card(
      { title: t.delivery },
      facts([
        [common.group, groupLink(groupOf(rule))],
        [t.inFlight, number(rule.inFlight)],
        [t.retrying, number(rule.retrying)],
        [t.failedAttempts, number(rule.failedAttempts)],
        [t.lastDelivered, lastTime(rule.lastDeliveredMs)],
        rule.lastError !== null && [t.lastError, [age(rule.lastErrorMs), verbatim(rule.lastError)]],
        rule.nextAttemptMs !== null && [t.nextAttempt, age(rule.nextAttemptMs)],
      ]),
    ),
  ];
}

export function rulePage(page: Page): void {
  detailPage<Rule>(page, definition, {
    content: progress,
    actions: (rule) => [
      linkButton(t.deadLetters, path`/dead-letters/${groupOf(rule)}`, { icon: "inbox" }),
      may("Get", "Cluster") &&
        ifWritable(button(t.test, () => openTest(rule.name), { icon: "check" })),
    ],
  });
}
