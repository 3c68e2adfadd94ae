import { expect, test } from "vitest";
import { parseTime } from "../../../src/tools/cli/terminal/parse-time.ts";

const NOON = Date.UTC(2026, 0, 31, 12);
const both = (text: string) =>
  (["required", "optional"] as const).map((zone) => parseTime(text, NOON + 5_400_000, zone));

test.each([
  ...["2026-01-31t12:00z", "2026-01-31T13:00:00.000078+0100", "2026-01-31 13:00:00+01", " 2026-01-31 12:00:00 UTC "],
  ...["2026-01-31 13:00:00 +0100 CET", "2026-01-31T08:30:00,000-03:30", "2026-01-31 13:00 GMT+0100"],
  ...["90m", "1.5h", "1h30m ago", "1 hour 30 minutes ago", "5400000ms", "0.0625 days ago"],
])("%s is a time", (text) => expect(both(text)).toEqual([NOON, NOON]));

test.each(["", "5", "ago", "10 ago", "-5m", "1 month ago", "9999999999999d", "2026-02-30T00:00Z", "2026-01-31T25:00Z"])(
  '"%s" is no time',
  (text) => expect(both(text)).toEqual([Number.NaN, Number.NaN]),
);

test.each([
  ["2026-01-31", Date.UTC(2026, 0, 31)],
  ["2026-01", Date.UTC(2026, 0)],
  ["2026-01-31 12:00", new Date(2026, 0, 31, 12).getTime()],
  ["2026-01-31 06:00 CST", NOON],
])("%s is only exact enough for a search", (text, time) => expect(both(text)).toEqual([Number.NaN, time]));
