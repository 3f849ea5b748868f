// Walks a JSON document by positions in its source text. Values are never converted, so numbers
// keep every digit, and members keep their order and their duplicates. Nothing is recursive: the
// depth of a document cannot overflow the stack.

/** A value, as the range [start, end) of the source. `name` is the quoted name of a member. */
export interface JsonValue {
  name: string | null;
  start: number;
  end: number;
}

const QUOTE = 0x22;
const COMMA = 0x2c;
const COLON = 0x3a;
const BACKSLASH = 0x5c;

const isOpening = (code: number) => code === 0x5b || code === 0x7b;
const isClosing = (code: number) => code === 0x5d || code === 0x7d;
const isSeparator = (code: number) => code <= 0x20 || code === COMMA || code === COLON;

function skipSeparators(source: string, at: number): number {
  while (isSeparator(source.charCodeAt(at))) at++;
  return at;
}

function stringEnd(source: string, start: number): number {
  let at = start + 1;
  for (let code; (code = source.charCodeAt(at)) !== QUOTE;) at += code === BACKSLASH ? 2 : 1;
  return at + 1;
}

function containerEnd(source: string, start: number): number {
  let at = start + 1;
  for (let depth = 1; depth > 0;) {
    const code = source.charCodeAt(at);
    if (isOpening(code)) depth++;
    if (isClosing(code)) depth--;
    at = code === QUOTE ? stringEnd(source, at) : at + 1;
  }
  return at;
}

function valueEnd(source: string, start: number): number {
  const first = source.charCodeAt(start);
  if (first === QUOTE) return stringEnd(source, start);
  if (isOpening(first)) return containerEnd(source, start);
  let at = start;
  for (; at < source.length; at++) {
    const code = source.charCodeAt(at);
    if (isSeparator(code) || isClosing(code)) break;
  }
  return at;
}

/** Returns the top value, or null if the source is not JSON. The rest of this file relies on it. */
export function jsonRoot(source: string): JsonValue | null {
  try {
    JSON.parse(source);
  } catch {
    return null;
  }
  return { name: null, start: skipSeparators(source, 0), end: source.trimEnd().length };
}

/** Returns whether the value is an object or an array with at least one child. */
export function hasChildren(source: string, value: JsonValue): boolean {
  const isContainer = isOpening(source.charCodeAt(value.start));
  return isContainer && skipSeparators(source, value.start + 1) < value.end - 1;
}

/** Returns the child of `parent` that follows `previous`, or its first child; null after the last. */
export function nextChild(
  source: string,
  parent: JsonValue,
  previous: JsonValue | null,
): JsonValue | null {
  let start = skipSeparators(source, previous ? previous.end : parent.start + 1);
  if (start >= parent.end - 1) return null;
  let name = null;
  if (source[parent.start] === "{") {
    name = source.slice(start, stringEnd(source, start));
    start = skipSeparators(source, start + name.length);
  }
  return { name, start, end: valueEnd(source, start) };
}
