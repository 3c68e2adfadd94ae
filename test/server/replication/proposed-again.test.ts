/** Three real drivers with the real Raft and codec. Each test decides when a forwarded proposal arrives. */
import { beforeEach, describe, expect, test } from "vitest";
import { decode, encode } from "../../../proto/codec.ts";
import { InternalRaftRequest, PutRequest } from "../../../proto/generated/etcdserverpb.ts";
import * as raftpb from "../../../proto/generated/raftpb.ts";
import { SERIAL_SLOTS } from "../../../raft/proposals.ts";
import type { Entry, Message } from "../../../raft/types.ts";
import { PATIENT } from "../../../src/api/call-limits.ts";
import { errors } from "../../../src/api/errors.ts";
import { Observer } from "../../../src/platform/metrics/observer.ts";
import { DEFAULT_LIMITS as limits } from "../../../src/server/config/limits.ts";
import { decodeMessage, toWire } from "../../../src/server/peer/message-codec.ts";
import { Node } from "../../../src/server/replication/node.ts";
import { Proposals } from "../../../src/server/replication/proposals.ts";
import type { StateMachine } from "../../../src/server/state/machine.ts";
import type { Wal } from "../../../storage/wal/wal.ts";
import { newRaft } from "../../raft/setup.ts";
import { FakeEnv } from "../../support/fake-env.ts";
import { createMemoryBackend } from "../../support/memory-backend.ts";
import { appliedWith } from "../member/fakes.ts";

let env: FakeEnv;
let a: Voter;
let b: Voter;
let c: Voter;
let isDelayed: (message: Message) => boolean;
let delayed: Message[];

class Voter {
  readonly id: bigint;
  readonly node: Node;
  readonly appliedKeys: string[] = [];
  readonly outcomes: unknown[] = [];
  /** The offers that it leaves out, like etcd. */
  lacks: { binds?: undefined; nextSerial?: undefined } = {};
  readonly #proposals: Proposals;

  constructor(id: bigint, clockOffsetMs = 0) {
    this.id = id;
    const observer = new Observer();
    const options = { memberId: id, maxRequestBytes: 1_000, requestTimeoutMs: 7_000, limits, observer };
    this.#proposals = new Proposals(env, options, () => this.node.wake());
    const apply = ({ index, data }: Entry) => {
      const { header, put } = decode(InternalRaftRequest, data);
      if (put !== undefined) this.appliedKeys.push(put.key);
      return appliedWith({ index, requestId: header?.ID ?? 0n, leaderEntry: data.length === 0 });
    };
    const ignore = (): void => undefined;
    this.node = new Node(
      {
        raft: newRaft({ confState: { voters: [1n, 2n, 3n], learners: [] } }, { id }),
        wal: { append: async () => undefined } as unknown as Wal,
        machine: { appliedIndex: 0, apply } as unknown as StateMachine,
        backend: createMemoryBackend(),
        env: withWallClock(env.wallClock() + clockOffsetMs),
        observer,
        proposals: this.#proposals,
        send: (messages) => {
          for (const message of messages) this.#send(message);
        },
        onMembersChanged: ignore,
        onAppliedIndex: ignore,
        onReads: ignore,
        onSoftState: ignore,
        onFlushed: ignore,
        sendSnapshot: ignore,
        onEntriesGone: ignore,
        onReplaced: ignore,
        onFatal: (error) => expect.unreachable(String(error)),
      },
      { heartbeatMs: 100, backendFlushMs: 100, windowEntries: 100, limits },
    );
    this.node.start([]);
  }

  #send(message: Message): void {
    if (isDelayed(message)) delayed.push(message);
    else deliver({ ...message, ...this.lacks });
  }

  async put(key: string): Promise<void> {
    const waiter = { succeed: () => this.outcomes.push("ok"), fail: (error: unknown) => this.outcomes.push(error) };
    this.#proposals.propose({ put: PutRequest.create({ key }) }, PATIENT, waiter);
    await env.advance(10);
  }

  /** Reports a broken connection, as the transport does. */
  async losesConnectionTo({ id }: Voter): Promise<void> {
    this.node.enqueue({ kind: "unreachable", node: id });
    await env.advance(600);
  }

  async handOverTo({ id }: Voter): Promise<void> {
    this.node.enqueue({ kind: "transferLeader", to: id });
    await env.advance(10);
  }
}

function withWallClock(ms: number): FakeEnv {
  const get = (target: FakeEnv, name: keyof FakeEnv): unknown => {
    const value = name === "wallClock" ? () => ms : target[name];
    return typeof value === "function" ? value.bind(target) : value;
  };
  return new Proxy(env, { get });
}

function deliver(sent: Message): void {
  const message = decodeMessage(encode(raftpb.Message, toWire(sent)));
  [a, b, c].find(({ id }) => id === message.to)?.node.enqueue({ kind: "message", message });
}

async function deliverDelayed(change = (message: Message) => message): Promise<void> {
  expect(delayed).not.toEqual([]);
  isDelayed = () => false;
  for (const message of delayed.splice(0)) deliver(change(message));
  await env.advance(300);
}

function expectApplied(...keys: string[]): void {
  expect([a, b, c].map(({ appliedKeys }) => appliedKeys)).toEqual([keys, keys, keys]);
}

beforeEach(async () => {
  env = new FakeEnv();
  delayed = [];
  isDelayed = ({ type }) => type === "MsgProp" && delayed.length === 0;
  [a, b, c] = [new Voter(1n), new Voter(2n), new Voter(3n)];
  a.node.enqueue({ kind: "campaign" });
  await env.advance(10);
});

test("a proposal that reaches its leader in a later term is not applied a second time", async () => {
  await c.put("k");
  await a.handOverTo(b);
  expect(c.outcomes).toEqual(["ok"]);
  await b.handOverTo(a);
  expect(a.node.softState.role).toBe("leader");
  await deliverDelayed();
  expectApplied("k");
});

test("a proposal for etcd is not repeated, because it can reach the next leader", async () => {
  b.lacks = { binds: undefined, nextSerial: undefined };
  await a.handOverTo(b);
  await c.put("k");
  await b.handOverTo(a);
  await deliverDelayed((message) => ({ ...message, from: b.id, to: a.id }));
  expectApplied("k");
  expect(c.outcomes).toEqual([errors.timeoutLeaderFailure]);
});

test("a proposal that the next leader commits is not repeated", async () => {
  isDelayed = ({ type, to }) => type === "MsgApp" && to === c.id;
  await c.put("k");
  await a.handOverTo(b);
  await env.advance(200);
  expect([c.node.softState.leader, c.outcomes]).toEqual([b.id, []]);
  await deliverDelayed();
  expectApplied("k");
  expect(c.outcomes).toEqual(["ok"]);
});

test("proposals that a leader drops during its handover succeed, in their order and before later ones", async () => {
  isDelayed = ({ type }) => type === "MsgTimeoutNow";
  await a.handOverTo(b);
  for (const key of "12345") await c.put(key);
  isDelayed = ({ type }) => type === "MsgAppResp";
  for (const message of delayed.splice(0)) deliver(message);
  await env.advance(10);
  expect(c.node.softState.leader).toBe(b.id);
  await c.put("6");
  await deliverDelayed();
  expectApplied(..."123456");
  expect(c.outcomes).toEqual(Array(6).fill("ok"));
});

test("a leader that was partitioned proposes its overwritten entries again", async () => {
  isDelayed = ({ from, to }) => from === a.id || to === a.id;
  await a.put("k");
  await env.advance(4_000);
  expect([b.id, c.id]).toContain(c.node.softState.leader);
  await deliverDelayed();
  expectApplied("k");
  expect(a.outcomes).toEqual(["ok"]);
});

describe("after a broken connection to the leader", () => {
  const isProposal = ({ type }: Message): boolean => type === "MsgProp";
  const isAppendForC = ({ type, to }: Message): boolean => type === "MsgApp" && to === c.id;

  test("a proposal succeeds, and its first copy is dropped if that arrives late", async () => {
    await c.put("k");
    await c.losesConnectionTo(a);
    expect(c.outcomes).toEqual(["ok"]);
    await deliverDelayed();
    expectApplied("k");
  });

  test("a proposal that the leader has appended is not appended again", async () => {
    isDelayed = isAppendForC;
    await c.put("k");
    await c.losesConnectionTo(a);
    await deliverDelayed();
    expectApplied("k");
    expect(c.outcomes).toEqual(["ok"]);
  });

  test("a proposal succeeds although later ones have overtaken it", async () => {
    for (const key of "123") await c.put(key);
    await c.losesConnectionTo(a);
    await deliverDelayed();
    expectApplied(..."231");
  });

  test("the proposals of a partition succeed when it ends, in their order", async () => {
    isDelayed = ({ from, to }) => from === c.id || to === c.id;
    for (const key of "12") await c.put(key);
    await env.advance(4_000);
    await c.put("3");
    await c.losesConnectionTo(a);
    isDelayed = () => false;
    await env.advance(200);
    expect(c.outcomes).toEqual(["ok", "ok", "ok"]);
    await deliverDelayed();
    expectApplied(..."123");
  });

  test("a proposal is not sent to the next leader, which may have it in its log", async () => {
    isDelayed = isAppendForC;
    await c.put("k");
    await a.handOverTo(b);
    await env.advance(200);
    await c.losesConnectionTo(b);
    await deliverDelayed();
    expectApplied("k");
  });

  test("a proposal is not sent again to a leader that does not drop copies", async () => {
    b.lacks = { nextSerial: undefined };
    await env.advance(200);
    await a.handOverTo(b);
    isDelayed = isProposal;
    await c.put("k");
    await c.losesConnectionTo(b);
    expect(delayed).toHaveLength(1);
  });

  test("a connection that keeps failing causes few copies, and none after the timeout", async () => {
    isDelayed = isProposal;
    await c.put("k");
    for (let ms = 0; ms < 10_000; ms += 10) {
      c.node.enqueue({ kind: "unreachable", node: a.id });
      await env.advance(10);
    }
    expect(c.outcomes).toEqual([errors.timeout]);
    expect(delayed.length).toBeGreaterThan(2);
    expect(delayed.length).toBeLessThan(17);
  });

  test("a copy is dropped however many proposals have followed it", async () => {
    await c.put("k");
    await c.losesConnectionTo(a);
    for (let i = 0; i < SERIAL_SLOTS + 1; i++) await c.put("later");
    await deliverDelayed();
    expect(a.appliedKeys.filter((key) => key === "k")).toEqual(["k"]);
    expect(a.appliedKeys).toHaveLength(SERIAL_SLOTS + 2);
  });

  test.each([0, -3_600_000])("a follower restarts with its clock off by %d ms", async (offsetMs) => {
    await c.put("old");
    await c.losesConnectionTo(a);
    await c.node.stop();
    c = new Voter(3n, offsetMs);
    await env.advance(200);
    await c.put("new");
    await deliverDelayed();
    expect(a.appliedKeys).toEqual(["old", "new"]);
  });
});
