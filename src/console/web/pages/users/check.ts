// "May this user…?": asks the brokers how they would decide on a request.

import { printable, verbatim } from "../../components/excerpt";
import { fieldRow, selectField, textField } from "../../components/fields";
import { form } from "../../components/form";
import { card, stack } from "../../components/layout";
import { load } from "../../components/load";
import { notice } from "../../components/notice";
import { suggestField } from "../../components/suggest";
import { type Column, table } from "../../components/table";
import { badge, text } from "../../components/values";
import { api, type Result, type RowOf } from "../../lib/api";
import { common } from "../../lib/common.texts";
import { type Child, replace } from "../../lib/dom";
import type { Page } from "../../lib/router";
import { session } from "../../lib/session";
import { subjectOf } from "./permissions";
import { actionNames, t } from "./texts";

type Decision = RowOf<"acl test", "brokers", "allowed">;

interface Verdict extends Result<"acl test", "allowed" | "brokersAgree"> {
  brokers: Decision[];
}

const FIELDS = ["user", "action", "resource", "sourceIp", "mqttTopic", "clientId"];

const COLUMNS: Column<Decision>[] = [
  { label: common.broker, cell: (row) => text(row.brokerName) },
  {
    label: t.decision,
    cell: (row) => (row.allowed ? badge(t.allowed, "ok") : badge(t.denied, "error")),
  },
  {
    label: t.entry,
    cell: (row) => verbatim(row.resource && `${row.resource} ${row.actions ?? ""}`),
  },
  { label: t.reason, optional: true, cell: (row) => verbatim(row.reason) },
];

function renderVerdict({ allowed, brokersAgree, brokers }: Verdict): Child {
  const title = allowed ? t.allowed : t.denied;
  const headline = brokersAgree
    ? notice(allowed ? "ok" : "warning", title, printable(brokers[0]?.reason ?? ""))
    : notice("warning", t.disagree);
  return [headline, table({ label: t.answers, columns: COLUMNS, rows: brokers })];
}

/** A normal user may ask only about itself. The question is in the URL. */
export function checkTab(page: Page): Child {
  const result = stack();
  result.ariaLive = "polite";
  const bound = (name: string, label: string) => ({ name, label, value: page.query(name) });
  const user = { ...bound("user", t.user), required: true };
  const choices = Object.entries(actionNames).filter(([action]) => action !== "All");

  function ask(): void {
    const [name, action, resource, sourceIp, mqttTopic, clientId] = FIELDS.map((field) =>
      page.query(field),
    );
    if (!name || !action || !resource) return;
    const query = { subject: subjectOf(name), action, resource, sourceIp, mqttTopic, clientId };
    const fetch = (signal: AbortSignal) => api.get<Verdict>("/permissions/test", { query, signal });
    replace(result, load(page, { fetch, render: renderVerdict }).element);
  }

  const question = form({
    fields: fieldRow(
      session.userType === "Normal"
        ? textField({ ...user, value: session.username, attributes: { readonly: true } })
        : suggestField("users", "username", user),
      selectField({ ...bound("action", t.action), choices }),
      textField({
        ...bound("resource", t.resource),
        required: true,
        attributes: { placeholder: "Topic:Orders" },
      }),
      textField({ ...bound("sourceIp", t.source), attributes: { placeholder: t.optional } }),
      textField({ ...bound("mqttTopic", t.mqttTopic), attributes: { placeholder: t.optional } }),
      textField({ ...bound("clientId", t.clientId), attributes: { placeholder: t.optional } }),
    ),
    submitLabel: t.runCheck,
    submit(values) {
      page.setQuery(Object.fromEntries(FIELDS.map((name) => [name, values.text(name) ?? null])));
      ask();
    },
  });
  ask();
  return [card({ title: t.check, description: t.checkHint }, question), result];
}
