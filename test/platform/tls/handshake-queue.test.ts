import { Socket } from "node:net";
import { expect, test } from "vitest";
import { HandshakeQueue } from "../../../src/platform/tls/handshake-queue.ts";
import { FakeEnv } from "../../support/fake-env.ts";

test("one handshake starts per turn, source addresses take turns, and closed connections are skipped", async () => {
  const env = new FakeEnv();
  const queue = new HandshakeQueue(env);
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
    await env.turn();
    expect(started.at(-1)).toBe(expected);
  }
  expect(await env.turn()).toBe(false);
});

test("handshakes get as much time as other work, up to the budget of a turn, and their own time earns them none", async () => {
  const env = new FakeEnv();
  const queue = new HandshakeQueue(env);
  for (let i = 0; i < 20; i++) queue.add(new Socket(), () => process.nextTick(() => env.jump(4)));
  for (const [workMs, handshakesMs] of [
    [1, 4],
    [12, 12],
    [500, 32],
    [1, 4],
  ] as const) {
    env.jump(workMs);
    const before = env.now();
    await env.turn();
    expect(env.now() - before).toBe(handshakesMs);
  }
});
