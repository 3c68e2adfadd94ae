import { beforeEach, expect, test } from "vitest";
import { MovableClock } from "../../src/embed/movable-clock.ts";
import { FakeEnv } from "../support/fake-env.ts";

let real: FakeEnv;
let clock: MovableClock;
let events: string[];

beforeEach(() => {
  real = new FakeEnv();
  clock = new MovableClock(real);
  events = [];
});

const note = (name: string): (() => void) => {
  return () => void events.push(`${name} at ${clock.now()}`);
};

test("goes on with the real clock, and keeps its lead", async () => {
  clock.setTimer(note("a"), 50);
  await real.advance(50);
  expect(events).toEqual(["a at 50"]);
  await clock.advance(1_000);
  expect([clock.now(), real.now()]).toEqual([1_050, 50]);
  await real.advance(10);
  expect(clock.now()).toBe(1_060);
});

test("runs each timer once, at its own time and in order, also timers that others set", async () => {
  clock.setTimer(note("late"), 300);
  clock.setTimer(() => {
    note("first")();
    clock.setTimer(note("second"), 100);
  }, 100);
  clock.setTimer(note("too late"), 1_001);
  const canceled = clock.setTimer(note("canceled"), 10);
  canceled.cancel();
  await clock.advance(1_000);
  expect(events).toEqual(["first at 100", "second at 200", "late at 300"]);
  await real.advance(1_000);
  expect(events.slice(3)).toEqual(["too late at 1001"]);
});

test("waits for the work that a timer starts", async () => {
  clock.setTimer(async () => {
    await new Promise((resolve) => setImmediate(resolve));
    note("done")();
  }, 100);
  clock.setTimer(note("next"), 200);
  await clock.advance(200);
  expect(events).toEqual(["done at 100", "next at 200"]);
});
