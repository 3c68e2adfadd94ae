import { expect, test, vi } from "vitest";
import { decode } from "../../../proto/codec.ts";
import { InternalRaftRequest, PutRequest } from "../../../proto/generated/etcdserverpb.ts";
import { PATIENT } from "../../../src/api/call-limits.ts";
import { ANONYMOUS } from "../../../src/api/caller.ts";
import { errors } from "../../../src/api/errors.ts";
import { Observer } from "../../../src/platform/metrics/observer.ts";
import { BYTES_PER_WORK } from "../../../src/platform/scheduling/meter.ts";
import { DEFAULT_LIMITS, type Limits } from "../../../src/server/config/limits.ts";
import { Proposals } from "../../../src/server/replication/proposals.ts";
import { FakeEnv } from "../../support/fake-env.ts";

/** The window has room for three puts of the default cost, and for twelve in a burst. */
const BURST = "g".repeat(12);

function open(changes: Partial<Limits> = {}) {
  const env = new FakeEnv();
  const limits = { ...DEFAULT_LIMITS, writeWindowCost: 300_000, ...changes };
  const options = { memberId: 1n, maxRequestBytes: 1_000, requestTimeoutMs: 7_000, limits, observer: new Observer() };
  const proposals = new Proposals(env, options, () => undefined);
  const failures: string[] = [];
  const paused = new Set<string>();
  let taken: InternalRaftRequest[] = [];
  return {
    env,
    proposals,
    failures,
    paused,
    /** A connection whose puts have this key. */
    connect(key: string, name = "") {
      const intake = { host: "127.0.0.1", pause: () => paused.add(key), resume: () => paused.delete(key) };
      const waiter = {
        succeed: vi.fn(),
        fail: (error: unknown) => failures.push(`${key} ${(error as Error).message}`),
      };
      return (count: number, cost = 100_000) => {
        const call = { ...PATIENT, delayMs: 0 };
        const writer = { name, origin: { intake }, work: cost / BYTES_PER_WORK };
        for (let i = 0; i < count; i++) {
          proposals.propose({ put: PutRequest.create({ key }) }, call, waiter, undefined, ANONYMOUS, writer);
        }
        return call;
      };
    },
    /** Returns the keys that go to Raft now. */
    take(): string {
      const batch = proposals.takeHeld(1 << 20, { role: "leader", term: 1, leader: 1n });
      taken = batch.map(({ data }) => decode(InternalRaftRequest, data));
      return taken.map(({ put }) => put?.key ?? "-").join("");
    },
    applyTaken() {
      for (const { header } of taken) proposals.takeCaller(header?.ID ?? 0n);
    },
  };
}

test("a write waits for the window, not for the queue of a greedy client, and its delay is reported", async () => {
  const { env, connect, take, applyTaken } = open();
  connect("g")(100);
  const call = connect("m")(1, 90_000);
  expect(take()).toBe(BURST);
  await env.advance(30);
  applyTaken();
  expect([take(), call.delayMs]).toEqual(["mggg", 30]);
});

test("a few small writes and the member's own commands pass a full window, but none overtakes its connection", () => {
  const { proposals, connect, take, applyTaken } = open();
  const greedy = connect("g");
  greedy(100);
  take();
  for (let round = 0; round < 2; round++) {
    greedy(1, 1);
    connect("m")(2, 4_000);
    connect("n")(1, 4_000);
    proposals.propose({ leaseRevoke: { ID: 1n } }, PATIENT, { succeed: vi.fn(), fail: vi.fn() });
    expect(take()).toBe("mm-");
    applyTaken();
    expect(take()).toBe("nggg");
  }
});

test("a window full of lost proposals does not block the writes until their timeout", async () => {
  const { env, connect, take, applyTaken } = open();
  connect("g")(100);
  expect([take(), take()]).toEqual([BURST, ""]);
  await env.advance(100);
  expect(take()).toBe("g");
  applyTaken();
  expect(take()).toBe("ggg");
});

test("a client that cancels its writes does not get a new window each time", async () => {
  const { env, connect, take } = open();
  const greedy = connect("g");
  const call = greedy(BURST.length);
  take();
  call.aborted = true;
  await env.advance(100);
  greedy(3);
  expect(take()).toBe("");
});

test("G-8: a greedy connection is paused at half of the limit, and refused first at the limit", async () => {
  const { env, connect, take, applyTaken, paused, failures } = open({ pendingProposals: 30 });
  const greedy = connect("g");
  greedy(24);
  expect([...paused]).toEqual([]);
  greedy(6);
  expect(() => greedy(1)).toThrow(errors.tooManyRequests);
  connect("m")(1, 20_000);
  expect([failures, [...paused]]).toEqual([[`g ${errors.tooManyRequests.message}`], ["g"]]);
  for (let round = 0; round < 3; round++) {
    take();
    applyTaken();
  }
  expect([...paused]).toEqual([]);
  // Without a leader, the timeouts end the pause.
  greedy(10);
  expect([...paused]).toEqual(["g"]);
  await env.advance(7_100);
  expect([...paused]).toEqual([]);
});

test("the window grows while the member waits for disks or the network, and shrinks when it is busy", async () => {
  const { env, connect, take, applyTaken } = open({ submittedProposalBytes: 3_000_000 });
  let idleMs = 0;
  Object.assign(env, { idleMs: () => idleMs });
  connect("g")(2_000);
  const sizeWhenIdleFor = async (percent: number): Promise<number> => {
    let size = 0;
    for (let i = 0; i < 15; i++) {
      size = take().length;
      applyTaken();
      idleMs += percent;
      await env.advance(100);
    }
    return size;
  };
  expect([await sizeWhenIdleFor(10), await sizeWhenIdleFor(90), await sizeWhenIdleFor(10)]).toEqual([3, 30, 3]);
});

test("a connection is paused only for its own queue, however long another one stays", async () => {
  const { env, connect, take, applyTaken, paused } = open({ pendingProposals: 100 });
  connect("g")(90);
  const modest = connect("m");
  modest(1);
  expect([...paused]).toEqual(["g"]);
  modest(1);
  expect([...paused]).toEqual(["g", "m"]);
  take();
  applyTaken();
  take();
  await env.advance(100);
  expect([...paused]).toEqual(["g"]);
});

test("writes that are canceled in the queue take no room in the window", () => {
  const { connect, take, applyTaken } = open();
  const greedy = connect("g");
  greedy(BURST.length);
  greedy(50).aborted = true;
  greedy(5);
  take();
  applyTaken();
  expect(take()).toBe("ggg");
});

test("the audit log learns which failed writes never reached Raft", async () => {
  const { env, connect, take } = open();
  const withdrawn = vi.fn();
  const call = connect("g")(15);
  take();
  Object.assign(call, { aborted: true, proposalListener: { withdrawn } });
  await env.advance(100);
  expect(withdrawn).toHaveBeenCalledTimes(15 - BURST.length);
});
