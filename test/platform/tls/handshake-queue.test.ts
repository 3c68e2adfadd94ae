import { Socket } from "node:net";
import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import { createNodeEnv } from "../../../src/platform/node-env.ts";
import { HandshakeQueue } from "../../../src/platform/tls/handshake-queue.ts";

test("one handshake starts per turn, source addresses take turns, and closed connections are skipped", async () => {
  const turns: (() => void)[] = [];
  const queue = new HandshakeQueue({
    ...createNodeEnv(),
    now: () => 0,
    nextTurn: (callback) => void turns.push(callback),
  });
  const started: string[] = [];
  const add = (name: string, source: string): Socket => {
    const socket = Object.defineProperty(new Socket(), "remoteAddress", { value: source });
    queue.add(socket, () => started.push(name));
    return socket;
  };
  const [, second] = ["a1", "a2", "a3", "a4"].map((name) => add(name, "10.0.0.1"));
  add("b1", "10.0.0.2");
  second?.destroy();
  for (const expected of ["a1", "b1", "a3", "a4"]) {
    expect(turns.length).toBe(1);
    turns.shift()?.();
    await setImmediate();
    expect(started.at(-1)).toBe(expected);
  }
  expect(turns).toEqual([]);
});

test("handshakes get as much time as other work, and their own time earns them none", async () => {
  const turns: (() => void)[] = [];
  let now = 0;
  const queue = new HandshakeQueue({
    ...createNodeEnv(),
    now: () => now,
    nextTurn: (callback) => turns.push(callback),
  });
  for (let i = 0; i < 20; i++) queue.add(new Socket(), () => process.nextTick(() => (now += 4)));
  for (const [workMs, handshakesMs] of [
    [1, 4],
    [12, 12],
    [500, 20],
    [1, 4],
  ] as const) {
    now += workMs;
    const before = now;
    turns.shift()?.();
    await setImmediate();
    expect(now - before).toBe(handshakesMs);
  }
});
