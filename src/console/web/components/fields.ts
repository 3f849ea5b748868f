// Labelled form controls.

import { common } from "../lib/common.texts";
import { type Attributes, type Child, h, uniqueId } from "../lib/dom";

interface FieldOptions {
  name: string;
  label: string;
  hint?: string | undefined;
  value?: string | number | null | undefined;
  required?: boolean;
  /** More attributes of the control, such as type, min, pattern, placeholder or oninput. */
  attributes?: Attributes;
}

function field(options: FieldOptions, create: (attributes: Attributes) => Child): HTMLElement {
  const { name, label, hint, required } = options;
  const id = uniqueId();
  const hintId = hint ? `${id}-hint` : null;
  return h(
    "div",
    { class: "field" },
    h("label", { for: id }, label),
    create({ id, name, required, "aria-describedby": hintId, ...options.attributes }),
    hint && h("p", { id: hintId, class: "hint" }, hint),
  );
}

const VERBATIM = { autocomplete: "off", autocapitalize: "off", spellcheck: "false" };

export function textField(options: FieldOptions): HTMLElement {
  return field(options, (own) => h("input", { ...VERBATIM, value: options.value, ...own }));
}

export function numberField(options: FieldOptions & { min?: number; max?: number }): HTMLElement {
  const range = { type: "number", min: options.min ?? 0, max: options.max };
  return textField({ ...options, attributes: { ...range, ...options.attributes } });
}

/** The name of a new topic or group. */
export function nameField(name: string, maxlength: number): HTMLElement {
  const attributes = { pattern: "[%\\|a-zA-Z0-9_\\-]+", maxlength, title: common.nameHint };
  return textField({ name, label: common.name, hint: common.nameHint, required: true, attributes });
}

export function textArea(options: FieldOptions): HTMLElement {
  return field(options, (own) => h("textarea", { ...VERBATIM, rows: 6, ...own }, options.value));
}

export type Choice = string | readonly [value: string, label: string];

export function selectField(options: FieldOptions & { choices: readonly Choice[] }): HTMLElement {
  const items = options.choices.map((choice) => {
    const [value, label] = typeof choice === "string" ? [choice, choice] : choice;
    return h("option", { value, selected: value === String(options.value) }, label);
  });
  return field(options, (own) => h("select", own, items));
}

export function checkField(options: FieldOptions & { checked?: boolean }): HTMLElement {
  const element = field(options, (own) =>
    h("input", { type: "checkbox", checked: options.checked, value: options.value, ...own }),
  );
  element.classList.add("check");
  return element;
}

/** Fields side by side. */
export function fieldRow(...fields: Child[]): HTMLElement {
  return h("div", { class: "field-row" }, fields);
}

/** Content that is folded away until the user opens it. */
export function disclosure(summary: string, ...content: Child[]): HTMLElement {
  const body = h("div", { class: "stack" }, content);
  return h("details", null, h("summary", null, summary), body);
}
