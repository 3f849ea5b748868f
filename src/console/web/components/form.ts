// Forms that run a request, in a page or in a dialog, and the confirmation of destructive actions.

import { common } from "../lib/common.texts";
import { type Child, h, replace } from "../lib/dom";
import { button, submitButton } from "./button";
import { type Dialog, type DialogOptions, openDialog } from "./dialog";
import { errorNotice, InputError } from "./error";
import { textField } from "./fields";
import { toastError } from "./toast";

/** A form's values by field name. An empty field is undefined, so JSON leaves it out. */
export class Values {
  private readonly data: FormData;

  constructor(element: HTMLFormElement) {
    this.data = new FormData(element);
  }

  all(name: string): string[] {
    return this.data.getAll(name).filter((value) => typeof value === "string");
  }

  text(name: string): string | undefined {
    return this.all(name).find((value) => value !== "");
  }

  number(name: string): number | undefined {
    const value = this.text(name);
    return value === undefined ? undefined : Number(value);
  }

  checked(name: string): boolean {
    return this.data.has(name);
  }

  file(name: string): File | undefined {
    const value = this.data.get(name);
    return value instanceof File && value.name !== "" ? value : undefined;
  }
}

export interface FormOptions {
  fields: Child;
  submitLabel: string;
  danger?: boolean;
  /** What it throws is shown in the form, which keeps its values. */
  submit: (values: Values) => Promise<void> | void;
  /** A "Why?" button to show with an error. */
  why?: Child;
  /** Buttons before the submit button. */
  buttons?: Child;
}

export function form(options: FormOptions): HTMLFormElement {
  const problem = h("div", { class: "form-problem" });
  const submitter = submitButton(options.submitLabel, {
    kind: options.danger ? "danger" : "primary",
  });
  async function submit(): Promise<void> {
    if (submitter.hasAttribute("aria-disabled")) return;
    // Unlike "disabled", this leaves the focus on the button.
    submitter.setAttribute("aria-disabled", "true");
    replace(problem);
    try {
      await options.submit(new Values(element));
    } catch (error) {
      const shown = errorNotice(error, { why: options.why });
      if (element.isConnected) replace(problem, shown);
      else toastError(error);
      shown.scrollIntoView({ block: "nearest" });
    }
    submitter.removeAttribute("aria-disabled");
  }
  const footer = h("footer", null, options.buttons, submitter);
  const element = h("form", { class: "form" }, options.fields, problem, footer);
  element.addEventListener("submit", (event) => {
    event.preventDefault();
    void submit();
  });
  // The browser cannot point at an invalid field that is folded away.
  const unfold = ({ target }: Event) =>
    (target as Element).closest("details")?.setAttribute("open", "");
  element.addEventListener("invalid", unfold, true);
  return element;
}

/** The dialog closes when `submit` has succeeded. */
export function formDialog(options: DialogOptions & FormOptions): Dialog {
  return openDialog(options, (dialog) =>
    form({
      ...options,
      buttons: [button(common.cancel, dialog.close), options.buttons],
      async submit(values) {
        await options.submit(values);
        dialog.close();
      },
    }),
  );
}

interface ConfirmOptions {
  title: string;
  /** Says what will be lost. */
  message: Child;
  confirmLabel: string;
  /** A name that the user must type, for actions that destroy data. */
  typeName?: string;
  fields?: Child;
  why?: Child;
  action: (values: Values) => Promise<void>;
}

export function confirmDialog(options: ConfirmOptions): Dialog {
  const { typeName } = options;
  const nameField =
    typeName &&
    textField({ name: "confirmation", label: common.typeToConfirm(typeName), required: true });
  return formDialog({
    title: options.title,
    fields: [h("p", null, options.message), nameField, options.fields],
    submitLabel: options.confirmLabel,
    danger: true,
    why: options.why,
    submit(values) {
      if (typeName && values.text("confirmation") !== typeName) {
        throw new InputError(common.nameDiffers);
      }
      return options.action(values);
    },
  });
}
