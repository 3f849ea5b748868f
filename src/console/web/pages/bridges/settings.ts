// A definition's settings as a table, from which its form, its requests and its facts follow.

import { verbatim } from "../../components/excerpt";
import {
  checkField,
  type Choice,
  fieldRow,
  numberField,
  selectField,
  textArea,
  textField,
} from "../../components/fields";
import type { Values } from "../../components/form";
import type { Fact } from "../../components/layout";
import { suggestField } from "../../components/suggest";
import { flag, muted, number, topicLink } from "../../components/values";
import { common } from "../../lib/common.texts";
import { type Child, h } from "../../lib/dom";
import { t } from "./texts";

type Value = string | number | boolean;
export type Spec = Record<string, unknown>;

export interface Setting {
  label: string;
  /** One line of text by default. The API never returns a secret. */
  type?: "lines" | "number" | "flag" | "secret" | "topic";
  /** The first choice is "", which leaves the setting to its default. */
  choices?: readonly Choice[];
  hint?: string;
  placeholder?: string;
  required?: boolean;
  /** Only a new definition takes it. */
  fixed?: boolean;
}

export type Settings = Record<string, Setting>;

const REMOVE = "remove";

function valueOf(spec: Spec | null, name: string): Value | undefined {
  return (spec?.[name] ?? undefined) as Value | undefined;
}

function secretField(name: string, setting: Setting, isStored: boolean): Child {
  const { label, hint } = setting;
  const placeholder = isStored ? t.keptSecret : setting.placeholder;
  const attributes = { type: "password", autocomplete: "new-password", placeholder };
  return [
    textField({ name, label, hint, attributes }),
    isStored && !setting.fixed && checkField({ name: REMOVE, value: name, label: t.remove(label) }),
  ];
}

/** `stored` is null for a new definition. */
export function settingField(name: string, setting: Setting, stored: Spec | null): Child {
  const { label, hint, type, choices, placeholder, required = false } = setting;
  const value = valueOf(stored, name)?.toString();
  if (stored && setting.fixed) return null;
  if (type === "secret") return secretField(name, setting, value !== undefined);
  const options = { name, label, hint, value, required, attributes: { placeholder } };
  if (choices) {
    const isListed = choices.some((one) => (typeof one === "string" ? one : one[0]) === value);
    return selectField({ ...options, choices: value && !isListed ? [...choices, value] : choices });
  }
  if (type === "number") return numberField({ ...options, min: 1 });
  if (type === "topic") return suggestField("topics", "topic", options);
  if (type === "lines") return textArea({ ...options, attributes: { placeholder, rows: 3 } });
  return textField(options);
}

/** Returns a function that lays out the named fields side by side. */
export function fieldsOf<S extends Settings>(settings: S, stored: Spec | null) {
  return (...names: (keyof S & string)[]): Child => {
    const fields = Object.entries(settings)
      .filter(([name]) => names.includes(name))
      .map(([name, setting]) => settingField(name, setting, stored))
      .filter((field) => field !== null);
    return fields.length > 1 ? fieldRow(fields) : fields;
  };
}

interface Alternative {
  label: string;
  isChosen?: boolean;
  fields?: Child;
}

/** A select that shows one group of fields. The other groups are left out of the form's values. */
export function alternatives(name: string, label: string, items: readonly Alternative[]): Child {
  const groups = items.map(({ fields }) => h("fieldset", { class: "stack" }, fields));
  const show = (chosen: number) =>
    groups.forEach((group, i) => {
      group.disabled = i !== chosen;
      group.hidden = i !== chosen || !group.hasChildNodes();
    });
  const value = Math.max(
    0,
    items.findIndex((item) => item.isChosen),
  );
  const choices = items.map((item, i): Choice => [String(i), item.label]);
  const onchange = (event: Event) => show((event.target as HTMLSelectElement).selectedIndex);
  show(value);
  return [selectField({ name, label, value, choices, attributes: { onchange } }), groups];
}

/** The settings that the form has a value for. */
export function readSettings(settings: Settings, values: Values): Record<string, Value> {
  const entries = Object.entries(settings).flatMap(([name, { type }]): [string, Value][] => {
    const text = values.text(name);
    if (text === undefined) return [];
    return [[name, type === "number" ? Number(text) : type === "flag" ? text === "true" : text]];
  });
  return Object.fromEntries(entries);
}

/** The body of a PATCH: what differs from `stored`, and in `unset` what the user has emptied. */
export function readChanges(settings: Settings, values: Values, stored: Spec): Spec {
  const given = readSettings(settings, values);
  const isRemoved = ([name, { type, fixed }]: [string, Setting]) =>
    !fixed &&
    !(name in given) &&
    (type === "secret"
      ? values.all(REMOVE).includes(name)
      : Boolean(valueOf(stored, name)?.toString()));
  const unset = Object.entries(settings)
    .filter(isRemoved)
    .map(([name]) => name);
  const changed = Object.entries(given).filter(([name, value]) => value !== stored[name]);
  return { ...Object.fromEntries(changed), ...(unset.length > 0 && { unset: unset.join(",") }) };
}

function shownValue({ type, choices }: Setting, value: Value): Child {
  if (type === "secret") return muted(t.hiddenSecret);
  if (typeof value === "number") return number(value);
  if (typeof value === "boolean") return flag(value);
  if (type === "topic") return topicLink(value);
  const choice = choices?.find((one) => typeof one !== "string" && one[0] === value);
  return choice?.[1] ?? verbatim(value, "code");
}

/** The settings that are set. */
export function settingFacts(settings: Settings, stored: Spec): Fact[] {
  return Object.entries(settings).flatMap(([name, setting]): Fact[] => {
    const value = valueOf(stored, name);
    return value === undefined ? [] : [[setting.label, shownValue(setting, value)]];
  });
}

export const YES_AND_NO: readonly Choice[] = [
  ["true", common.yes],
  ["false", common.no],
];
