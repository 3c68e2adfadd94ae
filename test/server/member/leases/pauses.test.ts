import { expect, test } from "vitest";
import type { Env } from "../../../../src/platform/env.ts";
import { Pauses } from "../../../../src/server/member/leases/pauses.ts";
import { Random } from "../../../simulator/random.ts";

test("through any stops and pauses, the time of the leases never goes back and never runs faster than the clock", () => {
  const random = new Random("pauses");
  let time = 0;
  const env = { now: () => time } as Env;
  const pauses = new Pauses(env, env, { heartbeatMs: 100, electionMs: 1_000 });
  let isStopped = false;
  for (let step = 0; step < 5_000; step++) {
    const before = { now: pauses.now(), expiry: pauses.expiryNow() };
    const passedMs = random.pick([0, 100, 100, 100, 700, 20_000]);
    time += passedMs;
    const agedMs = isStopped ? 0 : passedMs;
    if (random.chance(0.2)) isStopped = !isStopped;
    if (isStopped) pauses.stop();
    else pauses.resume();
    if (random.chance(0.7)) pauses.awake();
    expect(pauses.now()).toBe(before.now + agedMs);
    expect(pauses.expiryNow()).toBeGreaterThanOrEqual(before.expiry);
    expect(pauses.expiryNow()).toBeLessThanOrEqual(pauses.now());
  }
});

test("a test that moves the clock during a stop still ages the leases", () => {
  let [time, movedMs] = [0, 0];
  const env = { now: () => time } as Env;
  const clock = { now: () => time + movedMs } as Env;
  const pauses = new Pauses(clock, env, { heartbeatMs: 100, electionMs: 1_000 });
  pauses.stop();
  time += 5_000;
  movedMs += 3_600_000;
  pauses.forget();
  expect(pauses.expiryNow()).toBe(3_600_000);
});
