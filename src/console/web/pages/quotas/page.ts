// Quotas: the usage above the limits.

import { button } from "../../components/button";
import { excerpt } from "../../components/excerpt";
import { pageHeader, row } from "../../components/layout";
import { pagedTable } from "../../components/paged-table";
import { muted } from "../../components/values";
import { common } from "../../lib/common.texts";
import { type Child, h } from "../../lib/dom";
import { ifAllowed, may } from "../../lib/rights";
import type { Page } from "../../lib/router";
import { openAdd, openDelete, openEdit } from "./forms";
import { FIGURES, type Limit, LIMITS, type Quota, subjectOf, UNLIMITED } from "./quota";
import { t } from "./texts";
import { usageView } from "./usage";

const REFRESH_MS = 10_000;

function subjectCell({ kind, name }: Quota): Child {
  return name ? [excerpt(name), h("div", { class: "hint" }, t[kind])] : t[kind];
}

function limitsCell(quota: Quota): Child {
  const value = (key: Limit) => (quota[key] === UNLIMITED ? t.unlimited : FIGURES[key](quota[key]));
  return LIMITS.filter((key) => quota[key]).map((key) =>
    h("div", null, muted(t[key]), " ", value(key)),
  );
}

function actionsCell(quota: Quota, refresh: () => void): Child {
  const subject = subjectOf(quota);
  const edit = button(common.edit, () => openEdit(quota, refresh), {
    small: true,
    name: t.editOf(subject),
  });
  const remove = button(common.delete, () => openDelete(quota, refresh), {
    small: true,
    name: t.deleteOf(subject),
  });
  return ifAllowed(["Update", "Cluster"], row(edit, remove));
}

export function quotasPage(page: Page): void {
  const usage = usageView(page);
  const limits = pagedTable<Quota>(page, {
    label: t.limits,
    path: "/quotas",
    field: "quotas",
    prefix: "limits.",
    secondary: true,
    everyMs: REFRESH_MS,
    columns: [
      { label: t.subject, key: "name", cell: subjectCell },
      { label: t.limits, cell: limitsCell },
      { label: t.brokers, key: "brokers", optional: true },
      { label: common.actions, actions: true, cell: (quota) => actionsCell(quota, refresh) },
    ],
    empty: { icon: "gauge", title: t.noQuotas, hint: t.noQuotasHint },
  });
  function refresh(): void {
    usage.refresh();
    limits.refresh();
  }
  const add = button(t.add, () => openAdd(refresh), { kind: "primary", icon: "plus" });
  const description = may("Get", "Cluster") ? t.description : t.ownOnly;
  page.root.append(
    pageHeader(page, {
      title: t.title,
      description,
      actions: ifAllowed(["Update", "Cluster"], add),
    }),
    h("h2", null, t.usage),
    usage.element,
    h("h2", null, t.limits),
    limits.element,
  );
}
