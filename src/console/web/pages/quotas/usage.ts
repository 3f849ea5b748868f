// What each user, client, topic and group uses, with the throttled ones first.

import { excerpt } from "../../components/excerpt";
import { stack } from "../../components/layout";
import type { View } from "../../components/load";
import { notice } from "../../components/notice";
import { pagedTable } from "../../components/paged-table";
import type { Column } from "../../components/table";
import { badge, duration, number, text } from "../../components/values";
import type { Answer, Result, RowOf } from "../../lib/api";
import { common } from "../../lib/common.texts";
import { type Child, h } from "../../lib/dom";
import type { Page } from "../../lib/router";
import { FIGURES, HOLDINGS, type Limit, LIMITS, RATES } from "./quota";
import { t } from "./texts";

const REFRESH_MS = 5000;

interface Usage extends RowOf<"quota usage", "usage"> {
  kind: "user" | "client" | "topic" | "group";
}

function note(...content: Child[]): HTMLElement {
  return h("div", { class: "hint nowrap" }, content);
}

/** The brokers name a limit by its option, such as "bytes-in". */
function causeOf({ limitedBy }: Usage): Child {
  const names = [...LIMITS, "share" as const];
  const limit = names.find((one) => one.toLowerCase() === limitedBy?.replace("-", ""));
  return limit ? t[limit] : limitedBy;
}

function stateOf(row: Usage): Child {
  return [
    row.throttled ? [badge(t.throttled, "warning"), h("div", null, causeOf(row))] : badge(t.free),
    row.throttledMs > 0 && note(t.delayed, duration(row.throttledMs)),
    row.refused > 0 && note(t.refused, number(row.refused)),
    row.dropped > 0 && note(t.dropped, number(row.dropped)),
  ];
}

function limitOf(row: Usage, key: Limit): Child {
  const limit = row[`${key}Limit`];
  return limit !== null && [t.of, FIGURES[key](limit)];
}

function rateColumn(key: Limit): Column<Usage> {
  return {
    label: t[key],
    key,
    numeric: true,
    cell: (row) => [FIGURES[key](row[key]), note(limitOf(row, key))],
  };
}

function holdingsOf(row: Usage): Child {
  const line = (key: Limit) =>
    note(t[key], " ", h("strong", null, FIGURES[key](row[key])), " ", limitOf(row, key));
  const lines = HOLDINGS.filter((key) => row[key] > 0 || row[`${key}Limit`] !== null).map(line);
  return lines.length > 0 ? lines : text("");
}

export function usageView(page: Page): View {
  const more = h("div", { hidden: true }, notice("info", t.truncated));
  const list = pagedTable<Usage>(page, {
    label: t.usage,
    path: "/quota-usage",
    field: "usage",
    sort: "-throttled",
    everyMs: REFRESH_MS,
    onAnswer(_, answer: Answer & Pick<Result<"quota usage">, "truncated">) {
      more.hidden = !answer.truncated;
    },
    columns: [
      {
        label: common.name,
        key: "name",
        cell: (row) => [excerpt(row.name), note(t[row.kind], " · ", row.broker)],
      },
      { label: t.state, key: "throttled", cell: stateOf },
      ...RATES.map(rateColumn),
      { label: t.held, cell: holdingsOf },
    ],
    empty: { icon: "gauge", title: t.noUsage, hint: t.noUsageHint },
  });
  return { ...list, element: stack(more, list.element) };
}
