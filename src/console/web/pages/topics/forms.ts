// The dialogs that create, edit and delete a topic.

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
import { toast } from "../../components/toast";
import { api, ApiError } from "../../lib/api";
import { changesBetween } from "../../lib/changes";
import { common } from "../../lib/common.texts";
import { type Child, h } from "../../lib/dom";
import { formatNumber } from "../../lib/format";
import { ifAllowed } from "../../lib/rights";
import { navigate } from "../../lib/router";
import { path } from "../../lib/url";
import { safeguardChanges, safeguardFields } from "./safeguards";
import { t } from "./texts";
import { ACCESSES, accessOf, countMessages, type Topic, TYPES } from "./topic";

const MAX_NAME_LENGTH = 127;
const DEFAULT_QUEUES = 8;
const QUEUE_COUNT = { min: 1, max: 65536, required: true };
const ROUTE_TRIES = 20;
const ROUTE_PAUSE_MS = 150;

function accessField(value: string | undefined): HTMLElement {
  const choices = ACCESSES.map((access) => [access, t[access]] as const);
  const closed = value === undefined ? [["", t.closed] as const] : [];
  return selectField({ name: "perm", label: t.access, value, choices: [...closed, ...choices] });
}

function advancedFields(order: boolean): Child {
  return [
    checkField({ name: "order", label: t.order, checked: order }),
    textField({ name: "attributes", label: common.attributes, hint: common.attributesHint }),
  ];
}

function sharedSettings(topic: Topic | null, values: Values) {
  const changes = safeguardChanges(topic, values).concat(values.text("attributes") ?? []);
  const order = values.checked("order");
  return { perm: values.text("perm"), order, attributes: changes.join(",") || undefined };
}

/** The name servers learn of a new topic a moment after the brokers have confirmed it. */
async function waitForRoute(topic: string): Promise<void> {
  const isMissing = (error: unknown) => error instanceof ApiError && error.status === 404;
  for (let tries = 0; tries < ROUTE_TRIES; tries++) {
    if (!(await api.get(path`/topics/${topic}`).then(() => false, isMissing))) return;
    await new Promise((resolve) => setTimeout(resolve, ROUTE_PAUSE_MS));
  }
}

function openCreate(): void {
  const types = TYPES.map((type) => [type, t[type]] as const);
  const queues = { label: t.queuesPerBroker, hint: t.queuesHint, value: DEFAULT_QUEUES };
  const cluster = { label: common.cluster, attributes: { placeholder: common.allClusters } };
  formDialog({
    title: t.create,
    submitLabel: t.create,
    fields: [
      nameField("topic", MAX_NAME_LENGTH),
      fieldRow(
        selectField({ name: "type", label: t.type, hint: t.typeHint, choices: types }),
        numberField({ name: "queues", ...queues, ...QUEUE_COUNT }),
      ),
      safeguardFields(null),
      disclosure(
        common.advanced,
        fieldRow(accessField("RW"), textField({ name: "cluster", ...cluster })),
        advancedFields(false),
      ),
    ],
    async submit(values) {
      const topic = values.text("topic") ?? "";
      const body = {
        topic,
        type: values.text("type"),
        queues: values.number("queues"),
        cluster: values.text("cluster"),
        ...changesBetween({ perm: "RW", order: false }, sharedSettings(null, values)),
      };
      const answer = await api.post("/topics", { body });
      await waitForRoute(topic);
      navigate(path`/topics/${topic}`);
      toast(t.created(topic), answer);
    },
  });
}

export function createTopicButton(): Child {
  return ifAllowed(
    ["Create", "Topic"],
    button(t.create, openCreate, { kind: "primary", icon: "plus" }),
  );
}

export function openEdit(topic: Topic, onSaved: () => void): void {
  const { readQueueNums, writeQueueNums } = topic.route?.[0] ?? {};
  const before = {
    readQueueNums,
    writeQueueNums,
    perm: accessOf(topic.perm) as string | undefined,
    order: topic.order,
  };
  formDialog({
    title: t.editOf(topic.topic),
    submitLabel: common.save,
    fields: [
      fieldRow(
        numberField({ name: "write", label: t.writeQueues, value: writeQueueNums, ...QUEUE_COUNT }),
        numberField({ name: "read", label: t.readQueues, value: readQueueNums, ...QUEUE_COUNT }),
      ),
      h("p", { class: "hint" }, t.shrinkHint),
      accessField(before.perm),
      safeguardFields(topic),
      disclosure(common.advanced, advancedFields(topic.order)),
    ],
    async submit(values) {
      const counts = {
        readQueueNums: values.number("read"),
        writeQueueNums: values.number("write"),
      };
      const body = changesBetween(before, { ...counts, ...sharedSettings(topic, values) });
      if (Object.keys(body).length === 0) throw new InputError(common.unchanged);
      toast(t.saved(topic.topic), await checkedChange("patch", path`/topics/${topic.topic}`, body));
      onSaved();
    },
  });
}

export function openDelete({ topic, queues, consumerGroups }: Topic): void {
  confirmDialog({
    title: t.deleteOf(topic),
    message: t.deleteWarning(formatNumber(countMessages(queues)), consumerGroups.length),
    confirmLabel: t.deleteTopic,
    typeName: topic,
    fields: deletionLosses(path`/topics/${topic}`),
    async action() {
      const answer = await api.delete(path`/topics/${topic}`);
      navigate("/topics");
      toast(t.deleted(topic), answer);
    },
  });
}
