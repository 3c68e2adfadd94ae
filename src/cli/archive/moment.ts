import { type Moment, NEWEST } from "../../archive/catalog.ts";
import { UsageError, wholeNumber } from "../command-line.ts";

const UNIT_MS = { s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 };
const AMOUNT = /(\d+(?:\.\d+)?) ?(?:(s)(?:ec(?:ond)?s?)?|(m)(?:in(?:ute)?s?)?|(h)(?:ours?)?|(d)(?:ays?)?) ?/g;
/** A time without a zone is refused, because a wrong guess would be hours off. */
const RFC_3339 = /^(\d{4}-\d\d-\d\d)[T ]\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:\d\d)$/i;

/** Returns NaN if the text is no time. */
function timeOf(text: string, now: number): number {
  const day = RFC_3339.exec(text)?.[1];
  // Date.parse takes February 30 for a day in March.
  if (day !== undefined) return new Date(day).toJSON()?.startsWith(day) ? Date.parse(text.toUpperCase()) : Number.NaN;
  let ago = 0;
  const rest = text.replace(AMOUNT, (_, amount: string, ...units: unknown[]) => {
    ago += Number(amount) * UNIT_MS[units.find(Boolean) as keyof typeof UNIT_MS];
    return "";
  });
  return rest === "ago" && text.endsWith(" ago") ? new Date(Math.floor(now - ago)).getTime() : Number.NaN;
}

/** Reads MOMENT_FLAGS. Throws UsageError. */
export function momentOf(flag: (name: string) => string, now: number): { moment: Moment; history: string | undefined } {
  const [revision, text, history] = [flag("to-revision"), flag("to-time").trim(), flag("history") || undefined];
  if (revision !== "" && text !== "") throw new UsageError("give only one of --to-revision and --to-time");
  if (revision !== "") return { moment: { kind: "revision", revision: wholeNumber("to-revision", revision) }, history };
  if (text === "") return { moment: NEWEST, history };
  const time = timeOf(text, now);
  if (Number.isNaN(time)) {
    throw new UsageError(
      `"${text}" is no time: write one with its zone, such as 2026-01-31T12:00:00Z, or such as "10m ago"`,
    );
  }
  if (time > now) throw new UsageError(`${text} is in the future: it is ${new Date(now).toISOString()} now`);
  return { moment: { kind: "time", time }, history };
}

/** Throws UsageError if one of these flags is given for a snapshot file. */
export function refuseMoment(
  path: string,
  flag: (name: string) => string,
  names: readonly string[] = ["to-revision", "to-time", "history"],
): void {
  const name = names.find((each) => flag(each) !== "");
  if (name === undefined) return;
  throw new UsageError(`--${name} needs the URL of an archive, such as file:///DIRECTORY, and ${path} is none`);
}
