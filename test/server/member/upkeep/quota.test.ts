import { beforeEach, describe, expect, test } from "vitest";
import { type AlarmMember, AlarmRequestAlarmAction, AlarmType } from "../../../../proto/generated/etcdserverpb.ts";
import { errors } from "../../../../src/api/errors.ts";
import { checkHeap } from "../../../../src/platform/process/heap-limit.ts";
import { DEFAULT_LIMITS } from "../../../../src/server/config/limits.ts";
import { type NospaceNote, openNospaceNote } from "../../../../src/server/datadir/files/markers.ts";
import { type CapacityAnswer, DiskQuota } from "../../../../src/server/member/upkeep/disk-quota.ts";
import { MemoryQuota } from "../../../../src/server/member/upkeep/memory-quota.ts";
import { NospaceAlarm } from "../../../../src/server/member/upkeep/nospace-alarm.ts";
import { Quota } from "../../../../src/server/member/upkeep/quota.ts";
import type { Outcome } from "../../../../src/server/peer/question.ts";
import type { PeerCallError } from "../../../../src/server/peer/transport.ts";
import { Scope } from "../../../../src/server/replication/scope.ts";
import type { Command } from "../../../../src/server/state/command.ts";
import { MemoryDisk } from "../../../../storage/disk/memory-disk.ts";
import { FakeEnv } from "../../../support/fake-env.ts";
import { silent } from "../../../support/silent-logger.ts";
import { memberOf, track } from "../fakes.ts";

const ID = 5n;
const REMOVED = 100n;
const UNKNOWN = 101n;
const TIMEOUT_MS = 7_000;
const HEAP_BYTES = 256 << 20;
const { quotaCheckMs, freeWaitMs } = DEFAULT_LIMITS;
const of = (memberID: bigint): AlarmMember => ({ memberID, alarm: AlarmType.NOSPACE });

let env: FakeEnv;
let scope: Scope;
/** The bytes on disk, the part of them in deleted rows, the estimated bytes, and the bytes of pending proposals. */
let disk: number;
let garbage: number;
let known: number;
let pending: number;
let history: { currentRevision: number; compactRevision: number; pendingCompaction: number | undefined };
let active: AlarmMember[];
let asked: string[];
let warnings: string[];
let failure: Error | undefined;
let flushFailure: Error | undefined;
let caughtUp: () => Promise<void>;
let makeRoom: (costBytes: number) => Promise<boolean>;
let onReclaim: () => void;
/** The heap that the state takes, and that pending proposals may add. */
let heap: { state: number; pending: number };
let files: MemoryDisk;
let note: NospaceNote;
/** The space for the store and all that is free. Undefined if the disk cannot be measured. */
let volume: number | Error | undefined;
/** What the other voters answer about their disks. */
let peers: (number | "unsupported" | "silent" | "unmeasured" | "full")[];
/** Whether a write waits for room. A flush does not end then. */
let waitsForRoom: boolean;
let isVoter: boolean;
let successors: readonly bigint[];
let diskQuota: DiskQuota;
let obstacle: "snapshot" | undefined;
let hasSnapshot: boolean;

function answerOf(peer: (typeof peers)[number] | undefined): Outcome<CapacityAnswer> {
  if (peer === "silent") return { kind: peer, error: new Error("timeout") as PeerCallError };
  if (peer === "unsupported") return { kind: peer, response: { status: 404, headers: {}, body: Buffer.alloc(0) } };
  if (peer === "full") return { kind: "answered", answer: { member: "", bytes: 1, isFull: true } };
  return { kind: "answered", answer: { member: "", bytes: peer === "unmeasured" ? undefined : peer } };
}

async function freeBytes(): Promise<number> {
  if (typeof volume !== "number") throw volume;
  return Math.max(0, volume - disk);
}

function open(quotaBytes: number | undefined, autoDisarm?: boolean): Quota {
  const warn = (fields: object, message: string): void => void warnings.push(`${message} ${JSON.stringify(fields)}`);
  const log = { ...silent, warn, error: warn };
  const alarm = new NospaceAlarm({
    scope,
    log,
    memberId: ID,
    alarms: { list: () => active, isActive: () => active.length > 0 },
    note,
    propose: async ({ alarm }: Command) => {
      if (alarm === undefined) throw new Error("no alarm");
      const { action, memberID } = alarm;
      asked.push(`${action === AlarmRequestAlarmAction.ACTIVATE ? "raise" : "disarm"} ${memberID}`);
      if (failure !== undefined) throw failure;
      const others = active.filter((each) => each.memberID !== memberID);
      active = action === AlarmRequestAlarmAction.ACTIVATE ? [...others, of(memberID)] : others;
      quota.observe();
    },
    autoDisarm,
    cluster: { member: (id) => (id < REMOVED ? memberOf(id) : undefined), isRemoved: (id) => id === REMOVED },
  });
  diskQuota = new DiskQuota({
    scope,
    env,
    log,
    memberId: ID,
    configuredBytes: quotaBytes,
    storeBytes: () => disk,
    freeBytes: volume === undefined ? undefined : freeBytes,
    waitsForRoom: () => waitsForRoom,
    hasProposals: () => pending > 0,
    voters: () => [...(isVoter ? [ID] : []), ...peers.map((_, i) => BigInt(i))],
    askCapacity: async (id) => answerOf(peers[Number(id)]),
    onFull: (others) => {
      successors = others;
    },
    onMeasured: () => quota.observe(),
    limits: DEFAULT_LIMITS,
  });
  const quota = new Quota({
    scope,
    env,
    log,
    memberId: ID,
    disk: diskQuota,
    alarm,
    memory: new MemoryQuota(HEAP_BYTES, { stateBytes: () => heap.state, pendingBytes: () => heap.pending }),
    knownBytes: () => known,
    pendingBytes: () => pending,
    flushed: async () => {
      asked.push("flush");
      if (flushFailure !== undefined) throw flushFailure;
      while (waitsForRoom) await scope.sleep(100);
      known = disk;
    },
    caughtUp: () => caughtUp(),
    history,
    historyLimit: { makeRoom: (costBytes) => makeRoom(costBytes), explain: (quota) => ({ advice: `about ${quota}` }) },
    defragmenter: {
      get obstacle() {
        return hasSnapshot ? obstacle : undefined;
      },
      consider: () => undefined,
      reclaim: async () => {
        asked.push("reclaim");
        obstacle = hasSnapshot ? "snapshot" : undefined;
        if (hasSnapshot) return;
        disk -= garbage;
        garbage = 0;
        onReclaim();
      },
    },
    requestTimeoutMs: TIMEOUT_MS,
    limits: DEFAULT_LIMITS,
  });
  diskQuota.start();
  quota.observe();
  return quota;
}

function resize(bytes: number, estimate = bytes): void {
  disk = bytes;
  known = estimate;
}

const alarmChanges = (): string[] => asked.filter((each) => /^(raise|disarm)/.test(each));

beforeEach(async () => {
  files = new MemoryDisk();
  await files.makeDirectory("/member");
  note = await openNospaceNote(files, "/member");
  makeRoom = async () => false;
  volume = undefined;
  peers = [];
  waitsForRoom = false;
  isVoter = true;
  successors = [];
  obstacle = undefined;
  hasSnapshot = false;
  garbage = 0;
  history = { currentRevision: 100, compactRevision: 0, pendingCompaction: undefined };
  warnings = [];
  flushFailure = undefined;
  caughtUp = async () => undefined;
  onReclaim = () => undefined;
  env = new FakeEnv();
  scope = new Scope(env);
  resize(0);
  pending = 0;
  heap = { state: 0, pending: 0 };
  active = [];
  asked = [];
  failure = undefined;
});

test("N-11: a request that fits is accepted without a measurement, and pending proposals count", () => {
  const quota = open(1_000);
  known = 400;
  pending = 300;
  expect([quota.hasRoom(299), quota.hasRoom(300), quota.isWithin]).toEqual([true, false, true]);
  expect(open(undefined).hasRoom(10 ** 12)).toBe(true);
  expect(asked).toEqual([]);
});

test("N-11: an estimate that is too high refuses nothing: the disk is measured", async () => {
  const quota = open(1_000);
  resize(400, 5_000);
  await quota.waitForRoom(100);
  expect(asked).toEqual(["flush"]);
  expect(quota.hasRoom(100)).toBe(true);
});

test("N-11: a full store refuses, and raises the alarm for this member once for all requests", async () => {
  const quota = open(1_000);
  resize(990);
  const outcomes = await Promise.all([1, 2, 3].map(() => quota.waitForRoom(10).catch((error: unknown) => error)));
  expect(outcomes).toEqual([errors.noSpace, errors.noSpace, errors.noSpace]);
  expect(alarmChanges()).toEqual(["raise 5"]);
  asked = [];
  // The alarm is active when they get their error.
  expect(active).toEqual([of(ID)]);
  // Repeated requests do not measure each time.
  await expect(quota.waitForRoom(10)).rejects.toBe(errors.noSpace);
  expect(asked).toEqual([]);
});

test("N-11: a cleared alarm is raised again while the store is full, and not when there is room", async () => {
  const quota = open(1_000);
  resize(1_000);
  await expect(quota.waitForRoom(1)).rejects.toBe(errors.noSpace);
  active = [];
  await expect(quota.waitForRoom(1)).rejects.toBe(errors.noSpace);
  expect(asked.filter((each) => each === "raise 5")).toHaveLength(2);
  active = [];
  disk = 100;
  await env.advance(1_000);
  await quota.waitForRoom(1);
  expect(active).toEqual([]);
});

test("N-11: the caller gets NoSpace even if the alarm cannot be raised", async () => {
  const quota = open(1_000);
  failure = errors.deadlineExceeded;
  resize(1_000);
  await expect(quota.waitForRoom(1)).rejects.toBe(errors.noSpace);
  failure = undefined;
  await expect(quota.waitForRoom(1)).rejects.toBe(errors.noSpace);
  expect(active).toHaveLength(1);
});

test("N-11: a command that was applied above the limit returns NoSpace; commands of other members raise the alarm, too", async () => {
  const quota = open(1_000);
  resize(900, 1_200);
  await quota.applied();
  resize(1_100, 1_200);
  await expect(quota.applied()).rejects.toBe(errors.noSpace);
  active = [];
  await env.advance(1_000);
  quota.observe();
  await env.settle();
  expect(active).toEqual([of(ID)]);
  asked = [];
  quota.observe();
  await env.settle();
  expect(asked).toEqual([]);
});

test("a member that replays the log raises no alarm before it has caught up, removed the history and reclaimed its space", async () => {
  const quota = open(1_000);
  caughtUp = () => Promise.reject(errors.timeout);
  resize(3_000);
  quota.observe();
  await env.advance(10 * quotaCheckMs);
  history.pendingCompaction = 9;
  caughtUp = async () => undefined;
  await env.advance(10 * quotaCheckMs);
  expect(asked).not.toContain("reclaim");
  history.pendingCompaction = undefined;
  garbage = 2_100;
  await env.advance(10 * quotaCheckMs);
  expect([known, alarmChanges()]).toEqual([900, []]);
});

test("a client waits while its member frees space, and gets a timeout instead of NoSpace if that takes long", async () => {
  const quota = open(1_000);
  resize(1_100);
  history.pendingCompaction = 9;
  const early = quota.waitForRoom(10).catch((error: unknown) => error);
  const applied = quota.applied();
  await env.advance(TIMEOUT_MS);
  expect([await early, await applied]).toEqual([errors.timeout, undefined]);
  const late = quota.waitForRoom(10);
  garbage = 500;
  history.pendingCompaction = undefined;
  await env.advance(quotaCheckMs);
  await late;
  expect(alarmChanges()).toEqual([]);
});

test.each([
  [2, []],
  [Number.POSITIVE_INFINITY, ["raise 5"]],
])(
  "space is freed again after compactions that arrive meanwhile, but not for ever: %d",
  async (compactions, changes) => {
    resize(1_500);
    onReclaim = () => {
      if (history.compactRevision < compactions) history.compactRevision++;
      else disk = 500;
    };
    open(1_000);
    await env.advance(quotaCheckMs);
    expect(alarmChanges()).toEqual(changes);
  },
);

test.each([
  [3, []],
  [Number.POSITIVE_INFINITY, ["raise 5"]],
])("a full member compacts its history again while others fill it, but not for ever: %d", async (rounds, changes) => {
  resize(1_500);
  makeRoom = async () => {
    if (++history.compactRevision >= rounds) garbage = 1_000;
    return true;
  };
  open(1_000);
  await env.advance(quotaCheckMs);
  expect(alarmChanges()).toEqual(changes);
});

test.each<[string, () => unknown]>([
  ["takes too long", () => env.advance(freeWaitMs)],
  ["lets the store grow", () => resize(2_300)],
  ["lets the heap grow", () => Object.assign(heap, { state: HEAP_BYTES / 2 })],
])("the alarm is raised if the removal of the history %s", async (_, happen) => {
  resize(1_100);
  history.pendingCompaction = 9;
  open(1_000);
  await env.advance(10 * quotaCheckMs);
  expect(active).toEqual([]);
  await happen();
  await env.advance(quotaCheckMs);
  expect(active).toEqual([of(ID)]);
});

test("a failed measurement is logged, reaches the client, raises no alarm, and is repeated", async () => {
  resize(1_100);
  flushFailure = new Error("too many open files");
  const quota = open(1_000);
  await expect(quota.waitForRoom(1)).rejects.toBe(flushFailure);
  await env.settle();
  expect(warnings).toEqual(['could not check the quota; trying again {"error":"Error: too many open files"}']);
  expect(active).toEqual([]);
  flushFailure = undefined;
  await env.advance(quotaCheckMs);
  expect(active).toEqual([of(ID)]);
});

test.each([
  [undefined, []],
  [true, []],
  [false, [of(ID)]],
])("--auto-disarm-nospace=%s: a member's own alarm below 90 %% of its quota, after a restart", async (flag, left) => {
  resize(1_000);
  open(1_000, flag);
  await env.settle();
  scope.end();
  scope = new Scope(env);
  note = await openNospaceNote(files, "/member");
  resize(900);
  open(1_000, flag);
  await env.advance(10 * quotaCheckMs);
  expect(active).toEqual([of(ID)]);
  resize(899);
  await env.advance(quotaCheckMs);
  expect(active).toEqual(left);
  expect(await files.list("/member")).toHaveLength(left.length);
});

test.each([
  [undefined, [ID, 6n, UNKNOWN]],
  [true, [6n]],
  [false, [ID, 6n, REMOVED, UNKNOWN]],
])("--auto-disarm-nospace=%s: alarms that the member has not raised", async (flag, left) => {
  active = [ID, 6n, REMOVED, UNKNOWN].map(of);
  open(1_000, flag);
  await env.advance(10 * quotaCheckMs);
  expect(active).toEqual(left.map(of));
});

test("an alarm that an operator raises stays, also directly after one that the member has raised", async () => {
  resize(1_000);
  const quota = open(1_000);
  await env.settle();
  resize(100);
  for (active of [[], [of(ID)]]) quota.observe();
  await env.advance(10 * quotaCheckMs);
  expect(alarmChanges()).toEqual(["raise 5"]);
});

test("a member clears no alarm before it has caught up", async () => {
  active = [of(ID), of(REMOVED)];
  caughtUp = () => Promise.reject(errors.timeout);
  open(1_000, true);
  await env.advance(10 * quotaCheckMs);
  expect(alarmChanges()).toEqual([]);
});

test("memory: history that is being removed raises no alarm", async () => {
  heap.state = HEAP_BYTES / 2;
  history.pendingCompaction = 9;
  open(1_000);
  await env.advance(10 * quotaCheckMs);
  heap.state = HEAP_BYTES / 8;
  history.pendingCompaction = undefined;
  await env.advance(10 * quotaCheckMs);
  expect(alarmChanges()).toEqual([]);
});

test("memory: writes are refused long before the heap is full, whatever the disk has, and pending proposals count", async () => {
  const quota = open(undefined);
  heap = { state: HEAP_BYTES / 5, pending: 0 };
  expect([quota.hasRoom(1), quota.isWithin, quota.memoryShortage]).toEqual([true, true, undefined]);
  heap.pending = HEAP_BYTES / 8;
  expect(quota.hasRoom(1)).toBe(false);
  await expect(quota.waitForRoom(1)).rejects.toBe(errors.noSpace);
  expect(active).toEqual([of(ID)]);
  expect(asked).not.toContain("flush");
});

test("memory: no alarm if the pending proposals leave room once they are applied, however late that is", async () => {
  for (const appliedAt of [1, 2]) {
    const quota = open(1_000);
    heap = { state: HEAP_BYTES / 5, pending: HEAP_BYTES / 8 };
    let catchUps = 0;
    caughtUp = async () => {
      if (++catchUps === appliedAt) heap.pending = 0;
    };
    await quota.waitForRoom(1);
    expect([alarmChanges(), warnings]).toEqual([[], []]);
  }
});

test("memory: the alarm is explained until there is room, and cleared only then", async () => {
  const quota = open(1_000);
  heap.state = HEAP_BYTES / 2;
  quota.observe();
  await env.settle();
  expect(active).toHaveLength(1);
  expect(quota.memoryShortage).toMatch(
    /out of memory, not of disk space.* 256 MiB allows \d+ MiB; delete keys and compact/,
  );
  await env.advance(10 * quotaCheckMs);
  expect(active).toHaveLength(1);
  heap.state = HEAP_BYTES / 8;
  expect(quota.memoryShortage).toBeUndefined();
  await env.advance(quotaCheckMs);
  expect(active).toEqual([]);
});

test("memory: a member that cannot hold the state stops, and names the limit that it needs", () => {
  expect(() => checkHeap(HEAP_BYTES, HEAP_BYTES / 2)).not.toThrow();
  expect(() => checkHeap(HEAP_BYTES, HEAP_BYTES)).toThrow(
    /heap limit is 256 MiB. Start it with NODE_OPTIONS=--max-old-space-size=\d+/,
  );
});

test.each([
  ["its heap is at risk", HEAP_BYTES / 20, 20],
  ["the time for freeing space is over", 0, freeWaitMs / 1_000 + 5],
])("a member that never catches up raises the alarm when %s", async (_limit, heapPerSecond, seconds) => {
  const quota = open(1_000);
  caughtUp = () => Promise.reject(errors.timeout);
  for (let second = 0; second < seconds; second++) {
    if (second === 3) expect(active).toEqual([]);
    resize(1_000 + second);
    heap.state = heapPerSecond * second;
    quota.observe();
    await env.advance(1_000);
  }
  expect(active).toEqual([of(ID)]);
});

test("a command that waits for a removal is admitted as soon as there is room for another reason", async () => {
  const quota = open(1_000);
  resize(800);
  pending = 195;
  history.pendingCompaction = 9;
  const waiting = track(quota.waitForRoom(10));
  await env.advance(10);
  pending = 0;
  await env.advance(100);
  expect([waiting.state, active]).toEqual([undefined, []]);
});

test("an alarm that is committed after its proposal has timed out is cleared, too", async () => {
  resize(1_000);
  failure = errors.timeout;
  const quota = open(1_000);
  await env.advance(100);
  failure = undefined;
  active = [of(ID)];
  resize(100);
  quota.observe();
  await env.advance(5 * quotaCheckMs);
  expect(active).toEqual([]);
});

describe("a disk that is smaller than the quota", () => {
  const MIB = 2 ** 20;
  const QUOTA = 2_048 * MIB;
  const RAISE = `raise ${ID}`;
  const DISARM = `disarm ${ID}`;

  async function openOn(volumeMib: number, storeMib: number): Promise<Quota> {
    volume = volumeMib * MIB;
    resize(storeMib * MIB);
    const quota = open(QUOTA);
    await env.advance(quotaCheckMs);
    return quota;
  }

  async function growTo(storeMib: number): Promise<void> {
    resize(storeMib * MIB);
    await env.advance(3 * quotaCheckMs);
  }

  test("raises the alarm while a defragmentation still has room, and clears it when the volume grows", async () => {
    const quota = await openOn(512, 0);
    await growTo(440);
    expect([quota.hasRoom(MIB), alarmChanges()]).toEqual([true, []]);
    await growTo(450);
    await expect(quota.waitForRoom(1)).rejects.toBe(errors.noSpace);
    expect(alarmChanges()).toEqual([RAISE]);
    volume = 4_096 * MIB;
    await growTo(450);
    expect([diskQuota.bytes, alarmChanges()]).toEqual([QUOTA, [RAISE, DISARM]]);
  });

  test.each([
    [1_950, 1_900],
    [40, 1],
  ])("a start on %d MiB with a store of %d MiB raises no alarm", async (volumeMib, storeMib) => {
    const quota = await openOn(volumeMib, storeMib);
    expect([quota.hasRoom(2 * MIB), alarmChanges()]).toEqual([true, []]);
  });

  test("a neighbour that fills the disk for four seconds changes nothing, also during writes", async () => {
    await openOn(10_000, 1_000);
    volume = 1_010 * MIB;
    for (let second = 1; second <= 4; second++) {
      resize((1_000 + second) * MIB);
      await env.advance(1_000);
      expect(diskQuota.bytes).toBe(QUOTA);
    }
    volume = 10_000 * MIB;
    await env.advance(60_000);
    expect(alarmChanges()).toEqual([]);
  });

  test("a neighbour that stays raises the alarm, which ends with it although less than a tenth is free", async () => {
    await openOn(1_950, 1_800);
    volume = 1_810 * MIB;
    await env.advance(15_000);
    expect(alarmChanges()).toEqual([RAISE]);
    volume = 1_950 * MIB;
    await env.advance(3_000);
    expect(alarmChanges()).toEqual([RAISE, DISARM]);
  });

  test("a disk without a single free byte is full", async () => {
    await openOn(512, 100);
    volume = 100 * MIB;
    await env.advance(15_000);
    expect(alarmChanges()).toEqual([RAISE]);
  });

  test.each<[number, typeof peers, number]>([
    [512, [500, 500], 250],
    [512, [400, "silent"], 244],
    [3_000, [3_000, 3_000], 1_500],
    [512, [8_000, 8_000], 4_000],
    [512, ["silent", "unsupported"], Number.POSITIVE_INFINITY],
    [512, [], Number.POSITIVE_INFINITY],
  ])("on %d MiB beside %j, a store of %d MiB leaves room for a snapshot", async (volumeMib, others, storeMib) => {
    peers = others.map((peer) => (typeof peer === "number" ? peer * MIB : peer));
    await openOn(volumeMib, 0);
    expect(diskQuota.twiceFittingBytes).toBe(storeMib * MIB);
  });

  test("members that fill one disk together are noticed without a delay", async () => {
    await openOn(512, 0);
    for (let storeMib = 5; storeMib <= 160; storeMib += 5) {
      volume = (512 - 2 * storeMib) * MIB;
      resize(storeMib * MIB);
      diskQuota.applied();
      await env.settle();
    }
    expect(alarmChanges()).toEqual([RAISE]);
  });

  test.each([0, Number.NaN, Number.POSITIVE_INFINITY, 2 ** 76, new Error("ENOSYS")])(
    "a file system that reports %s is not full",
    async (reported) => {
      volume = reported;
      resize(100 * MIB);
      open(QUOTA);
      await env.advance(60_000);
      expect([diskQuota.bytes, await diskQuota.answer(), alarmChanges()]).toEqual([QUOTA, { member: "5" }, []]);
      expect(warnings).toHaveLength(reported instanceof Error ? 1 : 0);
    },
  );

  test.each([
    [450, []],
    [480, [RAISE]],
  ])(
    "a backup that blocks the defragmentation delays the alarm, unless the store grows: %d MiB",
    async (mib, changes) => {
      await openOn(512, 0);
      hasSnapshot = true;
      garbage = 200 * MIB;
      await growTo(450);
      await growTo(mib);
      hasSnapshot = false;
      await env.advance(quotaCheckMs);
      expect(alarmChanges()).toEqual(changes);
    },
  );

  test("does not limit a member without a quota", async () => {
    volume = MIB;
    open(undefined);
    await env.advance(60_000);
    expect([diskQuota.bytes, alarmChanges()]).toEqual([Number.POSITIVE_INFINITY, []]);
  });

  const FULL = 400 * MIB;

  test.each<[typeof peers, boolean, bigint[]]>([
    [[QUOTA, QUOTA], false, [0n, 1n]],
    [["unsupported", "unmeasured"], false, [0n, 1n]],
    [[QUOTA, "silent"], false, [0n]],
    [["silent", "silent"], false, []],
    [[QUOTA, QUOTA, "silent", FULL], false, [0n, 1n]],
    [[QUOTA, 470 * MIB], false, [0n]],
    [[QUOTA], true, [0n]],
    [[QUOTA, FULL], true, [0n]],
    [["silent", FULL], true, []],
    [[QUOTA, QUOTA, FULL], true, [0n, 1n]],
    [[QUOTA, "unsupported", FULL, FULL], true, [0n, 1n]],
  ])("with the other voters %j, the alarm is raised: %s", async (others, isRaised, withRoom) => {
    peers = others;
    const quota = await openOn(512, 0);
    await growTo(460);
    expect([alarmChanges(), quota.hasRoom(1)]).toEqual([isRaised ? [RAISE] : [], !isRaised]);
    expect(successors).toEqual(withRoom);
    expect(diskQuota.bytes).toBeLessThan(460 * MIB);
  });

  test("a full member that raises no alarm warns once", async () => {
    peers = [QUOTA, QUOTA];
    await openOn(512, 480);
    await growTo(481);
    expect(warnings).toEqual([expect.stringContaining("raises no alarm")]);
  });

  test("the store may grow to the size that fits on a majority", async () => {
    peers = [QUOTA, 700 * MIB];
    await openOn(512, 0);
    expect(diskQuota.sharedBytes).toBe(700 * MIB);
  });

  test("the disk of a learner or a replica decides nothing", async () => {
    peers = [FULL];
    isVoter = false;
    await openOn(512, 480);
    await growTo(480);
    expect([diskQuota.sharedBytes, alarmChanges()]).toEqual([QUOTA, []]);
  });

  test("a write that is too large for this disk alone raises no alarm", async () => {
    peers = [QUOTA, QUOTA];
    const quota = await openOn(512, 380);
    await quota.waitForRoom(100 * MIB);
    expect(alarmChanges()).toEqual([]);
  });

  test("a full member has the alarm only while no majority has room", async () => {
    peers = [QUOTA, QUOTA];
    await openOn(512, 480);
    peers = [QUOTA, FULL];
    await growTo(480);
    expect(alarmChanges()).toEqual([RAISE]);
    peers = [QUOTA, QUOTA];
    await growTo(480);
    expect(alarmChanges()).toEqual([RAISE, DISARM]);
  });

  test("a member that restarts keeps its alarm while no majority has room", async () => {
    peers = [QUOTA, FULL];
    await openOn(512, 480);
    scope.end();
    scope = new Scope(env);
    await openOn(512, 480);
    await growTo(480);
    expect(alarmChanges()).toEqual([RAISE]);
  });

  describe("and has no free byte", () => {
    async function openTicking(): Promise<Quota> {
      const quota = await openOn(10_000, 100);
      scope.every(100, () => {
        diskQuota.ticked();
        quota.ticked();
      });
      return quota;
    }

    function setFull(isFull: boolean): void {
      volume = isFull ? disk : 10_000 * MIB;
      waitsForRoom = isFull;
    }

    test("refuses writes at once while the flush waits, and takes them when there is room", async () => {
      const quota = await openTicking();
      setFull(true);
      await env.advance(12_000);
      expect([diskQuota.isFull, quota.hasRoom(1)]).toEqual([true, false]);
      await expect(quota.waitForRoom(1)).rejects.toBe(errors.noSpace);
      setFull(false);
      await env.advance(2_000);
      expect([diskQuota.isFull, quota.hasRoom(1), alarmChanges()]).toEqual([false, true, []]);
    });

    test("refuses a write that already waits, if the first flush comes long after the disk has filled", async () => {
      const quota = await openTicking();
      volume = disk;
      await env.advance(60_000);
      waitsForRoom = true;
      const outcome = quota.waitForRoom(1).catch((error: unknown) => error);
      await env.advance(100);
      expect(await outcome).toBe(errors.noSpace);
    });

    test("refuses nothing for a fault of four seconds", async () => {
      const quota = await openTicking();
      setFull(true);
      await env.advance(4_000);
      expect([diskQuota.isFull, quota.hasRoom(1)]).toEqual([false, true]);
    });

    test.each<[typeof peers, boolean]>([
      [[QUOTA, QUOTA], true],
      [[QUOTA, "silent"], true],
      [["unsupported", "unsupported"], true],
      [[QUOTA, "full"], false],
    ])("beside %j, it takes writes: %s", async (others, takesWrites) => {
      peers = others;
      const quota = await openTicking();
      setFull(true);
      await env.advance(12_000);
      expect([diskQuota.isFull, quota.hasRoom(1)]).toEqual([true, takesWrites]);
    });

    test("a member with room refuses writes when they hang, until the full majority has room", async () => {
      const quota = await openTicking();
      peers = ["full", "full"];
      await env.advance(5_000);
      expect(quota.hasRoom(1)).toBe(true);
      pending = 1;
      await env.advance(3_000);
      pending = 0;
      await env.advance(3_000);
      await expect(quota.waitForRoom(1)).rejects.toBe(errors.noSpace);
      peers = ["full", QUOTA];
      await env.advance(2_000);
      expect([quota.hasRoom(1), alarmChanges()]).toEqual([true, []]);
    });
  });

  test("the configured quota raises the alarm, whatever the others have", async () => {
    peers = [10 * QUOTA, 10 * QUOTA];
    await openOn(2_070, 2_050);
    await growTo(2_050);
    expect(alarmChanges()).toEqual([RAISE]);
  });
});
