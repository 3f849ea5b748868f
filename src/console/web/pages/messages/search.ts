// The message browser's form. It turns its fields into the page's URL.

import { button } from "../../components/button";
import { InputError } from "../../components/error";
import { checkField, numberField, selectField, textField } from "../../components/fields";
import { form, Values } from "../../components/form";
import { card } from "../../components/layout";
import { suggestField } from "../../components/suggest";
import { common } from "../../lib/common.texts";
import { type Child, h, replace } from "../../lib/dom";
import { formatTime } from "../../lib/format";
import { navigate, type Page } from "../../lib/router";
import { type Query, withQuery } from "../../lib/url";
import { t as names } from "../message/texts";
import { t } from "./texts";

const MODES = ["newest", "time", "offset", "key", "id"] as const;
const DEFAULT_RANGE_MS = 3_600_000;

function modeOf(page: Page): string {
  if (page.query("from") ?? page.query("to")) return "time";
  return MODES.find((mode) => page.query(mode) !== null) ?? "newest";
}

function timeField(name: string, label: string, ms: number | string | null): HTMLElement {
  const value = ms === null ? null : formatTime(Number(ms)).replace(" ", "T");
  return textField({ name, label, value, attributes: { type: "datetime-local", step: 1 } });
}

function fieldsOf(page: Page, mode: string): Child {
  const bound = (name: string, label: string) => ({ name, label, value: page.query(name) });
  const queue = bound("queue", common.queue);
  const anyQueue = numberField({ ...queue, attributes: { placeholder: t.all } });
  switch (mode) {
    case "time": {
      const usualStart = page.query("to") ? null : Date.now() - DEFAULT_RANGE_MS;
      const from = timeField("from", t.from, page.query("from") ?? usualStart);
      return [from, timeField("to", t.to, page.query("to")), anyQueue];
    }
    case "offset":
      return [
        numberField({ ...queue, value: queue.value ?? 0, required: true }),
        numberField({ ...bound("offset", names.offset), required: true }),
        textField({
          ...bound("brokerName", t.brokerName),
          attributes: { placeholder: t.anyBroker },
        }),
      ];
    case "key":
    case "id":
      return textField({ ...bound(mode, mode === "id" ? names.id : names.keys), required: true });
    default:
      return anyQueue;
  }
}

function queryOf(values: Values, wanted: readonly string[]): Query {
  const trimmed = Object.fromEntries(wanted.map((name) => [name, values.text(name)?.trim()]));
  const contains = values.text("contains");
  return {
    ...trimmed,
    contains,
    ignoreCase: contains && values.checked("ignoreCase") ? true : null,
  };
}

const FILTERS = ["topic", "queue", "brokerName", "tags", "sql"];

function search(values: Values): void {
  const [from, to] = ["from", "to"].map((name) => values.text(name)).map((v) => v && Date.parse(v));
  if (from && to && to < from) throw new InputError(t.endsTooEarly);
  const isByIndex = values.text("key") ?? values.text("id");
  if (isByIndex && values.text("contains")) throw new InputError(t.notByIndex);
  // The field has whole seconds, and its last second belongs to the range.
  const range = { from, to: to && to + 999 };
  const query = { ...queryOf(values, [...FILTERS, "offset", "key", "id"]), ...range };
  navigate(withQuery("/messages", query));
}

export function searchCard(page: Page): HTMLElement {
  const filter = (name: string, label: string, placeholder: string) =>
    textField({ name, label, value: page.query(name), attributes: { placeholder } });
  const modeFields = h("div", { class: "mode-fields" }, fieldsOf(page, modeOf(page)));
  const onchange = ({ target }: Event) =>
    replace(modeFields, fieldsOf(page, (target as HTMLSelectElement).value));
  const choices = MODES.map((mode) => [mode, t[mode]] as const);
  const topic = { name: "topic", label: common.topic, value: page.query("topic"), required: true };

  function startTail(): void {
    navigate(withQuery("/messages", { ...queryOf(new Values(element), FILTERS), live: true }));
  }

  const element = form({
    fields: [
      h(
        "div",
        { class: "search-fields" },
        suggestField("topics", "topic", topic),
        selectField({
          name: "by",
          label: t.by,
          value: modeOf(page),
          choices,
          attributes: { onchange },
        }),
        modeFields,
      ),
      h(
        "div",
        { class: "search-fields" },
        filter("contains", t.contains, "A-4711"),
        checkField({
          name: "ignoreCase",
          label: t.ignoreCase,
          checked: page.query("ignoreCase") === "true",
        }),
      ),
      filter("tags", t.tags, "paid || shipped"),
      filter("sql", t.sql, "amount > 100 AND region = 'eu'"),
    ],
    submitLabel: common.search,
    buttons: button(t.tail, startTail, { icon: "play" }),
    submit: search,
  });
  element.classList.add("message-search");
  element.role = "search";
  element.ariaLabel = t.search;
  return card({}, element);
}
