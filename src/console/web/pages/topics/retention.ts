// A topic's retention: how it is shown, and the dialog that changes it.

import { button } from "../../components/button";
import { InputError } from "../../components/error";
import { checkField, fieldRow, textField } from "../../components/fields";
import { formDialog } from "../../components/form";
import type { Fact } from "../../components/layout";
import { checkedChange } from "../../components/losses";
import { toast } from "../../components/toast";
import { bytes, flag, muted } from "../../components/values";
import { changesBetween } from "../../lib/changes";
import { common } from "../../lib/common.texts";
import { h } from "../../lib/dom";
import { path } from "../../lib/url";
import { t } from "./texts";
import type { Topic } from "./topic";

export const RETENTION_ATTRIBUTES = ["reserve.time", "reserve.bytes", "reserve.until.consumed"];

type Units = readonly (readonly [suffix: string, factor: number])[];

const FOREVER_HOURS = 2 ** 31 - 1;
const TIME_UNITS: Units = [
  ["d", 24],
  ["h", 1],
];
const SIZE_UNITS: Units = [
  ["TiB", 2 ** 40],
  ["GiB", 2 ** 30],
  ["MiB", 2 ** 20],
  ["KiB", 2 ** 10],
];

/** Returns an attribute in the largest unit that is exact, or undefined if it sets no limit. */
function withUnit(attribute: unknown, units: Units): string | undefined {
  if (typeof attribute !== "string" || !/^\d+$/.test(attribute)) return undefined;
  const amount = Number(attribute);
  const unit = units.find(([, factor]) => amount % factor === 0);
  return unit && Number.isSafeInteger(amount) ? `${amount / unit[1]}${unit[0]}` : attribute;
}

function retentionOf(topic: Topic) {
  const fields = new Map<string, unknown>(Object.entries(topic));
  const [time, size, untilConsumed] = RETENTION_ATTRIBUTES.map((name) => fields.get(name));
  return {
    time: Number(time) >= FOREVER_HOURS ? "forever" : withUnit(time, TIME_UNITS),
    size: withUnit(size, SIZE_UNITS),
    untilConsumed: untilConsumed === "true",
  };
}

function optionsOf({ time, size, untilConsumed }: ReturnType<typeof retentionOf>) {
  return {
    reserveTime: time ?? "default",
    reserveBytes: size ?? "none",
    reserveUntilConsumed: untilConsumed,
  };
}

export function retentionFacts(topic: Topic): Fact[] {
  const { time, size, untilConsumed } = retentionOf(topic);
  const tiered: Fact[] = topic.tierBytes ? [[t.inTier, bytes(topic.tierBytes)]] : [];
  return [
    [t.keepFor, [topic.keptFor ?? time, !time && [" ", muted(t.brokerDefault)]]],
    [t.sizeLimit, size ?? muted(common.none)],
    [t.untilConsumed, flag(untilConsumed)],
    ...tiered,
  ];
}

function openRetention(topic: Topic, onSaved: () => void): void {
  const now = retentionOf(topic);
  formDialog({
    title: t.retentionOf(topic.topic),
    submitLabel: common.save,
    fields: [
      fieldRow(
        textField({ name: "time", label: t.keepFor, hint: t.keepForHint, value: now.time }),
        textField({ name: "size", label: t.sizeLimit, hint: t.sizeLimitHint, value: now.size }),
      ),
      checkField({ name: "untilConsumed", label: t.untilConsumed, checked: now.untilConsumed }),
      h("p", { class: "hint" }, t.retentionHint),
    ],
    async submit(values) {
      const wanted = {
        time: values.text("time"),
        size: values.text("size"),
        untilConsumed: values.checked("untilConsumed"),
      };
      const body = changesBetween(optionsOf(now), optionsOf(wanted));
      if (Object.keys(body).length === 0) throw new InputError(common.unchanged);
      toast(t.saved(topic.topic), await checkedChange("patch", path`/topics/${topic.topic}`, body));
      onSaved();
    },
  });
}

export function retentionButton(current: () => Topic, onSaved: () => void): HTMLElement {
  return button(t.editRetention, () => openRetention(current(), onSaved), { icon: "edit" });
}
