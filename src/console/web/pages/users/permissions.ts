// The entries of all ACLs, and the dialogs that add, change and delete one.

import { button } from "../../components/button";
import { InputError } from "../../components/error";
import { excerpt, printable, verbatim } from "../../components/excerpt";
import { checkField, selectField, textField } from "../../components/fields";
import { confirmDialog, formDialog } from "../../components/form";
import { row } from "../../components/layout";
import { checkedChange, deletionLosses } from "../../components/losses";
import { pagedTable } from "../../components/paged-table";
import { suggestField } from "../../components/suggest";
import { toast } from "../../components/toast";
import { badge } from "../../components/values";
import { type Answer, ApiError, api, type RowOf } from "../../lib/api";
import { common } from "../../lib/common.texts";
import { type Child, h } from "../../lib/dom";
import type { Page } from "../../lib/router";
import { actionNames, t } from "./texts";

interface Permission extends RowOf<"acl list", "permissions", "resource" | "actions"> {
  decision: "Allow" | "Deny";
}

const SUBJECT_PREFIX = "User:";

/** The prefix keeps a name that has a colon in one piece. */
export function subjectOf(username: string): string {
  return SUBJECT_PREFIX + username;
}

function usernameOf({ subject }: Permission): string {
  return subject.startsWith(SUBJECT_PREFIX) ? subject.slice(SUBJECT_PREFIX.length) : subject;
}

function nameOf(entry: Permission, text: (resource: string, user: string) => string): string {
  return printable(text(entry.resource, usernameOf(entry)));
}

function permissionFields(entry: Permission | null): Child {
  const chosen = entry?.actions.split(",") ?? [];
  const boxes = Object.entries(actionNames).map(([value, label]) =>
    checkField({ name: "actions", label, value, checked: chosen.includes(value) }),
  );
  const choices = (["Allow", "Deny"] as const).map((choice) => [choice, t[choice]] as const);
  return [
    !entry && [
      suggestField("users", "username", { name: "user", label: t.user, required: true }),
      textField({ name: "resources", label: t.resources, hint: t.resourcesHint, required: true }),
    ],
    h("fieldset", { class: "choices" }, h("legend", null, t.actions), boxes),
    selectField({ name: "decision", label: t.decision, value: entry?.decision, choices }),
    textField({ name: "sourceIp", label: t.sources, hint: t.sourcesHint, value: entry?.sourceIps }),
  ];
}

/** Returns null if the brokers can only replace entries, as Java's and those of 0.3.0. */
async function grant(body: object): Promise<Answer | null> {
  try {
    return await api.post("/permissions/grant", { body });
  } catch (error) {
    if (error instanceof ApiError && error.code === "NOT_SUPPORTED") return null;
    throw error;
  }
}

/** Adds an entry, or replaces the given one. */
function editPermission(entry: Permission | null, refresh: () => void): void {
  formDialog({
    title: entry ? nameOf(entry, t.editPermission) : t.addPermission,
    fields: permissionFields(entry),
    submitLabel: common.save,
    async submit(values) {
      if (!values.checked("actions")) throw new InputError(t.chooseAction);
      const rights = {
        subject: entry?.subject ?? subjectOf(values.text("user") ?? ""),
        resources: entry?.resource ?? values.text("resources"),
        actions: values.all("actions").join(","),
        sourceIp: values.text("sourceIp"),
      };
      const body = { ...rights, decision: values.text("decision") };
      const granted = !entry && body.decision === "Allow" ? await grant(rights) : null;
      const answer: Answer & { warning?: string } =
        granted ?? (await checkedChange("post", "/permissions", body));
      toast(t.permissionSaved, answer);
      refresh();
    },
  });
}

function deletePermission(entry: Permission, refresh: () => void): void {
  const query = { subject: entry.subject, resources: entry.resource };
  confirmDialog({
    title: nameOf(entry, t.deletePermission),
    message: t.deletePermissionText,
    fields: deletionLosses("/permissions", query),
    confirmLabel: common.delete,
    async action() {
      toast(t.permissionDeleted, await api.delete("/permissions", { query }));
      refresh();
    },
  });
}

export function permissionsTab(page: Page): Child {
  const refresh = () => list.refresh();
  function actions(entry: Permission): Child {
    const look = { kind: "quiet", iconOnly: true, small: true } as const;
    const edit = () => editPermission(entry, refresh);
    const remove = () => deletePermission(entry, refresh);
    return row(
      button(nameOf(entry, t.editPermission), edit, { ...look, icon: "edit" }),
      button(nameOf(entry, t.deletePermission), remove, { ...look, icon: "trash" }),
    );
  }
  const granted = (entry: Permission) => row(entry.actions.split(",").map((name) => badge(name)));
  const decision = (entry: Permission) =>
    badge(t[entry.decision], entry.decision === "Allow" ? "ok" : "error");
  const resource = (entry: Permission) => [
    verbatim(entry.resource, "code"),
    entry.sourceIps && h("p", { class: "hint" }, verbatim(t.onlyFrom(entry.sourceIps))),
  ];
  const add = () => editPermission(null, refresh);
  const list = pagedTable<Permission>(page, {
    label: t.permissions,
    path: "/permissions",
    field: "permissions",
    prefix: "acl.",
    sort: "subject",
    toolbar: button(t.addPermission, add, { kind: "primary", icon: "plus" }),
    columns: [
      { label: t.user, key: "subject", cell: (entry) => excerpt(usernameOf(entry)) },
      { label: t.resource, key: "resource", cell: resource },
      { label: t.actions, cell: granted },
      { label: t.decision, key: "decision", cell: decision },
      { label: common.broker, key: "brokerName", optional: true },
      { label: common.actions, actions: true, cell: actions },
    ],
    empty: { icon: "user", title: t.noPermissions, hint: t.noPermissionsHint },
  });
  return list.element;
}
