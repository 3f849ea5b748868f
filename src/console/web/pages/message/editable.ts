// A body as the text of an editor, and back, without the loss of a byte.

import { decodeStrictly } from "./bytes";

export interface Editable {
  kind: "text" | "hex";
  text: string;
  /** Returns null if the edited text is malformed. */
  encode: (text: string) => Uint8Array<ArrayBuffer> | null;
}

function parseHex(text: string): Uint8Array<ArrayBuffer> | null {
  const words = text.trim().split(/\s+/);
  if (words.some((word) => word.length % 2 === 1 || /[^0-9a-f]/i.test(word))) return null;
  return Uint8Array.from(words.join("").match(/../g) ?? [], (pair) => parseInt(pair, 16));
}

function formatHex(bytes: Uint8Array, rowBytes: number): string {
  const pair = (byte: number, i: number) =>
    (i % rowBytes ? " " : "\n") + byte.toString(16).padStart(2, "0");
  return Array.from(bytes, pair).join("").trim();
}

/** A text area changes line ends, so a body is text only if it comes back from one unchanged. */
export function editableOf(bytes: Uint8Array, hexRowBytes: number): Editable {
  const source = decodeStrictly(bytes) ?? "";
  const lineEnd = source.includes("\r\n") ? "\r\n" : "\n";
  const encode = (edited: string) => new TextEncoder().encode(edited.replace(/\r?\n/g, lineEnd));
  const text = source.replaceAll("\r\n", "\n");
  const survives = encode(text).join() === bytes.join() && !/[^\P{Cc}\t\n]/u.test(text);
  if (survives) return { kind: "text", text, encode };
  return { kind: "hex", text: formatHex(bytes, hexRowBytes), encode: parseHex };
}
