import { beforeEach, expect, test } from "vitest";
import { PutRequest } from "../../../proto/generated/etcdserverpb.ts";
import type { Entry, Message, Restored } from "../../../raft/types.ts";
import { ANONYMOUS } from "../../../src/api/caller.ts";
import { errors } from "../../../src/api/errors.ts";
import { Observer } from "../../../src/platform/metrics/observer.ts";
import { DEFAULT_LIMITS } from "../../../src/server/config/limits.ts";
import { Node } from "../../../src/server/replication/node.ts";
import { encodeCommand } from "../../../src/server/state/entry.ts";
import type { Applied, StateMachine } from "../../../src/server/state/machine.ts";
import type { Backend } from "../../../storage/backend.ts";
import type { KeyVersion, Mvcc } from "../../../storage/mvcc/mvcc.ts";
import type { Wal, WalBatch, WalEntries } from "../../../storage/wal/wal.ts";
import { newRaft } from "../../raft/setup.ts";
import { FakeEnv } from "../../support/fake-env.ts";
import { createMemoryBackend } from "../../support/memory-backend.ts";
import { appliedWith, gate, snapshotAt, track } from "../member/fakes.ts";

/**
 * A cluster of one member: the real driver and the real Raft, with a log and a state machine that the test controls.
 */
let env: FakeEnv;
let node: Node;
let backend: Backend;
let flushes: number;
let faults: unknown[];
let applied: number[];
let flushed: number[];
let snapshots: Message[];
let sent: Message[];
let replaced: number;
let appends: { readonly batch: WalBatch; readonly done: () => void; readonly fail: (error: Error) => void }[];
let applyEntry: (entry: Entry) => void;
let held: Uint8Array[];
let beforeDurable: () => Promise<void>;
let onEntriesGone: () => void;
let readLog: Wal["read"];
let waitingSince: number | undefined;

const ANY_VERSION = { mod: { main: 2, sub: 0 } } as KeyVersion;

beforeEach(() => begin({ confState: { voters: [1n], learners: [] } }));

/** Resolves when the member leads, and has applied its first entry. */
async function begin(restored: Partial<Restored>, limits = DEFAULT_LIMITS): Promise<void> {
  env = new FakeEnv();
  faults = [];
  applied = [];
  onEntriesGone = () => undefined;
  // The entries were cut from the log.
  readLog = async () => undefined;
  flushed = [];
  snapshots = [];
  sent = [];
  replaced = 0;
  appends = [];
  held = [];
  flushes = 0;
  beforeDurable = async () => undefined;
  applyEntry = (entry) => backend.put("meta", "consistent_index", Buffer.from([entry.index]));
  backend = createMemoryBackend({
    beforeDurable: () => {
      flushes++;
      return beforeDurable();
    },
  });
  const raft = newRaft(restored);
  const wal = {
    append: (batch: WalBatch) =>
      new Promise<void>((resolve, reject) => appends.push({ batch, done: resolve, fail: reject })),
    read: (...range: Parameters<Wal["read"]>) => readLog(...range),
  } as unknown as Wal;
  const machine = {
    cluster: { member: () => undefined },
    get appliedIndex() {
      return applied.at(-1) ?? restored.applied ?? 0;
    },
    mvcc: {
      visit: (...[, , , onVersion]: Parameters<Mvcc["visit"]>) => onVersion(ANY_VERSION),
      valueBytes: () => 1,
      visitedKeys: 0,
    },
    apply: (entry: Entry): Applied => {
      applyEntry(entry);
      return appliedWith({ index: entry.index });
    },
  } as unknown as StateMachine;
  node = new Node(
    {
      raft,
      wal,
      machine,
      backend,
      env,
      observer: new Observer(),
      proposals: {
        get heldCount() {
          return held.length;
        },
        waitingCount: 0,
        isWaiting: () => false,
        takeHeld: () => held.splice(0).map((data) => ({ type: 0, data })),
        boundTo: () => new Map(),
        appliedInPart: () => undefined,
        leaderEntryApplied: () => undefined,
        takeCaller: () => undefined,
      },
      send: (messages) => sent.push(...messages),
      onMembersChanged: () => undefined,
      onAppliedIndex: () => undefined,
      onTick: (_, since) => (waitingSince = since),
      onReads: () => undefined,
      onSoftState: () => undefined,
      onFlushed: (index) => flushed.push(index),
      sendSnapshot: (message) => snapshots.push(message),
      onEntriesGone: () => onEntriesGone(),
      onReplaced: () => replaced++,
      onFatal: (error) => faults.push(error),
    },
    { heartbeatMs: 100, backendFlushMs: 100, windowEntries: 100, limits },
  );
  node.start([{ applied: ({ index }) => applied.push(index) }]);
  node.enqueue({ kind: "campaign" });
  await syncAll();
}

async function syncAll(): Promise<void> {
  for (await env.settle(); appends.length > 0; await env.settle()) appends.shift()?.done();
}

async function propose(text: string): Promise<void> {
  held.push(Buffer.from(text));
  node.wake();
  await env.settle();
}

async function commit(text: string): Promise<void> {
  await propose(text);
  await syncAll();
}

test("an entry is applied only when it is on this member's disk", async () => {
  expect(applied).toEqual([1]);
  await propose("a");
  await env.advance(1_000);
  expect(applied).toEqual([1]);
  await syncAll();
  expect(applied).toEqual([1, 2]);
});

test("a leader collects proposals while it writes the previous ones, and then sends them together", async () => {
  await propose("a");
  await propose("b");
  await propose("c");
  expect([appends.length, held.length]).toEqual([1, 2]);
  appends.shift()?.done();
  await env.settle();
  expect(appends.map(({ batch }) => batch.entries.map(({ data }) => String(data)))).toEqual([["b", "c"]]);
  expect(held).toEqual([]);
});

test("a leader whose disk hangs continues after a short delay, because the other members may be enough", async () => {
  await propose("a");
  await propose("b");
  await env.advance(DEFAULT_LIMITS.gatherMs - 1);
  expect([appends.length, held.length]).toEqual([1, 1]);
  await env.advance(1);
  expect([appends.length, held.length]).toEqual([2, 0]);
  // It does not wait again while the disk hangs.
  await propose("c");
  expect([appends.length, held.length]).toEqual([3, 0]);
  // When the disk has caught up, proposals are collected again during the next write.
  await env.advance(DEFAULT_LIMITS.gatherMs - 1);
  appends.shift()?.done();
  appends.shift()?.done();
  await env.settle();
  await propose("d");
  expect([appends.length, held.length]).toEqual([1, 1]);
  await syncAll();
  expect(held).toEqual([]);
});

test("a commit index waits for entries that can carry it, for a limited time", async () => {
  await node.stop();
  await begin({ confState: { voters: [1n], learners: [2n] } });
  const answer = { type: "MsgAppResp", from: 2n, to: 1n, term: 2, reject: false, rejectHint: 0, logTerm: 0 } as const;
  node.enqueue({ kind: "message", message: { ...answer, index: 1 } });
  await env.advance(DEFAULT_LIMITS.commitNewsMs);
  sent = [];
  const commits = () =>
    sent
      .splice(0)
      .map((message) => (message.type === "MsgApp" ? `${message.entries.length}, commit ${message.commit}` : "?"));

  await commit("a");
  await env.advance(DEFAULT_LIMITS.commitNewsMs - 1);
  await commit("b");
  expect(commits()).toEqual(["1, commit 1", "1, commit 2"]);
  // The delay of the first commit has passed, but entries have carried it.
  await env.advance(DEFAULT_LIMITS.commitNewsMs - 1);
  expect(commits()).toEqual([]);
  await env.advance(1);
  expect(commits()).toEqual(["0, commit 3"]);
  await env.advance(DEFAULT_LIMITS.commitNewsMs);
  expect(commits()).toEqual([]);
});

test("a failed write of the log stops the member; nothing is applied, written or flushed after it", async () => {
  await env.advance(200);
  await syncAll();
  const before = flushes;
  await propose("a");
  appends.shift()?.fail(new Error("no space left on the device"));
  await env.settle();
  expect(faults.map(String)).toEqual(["Error: no space left on the device"]);
  await propose("b");
  await env.advance(5_000);
  await node.stop();
  expect([applied, appends.length, flushes]).toEqual([[1], 0, before]);
});

test("after an exception in the middle of an entry, its first changes are never flushed, not even by a stop", async () => {
  await env.advance(200);
  const before = flushes;
  applyEntry = () => {
    backend.put("key", "half", Buffer.from("an entry"));
    throw new Error("a bug");
  };
  await commit("a");
  await node.stop();
  await env.advance(5_000);
  expect(faults.map(String)).toEqual(["Error: a bug"]);
  expect(flushes).toBe(before);
  expect(backend.stagedBytes).toBeGreaterThan(0);
});

test("C-3: a requested flush begins after the request, or fails with the disk", async () => {
  await env.advance(200);
  const flushing: (() => void)[] = [];
  beforeDurable = () => new Promise((resolve) => flushing.push(resolve));
  await commit("a");
  await env.advance(200);
  await commit("b");
  const requested = track(node.flushed());
  flushing.shift()?.();
  await env.settle();
  expect([requested.state, flushing.length]).toEqual(["waiting", 1]);
  flushing.shift()?.();
  await env.settle();
  expect([requested.state, backend.stagedBytes]).toEqual([undefined, 0]);
  await commit("c");
  beforeDurable = () => Promise.reject(new Error("the disk is gone"));
  await expect(node.flushed()).rejects.toBe(errors.stopped);
  expect(faults.map(String)).toEqual(["Error: the disk is gone"]);
});

test("the flush interval varies, so that members that were started together do not flush at the same time", async () => {
  await env.advance(100);
  const waits: number[] = [];
  for (let i = 0; i < 20; i++) {
    await commit(`${i}`);
    const before = flushes;
    let waited = 0;
    for (; flushes === before; waited++) await env.advance(1);
    waits.push(waited);
  }
  expect(Math.min(...waits)).toBeGreaterThanOrEqual(60);
  expect(Math.max(...waits)).toBeLessThanOrEqual(100);
  expect(new Set(waits).size).toBeGreaterThan(5);
});

test("a stop waits for the log, and flushes what was applied", async () => {
  await propose("a");
  const stopping = track(node.stop());
  await env.settle();
  expect(stopping.state).toBe("waiting");
  await syncAll();
  expect([stopping.state, faults, backend.stagedBytes]).toEqual([undefined, [], 0]);
});

test("a stop waits for an earlier write when a later one was refused, and does not block the event loop", async () => {
  await propose("a");
  await env.advance(50);
  await propose("b");
  const [first, second] = appends.splice(0);
  const stopping = track(node.stop());
  second?.fail(new Error("entry 3 does not follow"));
  // A loop that only awaits settled promises would block the event loop forever.
  await new Promise((resolve) => setImmediate(resolve));
  expect([stopping.state, faults.map(String)]).toEqual(["waiting", ["Error: entry 3 does not follow"]]);
  first?.done();
  await env.settle();
  expect(stopping.state).toBeUndefined();
});

/** Resolves with whether the log will start from the snapshot. */
async function receiveSnapshot(index = 90, term = 5): Promise<boolean> {
  node.enqueue({ kind: "message", message: snapshotAt(index, term) });
  const turned = node.turned();
  await env.settle();
  return await turned;
}

test("when the log starts from a snapshot, the member is replaced, and the node does nothing more", async () => {
  await env.advance(200);
  await syncAll();
  expect(flushed).toEqual([1]);
  expect(await receiveSnapshot()).toBe(true);
  expect(appends.map(({ batch }) => batch.snapshot)).toEqual([{ index: 90, term: 5 }]);
  expect(appends[0]?.batch.hardState).toMatchObject({ term: 5, commit: 90 });
  expect(replaced).toBe(0);
  const before = flushes;
  backend.put("meta", "consistent_index", Buffer.from([2]));
  await syncAll();
  expect(replaced).toBe(1);
  await env.advance(5_000);
  await node.stop();
  expect([applied, appends.length, flushes, replaced, faults]).toEqual([[1], 0, before, 1, []]);
});

test("earlier entries are applied while the record of a snapshot is written, and none after that", async () => {
  let flush: () => void = () => undefined;
  beforeDurable = () => new Promise((resolve) => (flush = resolve));
  // Each entry fills the store, so the next one waits for a flush.
  const full = Buffer.alloc(DEFAULT_LIMITS.stagedBytes);
  applyEntry = () => backend.put("meta", "consistent_index", full);
  held.push(Buffer.from("a"), Buffer.from("b"));
  await commit("c");
  expect(applied).toEqual([1, 2]);
  await receiveSnapshot();
  expect(appends.map(({ batch }) => batch.snapshot?.index)).toEqual([90]);
  flush();
  await env.settle();
  expect([applied, replaced]).toEqual([[1, 2, 3], 0]);
  await syncAll();
  flush();
  await env.settle();
  expect([applied, replaced, faults]).toEqual([[1, 2, 3], 1, []]);
});

test("a snapshot whose record cannot be written stops the member, like any failed write", async () => {
  await receiveSnapshot();
  appends.shift()?.fail(new Error("the disk is gone"));
  await env.settle();
  expect([replaced, faults.map(String)]).toEqual([0, ["Error: the disk is gone"]]);
});

test("a snapshot that Raft does not need changes nothing, and its receiver is notified", async () => {
  expect(await receiveSnapshot(1, 1)).toBe(false);
  await syncAll();
  expect([replaced, faults]).toEqual([0, []]);
});

test("during a stop, the receiver of a snapshot is still notified, whatever the stop waits for", async () => {
  await env.advance(200);
  const slowDisk = gate();
  beforeDurable = () => slowDisk;
  await commit("a");
  await env.advance(200);
  // The stop waits for the flush. Turns continue.
  const stopping = node.stop();
  expect(await receiveSnapshot()).toBe(true);
  await syncAll();
  expect(replaced).toBe(1);
  slowDisk.open();
  await stopping;
  expect(await node.turned()).toBe(true);
  expect(faults).toEqual([]);
});

test("a stop before the turn that processes a snapshot notifies its receiver, too", async () => {
  await env.advance(200);
  const turned = receiveSnapshot();
  const stopping = node.stop();
  await env.settle();
  const isWritten = appends.some(({ batch }) => batch.snapshot !== undefined);
  await syncAll();
  await stopping;
  expect(await turned).toBe(isWritten);
});

test("a follower that needs an entry which the log no longer has gets a snapshot of the current state", async () => {
  await node.stop();
  const confState = { voters: [1n], learners: [2n] };
  // As after a rebuild right at a cut: Raft expects entry 6 in the log, and knows only of the state before it.
  const hardState = { term: 1, vote: 0n, commit: 5 };
  await begin({ confState, hardState, applied: 5, before: { index: 5, term: 1 }, storedFrom: 6 });
  node.enqueue({ kind: "snapshotAvailable", metadata: { index: 5, term: 1, confState }, storedFrom: 6 });
  await commit("a");
  expect(applied).toEqual([6, 7]);
  let offered = 0;
  onEntriesGone = () => {
    offered++;
    node.enqueue({ kind: "snapshotAvailable", metadata: { index: 7, term: 2, confState }, storedFrom: 6 });
  };
  node.enqueue({ kind: "trim", index: 7 });
  await env.advance(100);
  const context = new Uint8Array(0);
  node.enqueue({ kind: "message", message: { type: "MsgHeartbeatResp", from: 2n, to: 1n, term: 2, context } });
  await syncAll();
  expect(faults).toEqual([]);
  expect(offered).toBe(1);
  expect(snapshots).toMatchObject([{ to: 2n, snapshot: { metadata: { index: 7, term: 2 } } }]);
});

test("a read of the log that takes many election timeouts is not started again, and its entries are sent", async () => {
  await node.stop();
  const confState = { voters: [1n], learners: [2n] };
  const hardState = { term: 1, vote: 0n, commit: 5 };
  await begin({ confState, hardState, applied: 5, before: { index: 5, term: 1 }, storedFrom: 6 });
  await commit("a");
  node.enqueue({ kind: "trim", index: 7 });
  const reads: ((found: WalEntries | undefined) => void)[] = [];
  readLog = () => new Promise((resolve) => reads.push(resolve));
  const context = new Uint8Array(0);
  for (let beat = 0; beat < 55; beat++) {
    await env.advance(100);
    node.enqueue({ kind: "message", message: { type: "MsgHeartbeatResp", from: 2n, to: 1n, term: 2, context } });
    await syncAll();
  }
  expect(reads).toHaveLength(1);
  const entries: Entry[] = [{ type: 0, index: 6, term: 2, data: new Uint8Array(0) }];
  reads[0]?.({ prevTerm: 1, entries });
  await env.settle();
  // The entry before them, which is read for the digest, was cut off.
  reads[1]?.(undefined);
  await env.settle();
  expect(sent.at(-1)).toMatchObject({ type: "MsgApp", to: 2n, index: 5, entries });
});

test("a leader that applies slowly lets forwarded proposals wait, and does not fall ever further behind", async () => {
  await node.stop();
  await begin({ confState: { voters: [1n], learners: [2n] } });
  const entries = Array(2).fill({ type: 0, data: Buffer.from("x") });
  const forward = () =>
    node.enqueue({ kind: "message", message: { type: "MsgProp", from: 2n, to: 1n, term: 0, entries } });
  let [written, longestLag] = [0, 0];
  // The follower sends two more whenever the last two are committed. The leader applies one meanwhile.
  const sync = () => {
    for (const { batch, done } of appends.splice(0)) {
      done();
      written += batch.entries.length;
      if (batch.entries.length > 0 && written < 200) forward();
    }
  };
  applyEntry = ({ index }) => {
    env.jump(10);
    longestLag = Math.max(longestLag, written - index);
    sync();
  };
  forward();
  for (await env.settle(); appends.length > 0; await env.settle()) sync();
  expect(applied).toHaveLength(201);
  expect(longestLag).toBeLessThan(20);
});

test("a leader that lags keeps only a limited size of forwarded proposals", async () => {
  await node.stop();
  await begin({ confState: { voters: [1n], learners: [2n] } }, { ...DEFAULT_LIMITS, raftUncommittedBytes: 1_000 });
  const message: Message = { type: "MsgProp", from: 2n, to: 1n, term: 0, entries: [{ type: 0, data: Buffer.of(1) }] };
  applyEntry = ({ index }) => {
    env.jump(100);
    if (index === 3) for (let i = 0; i < 20; i++) node.enqueue({ kind: "message", message });
  };
  for (let i = 0; i < 10; i++) node.enqueue({ kind: "message", message });
  await syncAll();
  expect(applied).toHaveLength(1 + 10 + 4);
});

test("an entry waits for a value that the disk is slow to read, and the ticks report that wait", async () => {
  const fetched = gate();
  Object.defineProperty(backend, "slowReads", { value: { wouldWait: () => true, fetch: () => fetched } });
  const put = PutRequest.create({ key: "k", ignoreValue: true });
  held.push(encodeCommand({ put }, 7n, 1_000, ANONYMOUS) as Uint8Array);
  node.wake();
  await syncAll();
  const since = env.now();
  await env.advance(1_000);
  expect([applied, waitingSince]).toEqual([[1], since]);
  fetched.open();
  await syncAll();
  await env.advance(1_000);
  expect([applied, waitingSince]).toEqual([[1, 2], undefined]);
});

test("a long flush counts as a wait for the disk only from when it stops the apply", async () => {
  const durable = gate();
  beforeDurable = () => durable;
  await commit("a");
  await env.advance(1_000);
  await syncAll();
  await env.advance(1_000);
  expect([flushes, waitingSince]).toEqual([1, undefined]);
  const fullAt = env.now();
  Object.defineProperty(backend, "stagedBytes", { value: DEFAULT_LIMITS.stagedBytes });
  await env.advance(500);
  expect(waitingSince).toBe(fullAt);
});
