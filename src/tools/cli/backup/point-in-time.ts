import { NEWEST, type PointInTime } from "../../../server/archive/catalog.ts";
import { wholeNumber } from "../flags.ts";
import { parseTime } from "../terminal/parse-time.ts";

/** Reads pointInTimeFlags. */
export function pointInTimeOf(
  flag: (name: string) => string,
  now: number,
): { pointInTime: PointInTime; timeline: string | undefined } {
  const [revision, text, timeline] = [flag("to-revision"), flag("to-time").trim(), flag("timeline") || undefined];
  if (revision !== "" && text !== "") throw new Error("give only one of --to-revision and --to-time");
  if (revision !== "")
    return { pointInTime: { kind: "revision", revision: wholeNumber("to-revision", revision) }, timeline };
  if (text === "") return { pointInTime: NEWEST, timeline };
  const time = parseTime(text, now, "required");
  if (Number.isNaN(time)) {
    throw new Error(
      `"${text}" is no time: write one with its zone, such as 2026-01-31T12:00:00Z, or such as "10m ago"`,
    );
  }
  if (time > now) throw new Error(`${text} is in the future: it is ${new Date(now).toISOString()} now`);
  return { pointInTime: { kind: "time", time }, timeline };
}

/** Throws if one of these flags is given for a snapshot file. */
export function refusePointInTime(
  path: string,
  flag: (name: string) => string,
  names: readonly string[] = ["to-revision", "to-time", "timeline"],
): void {
  const name = names.find((each) => flag(each) !== "");
  if (name === undefined) return;
  throw new Error(`--${name} needs the URL of an archive, such as file:///DIRECTORY, and ${path} is none`);
}
