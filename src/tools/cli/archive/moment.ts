import { NEWEST, type PointInTime } from "../../../server/archive/catalog.ts";
import { UsageError, wholeNumber } from "../command-line.ts";
import { parseTime } from "../parse-time.ts";

/** Reads MOMENT_FLAGS. Throws UsageError. */
export function momentOf(
  flag: (name: string) => string,
  now: number,
): { moment: PointInTime; history: string | undefined } {
  const [revision, text, history] = [flag("to-revision"), flag("to-time").trim(), flag("history") || undefined];
  if (revision !== "" && text !== "") throw new UsageError("give only one of --to-revision and --to-time");
  if (revision !== "") return { moment: { kind: "revision", revision: wholeNumber("to-revision", revision) }, history };
  if (text === "") return { moment: NEWEST, history };
  const time = parseTime(text, now, "required");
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
