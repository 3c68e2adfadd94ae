import { expect, test } from "vitest";
import { MemoryPressure, type ProcessMemory } from "../../../src/platform/memory/pressure.ts";
import { processMemory } from "../../../src/platform/memory/process-memory.ts";
import { isTested } from "../../../src/platform/process/tested-engines.ts";
import { FakeEnv } from "../../support/fake-env.ts";
import { silent } from "../../support/silent-logger.ts";

const MIB = 2 ** 20;

/** A process with a limit of 100 MiB, whose collections take 10 ms. */
function watched() {
  const env = new FakeEnv();
  const state = { live: 10, young: 0, old: 0, hasCaches: true, fullCollections: 0 };
  const memory: ProcessMemory = {
    residentBytes: () => (state.live + state.young + state.old) * MIB,
    collect(objects) {
      env.jump(10);
      state.young = 0;
      if (objects === "young") return;
      state.old = 0;
      state.fullCollections++;
    },
  };
  const pressure = new MemoryPressure(100 * MIB);
  pressure.watch(memory, env, silent, (areKept) => (state.hasCaches = areKept));
  const after = async (change: Partial<typeof state>) => {
    Object.assign(state, change);
    await env.advance(100);
    return [state.hasCaches, pressure.allowed(100), pressure.isRefusing];
  };
  return { state, pressure, after };
}

test("garbage is collected near the limit, the young first, and leads to no step", async () => {
  const { state, pressure, after } = watched();
  await after({ old: 40 });
  expect(pressure.collections).toBe(0);
  expect(await after({ young: 45 })).toEqual([true, 100, false]);
  expect(state).toMatchObject({ young: 0, old: 40 });
  expect(await after({ old: 85 })).toEqual([true, 100, false]);
  expect(state.old).toBe(0);
});

test("work that allocates fast need not wait for the next check", () => {
  const { state, pressure } = watched();
  state.young = 80;
  pressure.checkNow();
  expect(state.young).toBe(0);
  pressure.stop();
  state.young = 80;
  pressure.checkNow();
  expect(state.young).toBe(80);
});

test("a member drops caches, slows down, refuses, and recovers in the opposite order", async () => {
  const { after } = watched();
  expect(await after({ live: 76 })).toEqual([false, 100, false]);
  expect(await after({ live: 83 })).toEqual([false, 25, false]);
  expect(await after({ live: 91 })).toEqual([false, 25, true]);
  expect(await after({ live: 89 })).toEqual([false, 25, true]);
  expect(await after({ live: 83 })).toEqual([false, 25, false]);
  expect(await after({ live: 60 })).toEqual([true, 100, false]);
});

test("a collection that frees nothing is repeated only after a pause", async () => {
  const { pressure, after } = watched();
  for (let i = 0; i < 4; i++) await after({ live: 85 });
  expect(pressure.collections).toBe(1);
  for (let i = 0; i < 2; i++) await after({});
  expect(pressure.collections).toBe(2);
});

test("garbage that passes through a nearly full member rarely causes a full collection", () => {
  const { state, pressure } = watched();
  state.live = 74;
  for (let i = 0; i < 20; i++) {
    Object.assign(state, { young: 5, old: state.old + 1 });
    pressure.checkNow();
  }
  expect([pressure.collections, state.fullCollections]).toEqual([20, 3]);
});

test("a step that was caused by garbage ends after the pause", async () => {
  const { state, pressure, after } = watched();
  for (const change of [
    { live: 69, old: 10 },
    { live: 72, old: 4 },
  ]) {
    Object.assign(state, change);
    pressure.checkNow();
  }
  expect(pressure.level).toBe(1);
  for (let i = 0; i < 6; i++) await after({ live: 69 });
  expect(pressure.level).toBe(0);
});

test("old garbage never makes a member refuse requests, even directly after a full collection", () => {
  const { state, pressure } = watched();
  for (const old of [0, 6]) {
    Object.assign(state, { live: 85, old });
    pressure.checkNow();
  }
  expect([state.old, pressure.isRefusing]).toEqual([0, false]);
});

test.runIf(isTested(process))("a buffer that is in use during one young collection is freed by a later one", () => {
  const memory = processMemory(silent) as ProcessMemory;
  memory.collect("all");
  const before = process.memoryUsage().arrayBuffers;
  const inUse: Buffer[] = [];
  for (let i = 0; i < 16; i++) {
    inUse[0] = Buffer.alloc(MIB);
    memory.collect("young");
  }
  expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(8 * MIB);
});

test.runIf(process.platform === "linux")("dead buffers between live ones return to the system", () => {
  const memory = processMemory(silent) as ProcessMemory;
  const buffers: unknown[] = Array.from({ length: 2_048 }, () => Buffer.alloc(32 << 10, 1));
  const before = memory.residentBytes();
  for (let i = 0; i < buffers.length; i += 16) buffers.fill(undefined, i, i + 15);
  memory.collect("all");
  expect(before - memory.residentBytes()).toBeGreaterThan(40 * MIB);
  expect(buffers.at(-1)).toBeDefined();
});
