import { expect, test } from "vitest";
import type { Raft } from "../../../raft/state.ts";
import type { Message } from "../../../raft/types.ts";
import type { Env } from "../../../src/platform/env.ts";
import { SpareFollowers } from "../../../src/server/replication/spare-followers.ts";

/** Member 1 leads, and member 2 has acknowledged entry 1 first. */
function setUp() {
  const progress = [1n, 2n, 3n].map((id) => ({ id, match: 0, learner: false }));
  const raft = {
    id: 1n,
    log: { commit: 0, applied: 0, before: { index: 2 }, entries: [] },
    leadership: { progress, pendingConfIndex: 0 },
  };
  const [timers, sent] = [new Set<() => unknown>(), [] as string[]];
  const setTimer: Env["setTimer"] = (callback) =>
    timers.add(callback) && { cancel: () => void timers.delete(callback) };
  const spare = new SpareFollowers({ setTimer } as Env, raft as unknown as Raft, (messages) =>
    sent.push(...messages.map(({ type, to }) => `${type} ${to}`)),
  );
  const acknowledge = (from: bigint, match: number) => {
    Object.assign(progress[Number(from) - 1] as object, { match });
    spare.received({ type: "MsgAppResp", from } as Message);
  };
  const send = (type: string, bytes = 10) => {
    spare.send([2n, 3n].map((to) => ({ type, to, entries: [{ data: Buffer.alloc(bytes) }] }) as unknown as Message));
    return sent.splice(0);
  };
  acknowledge(2n, 1);
  acknowledge(3n, 1);
  return { raft, spare, timers, sent, acknowledge, send };
}

test("the slower follower gets its entries later and in order, and takes over when the faster one stalls", () => {
  const { timers, sent, acknowledge, send } = setUp();
  expect(send("MsgApp")).toEqual(["MsgApp 2"]);
  for (const fire of timers) fire();
  expect(sent.splice(0)).toEqual(["MsgApp 3"]);
  acknowledge(3n, 2);
  expect(send("MsgApp")).toEqual(["MsgApp 3"]);
  expect(send("MsgHeartbeat")).toEqual(["MsgApp 2", "MsgHeartbeat 2", "MsgHeartbeat 3"]);
  expect(timers.size).toBe(0);
});

test.each(["a large entry", "a client at a follower", "a membership change", "a race"])(
  "nothing waits with %s",
  (why) => {
    const { raft, spare, send, acknowledge } = setUp();
    if (why.includes("client")) spare.received({ type: "MsgProp", from: 3n } as Message);
    if (why.includes("membership")) raft.leadership.pendingConfIndex = 2;
    for (let ticks = 0; why.includes("race") && ticks < 5; ticks++) spare.tick();
    acknowledge(2n, 2);
    expect(send("MsgApp", why.includes("large") ? 100_000 : 10)).toEqual(["MsgApp 2", "MsgApp 3"]);
  },
);
