// Waits for conditions.
import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";

/** Only a failing test waits this long, so the limit allows for a very busy machine. */
export const PATIENCE_MS = Number(process.env.PATIENCE_S ?? 60) * 1000;

/** Returns the first truthy result of `find`. An exception of `find` ends the wait. */
export async function waitFor(what, find) {
  const end = Date.now() + PATIENCE_MS;
  for (let delayMs = 10; ; delayMs = Math.min(delayMs * 1.5, 200)) {
    const found = await find();
    if (found) return found;
    if (Date.now() > end) throw new Error(`not within ${PATIENCE_MS / 1000} s: ${what}`);
    await pause(delayMs);
  }
}

/** Waits until `read` returns `expected`. A failure shows the difference. */
export async function waitForEqual(read, expected) {
  let last;
  try {
    await waitFor("an equal value", async () => isDeepStrictEqual((last = await read()), expected));
  } catch (error) {
    if (last !== undefined) assert.deepEqual(last, expected);
    throw error;
  }
}
