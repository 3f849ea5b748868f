// Modal dialogs on the native element, which traps the focus and closes on Escape.

import { common } from "../lib/common.texts";
import { type Child, h, replace, uniqueId } from "../lib/dom";
import { button } from "./button";

export interface Dialog {
  /** Aborts when the dialog closes. */
  readonly signal: AbortSignal;
  readonly close: () => void;
}

export interface DialogOptions {
  title: string;
  wide?: boolean;
}

/** The dialog also closes when the user leaves the page. */
export function openDialog(options: DialogOptions, render: (dialog: Dialog) => Child): Dialog {
  const lifetime = new AbortController();
  const titleId = uniqueId();
  const body = h("div", { class: "dialog-body" });
  const close = () => {
    element.close();
    element.remove();
    lifetime.abort();
  };
  const element = h(
    "dialog",
    { class: options.wide ? "wide" : null, "aria-labelledby": titleId, onclose: close },
    h(
      "header",
      null,
      h("h2", { id: titleId }, options.title),
      button(common.close, close, { kind: "quiet", icon: "close", iconOnly: true }),
    ),
    body,
  );
  const dialog = { signal: lifetime.signal, close };
  addEventListener("pagechange", close, { signal: lifetime.signal });
  document.body.append(element);
  replace(body, render(dialog));
  element.showModal();
  body
    .querySelector<HTMLElement>("input:enabled, select:enabled, textarea, footer button")
    ?.focus();
  return dialog;
}
