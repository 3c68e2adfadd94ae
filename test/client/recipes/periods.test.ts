/** Which starts of a job win, if they are claimed with a period. */
import { expect, test } from "vitest";
import { NO_CLAIMS, timeInPeriod, withClaim } from "../../../src/client/recipes/claimed-runs.ts";

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;
const DAY = 24 * HOUR;
const MIDNIGHT = Date.UTC(2026, 0, 1);

function winners(starts: readonly number[], periodMs: number): number[] {
  let claims = NO_CLAIMS;
  return starts.filter((time) => {
    const recorded = timeInPeriod(claims, time, periodMs);
    if (recorded !== undefined) claims = withClaim(claims, recorded, "id");
    return recorded !== undefined;
  });
}

const series = (count: number, stepMs: number, first = MIDNIGHT) =>
  Array.from({ length: count }, (_, at) => first + at * stepMs);

test("a daily job of three machines runs once a day, at any time of the day", () => {
  const offsets = [-3_000, 0, 4_000];
  for (const first of series(96, 15 * MINUTE)) {
    const days = series(40, DAY, first).map((time, day) =>
      [0, 1, 2].map((at) => time + (offsets[(day + at) % 3] as number)),
    );
    expect(winners(days.flat(), DAY)).toEqual(days.map(([earliest]) => earliest));
  }
});

test("days of 23 and 25 hours and months of any length have their run", () => {
  const days = series(60, DAY).map((time, day) => (day >= 20 && day < 40 ? time - HOUR : time));
  expect(winners(days, DAY)).toEqual(days);
  const months = series(36, 1, 0).map((month) => Date.UTC(2026, month, 1));
  expect(winners(months, 30 * DAY)).toEqual(months);
});

test("a run by hand, or a period that is a little too long, costs no later run", () => {
  const days = series(100, DAY).map((time, day) => (day >= 90 ? time - HOUR : time));
  expect(winners([MIDNIGHT - 18.5 * HOUR, ...days], DAY)).toHaveLength(101);
  const months = series(120, 1, 0).map((month) => Date.UTC(2026, month, 1));
  expect(winners(months, 31 * DAY)).toEqual(months);
});

test("attempts in each minute win about once in each hour", () => {
  expect(winners(series(24 * 60, MINUTE), HOUR)).toHaveLength(25);
});

test.each([365 * DAY, -365 * DAY, -MIDNIGHT])("a clock that is wrong by %d ms does not stop the others", (error) => {
  const hours = series(100, HOUR);
  const starts = hours.flatMap((time) => [time + error, time]);
  expect(winners(starts, HOUR)).toEqual(expect.arrayContaining(hours));
});
