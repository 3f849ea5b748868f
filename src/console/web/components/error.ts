// Shows a failed request: what happened, the server's words, and what to do.

import { ApiError } from "../lib/api";
import { common } from "../lib/common.texts";
import { type Child, h } from "../lib/dom";
import { session } from "../lib/session";
import { button } from "./button";
import { commandLine } from "./copy";
import { openDialog } from "./dialog";
import { row } from "./layout";
import { notice } from "./notice";

const EXPLANATIONS: Record<number, [title: string, hint: string]> = {
  0: [common.errorOffline, common.errorOfflineHint],
  400: [common.errorInvalid, common.errorInvalidHint],
  401: [common.errorLogin, common.errorLoginHint],
  403: [common.errorForbidden, common.errorForbiddenHint],
  404: [common.errorNotFound, common.errorNotFoundHint],
  409: [common.errorConflict, common.errorConflictHint],
  413: [common.errorTooLarge, common.errorTooLargeHint],
  429: [common.errorBusy, common.errorBusyHint],
  501: [common.errorUnsupported, common.errorUnsupportedHint],
};

/** An input that the page itself rejects. Its message is shown alone. */
export class InputError extends Error {}

function explainRefusal(error: ApiError): void {
  const remedy = common.whyForbiddenRemedy(session.username ?? common.thisUser);
  openDialog({ title: common.whyOf(common.errorForbidden) }, () => [
    h("p", null, common.whyForbidden),
    notice("warning", error.message, error.hint && h("p", null, error.hint)),
    h("p", null, h("strong", null, common.whyRemedy), remedy),
    error.command && commandLine(error.command),
  ]);
}

/** A 403 gets its own "Why?" button; `why` is the one for other refusals. */
export function errorNotice(error: unknown, options: { retry?: () => void; why?: Child } = {}) {
  if (error instanceof InputError) return notice("error", error.message);
  if (!(error instanceof ApiError)) {
    const lines = [String(error), common.errorPageHint].map((line) => h("p", null, line));
    return notice("error", common.errorPage, lines);
  }
  const [title, hint] = EXPLANATIONS[error.status] ?? [
    common.errorCluster,
    common.errorClusterHint,
  ];
  const why =
    error.status === 403
      ? button(common.why, () => explainRefusal(error), { small: true, icon: "help" })
      : options.why;
  return notice(
    "error",
    title,
    h("p", null, error.message),
    h("p", null, error.hint ?? hint),
    row(options.retry && button(common.retry, options.retry, { small: true }), why),
  );
}
