/**
 * Repairs the data of a stopped member, for --heal and `quorate heal`. The callers only differ in how they reach the other
 * members. The repair replaces as little as it can:
 *
 * 1. Damaged revisions and log entries, by copies from any members (`patchStore`, `patchLog`).
 * 2. The state store, by that of any member, if the log is intact (kept-log.ts).
 * 3. Store and log, by a state with an entry that a majority has committed during the repair (damaged-data.ts).
 *
 * Only the last needs a leader. docs/design.md explains why it keeps the promises that the member may have forgotten.
 */

import { DecodeError } from "../../../../proto/codec.ts";
import { AlarmType } from "../../../../proto/generated/etcdserverpb.ts";
import { AssertionError, must } from "../../../../raft/assert.ts";
import type { Entry, HardState } from "../../../../raft/types.ts";
import type { Backend, Bucket, Integrity, RowSource } from "../../../../storage/backend.ts";
import type { Disk } from "../../../../storage/disk/disk.ts";
import { closing } from "../../../../storage/disk/files.ts";
import { isError } from "../../../../storage/is-error.ts";
import { memberKey, successor } from "../../../../storage/schema.ts";
import { isStoreDamage } from "../../../../storage/store/errors.ts";
import { TABLE } from "../../../../storage/store/level-backend.ts";
import { LooseSegments } from "../../../../storage/store/loose-segments.ts";
import { tableRemains } from "../../../../storage/store/remains/table-remains.ts";
import type { MemberRecord } from "../../../../storage/stored-json.ts";
import type { LogPoint, WalMetadata } from "../../../../storage/wal/wal.ts";
import { digestOf } from "../../../../storage/wal/wal-digest.ts";
import { openWal } from "../../../../storage/wal/wal-log.ts";
import { lookAtWal, mismatchOf, readWalStart } from "../../../../storage/wal/wal-look.ts";
import { repairWal } from "../../../../storage/wal/wal-repair.ts";
import type { LogContent } from "../../../../storage/wal/wal-replay.ts";
import { intactEntries, knownOfWal } from "../../../../storage/wal/wal-salvage.ts";
import { hexId } from "../../../api/ids.ts";
import {
  incomingDirOf,
  logAside,
  memberAside,
  type RepairPlaces,
  replaceData,
} from "../../datadir/files/damaged-data.ts";
import { install, nameOf, restartAfter, settleState } from "../../datadir/files/install.ts";
import { hasMark, MARKS, settleDamagedLog } from "../../datadir/files/markers.ts";
import { hasStore, memberDirOf, move, stateFiles } from "../../datadir/files/state-files.ts";
import { checkRowsBesideKeys, rowsBesideKeys } from "../../datadir/start/restored-machine.ts";
import { readOwnTimeline, refuseForeignLog } from "../../datadir/timeline/own-timeline.ts";
import type { Timeline, TimelineRecord } from "../../datadir/timeline/timeline-file.ts";
import { storedPoint } from "../../state/open-machine.ts";
import { pointOf } from "../restore/base.ts";
import { contentOf, objectionTo, type StoreContent } from "./fuller-store.ts";
import { contains, misfitOf } from "./kept-log.ts";
import { type FetchRows, fetchLostRows } from "./lost-rows.ts";

/** Returns the entries that each member has from `from` to `to`. */
export type FetchEntries = (from: number, to: number) => Promise<readonly (readonly Entry[])[]>;

export interface RepairDeps {
  readonly disk: Disk;
  /** Opens the member's own store, if possible also with lost rows. Undefined if there is none. */
  readonly openStore: (path: string) => Promise<Backend | undefined>;
  readonly signal: AbortSignal;
  /** No part of the data is used, and it moves to `removed-N`. The state that replaces it has `newTimeline`, if that is set. */
  readonly givesUpAll?: boolean | undefined;
  readonly newTimeline?: Timeline | undefined;
}

export interface Installed {
  /** Whether the log restarts after the new state. Otherwise it is unchanged. */
  readonly startsAnew: boolean;
  /** The directories that have the former data. */
  readonly aside: readonly string[];
}

/** The caller holds the locks of the member. */
export class Repair {
  /** What the member still knows about itself. */
  ids: WalMetadata | undefined;
  timeline: TimelineRecord = {};
  /** For data without a timeline id: the timeline of the state that replaces store and log. */
  donorTimeline: Timeline | undefined;
  members: readonly MemberRecord[] = [];
  hardState: HardState | undefined;
  /** Undefined if it is missing or cannot be opened. */
  store: Backend | undefined;
  /** Whether the alarm CORRUPT is active in the store. */
  isDisputed = false;
  /** Whether that alarm names this member. */
  isNamedCorrupt = false;
  /** Whether `patchStore` and `patchLog` may help. */
  hasLostRows = false;
  isLogDamaged = false;
  readonly #places: RepairPlaces;
  readonly #deps: RepairDeps;
  readonly #looseSegments: LooseSegments;
  /** Set if the log has all promises of the member. */
  #keptLog: LogContent | undefined;
  #isStoreOutdated = false;
  #ownContent: StoreContent | undefined;

  private constructor(places: RepairPlaces, deps: RepairDeps) {
    this.#places = places;
    this.#deps = deps;
    this.#looseSegments = new LooseSegments(deps.disk, stateFiles(memberDirOf(places)).state);
  }

  /** Examines the data. The result must be closed. */
  static async open(places: RepairPlaces, deps: RepairDeps): Promise<Repair> {
    const repair = new Repair(places, deps);
    try {
      await repair.#examine();
      return repair;
    } catch (error) {
      await repair.close();
      throw error;
    }
  }

  async #examine(): Promise<void> {
    const places = this.#places;
    const { disk } = this.#deps;
    const { walDir, walSegmentBytes: segmentBytes } = places;
    const look = await lookAtWal(disk, walDir, Number.POSITIVE_INFINITY);
    const log = look?.damage === undefined ? look?.content : undefined;
    ({ metadata: this.ids, hardState: this.hardState } = log ?? (await knownOfWal(disk, walDir)));
    if (this.#deps.givesUpAll) {
      this.timeline = { history: this.#deps.newTimeline };
      this.hardState = undefined;
      return;
    }
    await refuseForeignLog(disk, places);
    this.timeline = await readOwnTimeline(disk, places);
    if (log !== undefined) await settleState(disk, places, { segmentBytes });
    await this.#openStore();
    if ((await hasMark(disk, places, MARKS.healing)) || (await hasMark(disk, places, MARKS.lostEntries))) return;
    this.isLogDamaged = look?.damage !== undefined || (await hasMark(disk, places, MARKS.damagedLog));
    if (log === undefined || this.isLogDamaged || !isTrustworthy(log)) return;
    const mismatch = mismatchOf(log.index, await this.#appliedPoint(), 0);
    this.#isStoreOutdated = mismatch?.isStoreLost === true;
    if (mismatch?.isStoreLost !== false) this.#keptLog = log;
  }

  /** The table of a store that cannot be opened may still show that the log has lost entries. The index is 0 if it shows nothing. */
  async #appliedPoint(): Promise<LogPoint> {
    if (this.store !== undefined) return storedPoint(this.store);
    const { state } = stateFiles(memberDirOf(this.#places));
    return pointOf({ table: await tableRemains(this.#deps.disk, `${state}/${TABLE}`) });
  }

  async #openStore(): Promise<void> {
    const { disk, openStore } = this.#deps;
    if (!(await hasStore(disk, this.#places))) return;
    this.store = await openStore(stateFiles(memberDirOf(this.#places)).state).catch(unlessDamage);
    if (this.store === undefined) return;
    const rows = await rowsBesideKeys(this.store);
    try {
      const { cluster, alarms } = checkRowsBesideKeys(rows);
      this.members = cluster.members();
      this.isDisputed = alarms.list(AlarmType.CORRUPT).length > 0;
      this.isNamedCorrupt = alarms.list(AlarmType.CORRUPT).some(({ memberID }) => memberID === this.ids?.nodeID);
    } catch {
      // The check only reads memory, so the rows are invalid in spite of their checksum.
      return await this.#closeStore();
    }
    this.hasLostRows = this.store.integrity.lost().length > 0;
  }

  /** The revisions that other members can copy. */
  get rows(): Pick<Integrity, "copyOf"> {
    return this.store?.integrity ?? this.#looseSegments;
  }

  get isStoreWhole(): boolean {
    return this.store !== undefined && !this.#isStoreOutdated && !this.hasLostRows;
  }

  /** The lowest index at which the state of another member may be. Undefined if the state needs a new entry of a majority. */
  get neededIndex(): number | undefined {
    return this.#keptLog && Math.max(1, this.#keptLog.index.first - 1);
  }

  /** The directory in which the caller stages the state of another member (install.ts). */
  get receivingDir(): string {
    return this.#keptLog === undefined ? incomingDirOf(this.#places) : memberDirOf(this.#places);
  }

  /** For a log that may be an older copy, which no check of its files can show. */
  distrustLog(): void {
    this.#keptLog = undefined;
  }

  /** Whether a peer has another entry of the same index and term. The kept log may then not continue the state at this point. */
  async hasOtherBranch({ index }: LogPoint, fetch: FetchEntries): Promise<boolean> {
    if (this.#keptLog === undefined) return false;
    for (let at = Math.min(index, this.#keptLog.index.last); ; at--) {
      const [own] = await intactEntries(this.#deps.disk, this.#places.walDir, at, at, 0);
      if (own === undefined) return false;
      if (own.data.length === 0) continue;
      return (await fetch(at, at)).flat().some((other) => other.term === own.term && digestOf(other) !== digestOf(own));
    }
  }

  /** Returns what is still damaged, or undefined. A member that is repaired in part gives the others more of what they lack. */
  async patchStore(fetch: FetchRows): Promise<string | undefined> {
    const store = must(this.store, "a store to patch");
    const reason = await fetchLostRows(store.integrity, fetch);
    // The rewrite may meet further damage, which is then listed.
    await store.defragment({ minShare: Number.POSITIVE_INFINITY }).catch(unlessDamage);
    const [damage] = store.integrity.damage;
    return damage && `${reason} (${damage})`;
  }

  /**
   * Returns why the log is still damaged. Otherwise the caller must open a new Repair. With `mayCut`, the log starts after a damaged
   * entry that no member has, if the store has applied it.
   */
  async patchLog(
    fetch: FetchEntries,
    mayCut: boolean,
    onAside: (directory: string) => void,
  ): Promise<string | undefined> {
    const places = this.#places;
    const { disk } = this.#deps;
    const applied = mayCut && this.store && this.isStoreWhole ? storedPoint(this.store) : undefined;
    const aside = async (): Promise<string> => {
      const directory = await logAside(disk, places);
      await disk.makeDirectory(directory);
      onAside(directory);
      return directory;
    };
    const result = await repairWal(disk, places.walDir, { applied, fetch, aside });
    this.isLogDamaged = result.kind === "lacks";
    if (result.kind === "lacks" || result.kind === "hopeless") return result.text;
    const isMarked = await settleDamagedLog(disk, places);
    return result.kind === "repaired" || isMarked ? undefined : "its log is invalid in spite of its checksums";
  }

  /** Reads the store if it is intact, so that `lossThrough` can compare it. */
  async protectOwnData(): Promise<void> {
    const { store } = this;
    if (store === undefined) return;
    const read = (rows: RowSource) => contentOf(rows, storedPoint(store).index, this.#deps.signal);
    this.#ownContent = await closing(store.snapshot(), read).catch(unlessDamage);
  }

  /** Returns why this member may have data that the state of another one lacks. */
  async lossThrough(rows: RowSource, { index }: LogPoint): Promise<string | undefined> {
    const own = this.#ownContent;
    return own && (await objectionTo(own, await contentOf(rows, index, this.#deps.signal), rows));
  }

  /** Returns why this member cannot start with the state of another one. */
  async misfitOf(rows: RowSource, point: LogPoint): Promise<string | undefined> {
    const { nodeID } = must(this.ids, "the ids of the member");
    const key = memberKey(nodeID);
    const isIn = async (bucket: Bucket) => (await rows.range(bucket, key, successor(key), 1)).length > 0;
    if (await isIn("members_removed")) {
      return `member ${hexId(nodeID)} was removed from the cluster: its data can no longer be used, so add a new member instead, as quorate heal does`;
    }
    if (!(await isIn("members")))
      return `it does not know member ${hexId(nodeID)} yet: use a member with more recent data`;
    return this.#keptLog && misfitOf(point, this.#keptLog);
  }

  /** Puts the state in `receivingDir` in place. If only the store is replaced, it moves to `damaged-N`. */
  async install(point: LogPoint): Promise<Installed> {
    await this.close();
    if (this.#keptLog !== undefined) return await this.#replaceStore(this.#keptLog, point);
    const timeline = this.timeline.history ?? this.donorTimeline;
    const known = { ids: must(this.ids, "the ids of the member"), hardState: this.hardState, history: timeline };
    const kind = this.#deps.givesUpAll ? "removed" : "damaged";
    return { startsAnew: true, aside: await replaceData(this.#deps.disk, this.#places, known, point, kind) };
  }

  /** The former store returns if this fails. */
  async #replaceStore(log: LogContent, point: LogPoint): Promise<Installed> {
    const places = this.#places;
    const { disk } = this.#deps;
    const walOptions = { segmentBytes: places.walSegmentBytes };
    const { state } = stateFiles(memberDirOf(places));
    const restartLog = async (): Promise<void> => {
      const end = { index: log.index.last, term: log.index.termAt(log.index.last) ?? 0 };
      const opened = await openWal(disk, places.walDir, end, walOptions);
      const { wal } = must(opened, `the log in ${places.walDir} has vanished`);
      await closing(wal, () => wal.append(restartAfter(point, log.hardState)));
    };
    // The store must not be ahead of the log on disk, and the member may have been killed before a sync.
    const syncLog = () => readWalStart(disk, places.walDir, walOptions);
    const startsAnew = !contains(log, point);
    const aside: string[] = [];
    try {
      if (await hasStore(disk, places)) aside.push(`${await memberAside(disk, places)}/state`);
      await install(disk, places, {
        ...(startsAnew ? { record: restartLog } : { marker: MARKS.rebuilt, record: syncLog }),
        aside: aside.map((path) => [state, path]),
        staged: `${memberDirOf(places)}/${nameOf(point)}`,
      });
    } catch (error) {
      // Puts the new state in place if the log starts from it, and removes it otherwise.
      await settleState(disk, places, walOptions);
      if (aside[0] !== undefined && !(await hasStore(disk, places))) await move(disk, [aside[0], state]);
      throw error;
    }
    return { startsAnew, aside };
  }

  async close(): Promise<void> {
    await this.#closeStore().finally(() => this.#looseSegments.close());
  }

  async #closeStore(): Promise<void> {
    const { store } = this;
    this.store = undefined;
    await store?.close();
  }
}

/** A log that no leader has written to may be that of a member which has lost its disk, and has not noticed it yet. */
function isTrustworthy({ index, hardState }: LogContent): boolean {
  return index.last > 0 && index.termAt(index.last) !== 1 && hardState.commit <= index.last;
}

function unlessDamage(error: unknown): undefined {
  const isInvalidRow = error instanceof AssertionError || (isError(error) && error.cause instanceof DecodeError);
  if (!isStoreDamage(error) && !isInvalidRow) throw error;
  return undefined;
}
