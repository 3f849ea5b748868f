// The dialogs that create, change, pause and delete a definition.

import { button } from "../../components/button";
import { copyButton } from "../../components/copy";
import { openDialog } from "../../components/dialog";
import { InputError } from "../../components/error";
import { textField } from "../../components/fields";
import { confirmDialog, formDialog, type Values } from "../../components/form";
import { row } from "../../components/layout";
import { deletionLosses } from "../../components/losses";
import { notice } from "../../components/notice";
import { toast } from "../../components/toast";
import { type Answer, api, type Result } from "../../lib/api";
import { common } from "../../lib/common.texts";
import { type Child, h } from "../../lib/dom";
import { withPrefix } from "../../lib/prefix";
import { isSuper, may } from "../../lib/rights";
import { navigate } from "../../lib/router";
import { type Kind, pathOf, type Status } from "./bridge";
import { readChanges, readSettings, type Settings, type Spec } from "./settings";
import { t } from "./texts";

export interface Definition {
  kind: Kind;
  settings: Settings;
  /** The fields below the name. `stored` is null for a new definition. */
  fields: (stored: Spec | null) => Child;
  texts: {
    title: string;
    create: string;
    deleteWarning: string;
    /** Absent if the kind cannot be paused. */
    pauseEffect?: string;
    /** The word for deleting it, if not the usual one. */
    remove?: string;
  };
}

type Issued = Answer & Result<"rule update"> & Result<"webhook update">;

/** Check boxes that a request takes as they are. */
const SWITCHES = ["paused", "newSecret", "newToken"];
const MAX_NAME_LENGTH = 64;

function switchesOf(values: Values): Spec {
  return Object.fromEntries(SWITCHES.filter((s) => values.checked(s)).map((s) => [s, true]));
}

/** The dialog is the only place that ever shows a new secret. */
function showIssued({ secret, path }: Issued): void {
  const value = path ? location.origin + withPrefix(path) : secret;
  if (!value) return;
  openDialog({ title: path ? t.urlTitle : t.secretTitle }, (dialog) => [
    h(
      "div",
      { class: "form" },
      notice("warning", t.shownOnce, h("p", null, path ? t.urlUse : t.secretUse)),
      h("div", { class: "command" }, h("code", null, value), copyButton(value)),
      h("footer", null, row(button(t.copiedIt, dialog.close, { kind: "primary" }))),
    ),
  ]);
}

function openCreate({ kind, settings, fields, texts }: Definition): void {
  const attributes = {
    pattern: "[a-zA-Z0-9_\\-]+",
    maxlength: MAX_NAME_LENGTH,
    title: common.nameHint,
  };
  const nameOptions = { name: "name", label: common.name, hint: common.nameHint, attributes };
  formDialog({
    title: texts.create,
    submitLabel: texts.create,
    wide: kind !== "webhook",
    fields: [textField({ ...nameOptions, required: true }), fields(null)],
    async submit(values) {
      const name = values.text("name") ?? "";
      const body = { name, ...readSettings(settings, values), ...switchesOf(values) };
      const answer = await api.post<Issued>(`/${kind}s`, { body });
      navigate(pathOf(kind, name));
      toast(t.created(name), answer);
      showIssued(answer);
    },
  });
}

export function createButton(definition: Definition): Child {
  const look = { kind: "primary", icon: "plus" } as const;
  const mayCreate = {
    mirror: isSuper(),
    rule: may("Create", "Group"),
    webhook: may("Pub", "Topic"),
  };
  const open = () => openCreate(definition);
  return mayCreate[definition.kind] && button(definition.texts.create, open, look);
}

export function openEdit(definition: Definition, status: Status, onChanged: () => void): void {
  const { kind, settings, fields } = definition;
  formDialog({
    title: t.editOf(status.name),
    submitLabel: common.save,
    wide: kind !== "webhook",
    fields: fields(status),
    async submit(values) {
      const body = { ...readChanges(settings, values, status), ...switchesOf(values) };
      if (Object.keys(body).length === 0) throw new InputError(common.unchanged);
      const answer = await api.patch<Issued>(pathOf(kind, status.name), { body });
      toast(t.saved(status.name), answer);
      onChanged();
      showIssued(answer);
    },
  });
}

export function openPause(definition: Definition, status: Status, onChanged: () => void): void {
  const { name, paused } = status;
  formDialog({
    title: paused ? t.resumeOf(name) : t.pauseOf(name),
    submitLabel: paused ? t.resume : t.pause,
    fields: h("p", null, paused ? t.resumeEffect : definition.texts.pauseEffect),
    async submit() {
      const action = `${pathOf(definition.kind, name)}/${paused ? "resume" : "pause"}`;
      toast(paused ? t.resumed(name) : t.wasPaused(name), await api.post(action, { body: {} }));
      onChanged();
    },
  });
}

export function openRepair({ kind }: Definition, { name }: Status, onChanged: () => void): void {
  formDialog({
    title: t.repairOf(name),
    submitLabel: t.repair,
    fields: h("p", null, t.repairEffect),
    async submit() {
      toast(t.saved(name), await api.post(`${pathOf(kind, name)}/repair`, { body: {} }));
      onChanged();
    },
  });
}

export function openDelete({ kind, texts }: Definition, { name }: Status): void {
  const label = texts.remove ?? common.delete;
  confirmDialog({
    title: `${label} ${name}`,
    message: texts.deleteWarning,
    fields: kind === "rule" && deletionLosses(pathOf(kind, name)),
    confirmLabel: label,
    typeName: name,
    async action() {
      const answer = await api.delete(pathOf(kind, name));
      navigate(`/${kind}s`);
      toast(t.deleted(name), answer);
    },
  });
}
