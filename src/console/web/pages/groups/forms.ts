// The dialogs that create, edit and delete a consumer group.

import { button } from "../../components/button";
import { InputError } from "../../components/error";
import {
  checkField,
  disclosure,
  fieldRow,
  nameField,
  numberField,
  selectField,
  textField,
} from "../../components/fields";
import { confirmDialog, formDialog, type Values } from "../../components/form";
import { checkedChange, deletionLosses } from "../../components/losses";
import { notice } from "../../components/notice";
import { toast } from "../../components/toast";
import { api } from "../../lib/api";
import { changesBetween } from "../../lib/changes";
import { common } from "../../lib/common.texts";
import type { Child } from "../../lib/dom";
import { ifAllowed } from "../../lib/rights";
import { navigate } from "../../lib/router";
import { path } from "../../lib/url";
import { CONSISTENCIES, type Group, type Settings, settingsOf } from "./group";
import { t } from "./texts";

const MAX_NAME_LENGTH = 120;
const POLICY_EXAMPLE = '{"type":"CUSTOMIZED","customizedRetryPolicy":{"next":[1000,5000]}}';

/** Those of `skylark admin group create`. */
const DEFAULTS: Settings = {
  consumeEnable: true,
  consumeMessageOrderly: false,
  consumeBroadcastEnable: false,
  retryMaxTimes: 16,
  retryQueueNums: 1,
  consistency: "default",
  allocation: "client",
};

function settingsFields(now: Settings, moreAdvanced?: Child): Child {
  const bound = (name: keyof Settings, label: string) => ({
    name,
    label,
    value: String(now[name]),
    required: true,
  });
  const check = (name: keyof Settings, label: string) =>
    checkField({ name, label, checked: now[name] === true });
  const modes = CONSISTENCIES.map((mode) => [mode, t[mode]] as const);
  const allocations = [
    ["client", t.byClient],
    ["sticky", t.sticky],
  ] as const;
  const policy = { hint: t.retryPolicyHint, attributes: { placeholder: POLICY_EXAMPLE } };
  return [
    fieldRow(
      numberField({ ...bound("retryMaxTimes", t.retries), hint: t.retriesHint }),
      selectField({ ...bound("consistency", t.consistency), choices: modes }),
    ),
    check("consumeEnable", t.consumeEnable),
    check("consumeMessageOrderly", t.orderly),
    check("consumeBroadcastEnable", t.broadcast),
    disclosure(
      common.advanced,
      fieldRow(
        numberField(bound("retryQueueNums", t.retryQueues)),
        selectField({ ...bound("allocation", t.allocation), choices: allocations }),
      ),
      textField({ name: "groupRetryPolicy", label: t.retryPolicy, ...policy }),
      textField({ name: "attributes", label: common.attributes, hint: common.attributesHint }),
      moreAdvanced,
    ),
  ];
}

function changedSettings(before: Settings, values: Values): Partial<Settings> {
  return changesBetween(before, {
    consumeEnable: values.checked("consumeEnable"),
    consumeMessageOrderly: values.checked("consumeMessageOrderly"),
    consumeBroadcastEnable: values.checked("consumeBroadcastEnable"),
    retryMaxTimes: values.number("retryMaxTimes"),
    retryQueueNums: values.number("retryQueueNums"),
    consistency: values.text("consistency"),
    allocation: values.text("allocation"),
    groupRetryPolicy: values.text("groupRetryPolicy"),
    attributes: values.text("attributes"),
  });
}

function openCreate(): void {
  const attributes = { placeholder: common.allClusters };
  const cluster = textField({ name: "cluster", label: common.cluster, attributes });
  formDialog({
    title: t.create,
    submitLabel: t.create,
    fields: [nameField("group", MAX_NAME_LENGTH), settingsFields(DEFAULTS, cluster)],
    async submit(values) {
      const group = values.text("group") ?? "";
      const body = { group, cluster: values.text("cluster"), ...changedSettings(DEFAULTS, values) };
      const answer = await api.post("/groups", { body });
      navigate(path`/groups/${group}`);
      toast(t.created(group), answer);
    },
  });
}

export function createGroupButton(): Child {
  return ifAllowed(
    ["Create", "Group"],
    button(t.create, openCreate, { kind: "primary", icon: "plus" }),
  );
}

export function openEdit(group: Group, onSaved: () => void): void {
  const before = settingsOf(group);
  formDialog({
    title: t.editOf(group.groupName),
    submitLabel: common.save,
    fields: settingsFields(before),
    async submit(values) {
      const body = changedSettings(before, values);
      if (Object.keys(body).length === 0) throw new InputError(common.unchanged);
      toast(
        t.saved(group.groupName),
        await checkedChange("patch", path`/groups/${group.groupName}`, body),
      );
      onSaved();
    },
  });
}

export function openDelete({ groupName, members = [] }: Group): void {
  confirmDialog({
    title: t.deleteOf(groupName),
    message: t.deleteWarning,
    confirmLabel: t.deleteGroup,
    typeName: groupName,
    fields: [
      checkField({ name: "keepOffset", label: t.keepOffsets }),
      members.length > 0 && notice("warning", t.stillConnected),
      deletionLosses(path`/groups/${groupName}`),
    ],
    async action(values) {
      const query = { keepOffset: values.checked("keepOffset") || null };
      const answer = await api.delete(path`/groups/${groupName}`, { query });
      navigate("/groups");
      toast(t.deleted(groupName), answer);
    },
  });
}
