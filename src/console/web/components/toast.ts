// Short reports of finished actions.

import type { Answer } from "../lib/api";
import { common } from "../lib/common.texts";
import { type Child, h } from "../lib/dom";
import { button } from "./button";
import { commandLine } from "./copy";
import { errorNotice } from "./error";
import { failuresNotice, notice } from "./notice";

const SHOWN_MS = 8000;
const MAX_TOASTS = 3;

export const toastRegion = h("div", { class: "toasts", role: "status" });

function addToast(content: Child): HTMLElement {
  const look = { kind: "quiet", icon: "close", iconOnly: true, small: true } as const;
  const close = button(common.close, () => element.remove(), look);
  const element = h("div", { class: "toast" }, content, close);
  if (toastRegion.childElementCount >= MAX_TOASTS) toastRegion.firstElementChild?.remove();
  toastRegion.append(element);
  return element;
}

/** Reports success with the answer's command. It stays until closed if some brokers failed. */
export function toast(message: Child, answer: Answer & { warning?: string | null } = {}): void {
  const failures = failuresNotice(answer);
  const warning = answer.warning && h("p", { lang: "en" }, answer.warning);
  const stays = Boolean(failures) || Boolean(warning);
  const command = answer.command && commandLine(answer.command);
  const element = addToast(notice(stays ? "warning" : "ok", message, warning, failures, command));
  function expire(): void {
    if (element.matches(":hover, :focus-within")) setTimeout(expire, SHOWN_MS);
    else element.remove();
  }
  if (!stays) setTimeout(expire, SHOWN_MS);
}

/** Reports a failure outside a form. It stays until it is closed or the user leaves the page. */
export function toastError(error: unknown): void {
  const element = addToast(errorNotice(error));
  addEventListener("pagechange", () => element.remove(), { once: true });
}
