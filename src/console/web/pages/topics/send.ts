// The dialog that sends a message. It stays open, so that the next one takes one click.

import { commandLine } from "../../components/copy";
import { openDialog } from "../../components/dialog";
import { InputError } from "../../components/error";
import { disclosure, fieldRow, numberField, textArea, textField } from "../../components/fields";
import { form, type Values } from "../../components/form";
import { notice } from "../../components/notice";
import { messageLink } from "../../components/values";
import { whyButton } from "../../components/why";
import { api, type Result, type RowOf } from "../../lib/api";
import { common } from "../../lib/common.texts";
import { type Child, h, replace } from "../../lib/dom";
import { formatBytes } from "../../lib/format";
import { path, type Query } from "../../lib/url";
import { t } from "./texts";
import type { Topic } from "./topic";

export const MAX_BODY_BYTES = 16 * 1024 * 1024;

function fieldsFor(type: string): Child {
  const [isFifo, isDelayed] = [type === "FIFO", type === "DELAY"];
  const group = textField({
    name: "messageGroup",
    label: t.messageGroup,
    hint: t.messageGroupHint,
    required: isFifo,
  });
  const delay = numberField({ name: "delay", label: t.delay, min: 1, required: isDelayed });
  const any = { attributes: { placeholder: t.any } };
  return [
    type === "TRANSACTION" && notice("info", t.notTransactional),
    textArea({ name: "body", label: t.body }),
    fieldRow(
      textField({ name: "tag", label: t.tag }),
      textField({ name: "keys", label: t.keys, hint: t.keysHint }),
      isFifo && group,
      isDelayed && delay,
    ),
    disclosure(
      common.advanced,
      textArea({
        name: "properties",
        label: t.properties,
        hint: t.propertiesHint,
        attributes: { rows: 3 },
      }),
      textField({ name: "file", label: t.file, hint: t.fileHint, attributes: { type: "file" } }),
      fieldRow(
        textField({ name: "brokerName", label: common.broker, ...any }),
        numberField({ name: "queue", label: common.queue, ...any }),
        !isFifo && group,
        !isDelayed && delay,
      ),
    ),
  ];
}

function bodyOf(values: Values): Blob {
  const [text, file] = [values.text("body"), values.file("file")];
  if ((text === undefined) === (file === undefined)) throw new InputError(t.oneBody);
  const body = file ?? new Blob([text ?? ""]);
  if (body.size > MAX_BODY_BYTES) throw new InputError(t.tooLarge(formatBytes(MAX_BODY_BYTES)));
  return body;
}

export function propertyLines(values: Values): string[] {
  const property = (values.text("properties") ?? "").split(/\r?\n/).filter((line) => line.trim());
  const malformed = property.find((line) => line.indexOf("=") < 1);
  if (malformed) throw new InputError(t.badProperty(malformed));
  return property;
}

function queryOf(values: Values): Query {
  const delay = values.number("delay");
  const plain = ["tag", "keys", "messageGroup", "brokerName"].map(
    (name) => [name, values.text(name)] as const,
  );
  return {
    ...Object.fromEntries(plain),
    queue: values.number("queue"),
    delayMs: delay && delay * 1000,
    property: propertyLines(values),
  };
}

type Sent = RowOf<"message send", "sent"> & { idempotency?: string };

function storedText(sendResult: string): string {
  return sendResult === "SEND_OK" ? t.sent : t.sentWith(sendResult);
}

export function openSend({ topic, type }: Topic, onSent: () => void): void {
  const result = h("div", { class: "form-problem", role: "status" });

  async function submit(values: Values): Promise<void> {
    replace(result);
    const request = { body: bodyOf(values), query: queryOf(values) };
    const { sent, command } = await api.post<Result<"message send">>(
      path`/topics/${topic}/messages`,
      request,
    );
    const report = ({ msgId, sendResult, idempotency }: Sent) =>
      notice(
        sendResult === "SEND_OK" && idempotency !== "duplicate" ? "ok" : "warning",
        idempotency === "duplicate" ? t.dropped : storedText(sendResult),
        h("p", null, messageLink(topic, msgId)),
        command && commandLine(command),
      );
    replace(result, sent.map(report));
    result.scrollIntoView({ block: "nearest" });
    onSent();
  }

  const why = whyButton({ about: "send", topic });
  openDialog({ title: t.sendTo(topic), wide: true }, () =>
    form({ fields: [fieldsFor(type), result], submitLabel: t.send, submit, why }),
  );
}
