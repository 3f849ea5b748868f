// Formats values as text. Null, and a negative count or size, are "unknown".

import { common } from "./common.texts";
import { language } from "./i18n";

export type Maybe<T> = T | null | undefined;

export function isKnown(value: Maybe<number>): value is number {
  return typeof value === "number" && Number.isFinite(value) && value >= 0;
}

function orUnknown(format: (value: number) => string): (value: Maybe<number>) => string {
  return (value) => (isKnown(value) ? format(value) : common.unknown);
}

const whole = new Intl.NumberFormat(language, { maximumFractionDigits: 0 });
const short = new Intl.NumberFormat(language, { maximumSignificantDigits: 3 });
const rough = new Intl.NumberFormat(language, { maximumSignificantDigits: 2 });
const compact = new Intl.NumberFormat(language, { notation: "compact" });

function rounded(value: number): string {
  return (value >= 100 ? whole : short).format(value);
}

export const formatNumber = orUnknown((value) => whole.format(value));
export const formatCompact = orUnknown((value) => (value < 1e3 ? short : compact).format(value));
export const formatRate = orUnknown(
  (value) => (value < 1 ? rough.format(value) : rounded(value)) + common.perSecond,
);
export const formatPercent = orUnknown((ratio) => `${rounded(Math.round(ratio * 1000) / 10)}%`);

export const formatBytes = orUnknown((bytes) => {
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  const power = Math.min(Math.floor(Math.log2(Math.max(bytes, 1)) / 10), units.length - 1);
  return `${rounded(bytes / 1024 ** power)} ${units[power] ?? ""}`;
});

function twoUnits(count: number, perLarge: number, large: string, small: string): string {
  const rest = Math.floor(count % perLarge);
  return `${whole.format(Math.floor(count / perLarge))} ${large}${rest ? ` ${rest} ${small}` : ""}`;
}

/** Takes milliseconds, and gives at most two units: "3 min 20 s". */
export const formatDuration = orUnknown((ms) => {
  if (ms < 1000) return `${rounded(ms)} ${common.milliseconds}`;
  if (ms < 60_000) return `${Math.floor(ms / 100) / 10} ${common.seconds}`;
  if (ms < 3_600_000) return twoUnits(ms / 1000, 60, common.minutes, common.seconds);
  if (ms < 86_400_000) return twoUnits(ms / 60_000, 60, common.hours, common.minutes);
  return twoUnits(ms / 3_600_000, 24, common.days, common.hours);
});

/** Takes ms since 1970, and gives local time as "2026-11-30 12:00:00", optionally with ms. */
export function formatTime(ms: Maybe<number>, withMilliseconds = false): string {
  if (!isKnown(ms) || ms === 0) return common.unknown;
  const local = new Date(ms - new Date(ms).getTimezoneOffset() * 60_000);
  if (Number.isNaN(local.getTime())) return common.unknown;
  return local
    .toISOString()
    .replace("T", " ")
    .slice(0, withMilliseconds ? -1 : -5);
}

/** Takes ms since 1970, and gives "3 min ago" or "in 3 min". */
export function formatAge(ms: Maybe<number>): string {
  if (!isKnown(ms) || ms === 0) return common.unknown;
  const ageMs = Date.now() - ms;
  const text = formatDuration(Math.max(1, Math.round(Math.abs(ageMs) / 1000)) * 1000);
  return ageMs >= 0 ? common.ago(text) : common.fromNow(text);
}
