import { beforeEach, expect, test, vi } from "vitest";
import { errors } from "../../../src/api/errors.ts";
import { Scope } from "../../../src/server/replication/scope.ts";
import { PendingTimers } from "../../simulator/pending-timers.ts";
import { FakeEnv } from "../../support/fake-env.ts";

let env: FakeEnv;
let timers: PendingTimers;
let scope: Scope;

beforeEach(() => {
  env = new FakeEnv();
  timers = new PendingTimers();
  scope = new Scope(timers.watch(env));
});

test("the end cancels the timers, sleeps and requests of a scope and of its children", async () => {
  const child = scope.child();
  scope.after(10, vi.fn());
  const [sleep, strictSleep] = [child.sleep(10), scope.sleepOrThrow(10)];
  expect(() => timers.expectNone()).toThrow("10 ms");
  scope.end();
  timers.expectNone();
  await expect(strictSleep).rejects.toBe(errors.stopped);
  await sleep;
  expect(child.signal.reason).toBe(errors.stopped);
});

test("nothing starts after the end", async () => {
  scope.end();
  scope.after(10, vi.fn());
  scope.child().every(10, vi.fn());
  await scope.sleep(10);
  expect(() => timers.expectNone()).not.toThrow();
});

test("the runs of a periodic job do not overlap, and a run during the end is the last", async () => {
  const starts: number[] = [];
  scope.every(10, () => {
    starts.push(env.now());
    return scope.sleep(25);
  });
  await env.advance(50);
  scope.end();
  await env.advance(100);
  expect(starts).toEqual([10, 45]);
});

test("a child can have its own clock, and ends without its parent", async () => {
  const [clock, job] = [new FakeEnv(), vi.fn()];
  const child = scope.child(clock);
  child.every(10, job);
  await env.advance(100);
  await clock.advance(20);
  child.end();
  await clock.advance(20);
  expect(job).toHaveBeenCalledTimes(2);
  expect(scope.hasEnded).toBe(false);
});

test("wake ends a sleep, but no timer", async () => {
  const job = vi.fn();
  scope.after(10, job);
  const sleep = scope.sleepOrThrow(1_000);
  scope.wake();
  await sleep;
  await env.advance(10);
  expect(job).toHaveBeenCalledOnce();
});
