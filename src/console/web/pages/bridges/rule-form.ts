// The settings of a rule, and their form.

import { checkField, disclosure } from "../../components/fields";
import { common } from "../../lib/common.texts";
import type { Child } from "../../lib/dom";
import type { Definition } from "./dialogs";
import { draftTest } from "./rule-test";
import { t } from "./rules.texts";
import { alternatives, fieldsOf, type Settings, type Spec, YES_AND_NO } from "./settings";
import { t as shared } from "./texts";

const settings = {
  topic: { label: t.topic, type: "topic", required: true, fixed: true },
  tags: { label: t.tags, placeholder: "paid || sent", required: true },
  sql: { label: t.sql, placeholder: "amount > 100", required: true },
  pattern: {
    label: t.pattern,
    type: "lines",
    placeholder: '{"data":{"region":["eu"]}}',
    required: true,
  },
  path: { label: t.path, placeholder: "$.data.order", required: true },
  template: {
    label: t.template,
    type: "lines",
    placeholder: '{"id":${$.data.id}}',
    required: true,
  },
  templateType: {
    label: t.templateType,
    choices: [
      ["", "JSON"],
      ["text", t.text],
    ],
  },
  targetTopic: { label: t.targetTopic, type: "topic", required: true },
  url: { label: "URL", hint: t.urlHint, placeholder: "https://", required: true },
  method: { label: t.method, choices: [["", "POST"], "PUT", "PATCH", "DELETE", "GET"] },
  format: {
    label: shared.format,
    choices: [
      ["", t.raw],
      ["cloudevents", t.binaryEvent],
      ["cloudevents-structured", t.structuredEvent],
    ],
  },
  timeoutMs: { label: t.timeout, type: "number", placeholder: shared.byDefault },
  headers: { label: t.headers, type: "lines", placeholder: '{"X-Tag":"${$.tag}"}' },
  secretHeaders: {
    label: t.secretHeaders,
    type: "secret",
    placeholder: '{"Authorization":"Bearer …"}',
  },
  secret: { label: t.secret, type: "secret", placeholder: t.generated, fixed: true },
  values: { label: t.values, type: "lines", hint: t.valuesHint },
  concurrency: { label: t.concurrency, type: "number", placeholder: shared.byDefault },
  maxAttempts: { label: t.maxAttempts, type: "number", placeholder: shared.byDefault },
  ordered: { label: t.ordered, type: "flag", choices: [["", t.ifFifo], ...YES_AND_NO] },
  from: {
    label: shared.from,
    choices: [
      ["", shared.latest],
      ["earliest", shared.earliest],
    ],
    fixed: true,
  },
} satisfies Settings;

function ruleFields(stored: Spec | null): Child {
  const fields = fieldsOf(settings, stored);
  const option = (name: keyof typeof settings, label: string, ...more: Child[]) => ({
    label,
    isChosen: Boolean(stored?.[name]),
    fields: [fields(name), more],
  });
  const newSecret = checkField({ name: "newSecret", label: t.newSecret, hint: t.newSecretHint });
  const http = [
    fields("method", "format"),
    Boolean(stored?.url) && newSecret,
    disclosure(t.headersAndSecrets, fields("headers"), fields("secretHeaders"), fields("secret")),
  ];
  return [
    fields("topic"),
    alternatives("filter", t.filter, [
      { label: t.allMessages },
      option("tags", t.byTags),
      option("sql", t.bySql),
      option("pattern", t.byPattern),
    ]),
    alternatives("transform", t.transform, [
      { label: t.unchanged },
      option("path", t.byPath),
      option("template", t.byTemplate, fields("templateType")),
    ]),
    alternatives("target", t.target, [
      option("targetTopic", t.toTopic),
      option("url", t.toEndpoint, http),
    ]),
    disclosure(
      common.advanced,
      fields("timeoutMs", "concurrency", "maxAttempts"),
      fields("ordered", "from"),
      fields("values"),
      !stored && checkField({ name: "paused", label: shared.startPaused }),
    ),
    draftTest(settings, stored),
  ];
}

export const definition: Definition = { kind: "rule", settings, fields: ruleFields, texts: t };
