// Turns one part of a message body into text or hex rows. Pure functions, whose work depends on
// the size of the part and not of the body.

export const TEXT_PART_BYTES = 32 * 1024;
export const HEX_PART_BYTES = 4 * 1024;

const SNIFF_BYTES = 4096;
const UTF8_TAIL_MAX = 3;

export interface HexRow {
  offset: string;
  hex: string;
  ascii: string;
}

/** Returns the start of the UTF-8 character that the byte at `offset` belongs to. */
function characterStart(bytes: Uint8Array, offset: number): number {
  if (offset >= bytes.length) return bytes.length;
  for (let back = 0; back <= UTF8_TAIL_MAX && back <= offset; back++) {
    if (((bytes[offset - back] ?? 0) & 0xc0) !== 0x80) return offset - back;
  }
  return offset;
}

/** Returns the text of the part with this index, from 0. No character is split between parts. */
export function textPart(bytes: Uint8Array, index: number): string {
  const start = characterStart(bytes, index * TEXT_PART_BYTES);
  const end = characterStart(bytes, (index + 1) * TEXT_PART_BYTES);
  return new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytes.subarray(start, end));
}

/** Returns the bytes as a string, or null if they are not valid UTF-8. */
export function decodeStrictly(bytes: Uint8Array): string | null {
  try {
    return new TextDecoder("utf-8", { fatal: true }).decode(bytes);
  } catch {
    return null;
  }
}

/** Returns whether the body starts with UTF-8 that has no control characters but white space. */
export function looksLikeText(bytes: Uint8Array): boolean {
  const head = bytes.subarray(0, characterStart(bytes, SNIFF_BYTES));
  const isControl = (byte: number) => byte < 9 || (byte > 13 && byte < 32 && byte !== 27);
  return !head.some(isControl) && decodeStrictly(head) !== null;
}

function hexRow(row: Uint8Array, offset: number, width: number): HexRow {
  const pairs = Array.from(row, (byte) => byte.toString(16).padStart(2, "0"));
  const isPrintable = (byte: number) => byte >= 32 && byte < 127;
  return {
    offset: offset.toString(16).padStart(8, "0"),
    hex: pairs.join(" ").padEnd(width * 3 - 1),
    ascii: Array.from(row, (byte) => (isPrintable(byte) ? String.fromCharCode(byte) : ".")).join(
      "",
    ),
  };
}

/** Returns the rows, of `width` bytes each, of the part with this index. */
export function hexPart(bytes: Uint8Array, index: number, width: number): HexRow[] {
  const end = Math.min(bytes.length, (index + 1) * HEX_PART_BYTES);
  const rows = [];
  for (let offset = index * HEX_PART_BYTES; offset < end; offset += width) {
    rows.push(hexRow(bytes.subarray(offset, offset + width), offset, width));
  }
  return rows;
}
