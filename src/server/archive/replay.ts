/** Builds the state of a point in time from a base and the log after it. No timer runs, so only the log ends leases. */

import { createHash } from "node:crypto";
import type { Entry } from "../../../raft/types.ts";
import type { Backend } from "../../../storage/backend.ts";
import { openBolt } from "../../../storage/bbolt/reader.ts";
import type { Disk, DiskFile } from "../../../storage/disk/disk.ts";
import { closing } from "../../../storage/disk/files.ts";
import type { Progress } from "../../platform/logging/progress.ts";
import type { Config } from "../config/config.ts";
import { adoptStore, FILE_HASH_BYTES, isOfFile } from "../datadir/files/store-file.ts";
import { applyWhole, COMPACTED_KEYS } from "../datadir/start/apply-whole.ts";
import { restoreMachine } from "../datadir/start/restored-machine.ts";
import { isKeyValueEntry, requestUnlessOnKeys } from "../state/entry.ts";
import type { StateMachine } from "../state/machine.ts";
import { type Archive, BadObjectError } from "./archive.ts";
import {
  type Catalog,
  CLOCK_ERROR_MS,
  NoPointInTimeError,
  type PointInTime,
  pointText,
  type Route,
  timeText,
} from "./catalog.ts";
import { areOtherLogs, digestAt, type Header, LogReader } from "./log-object.ts";
import { CLOCK_TOLERANCE_MS, EffectHasher, MAX_MARK_ENTRIES, type Mark } from "./marks.ts";
import type { Base, LogObject } from "./objects.ts";

const EXACT_MS = 1_000;
/** A rewrite of the store frees disk and memory. It is not worth its time for less. */
const MIN_DROPPED_BYTES = 16 << 20;
/** A day has 17,000 objects, and each download takes a round trip. */
const OBJECTS_AHEAD = 8;

export interface ReplayDeps {
  readonly archive: Archive;
  readonly disk: Disk;
  readonly config: Config;
  readonly progress: Progress;
  readonly signal: AbortSignal;
  readonly wallClock: () => number;
  readonly skipHashCheck?: boolean;
  /** For a replay within a running member, whose state is thrown away. */
  readonly trial?: {
    /** Called between small steps. */
    readonly pause: () => Promise<void> | undefined;
    /** Throws if the replayed state must not take this much heap. */
    readonly checkHeap: (bytes: number) => void;
  };
}

/** The replay has not led to the state that the cluster had. */
export class OtherEffectError extends Error {}

export interface Replayed {
  readonly machine: StateMachine;
  /** When the cluster had this state, to a second. */
  readonly time: number;
  /** The entries that were applied, and those of them whose effect was compared with a hash of the cluster. */
  readonly entries: number;
  readonly checkedEntries: number;
}

/** Calls `attempt` again with another route while it meets bad objects. Rejects with NoPointInTimeError if no route is left. */
export async function byAnyRoute<T>(
  catalog: Catalog,
  pointInTime: PointInTime,
  { progress, wallClock }: Pick<ReplayDeps, "progress" | "wallClock">,
  attempt: (route: Route) => Promise<T>,
): Promise<T> {
  for (let route = catalog.routeTo(pointInTime, wallClock()); ; ) {
    try {
      return await attempt(route);
    } catch (error) {
      if (!(error instanceof BadObjectError)) throw error;
      catalog.exclude(error);
      route = catalog.routeTo(pointInTime, wallClock());
      progress.say(`warning: ${error.message}; beginning again without it`);
    }
  }
}

/** Fills an empty store. `part` is the path for a temporary copy of the base. Rejects with BadObjectError and NoPointInTimeError. */
export async function replay(
  route: Route,
  pointInTime: PointInTime,
  { backend, part }: { readonly backend: Backend; readonly part: string },
  deps: ReplayDeps,
): Promise<Replayed> {
  const { disk, config, progress, trial } = deps;
  const { base, logs } = route;
  await closing(await disk.create(part), (file) => loadBase(base, file, backend, deps)).finally(() =>
    disk.remove(part),
  );
  const machine = await restoreMachine(backend, config, progress.log, trial?.checkHeap);
  // The first bases of two timelines often have the same index.
  if (machine.appliedIndex !== base.index || machine.mvcc.currentRevision !== base.revision)
    throw new BadObjectError(base.path, "is damaged: it has another state");
  const replayer = new Replayer(machine, backend, route, pointInTime, deps);
  await replayer.run(logs);
  await backend.flush();
  if (trial === undefined) await backend.defragment();
  return replayer;
}

async function loadBase({ path }: Base, file: DiskFile, backend: Backend, deps: ReplayDeps): Promise<void> {
  const { archive, progress, signal } = deps;
  const hash = createHash("sha256");
  let bytes = 0;
  let tail: Buffer = Buffer.alloc(0);
  for await (const chunk of archive.get(path)) {
    signal.throwIfAborted();
    const pending = Buffer.concat([tail, chunk]);
    const content = pending.subarray(0, -FILE_HASH_BYTES);
    tail = pending.subarray(content.length);
    hash.update(content);
    await file.write(content, bytes);
    bytes += content.length;
    progress.at("downloading the base", bytes);
  }
  if (!hash.digest().equals(tail)) throw new BadObjectError(path, "is damaged: it has a wrong SHA-256");
  try {
    await adoptStore(await openBolt(file), backend, () => {
      signal.throwIfAborted();
      progress.at("copying the base", backend.inUseBytes);
    });
  } catch (error) {
    throw isOfFile(error) ? new BadObjectError(path, `is damaged: ${error.message}`) : error;
  }
}

class Replayer implements Replayed {
  readonly machine: StateMachine;
  time: number;
  checkedEntries = 0;
  readonly #backend: Backend;
  readonly #base: Base;
  readonly #pointInTime: PointInTime;
  readonly #deps: ReplayDeps;
  /** The sum of all effect hashes up to each recent index. The objects of two leaders have marks that overlap. */
  readonly #sums = new Int32Array(2 * MAX_MARK_ENTRIES);
  readonly #certainIndex: number;
  #checkedIndex: number;
  /** The last entry with data that was applied. */
  #command: Entry | undefined;

  constructor(
    machine: StateMachine,
    backend: Backend,
    { base, certainIndex = 0 }: Route,
    pointInTime: PointInTime,
    deps: ReplayDeps,
  ) {
    this.machine = machine;
    this.time = base.time;
    this.#backend = backend;
    this.#base = base;
    this.#certainIndex = certainIndex;
    this.#pointInTime = pointInTime;
    this.#deps = deps;
    this.#checkedIndex = base.index;
  }

  get entries(): number {
    return this.machine.appliedIndex - this.#base.index;
  }

  get #digest(): number | undefined {
    return this.#command === undefined ? this.#base.seal?.digest : digestAt(this.#command);
  }

  /** A revision means the last state that has it, because changes of users and leases do not raise the revision. */
  #isBeyondRevision(entry: Entry, mark: Mark): boolean {
    const { currentRevision } = this.machine.mvcc;
    if (this.#pointInTime.kind !== "revision" || currentRevision < this.#pointInTime.revision) return false;
    if (mark.revision === currentRevision) return false;
    const request = requestUnlessOnKeys(entry);
    if (request === undefined) return isKeyValueEntry(entry);
    return Boolean(request.put ?? request.deleteRange ?? request.txn ?? request.leaseRevoke);
  }

  async run(logs: readonly LogObject[]): Promise<void> {
    await this.#finishCompaction();
    const ahead: { readonly reader: LogReader; readonly header: Promise<Header> }[] = [];
    try {
      for (let at = 0; at < logs.length; at++) {
        for (const log of logs.slice(at + ahead.length, at + OBJECTS_AHEAD)) {
          const reader = new LogReader(log, this.#deps.archive.get(log.path));
          const header = reader.header();
          // An error counts only if the replay gets that far.
          header.catch(() => undefined);
          ahead.push({ reader, header });
        }
        const { reader, header } = ahead.shift() as (typeof ahead)[number];
        const isAtEnd = await closing(reader, async () => this.#replayObject(reader, await header, logs.at(-1)));
        if (isAtEnd) return;
      }
    } finally {
      await Promise.all(ahead.map(({ reader }) => reader.close()));
    }
  }

  /** Returns whether the point in time is reached. */
  async #replayObject(reader: LogReader, header: Header, end: LogObject | undefined): Promise<boolean> {
    const { machine } = this;
    const marks = header.marks.filter(({ index }) => index > machine.appliedIndex);
    const wanted = this.#countWanted(marks);
    if (wanted === 0) return true;
    const joint = machine.appliedIndex + 1;
    let [at, digest] = [0, header.previous];
    for await (const entries of reader.blocks()) {
      for (const entry of entries) {
        if (entry.index < joint) {
          if (entry.data.length > 0) digest = digestAt(entry);
          continue;
        }
        if (entry.index === joint && areOtherLogs(digest, this.#digest)) {
          throw new BadObjectError(reader.path, "continues the log of another cluster");
        }
        const mark = marks[at] as Mark;
        if (this.#isBeyondRevision(entry, mark)) return true;
        await this.#apply(entry);
        this.time = mark.latest;
        if (entry.index === mark.index) this.#check(marks[at++] as Mark);
        if (at === wanted && at < marks.length) return true;
      }
      await this.#keepSmall();
      const fields = { revision: machine.mvcc.currentRevision, "last-revision": end?.revision };
      this.#deps.progress.log.info({ ...fields, time: timeText(this.time) }, "replaying the log");
    }
    return false;
  }

  /** Returns how many of the marks are before the point in time. Throws NoPointInTimeError if the marks cannot tell. */
  #countWanted(marks: readonly Mark[]): number {
    if (this.#pointInTime.kind !== "time") return marks.length;
    const { time } = this.#pointInTime;
    let before = { revision: this.machine.mvcc.currentRevision, time: this.time };
    for (const [at, { index, revision, earliest, latest }] of marks.entries()) {
      const changesKeys = revision !== before.revision;
      const seemsBefore = latest <= time || (!changesKeys && earliest <= time);
      // After a clock was set back, every later entry seems to be before the point in time.
      const isSetBack = latest < before.time - 2 * CLOCK_TOLERANCE_MS;
      if (index <= this.#certainIndex || (seemsBefore && !isSetBack)) {
        before = { revision, time: latest };
        continue;
      }
      const isInFuture = latest > this.#deps.wallClock() + CLOCK_ERROR_MS;
      if (!isInFuture && time - earliest <= EXACT_MS) return at;
      const cause = isInFuture ? "a clock was wrong" : "the cluster was restarting, or its clock was set back";
      throw new NoPointInTimeError(
        `the archive does not know the state of ${timeText(time)}, because ${cause}. The nearest that it knows: ` +
          `${pointText(before)}, and ${pointText({ revision, time: latest })}. Choose with --to-revision.`,
      );
    }
    return marks.length;
  }

  async #apply(entry: Entry): Promise<void> {
    const { machine } = this;
    const hasher = new EffectHasher();
    const applied = await applyWhole({ machine, backend: this.#backend }, entry, this.#deps.config.limits, (events) => {
      hasher.add(events, machine.auth.revision);
      return this.#deps.trial?.pause();
    });
    if (entry.data.length > 0) this.#command = entry;
    const sum = this.#sumAt(entry.index - 1) + hasher.finish(applied, machine.auth.revision);
    this.#sums[entry.index % this.#sums.length] = sum;
    if (applied.command === "compaction") await this.#finishCompaction();
    if (this.#deps.trial) await this.#deps.trial.pause();
  }

  async #finishCompaction(): Promise<void> {
    const { mvcc } = this.machine;
    while (mvcc.pendingCompaction !== undefined) {
      mvcc.compactSlice(COMPACTED_KEYS);
      await this.#deps.trial?.pause();
    }
  }

  #sumAt(index: number): number {
    return this.#sums[index % this.#sums.length] as number;
  }

  #check({ after, index, revision, hash }: Mark): void {
    if (this.#deps.skipHashCheck) return;
    const isComparable = hash !== null && after >= this.#base.index;
    const isSame = !isComparable || ((this.#sumAt(index) - this.#sumAt(after)) | 0) === hash;
    if (!isSame || revision !== this.machine.mvcc.currentRevision) {
      throw new OtherEffectError(
        `the entries up to ${index} (revision ${revision}) have another effect here than in the cluster: use the version ` +
          "of Quorate that the cluster ran, choose an earlier point in time, or accept the difference with `quorate restore --skip-hash-check`",
      );
    }
    if (isComparable) this.checkedEntries += index - Math.max(after, this.#checkedIndex);
    this.#checkedIndex = index;
  }

  async #keepSmall(): Promise<void> {
    const backend = this.#backend;
    const { mvcc, leases, auth } = this.machine;
    this.#deps.signal.throwIfAborted();
    this.#deps.trial?.checkHeap(mvcc.heapBytes + leases.heapBytes + auth.heapBytes);
    if (backend.droppedBytes > Math.max(MIN_DROPPED_BYTES, backend.inUseBytes / 2)) await backend.defragment();
  }
}
