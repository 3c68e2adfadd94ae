/** The times that users give to commands and to the console. */

const UNIT_MS = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 };
const AMOUNT = /(\d+(?:\.\d+)?) ?(?:(ms)|(s)(?:ec(?:ond)?s?)?|(m)(?:in(?:ute)?s?)?|(h)(?:ours?)?|(d)(?:ays?)?) ?/g;
/** Go prints the name of the zone after its offset. A name alone is ambiguous, except for UTC and GMT. */
const WITH_ZONE =
  /^\d{4}-\d\d-\d\d[T ](\d\d:\d\d(?::\d\d(?:[.,]\d+)?)?) ?(?:Z|UTC|GMT|(?:UTC|GMT)?([+-]\d\d)(?::?(\d\d))?(?: [A-Z]{3,5})?)$/i;

/**
 * Parses a time, or a duration before `now`. Returns NaN if the text is neither.
 *
 * A wrong guess of the zone is hours off, so only a search should make it optional. A time is then local, and a day begins in UTC.
 */
export function parseTime(given: string, now: number, zone: "required" | "optional"): number {
  const text = given.trim();
  if (!/^\d{4}-/.test(text)) return new Date(Math.floor(now - durationOf(text))).getTime();
  const [day] = /^\d{4}-\d\d-\d\d/.exec(text) ?? [];
  // Date.parse takes February 30 for a day in March.
  if (day !== undefined && !new Date(day).toJSON()?.startsWith(day)) return Number.NaN;
  const [, clock, hours = "+00", minutes = "00"] = WITH_ZONE.exec(text) ?? [];
  if (clock !== undefined) return Date.parse(`${day}T${clock.replace(",", ".")}${hours}:${minutes}`);
  return zone === "optional" ? Date.parse(text) : Number.NaN;
}

function durationOf(text: string): number {
  let total = 0;
  const rest = text.replace(/ ago$/, "").replace(AMOUNT, (_, amount: string, ...units: unknown[]) => {
    total += Number(amount) * UNIT_MS[units.find(Boolean) as keyof typeof UNIT_MS];
    return "";
  });
  return rest === "" && text !== "" ? total : Number.NaN;
}
