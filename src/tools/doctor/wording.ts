/** Parts of the sentences of a diagnosis. */

/** Replaces characters that control a terminal, or the direction of text, with their codes. */
export const visible = (text: string): string =>
  text.replace(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu, (char) => `\\u{${char.codePointAt(0)?.toString(16)}}`);

/** Such as "a, b and c". */
export const listed = (words: readonly string[]): string =>
  words.length < 2 ? words.join("") : `${words.slice(0, -1).join(", ")} and ${words.at(-1)}`;

export const counted = (count: number, noun: string, plural = `${noun}s`): string =>
  `${count.toLocaleString("en")} ${count === 1 ? noun : plural}`;

export const capitalized = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

export const percent = (share: number): string => `${Math.floor(100 * share)} %`;

export const MINUTE_MS = 60_000;
export const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;

const UNITS = [
  ["day", DAY_MS, "d"],
  ["hour", HOUR_MS, "h"],
  ["minute", MINUTE_MS, "min"],
] as const;

const unitOf = (ms: number) => UNITS.find(([, length]) => ms >= 2 * length) ?? (["second", 1_000, "s"] as const);

/** Such as "3 days" or "40 hours". */
export function spanText(ms: number): string {
  const [unit, length] = unitOf(ms);
  return counted(Math.max(1, Math.round(ms / length)), unit);
}

/** Such as "0 s" or "40 h". */
export function shortSpanText(ms: number): string {
  const [, length, symbol] = unitOf(ms);
  return `${Math.round(ms / length)} ${symbol}`;
}

/** In local time: "03:02" on the day of `now`, otherwise "2026-01-31 03:02". */
export function timeText(at: number, now: number): string {
  const local = (ms: number): string => new Date(ms - new Date(ms).getTimezoneOffset() * MINUTE_MS).toISOString();
  const [day = "", time = ""] = local(at).split("T");
  return `${local(now).startsWith(day) ? "" : `${day} `}${time.slice(0, 5)}`;
}

/** In local time: "Mon 03:02" in the six days before `now`, otherwise as `timeText`. */
export function dayAndTimeText(at: number, now: number): string {
  if (Number.isNaN(new Date(at).getTime())) return "an unknown time";
  if (at > now || now - at > 6 * DAY_MS) return timeText(at, now);
  return `${new Date(at).toDateString().slice(0, 3)} ${timeText(at, at)}`;
}
