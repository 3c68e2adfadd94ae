import { expect, test } from "vitest";
import { idleReturn } from "../../../src/platform/memory/idle-return.ts";

/** Returns a function that lets time pass, and returns the collections in that time. */
function startProcess() {
  const collections: string[] = [];
  let [now, busyMs] = [0, 0];
  const activity = { now: () => now, busyMs: () => busyMs };
  const check = idleReturn(() => {
    collections.push("young");
    busyMs += 100;
  }, activity);
  return (seconds: number, residentMib: number, busyShare = 0.01): string[] => {
    for (let step = 0; step < 10 * seconds; step++) {
      now += 100;
      busyMs += 100 * busyShare;
      check(residentMib << 20);
    }
    return collections.splice(0);
  };
}

test("memory is returned once after the start, and once after each burst", () => {
  const pass = startProcess();
  expect(pass(60, 90)).toEqual(["young", "young"]);
  expect([...pass(60, 70), ...pass(60, 80)]).toEqual([]);
  expect(pass(60, 90, 0.5)).toEqual([]);
  expect(pass(60, 90)).toEqual(["young", "young"]);
});

test("short breaks between bursts cause few collections", () => {
  const pass = startProcess();
  expect([1, 2, 3, 4, 5].flatMap(() => [...pass(4, 200), ...pass(2, 200, 0.5)])).toEqual(["young", "young"]);
});
