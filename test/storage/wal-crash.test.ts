import { expect, test } from "vitest";
import type { Entry } from "../../raft/types.ts";
import { type DiskOperation, MemoryDisk } from "../../storage/disk/memory-disk.ts";
import type { LogPoint, Wal, WalBatch } from "../../storage/wal/wal.ts";
import { createWal, openWal } from "../../storage/wal/wal-log.ts";
import { readWalStart } from "../../storage/wal/wal-look.ts";
import { effort } from "../support/effort.ts";
import {
  batch,
  chooser,
  entries,
  FIRST,
  indexesOf,
  type LogRecord,
  METADATA,
  Model,
  NOTHING_APPLIED,
  openAfterCrash,
  range,
  recordsOf,
  SMALL,
  segmentPaths,
  state,
  summary,
  WAL,
} from "./wal-fixtures.ts";

class PowerFailure extends Error {
  override readonly name = "PowerFailure";
}

/** A `cut` means that the state store has all entries up to there on disk. */
type Step = WalBatch | { readonly cut: LogPoint };

/** The operations of a follower: appends, replacements by new leaders, votes, commits, and optionally snapshots and cuts. */
function* life(seed: number, hasCuts: boolean): Generator<Step> {
  const choose = chooser(seed);
  const terms = [0, 1];
  let [term, commit, last, vote] = [1, 1, 1, 0n];
  const append = (from: number, count: number, bytes: number): Entry[] => {
    last = from + count - 1;
    for (let index = from; index <= last; index++) terms[index] = term;
    return entries(from, count, term, bytes);
  };
  const newTerm = (newVote = 0n): void => {
    term++;
    vote = newVote;
  };
  for (let step = 0; step < (hasCuts ? 50 : 30); step++) {
    const kind = choose(hasCuts ? 13 : 9);
    if (kind <= 4) {
      const list = append(last + 1, 1 + choose(3), choose(1) === 0 ? choose(120) : choose(1200));
      yield batch(list, choose(1) === 0 ? state(term, commit, vote) : undefined);
    } else if (kind <= 6 && last > commit) {
      newTerm();
      yield batch(append(commit + 1 + choose(last - commit - 1), 1 + choose(2), choose(300)), state(term, commit));
    } else if (kind === 7) {
      newTerm(BigInt(1 + choose(2)));
      yield batch([], state(term, commit, vote));
    } else if (kind <= 10) {
      commit += choose(last - commit);
      yield batch([], state(term, commit, vote), kind === 10);
    } else if (kind === 11) {
      newTerm();
      last += choose(3) + (last === commit ? 1 : 0);
      commit = last;
      terms[last] = term;
      yield { ...batch([], state(term, commit)), snapshot: { index: last, term } };
    } else {
      const index = commit - choose(Math.min(3, commit - 1));
      yield { cut: { index, term: terms[index] as number } };
    }
  }
}

interface Run {
  readonly records: LogRecord[];
  /** The number of records that must exist. */
  durable: number;
  /** The last entry in the state store. */
  applied: LogPoint;
}

/** Runs until the disk fails. Several appends overlap. */
async function run(disk: MemoryDisk, seed: number, hasCuts = false): Promise<Run> {
  const result: Run = { records: recordsOf(FIRST), durable: 0, applied: NOTHING_APPLIED };
  const choose = chooser(seed + 1);
  const pending: Promise<void>[] = [];
  const append = async (wal: Wal, each: WalBatch): Promise<void> => {
    const count = result.records.push(...recordsOf(each));
    await wal.append(each);
    if (each.mustSync) result.durable = count;
    // The state of the snapshot is in place by now.
    result.applied = each.snapshot ?? result.applied;
  };
  try {
    const wal = await createWal(disk, WAL, METADATA, FIRST, SMALL);
    result.durable = result.records.length;
    for (const step of life(seed, hasCuts)) {
      if (!("cut" in step)) pending.push(append(wal, step));
      if ("cut" in step || choose(2) === 0) await Promise.all(pending.splice(0));
      if (!("cut" in step) || step.cut.index < result.applied.index) continue;
      result.applied = step.cut;
      await wal.cut(step.cut.index, 1);
    }
    await Promise.all(pending);
  } catch (error) {
    powerOnly(error);
  }
  return result;
}

/** Checks that the log contains the result of the first records, including all that were acknowledged. */
async function check(survivor: MemoryDisk, { records, durable, applied: stored }: Run): Promise<void> {
  // A start puts the state of a snapshot in place if the log starts from it. This syncs, so it uses a copy.
  const copy = survivor.crash((n) => n);
  const start = await readWalStart(copy, WAL, SMALL);
  const applied = start.index > stored.index ? start : stored;
  const replay = await openWal(survivor, WAL, applied, SMALL);
  if (replay === undefined) {
    expect(durable).toBe(0);
    return;
  }
  expect(replay.before).toEqual(applied);
  const found = JSON.stringify(summary(replay));
  const model = new Model();
  const matches = records.some((record, i) => {
    model.apply(record);
    return i + 1 >= durable && JSON.stringify(model.summary(applied.index)) === found;
  });
  expect(matches, found).toBe(true);

  // The log can be continued.
  const last = replay.wal.lastIndex;
  const term = replay.hardState.term + 1;
  await replay.wal.append(batch(entries(last + 1, 3, term, 700), state(term, replay.hardState.commit)));
  await replay.wal.append(batch(entries(last + 4, 3, term, 700)));
  const { tornBytes, entries: kept, wal } = await openAfterCrash(survivor, applied);
  expect([tornBytes, indexesOf(kept)]).toEqual([0, range(applied.index + 1, last + 6)]);
  expect(indexesOf((await wal.read(wal.firstIndex, last + 6, 1e9))?.entries)).toEqual(range(wal.firstIndex, last + 6));
}

function failFrom(count: number): (operation: DiskOperation) => void {
  return (operation) => {
    if (operation.count >= count) throw new PowerFailure(`no power at operation ${count}`);
  };
}

test.each([
  ["appends", effort(1, 4), false],
  ["snapshots and cuts", effort(1, 8), true],
])("nothing that was acknowledged is lost if the power fails at any operation of %s", async (_, seeds, hasCuts) => {
  let [removals, snapshots] = [0, 0];
  for (let seed = 1; seed <= seeds; seed++) {
    const whole = new MemoryDisk();
    whole.before = ({ kind, path }) => {
      if (kind === "remove" && path.endsWith(".wal")) removals++;
    };
    const { records, durable } = await run(whole, seed, hasCuts);
    snapshots += records.filter((record) => "snapshot" in record).length;
    expect(durable).toBeGreaterThan(20);
    if (!hasCuts) expect((await segmentPaths(whole)).length).toBeGreaterThan(2);
    for (let count = 1; count <= whole.operations; count++) {
      const disk = new MemoryDisk();
      disk.before = failFrom(count);
      const result = await run(disk, seed, hasCuts);
      const torn = range(1, hasCuts ? 1 : 3).map((variant) => chooser(count * 31 + variant));
      for (const choose of [() => 0, (n: number) => n, ...torn]) await check(disk.crash(choose), result);
    }
  }
  if (hasCuts) expect(Math.min(removals, snapshots)).toBeGreaterThan(effort(0, 10));
});

test("nothing is lost over several power failures, including those during repair", async () => {
  for (let seed = 1; seed <= effort(20, 150); seed++) {
    const choose = chooser(seed);
    let disk = new MemoryDisk();
    disk.before = failFrom(40 + choose(60));
    const result = await run(disk, seed);
    for (let i = 0; i < 4; i++) {
      disk = disk.crash(choose);
      disk.before = failFrom(1 + choose(20));
      await openWal(disk, WAL, NOTHING_APPLIED, SMALL).catch(powerOnly);
    }
    await check(disk.crash(choose), result);
  }
});

test.each(["write", "sync", "rename", "syncDirectory", "create", "allocate"] as const)(
  "a failed %s stops the log for good, and a new process finds what was acknowledged",
  async (kind) => {
    for (let nth = 1; nth <= 12; nth++) {
      const disk = new MemoryDisk();
      let seen = 0;
      disk.before = (operation) => {
        if (operation.kind === kind && ++seen === nth) throw new PowerFailure(`${kind} ${nth}`);
      };
      const result = await run(disk, 7);
      disk.before = () => undefined;
      if (seen < nth) break;
      await check(disk, result);
    }
  },
);

function powerOnly(error: unknown): void {
  if (!(error instanceof PowerFailure)) throw error;
}
