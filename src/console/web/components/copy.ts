// Copying to the clipboard, and the line that shows a command.

import { common } from "../lib/common.texts";
import { h, replace } from "../lib/dom";
import { button } from "./button";
import { icon } from "./icon";

const RESULT_SHOWN_MS = 2000;
/** A line must not break after the dashes of an option. */
const OPTION = /(?<= )(--?[a-z][\w-]{0,30})(?= |$)/;

async function copyText(text: string): Promise<void> {
  if (isSecureContext) return navigator.clipboard.writeText(text);
  // Browsers offer navigator.clipboard only on HTTPS and localhost.
  const supplyText = (event: ClipboardEvent) => {
    event.clipboardData?.setData("text/plain", text);
    event.preventDefault();
  };
  document.addEventListener("copy", supplyText);
  // eslint-disable-next-line @typescript-eslint/no-deprecated
  const copied = document.execCommand("copy");
  document.removeEventListener("copy", supplyText);
  if (!copied) throw new Error(common.copyFailed);
}

export function copyButton(text: string | (() => string), label = common.copy): HTMLElement {
  const status = h("span", { class: "visually-hidden", "aria-live": "polite" });
  async function copy(): Promise<void> {
    try {
      await copyText(typeof text === "string" ? text : text());
      replace(control, icon("check"));
      status.textContent = common.copied;
    } catch {
      replace(control, icon("error"));
      status.textContent = control.title = common.copyFailed;
    }
    setTimeout(() => {
      replace(control, icon("copy"));
      replace(status);
    }, RESULT_SHOWN_MS);
  }
  const look = { kind: "quiet", icon: "copy", iconOnly: true, small: true } as const;
  const control = button(label, () => void copy(), look);
  return h("span", { class: "copy" }, control, status);
}

export function commandLine(command: string): HTMLElement {
  return h(
    "div",
    { class: "command", role: "group", "aria-label": common.command },
    icon("terminal"),
    h(
      "code",
      null,
      command.split(OPTION).map((part, i) => (i % 2 ? h("span", { class: "nowrap" }, part) : part)),
    ),
    copyButton(command, common.copyCommand),
  );
}
