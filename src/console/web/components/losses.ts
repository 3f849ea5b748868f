// What a change would take away, from its dry run, and the question before it is made.

import { type Answer, api } from "../lib/api";
import { common } from "../lib/common.texts";
import { type Child, h, replace } from "../lib/dom";
import type { Query } from "../lib/url";
import { InputError } from "./error";
import { formDialog } from "./form";
import { loadingState, notice } from "./notice";

interface Preview {
  losses?: { text: string }[];
}

const LINES_MAX = 50;

export function lossNotice({ losses = [] }: Preview): Child {
  const lines = losses.slice(0, LINES_MAX).map(({ text }) => h("p", { lang: "en" }, text));
  const more = losses.length > LINES_MAX && h("p", null, common.andMore(losses.length - LINES_MAX));
  return lines.length > 0 && notice("warning", common.takesAway, lines, more);
}

/** For the dialog that confirms a DELETE. */
export function deletionLosses(path: string, query: Query = {}): HTMLElement {
  return pendingLosses(api.delete<Preview>(path, { query: { ...query, dryRun: true } }));
}

/** Shows the result of a dry run when it arrives. */
export function pendingLosses(dryRun: Promise<Preview>): HTMLElement {
  const element = h("div", { "aria-live": "polite" }, loadingState());
  dryRun.then(
    (preview) => replace(element, lossNotice(preview)),
    () => replace(element, notice("warning", common.lossesUnknown)),
  );
  return element;
}

function askConsent(preview: Preview): Promise<boolean> {
  return new Promise((resolve) => {
    const dialog = formDialog({
      title: common.confirmChange,
      fields: lossNotice(preview),
      submitLabel: common.changeAnyway,
      danger: true,
      submit: () => resolve(true),
    });
    dialog.signal.addEventListener("abort", () => resolve(false));
  });
}

/** Sends a change, but asks first if it takes something away. Throws if the user declines. */
export async function checkedChange(
  method: "patch" | "post",
  path: string,
  body: object,
): Promise<Answer> {
  const preview = await api[method]<Preview>(path, { body: { ...body, dryRun: true } });
  if (preview.losses && !(await askConsent(preview))) throw new InputError(common.unchanged);
  return api[method](path, { body });
}
