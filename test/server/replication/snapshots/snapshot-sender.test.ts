import { beforeEach, expect, test } from "vitest";
import { Observer } from "../../../../src/platform/metrics/observer.ts";
import { DEFAULT_LIMITS } from "../../../../src/server/config/limits.ts";
import { OutgoingStore } from "../../../../src/server/datadir/files/store-file.ts";
import { PeerCallError } from "../../../../src/server/peer/transport.ts";
import { Scope } from "../../../../src/server/replication/scope.ts";
import { LogCutter } from "../../../../src/server/replication/snapshots/log-cutter.ts";
import { SnapshotSender } from "../../../../src/server/replication/snapshots/snapshot-sender.ts";
import type { Cluster } from "../../../../src/server/state/machine.ts";
import { MemoryDisk } from "../../../../storage/disk/memory-disk.ts";
import { revisionKey } from "../../../../storage/schema.ts";
import { openMemoryStore } from "../../../../storage/store/memory-store.ts";
import { FakeEnv } from "../../../support/fake-env.ts";
import { silent } from "../../../support/silent-logger.ts";
import { gate, snapshotAt } from "../../member/fakes.ts";
import { WatchedStore } from "./watched-store.ts";

const message = { ...snapshotAt(5, 3), from: 1n, to: 2n };

let env: FakeEnv;
let scope: Scope;
let observer: Observer;
let sender: SnapshotSender;
let isCorrupt: boolean;
let sent: number;
let firstPiece: string | undefined;
let isMarked: boolean | undefined;
/** The receiver's answer to the question for its format. */
let formatAnswer: readonly [status: number, text: string] | undefined;
let store: WatchedStore;
let reports: { readonly to: bigint; readonly ok: boolean; readonly index: number }[];
/** The last entry that the receiver is known to have, and the start of the entries in memory. */
let match: number | undefined;
let windowStart: number;
let extraLogBytes: number;
const REPLICAS = [11n, 12n, 13n];

beforeEach(() => {
  env = new FakeEnv();
  scope = new Scope(env);
  observer = new Observer();
  isCorrupt = false;
  sent = 0;
  firstPiece = undefined;
  formatAnswer = undefined;
  store = new WatchedStore();
  reports = [];
  match = undefined;
  windowStart = 5;
  extraLogBytes = 0;
  sender = new SnapshotSender({
    env,
    scope,
    observer,
    log: silent,
    backend: store.backend,
    machine: {
      appliedIndex: 7,
      appliedTerm: 3,
      confState: message.snapshot.metadata.confState,
      cluster: {
        members: () => [],
        removed: () => [],
        member: (id: bigint) => ({ role: REPLICAS.includes(id) ? "replica" : "voter" }),
      } as unknown as Cluster,
    },
    transport: {
      async sendSnapshot(_to, { file, hasSegments }) {
        isMarked = hasSegments;
        for await (const piece of file) firstPiece ??= Buffer.from(piece).toString("latin1");
        sent++;
      },
      request: async () => {
        if (formatAnswer === undefined) throw new PeerCallError("timed out", true);
        return { status: formatAnswer[0], headers: {}, body: Buffer.from(formatAnswer[1]) };
      },
    },
    electionMs: 1_000,
    isCorrupt: () => isCorrupt,
    extraLogBytes: () => extraLogBytes,
    matchOf: () => match,
    windowStart: () => windowStart,
    report: (to, ok, index) => reports.push({ to, ok, index }),
    limits: DEFAULT_LIMITS,
  });
});

test("sends the current state, and reports its position to Raft", async () => {
  sender.send(message);
  await env.settle();
  expect([sent, store.opened - store.closed, reports]).toEqual([1, 0, [{ to: 2n, ok: true, index: 7 }]]);
  expect([...observer.sentSnapshots]).toMatchObject([["2", { running: 0, succeeded: 1, failed: 0 }]]);
});

test.each<[string, typeof formatAnswer, boolean]>([
  ["names their format", [200, "quorate segments 5\n"], true],
  ["names another format", [200, "quorate segments 6\n"], false],
  ["does not know the question", [404, "404 page not found\n"], false],
  ["does not answer", undefined, false],
])("sends segment files only if the receiver takes them: it %s", async (_, answer, hasSegments) => {
  const real = await openMemoryStore({ disk: new MemoryDisk(), directory: "/state" });
  real.put("key", revisionKey(2, 0), Buffer.from("pair"));
  await real.flush();
  store.backend.snapshot = () => real.snapshot();
  formatAnswer = answer;
  sender.send(message);
  await env.settle();
  expect([sent, firstPiece?.startsWith("quorate segments"), isMarked]).toEqual([1, hasSegments, hasSegments]);
});

test("does not send segments that are mostly deleted rows", async () => {
  const real = await openMemoryStore({ disk: new MemoryDisk(), directory: "/state", minSaving: 1 });
  for (const main of [2, 3, 4]) real.put("key", revisionKey(main, 0), Buffer.alloc(1_000));
  await real.flush();
  const sentForms: boolean[] = [];
  for (const main of [2, 3]) {
    real.delete("key", revisionKey(main, 0));
    sentForms.push((await new OutgoingStore(real).prepare(new AbortController().signal, undefined, true)).hasSegments);
  }
  expect(sentForms).toEqual([true, false]);
});

test("does not send a store that is found to be corrupt while its files are read", async () => {
  const slowDisk = gate();
  store.onRead = () => slowDisk;
  sender.send(message);
  await env.settle();
  isCorrupt = true;
  slowDisk.open();
  await env.settle();
  expect([sent, store.opened - store.closed, reports]).toEqual([0, 0, []]);
  expect([...observer.sentSnapshots]).toMatchObject([["2", { running: 0, succeeded: 0, failed: 1 }]]);
  await env.advance(DEFAULT_LIMITS.snapshotRetryMs);
  expect(reports).toEqual([{ to: 2n, ok: false, index: 0 }]);
});

test("keeps the log after a snapshot until the receiver has caught up, not only until it has the snapshot", async () => {
  sender.send(message);
  await env.settle();
  expect(sender.floor).toBe(7);
  // More was written during its restart than fits in memory, so it needs entries from the disk.
  windowStart = 1_000;
  match = 7;
  expect(sender.floor).toBe(7);
  match = 600;
  expect(sender.floor).toBe(600);
  match = 1_200;
  expect(sender.floor).toBe(Number.POSITIVE_INFINITY);
  // It has caught up with the entries in memory.
  windowStart = 5_000;
  expect(sender.floor).toBe(Number.POSITIVE_INFINITY);
});

test("does not keep the log for a receiver that has caught up before a cut was due, and is down since", async () => {
  const cuts: number[] = [];
  const wal = { segmentCount: 1, firstIndex: 1, cut: async (through: number) => void cuts.push(through) };
  const cutter = new LogCutter({
    wal,
    keepSegments: 1,
    windowStart: () => windowStart,
    floor: () => sender.floor,
    point: () => message.snapshot.metadata,
    enqueue: () => undefined,
    onFatal: (error) => expect.unreachable(String(error)),
  });
  sender.send(message);
  await env.settle();
  match = 100;
  cutter.flushed(900);
  windowStart = 1_000;
  wal.segmentCount = 2;
  cutter.flushed(1_100);
  expect(cuts).toEqual([900]);
});

test("keeps the log only for a limited time if the receiver does not catch up", async () => {
  sender.send(message);
  await env.settle();
  windowStart = 1_000;
  match = 7;
  await env.advance(DEFAULT_LIMITS.snapshotHoldMs - 1);
  expect(sender.floor).toBe(7);
  await env.advance(2);
  expect(sender.floor).toBe(Number.POSITIVE_INFINITY);
});

test("a voter does not wait for the snapshots of replicas", async () => {
  for (const to of [...REPLICAS, 2n]) sender.send({ ...message, to });
  await env.settle();
  expect(reports.filter(({ ok }) => ok).map(({ to }) => to)).toEqual([11n, 12n, 2n]);
});

test.each([
  ["a voter", 2n, 7],
  ["a replica", 11n, Infinity],
])("a long log is kept only for voters: %s", async (_, to, floor) => {
  sender.send({ ...message, to });
  expect(sender.floor).toBe(7);
  extraLogBytes = DEFAULT_LIMITS.replicaLogBytes + 1;
  expect(sender.floor).toBe(floor);
  await env.settle();
});
