// A message's body as JSON, text or hex. No view puts more than a part of it into the document.

import { linkButton } from "../../components/button";
import { copyButton } from "../../components/copy";
import { printable } from "../../components/excerpt";
import { row } from "../../components/layout";
import { load } from "../../components/load";
import { notice } from "../../components/notice";
import { stepButton } from "../../components/stepper";
import { type Tab, tabs } from "../../components/tabs";
import { muted } from "../../components/values";
import { api, apiUrl } from "../../lib/api";
import { type Child, h, rerender } from "../../lib/dom";
import { formatNumber } from "../../lib/format";
import type { Page } from "../../lib/router";
import { path } from "../../lib/url";
import * as parts from "./bytes";
import { jsonRoot } from "./json-source";
import { jsonTree } from "./json-view";
import { t } from "./texts";

const MAX_JSON_BYTES = 8 * 1024 * 1024;

function frame(label: string, content: Child): HTMLElement {
  return h("div", { class: "body", tabindex: 0, role: "group", "aria-label": label }, content);
}

function inParts(size: number, partBytes: number, render: (index: number) => Child): HTMLElement {
  const element = h("div", { class: "body-parts" });
  const count = Math.ceil(size / partBytes);

  function controls(index: number): HTMLElement {
    const [first, last] = [index * partBytes + 1, Math.min((index + 1) * partBytes, size)];
    const range = { type: "number", min: 1, max: count, value: index + 1 };
    const chooser = h("input", { ...range, required: true, "aria-label": t.part });
    // Rendering removes the field, which must not happen inside its own blur.
    const choose = () => chooser.reportValidity() && show(chooser.valueAsNumber - 1);
    chooser.addEventListener("change", () => setTimeout(choose));
    return h(
      "nav",
      { class: "pager", "aria-label": t.parts },
      h("span", null, t.partRange(formatNumber(first), formatNumber(last), formatNumber(size))),
      chooser,
      `/ ${formatNumber(count)}`,
      stepButton(t.previousPart, "left", index > 0 ? () => show(index - 1) : null),
      stepButton(t.nextPart, "right", index + 1 < count ? () => show(index + 1) : null),
    );
  }

  function show(index: number): void {
    rerender(element, render(index), count > 1 && controls(index));
  }

  show(0);
  return element;
}

function textView(bytes: Uint8Array): Child {
  const part = (index: number) =>
    frame(t.text, h("span", { class: "verbatim" }, printable(parts.textPart(bytes, index))));
  return [
    !parts.looksLikeText(bytes) && notice("info", t.notText),
    inParts(bytes.length, parts.TEXT_PART_BYTES, part),
  ];
}

export function hexRowBytes(): number {
  return matchMedia("(max-width: 640px)").matches ? 8 : 16;
}

function hexView(bytes: Uint8Array): Child {
  const width = hexRowBytes();
  const line = ({ offset, hex, ascii }: parts.HexRow) =>
    h("div", { class: "hex-row" }, muted(offset), `  ${hex}  `, muted(ascii));
  const part = (index: number) => frame(t.hex, parts.hexPart(bytes, index, width).map(line));
  return inParts(bytes.length, parts.HEX_PART_BYTES, part);
}

/** Returns the views that suit the body, the best one first. */
function viewsOf(bytes: Uint8Array): Tab[] {
  const text = { id: "text", label: t.text, render: () => textView(bytes) };
  const hex = { id: "hex", label: t.hex, render: () => hexView(bytes) };
  if (!parts.looksLikeText(bytes)) return [hex, text];
  const source = bytes.length <= MAX_JSON_BYTES ? parts.decodeStrictly(bytes) : null;
  const root = source === null ? null : jsonRoot(source);
  if (source === null || root === null) return [text, hex];
  const render = () => frame(t.json, jsonTree(source, root));
  return [{ id: "json", label: t.json, render }, text, hex];
}

/** The chosen view is in the query parameter "view". `actions` go beside the download. */
export function bodyView(page: Page, topic: string, id: string, actions?: Child): HTMLElement {
  const url = path`/topics/${topic}/messages/${id}/body`;

  function render({ bytes }: { bytes: () => Uint8Array }): Child {
    const body = bytes();
    if (body.length === 0) return row(muted(t.emptyBody), actions);
    const download = linkButton(t.download, apiUrl(url), { icon: "download", small: true });
    download.download = "";
    const asText = () => new TextDecoder("utf-8", { ignoreBOM: true }).decode(body);
    const copy = parts.looksLikeText(body) && copyButton(asText, t.copyBody);
    const views = tabs(page, t.views, viewsOf(body), "view");
    return h("div", { class: "body-view" }, row(copy, download, actions), views);
  }

  // load() compares answers as JSON, which leaves a function out.
  async function fetch(signal: AbortSignal) {
    const body = await api.bytes(url, { signal });
    return { bytes: () => body };
  }

  return load(page, { fetch, render, secondary: true }).element;
}
