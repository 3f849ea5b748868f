// A part of a page that shows the answer to a request, with its loading and error states.

import { type Answer, ApiError } from "../lib/api";
import { common } from "../lib/common.texts";
import { type Child, h, replace, rerender } from "../lib/dom";
import { poll } from "../lib/poll";
import type { Page } from "../lib/router";
import type { Dialog } from "./dialog";
import { errorNotice } from "./error";
import { showCommand } from "./layout";
import { failuresNotice, loadingState, notice } from "./notice";

export interface View {
  readonly element: HTMLElement;
  /** Requests again, and cancels a request that is still pending. */
  readonly refresh: () => void;
}

export interface LoadOptions<T> {
  fetch: (signal: AbortSignal) => Promise<T & Answer>;
  render: (answer: T & Answer) => Child;
  /** Polls at this interval. */
  everyMs?: number | undefined;
  /** Leaves the command in the page's header to another view. */
  secondary?: boolean | undefined;
}

/** Whether new nodes would take away a click, a selection or the opener of a dialog. */
export function isInUse(element: HTMLElement): boolean {
  const selection = getSelection();
  if (selection?.isCollapsed === false && element.contains(selection.anchorNode)) return true;
  if (element.matches(":active")) return true;
  return !element.closest("dialog") && document.querySelector("dialog[open]") !== null;
}

function isTransient(error: unknown): boolean {
  return error instanceof ApiError && [0, 429, 502, 503, 504].includes(error.status);
}

export function load<T>(owner: Page | Dialog, options: LoadOptions<T>): View {
  const problem = h("div", { class: "view-problem" });
  const content = h("div", { class: "view-content" }, loadingState());
  const element = h("div", { class: "view" }, problem, content);
  let pending: AbortController | null = null;
  let shownAnswer: string | null = null;
  let shownError: string | null = null;

  function reportCommand(command: Answer["command"]): void {
    if (!options.secondary && "root" in owner) showCommand(owner, command);
  }

  function showAnswer(answer: T & Answer, polled: boolean): void {
    replace(problem);
    shownError = null;
    reportCommand(answer.command);
    const json = JSON.stringify(answer);
    if (polled && shownAnswer !== null && (json === shownAnswer || isInUse(element))) return;
    rerender(content, failuresNotice(answer), options.render(answer));
    shownAnswer = json;
  }

  function showError(error: unknown, polled: boolean): void {
    if (polled && shownError === String(error)) return;
    shownError = String(error);
    if (error instanceof ApiError) reportCommand(error.command);
    if (!polled || !isTransient(error)) shownAnswer = null;
    if (shownAnswer === null) replace(content);
    const stale = shownAnswer !== null && notice("warning", common.stale);
    rerender(problem, errorNotice(error, { retry: refresh }), stale);
  }

  async function update(polled: boolean): Promise<void> {
    if (polled && pending) return;
    pending?.abort();
    const request = (pending = new AbortController());
    const signal = AbortSignal.any([owner.signal, request.signal]);
    if (!polled) element.setAttribute("aria-busy", "true");
    try {
      const answer = await options.fetch(signal);
      if (!signal.aborted) showAnswer(answer, polled);
    } catch (error) {
      if (!signal.aborted) showError(error, polled);
    }
    if (pending !== request) return;
    pending = null;
    element.removeAttribute("aria-busy");
  }

  function refresh(): void {
    void update(false);
  }

  refresh();
  if (options.everyMs) poll(owner.signal, options.everyMs, () => update(true));
  return { element, refresh };
}
