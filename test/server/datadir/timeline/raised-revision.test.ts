import { expect, test } from "vitest";
import { raisedByClock, raisedForRestore } from "../../../../src/server/datadir/timeline/raised-revision.ts";

const NOW = Date.UTC(2027, 0, 1);

test.each([1970, 2024, 2027, 2044, 2100, 2199, 9999])(
  "with a clock in %i, a raise is large, leaves room, and does not repeat",
  (year) => {
    const time = Date.UTC(year, 5, 1);
    for (const known of [1, 5e9, raisedByClock(1, NOW)]) {
      const raised = raisedByClock(known, time);
      expect(raised).toBeGreaterThanOrEqual(known + 1e9);
      expect(raised).toBeLessThan(8.1e13);
      expect(Math.abs(raisedByClock(known, time + 60_000) - raised)).toBeGreaterThanOrEqual(6e6);
    }
  },
);

test("until 2100, a later recovery is above 10,000 writes a second, and Lua's 14 digits have room", () => {
  const day = 86_400_000;
  const times = Array.from({ length: (Date.UTC(2100, 0, 1) - NOW) / day }, (_, days) => NOW + days * day);
  const raised = times.map((time) => raisedByClock(1, time));
  const steps = raised.slice(1).map((revision, at) => revision - (raised[at] ?? 0));
  expect(Math.min(...steps)).toBe(86_400 * 10_000);
  expect(Math.max(...raised)).toBeLessThan(8.1e13);
});

test.each([2057, 2099])("after a wrong clock in %i, recoveries keep raising the revision within 14 digits", (year) => {
  let revision = raisedByClock(1, Date.UTC(year, 11, 31));
  for (let day = 0; day < 1_000; day++) {
    const next = raisedByClock(revision, NOW + day * 86_400_000);
    expect(next).toBeGreaterThanOrEqual(revision + 1e9);
    revision = next;
  }
  expect(raisedByClock(revision, Date.UTC(year, 11, 31))).toBeLessThan(9e13);
});

test("data whose revision already has 15 digits is still raised", () => {
  expect(raisedByClock(5e14, NOW)).toBeGreaterThanOrEqual(5e14 + 1e9);
});

test("a later recovery of older data is above an hour of 50,000 writes a second after the first recovery", () => {
  expect(raisedByClock(1, NOW + 3_600_000)).toBeGreaterThan(raisedByClock(5e9, NOW) + 3_600 * 50_000);
});

test("of two recoveries of freshly recovered data, the later one has the higher revision", () => {
  for (const known of [raisedByClock(1, NOW), raisedByClock(raisedByClock(1, NOW), NOW)]) {
    for (let time = NOW; time < NOW + 86_400_000; time += 600_000) {
      expect(raisedByClock(known, time + 600_000) - raisedByClock(known, time)).toBeGreaterThanOrEqual(600 * 10_000);
    }
  }
});

test("the members of one restore agree, although their clocks and the ends of the archive differ", () => {
  expect([raisedForRestore(5, 3, NOW), raisedForRestore(900, 3, 0)]).toEqual([2e9, 2e9]);
  expect(raisedForRestore(3e9 - 1, 3, NOW)).toBe(4e9);
});
