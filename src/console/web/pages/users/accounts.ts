// The list of users, and the dialogs that create, change and delete one.

import { button, linkButton } from "../../components/button";
import { excerpt, printable } from "../../components/excerpt";
import { fieldRow, selectField, textField } from "../../components/fields";
import { confirmDialog, formDialog } from "../../components/form";
import { row } from "../../components/layout";
import { checkedChange, deletionLosses } from "../../components/losses";
import { notice } from "../../components/notice";
import { pagedTable } from "../../components/paged-table";
import { toast } from "../../components/toast";
import { badge, muted } from "../../components/values";
import { api, type RowOf } from "../../lib/api";
import { common } from "../../lib/common.texts";
import type { Child } from "../../lib/dom";
import type { Page } from "../../lib/router";
import { session } from "../../lib/session";
import { path, withQuery } from "../../lib/url";
import { t } from "./texts";

interface User extends RowOf<"user list", "users"> {
  userType: "Super" | "Normal";
  userStatus: "enable" | "disable" | null;
}

const PASSWORD = { type: "password", autocomplete: "new-password" };

function typeField(value: string): HTMLElement {
  const choices = (["Normal", "Super"] as const).map((type) => [type, t[type]] as const);
  return selectField({ name: "userType", label: t.type, hint: t.typeHint, value, choices });
}

function ownAccountWarning({ username }: User): Child {
  return username === session.username && notice("warning", t.ownAccount);
}

function createUser(refresh: () => void): void {
  const password = { name: "password", label: t.password, hint: t.passwordHint, required: true };
  formDialog({
    title: t.createUser,
    fields: [
      textField({ name: "username", label: t.username, required: true }),
      textField({ ...password, attributes: PASSWORD }),
      typeField("Normal"),
    ],
    submitLabel: t.createUser,
    async submit(values) {
      const username = values.text("username") ?? "";
      const body = {
        username,
        password: values.text("password"),
        userType: values.text("userType"),
      };
      toast(t.userCreated(printable(username)), await api.post("/users", { body }));
      refresh();
    },
  });
}

function editUser(user: User, refresh: () => void): void {
  const name = printable(user.username);
  const choices = (["enable", "disable"] as const).map((status) => [status, t[status]] as const);
  const password = { name: "password", label: t.newPassword, hint: t.newPasswordHint };
  formDialog({
    title: t.editUser(name),
    fields: [
      ownAccountWarning(user),
      textField({ ...password, attributes: PASSWORD }),
      fieldRow(
        typeField(user.userType),
        selectField({ name: "userStatus", label: t.status, value: user.userStatus, choices }),
      ),
    ],
    submitLabel: common.save,
    async submit(values) {
      const fields = ["password", "userType", "userStatus"];
      const body = Object.fromEntries(fields.map((field) => [field, values.text(field)]));
      toast(t.userChanged(name), await checkedChange("patch", path`/users/${user.username}`, body));
      refresh();
    },
  });
}

function deleteUser(user: User, refresh: () => void): void {
  const name = printable(user.username);
  confirmDialog({
    title: t.deleteUser(name),
    message: t.deleteUserText,
    fields: [ownAccountWarning(user), deletionLosses(path`/users/${user.username}`)],
    confirmLabel: common.delete,
    async action() {
      toast(t.userDeleted(name), await api.delete(path`/users/${user.username}`));
      refresh();
    },
  });
}

export function accountsTab(page: Page): Child {
  const refresh = () => list.refresh();
  function actions(user: User): Child {
    const name = user.username;
    const look = { kind: "quiet", iconOnly: true, small: true } as const;
    const permissions = withQuery("/users", { tab: "permissions", "acl.q": `User:${name}` });
    return row(
      user.userType === "Normal" &&
        linkButton(t.permissions, permissions, { small: true, name: t.permissionsOf(name) }),
      button(t.editUser(name), () => editUser(user, refresh), { ...look, icon: "edit" }),
      button(t.deleteUser(name), () => deleteUser(user, refresh), { ...look, icon: "trash" }),
    );
  }
  const name = ({ username }: User) =>
    row(excerpt(username), username === session.username && muted(t.you));
  const type = ({ userType }: User) =>
    badge(t[userType], userType === "Super" ? "info" : "neutral");
  const status = ({ userStatus }: User) =>
    userStatus === "disable" ? badge(t.disable, "warning") : badge(t.enable, "ok");
  const list = pagedTable<User>(page, {
    label: t.users,
    path: "/users",
    field: "users",
    sort: "username",
    toolbar: button(t.createUser, () => createUser(refresh), { kind: "primary", icon: "plus" }),
    columns: [
      { label: t.username, key: "username", cell: name },
      { label: t.type, key: "userType", optional: true, cell: type },
      { label: t.status, key: "userStatus", cell: status },
      { label: common.broker, key: "brokerName", optional: true },
      { label: common.actions, actions: true, cell: actions },
    ],
    empty: { icon: "user", title: t.noUsers, hint: t.noUsersHint },
  });
  return list.element;
}
