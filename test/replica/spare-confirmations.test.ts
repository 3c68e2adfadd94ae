import { expect, test } from "vitest";
import { must } from "../../raft/assert.ts";
import { step, takeReady } from "../../raft/raft.ts";
import type { Input, Message } from "../../raft/types.ts";
import { SpareConfirmations } from "../../src/replica/spare-confirmations.ts";
import { memberOf } from "../raft/cluster.ts";
import { runScript } from "../raft/interpreter.ts";
import { Session } from "../raft/session.ts";
import { FakeEnv } from "../support/fake-env.ts";

const READ: Input = { kind: "readIndex", id: new Uint8Array(8) };

/** Member 1 leads, and member 3 has confirmed the first round before member 2. */
function setUp() {
  const session = new Session();
  runScript("cluster 3\nelect n1", session);
  const raft = must(memberOf(session.cluster, 1n).raft, "it runs");
  const env = new FakeEnv();
  const receivers: bigint[] = [];
  const last = new Map<bigint, Message>();
  const spare = new SpareConfirmations(env, raft, (messages) => {
    for (const message of messages) {
      receivers.push(message.to);
      last.set(message.to, message);
    }
  });
  const give = (input: Input) => {
    step(raft, input);
    spare.send(takeReady(raft)?.messages ?? []);
    return receivers.splice(0);
  };
  const respond = (from: bigint) => {
    const message = { ...last.get(from), type: "MsgHeartbeatResp", from, to: 1n } as Message;
    give({ kind: "message", message });
    spare.received(message);
  };
  expect(give(READ)).toEqual([2n, 3n]);
  respond(3n);
  respond(2n);
  return { env, spare, receivers, give, respond };
}

test("the slower follower never hears of a round that the faster one confirms in time", async () => {
  const { env, receivers, give, respond } = setUp();
  expect(give(READ)).toEqual([3n]);
  respond(3n);
  await env.advance(100);
  expect(receivers).toEqual([]);
});

test("the slower follower takes over when the faster one stalls", async () => {
  const { env, receivers, give, respond } = setUp();
  give(READ);
  await env.advance(4);
  expect(receivers.splice(0)).toEqual([2n]);
  respond(2n);
  expect(give(READ)).toEqual([2n]);
});

test("a regular heartbeat goes to all followers, also during a round", () => {
  const { spare, give } = setUp();
  give(READ);
  spare.tick();
  expect(give({ kind: "tick" })).toEqual([2n, 3n]);
});
