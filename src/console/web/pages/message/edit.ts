// The dialog that sends a changed copy of a message or dead letter. The request names only what the
// user has changed; the rest is copied from the stored message.

import { button } from "../../components/button";
import { openDialog } from "../../components/dialog";
import { InputError } from "../../components/error";
import { checkField, fieldRow, textArea, textField } from "../../components/fields";
import { form, type Values } from "../../components/form";
import { load } from "../../components/load";
import { notice } from "../../components/notice";
import { toast } from "../../components/toast";
import { messageLink } from "../../components/values";
import { api, type Result } from "../../lib/api";
import { common } from "../../lib/common.texts";
import { type Child, h } from "../../lib/dom";
import { formatBytes } from "../../lib/format";
import { path } from "../../lib/url";
import { DLQ_PREFIX } from "../dead-letters/resend";
import { t as letters } from "../dead-letters/texts";
import { MAX_BODY_BYTES, propertyLines } from "../topics/send";
import { t as sending } from "../topics/texts";
import { hexRowBytes } from "./body";
import { type Editable, editableOf } from "./editable";
import { isSystem } from "./properties";
import { t } from "./texts";

const MAX_EDITED_BYTES = 256 * 1024;

/** `editable` is null for a body that can only be replaced by a file. */
type Original = Result<"message show", "properties" | "bodySize"> & { editable: Editable | null };

async function fetchOriginal(url: string, signal: AbortSignal): Promise<Original> {
  const message = await api.get<Original>(url, { signal });
  if (message.bodySize > MAX_EDITED_BYTES) return { ...message, editable: null };
  return {
    ...message,
    editable: editableOf(await api.bytes(`${url}/body`, { signal }), hexRowBytes()),
  };
}

/** A property that does not fit a line of NAME=VALUE is not offered, and so stays. */
function linesOf({ properties }: Original): string[] {
  return properties
    .filter((property) => !isSystem(property) && !property.name.includes("="))
    .map(({ name, value }) => `${name}=${value ?? ""}`)
    .filter((line) => !/\p{Cc}/u.test(line));
}

function fieldsOf(original: Original, group: string | null): Child {
  const { editable, tags, keys } = original;
  const hint = editable?.kind === "hex" ? t.hexHint : undefined;
  const lines = { value: linesOf(original).join("\n"), attributes: { rows: 3 } };
  return [
    h("p", null, group ? t.editLetterText(group) : t.editText),
    editable
      ? textArea({ name: "body", label: t.body, hint, value: editable.text })
      : notice("info", t.tooLargeToEdit(formatBytes(MAX_EDITED_BYTES))),
    textField({ name: "file", label: t.replaceBody, attributes: { type: "file" } }),
    fieldRow(
      textField({ name: "TAGS", label: t.tag, value: tags }),
      textField({ name: "KEYS", label: t.keys, value: keys }),
    ),
    textArea({ name: "properties", label: t.properties, hint: sending.propertiesHint, ...lines }),
    group && checkField({ name: "toTopic", label: letters.toTopic, hint: letters.toTopicHint }),
  ];
}

function changedBody({ editable }: Original, values: Values): Blob | undefined {
  const text = (values.text("body") ?? "").replaceAll("\r\n", "\n");
  const content =
    values.file("file") ?? (text === editable?.text ? undefined : editable?.encode(text));
  if (content === undefined) return undefined;
  if (content === null) throw new InputError(t.badHex);
  const body = new Blob([content]);
  if (body.size === 0) throw new InputError(t.needsBody);
  if (body.size > MAX_BODY_BYTES)
    throw new InputError(sending.tooLarge(formatBytes(MAX_BODY_BYTES)));
  return body;
}

/** "NAME=" removes a property. */
function changedProperties(original: Original, values: Values): string[] {
  const labels = (tags?: string | null, keys?: string | null) =>
    [`TAGS=${tags ?? ""}`, `KEYS=${keys ?? ""}`].map((line) => line.replace(/[\r\n]/g, ""));
  const before = [...linesOf(original), ...labels(original.tags, original.keys)];
  const after = [...propertyLines(values), ...labels(values.text("TAGS"), values.text("KEYS"))];
  const removals = before
    .map((line) => line.slice(0, line.indexOf("=") + 1))
    .filter((start) => !after.some((line) => line.startsWith(start)));
  return [...after.filter((line) => !before.includes(line)), ...removals];
}

/** For a dead letter, `topic` is its group's dead-letter topic. */
export function openEditor(topic: string, id: string, onSent?: () => void): void {
  const group = topic.startsWith(DLQ_PREFIX) ? topic.slice(DLQ_PREFIX.length) : null;
  const url = path`/topics/${topic}/messages/${id}`;

  async function send(original: Original, values: Values): Promise<void> {
    const toTopic = values.checked("toTopic") || null;
    const query = { property: changedProperties(original, values), toTopic };
    const request = { body: changedBody(original, values), query };
    if (group) {
      toast(t.letterEdited, await api.post(path`/dead-letters/${group}/${id}/edit`, request));
    } else {
      const answer = await api.post<Result<"message resend">>(`${url}/edit`, request);
      toast([t.sentAgain, answer.sent.map(({ msgId }) => messageLink(topic, msgId))], answer);
    }
  }

  openDialog({ title: t.edit, wide: true }, (dialog) => {
    let original: Original | undefined;
    const view = load<Original>(dialog, {
      fetch: (signal) => fetchOriginal(url, signal),
      render: (answer) => fieldsOf((original = answer), group),
    });
    return form({
      fields: view.element,
      submitLabel: t.sendCopy,
      buttons: button(common.cancel, dialog.close),
      async submit(values) {
        if (!original) return;
        await send(original, values);
        dialog.close();
        onSent?.();
      },
    });
  });
}
