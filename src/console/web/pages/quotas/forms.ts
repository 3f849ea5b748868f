// The dialogs that add, edit and delete a quota.

import { InputError } from "../../components/error";
import { fieldRow, selectField, textField } from "../../components/fields";
import { confirmDialog, formDialog, type Values } from "../../components/form";
import { stack } from "../../components/layout";
import { toast } from "../../components/toast";
import { api, type Result } from "../../lib/api";
import { common } from "../../lib/common.texts";
import { type Child, h, replace } from "../../lib/dom";
import type { Maybe } from "../../lib/format";
import {
  type Kind,
  KINDS,
  type Limit,
  LIMITS,
  type Quota,
  RATES,
  subjectOf,
  UNLIMITED,
} from "./quota";
import { t } from "./texts";

const UNITS = [
  ["G", 2 ** 30],
  ["M", 2 ** 20],
  ["K", 2 ** 10],
] as const;

function isBytes(limit: Limit): boolean {
  return /bytes/i.test(limit);
}

function textOf(limit: Limit, quota?: Quota): string {
  const value = quota?.[limit];
  if (!value) return "";
  if (value === UNLIMITED) return "unlimited";
  const unit = isBytes(limit) && UNITS.find(([, size]) => value % size === 0);
  return unit ? `${value / unit[1]}${unit[0]}` : String(value);
}

function fieldsOf(quota: Quota | undefined, ...limits: Limit[]): HTMLElement {
  const field = (name: Limit) =>
    textField({
      name,
      label: RATES.some((one) => one === name) ? t.perSecond(t[name]) : t[name],
      value: textOf(name, quota),
      attributes: {
        pattern: `[1-9][0-9]*${isBytes(name) ? "[KMG]?" : ""}|unlimited`,
        title: t.valueHint,
      },
    });
  return fieldRow(limits.map(field));
}

/** Returns a function that picks the fields of a kind. They keep their values when it changes. */
function limitFields(quota?: Quota): (kind: Kind) => Child {
  const hint = h("p", { class: "hint" }, t.valueHint);
  const ratesIn = fieldsOf(quota, "messagesIn", "bytesIn");
  const ratesOut = fieldsOf(quota, "messagesOut", "bytesOut");
  const holdings = [
    fieldsOf(quota, "connections", "waiting"),
    fieldsOf(quota, "topics", "groups"),
    fieldsOf(quota, "retainedBytes"),
  ];
  return (kind) => [
    hint,
    !kind.endsWith("group") && ratesIn,
    ratesOut,
    kind.endsWith("user") && holdings,
  ];
}

function parametersOf(kind: Kind, name: Maybe<string>): Record<string, string | boolean> {
  if (kind === "default-user") return { defaultUser: true };
  if (kind === "default-group") return { defaultGroup: true };
  return kind === "default-topic" ? { defaultTopic: true } : { [kind]: name ?? "" };
}

/** Sends only the limits that were edited, so that it undoes no change of another operator. */
async function save(subject: object, values: Values, old?: Quota): Promise<void> {
  const edited = LIMITS.filter((limit) => (values.text(limit) ?? "") !== textOf(limit, old));
  if (edited.length === 0) throw new InputError(old ? common.unchanged : t.noLimit);
  const limits = Object.fromEntries(edited.map((one) => [one, values.text(one) ?? "default"]));
  const answer = await api.put<Result<"quota set">>("/quotas", { body: { ...subject, ...limits } });
  toast(t.saved, answer);
}

export function openAdd(onChanged: () => void): void {
  const name = textField({ name: "name", label: common.name, required: true });
  const fieldsFor = limitFields();
  let kind: Kind = "user";
  const rest = stack(name, fieldsFor(kind));
  function onchange({ target }: Event): void {
    kind = (target as HTMLSelectElement).value as Kind;
    replace(rest, !kind.startsWith("default") && name, fieldsFor(kind));
  }
  const choices = KINDS.map((one) => [one, t[one]] as const);
  formDialog({
    title: t.add,
    fields: [
      selectField({ name: "kind", label: t.subject, choices, attributes: { onchange } }),
      rest,
    ],
    submitLabel: common.save,
    submit: (values) => save(parametersOf(kind, values.text("name")), values).then(onChanged),
  });
}

export function openEdit(quota: Quota, onChanged: () => void): void {
  formDialog({
    title: t.editOf(subjectOf(quota)),
    fields: [limitFields(quota)(quota.kind)],
    submitLabel: common.save,
    submit: (values) => save(parametersOf(quota.kind, quota.name), values, quota).then(onChanged),
  });
}

export function openDelete(quota: Quota, onChanged: () => void): void {
  confirmDialog({
    title: t.deleteOf(subjectOf(quota)),
    message: t.deleteText,
    confirmLabel: common.delete,
    async action() {
      toast(
        t.deleted,
        await api.delete("/quotas", { query: parametersOf(quota.kind, quota.name) }),
      );
      onChanged();
    },
  });
}
