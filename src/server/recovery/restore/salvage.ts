/**
 * Copies the newest state that a damaged data directory can give into an empty store. The directory is only read.
 *
 * 1. The base is the state store, the store after an earlier flush, or an empty state (base.ts).
 * 2. The entries of the log follow, up to the first that is lost or depends on a lost row.
 * 3. If the segments have still later revisions, their rows follow. They have only keys, and no leases or users.
 * 4. The entries of the log after those revisions follow, if the place can be found (log-tail.ts).
 */
import { AlarmType } from "../../../../proto/generated/etcdserverpb.ts";
import { ENTRY_NORMAL, type Entry } from "../../../../raft/types.ts";
import type { Backend, RowSource } from "../../../../storage/backend.ts";
import { closing } from "../../../../storage/disk/files.ts";
import type { Mvcc } from "../../../../storage/mvcc/mvcc.ts";
import { mainOf, parseMemberKey, revisionKey } from "../../../../storage/schema.ts";
import { Holes, type RevisionRange } from "../../../../storage/store/remains/holes.ts";
import type { Config } from "../../config/config.ts";
import { applyWhole, finishCompaction } from "../../datadir/start/apply-whole.ts";
import { restoreMachine } from "../../datadir/start/restored-machine.ts";
import { ROOT } from "../../state/auth/auth-state.ts";
import type { StateMachine } from "../../state/machine.ts";
import { isRaisedBetween, pointOf } from "./base.ts";
import { doubtfulBelow, isOnlyHistory, ReplayGuard, showsAuth } from "./doubts.ts";
import { findLogTail, isAboutKeys, type LogTail, TailGuard } from "./log-tail.ts";
import { hasLaterRows, indexLimit, type Remains, type SalvageDeps } from "./remains.ts";

const MEMBER_ROWS = "members/";
const ROOT_ROW = `authUsers/${ROOT}`;

export interface Salvaged {
  /** The last entry whose whole effect the state has. */
  readonly appliedIndex: number;
  /** The revision after that entry. */
  readonly appliedRevision: number;
  /** Whether the cluster has other members after that entry. Undefined if the damage hides that. */
  readonly hasOtherMembers: boolean | undefined;
  /** Whether a readable entry after it, or a later table, shows that authentication may have been enabled. */
  readonly hasLaterAuth: boolean;
  /** The holes of the base, and those of step 3. */
  readonly holes: readonly Holes[];
  /** Lost writes of unknown keys, which later writes may not have replaced. */
  readonly lostWrites: readonly RevisionRange[];
  /** A key whose last write is below this revision may have an outdated value, or may have been deleted. */
  readonly doubtfulBelow: number;
  /** The index of the keys, unless step 3 has added rows or a key has a lease that does not exist. */
  readonly mvcc: Mvcc | undefined;
  /** Defined if step 4 has applied entries. `lastIndex` is the last of them. */
  readonly tail?: LogTail;
}

export async function salvage(
  remains: Remains,
  backend: Backend,
  config: Config,
  deps: SalvageDeps,
): Promise<Salvaged> {
  const base = await copyAndReplay(remains, backend, config, deps);
  const { store, base: source, wholeRevision } = remains;
  if (store === undefined || !hasLaterRows(remains, base.appliedRevision)) return base;
  const holes = new Holes();
  let last = base.appliedRevision;
  const later =
    wholeRevision === undefined
      ? store.rowsAfter(base.appliedRevision, source === "store", holes)
      : store.wholeRowsAfter(base.appliedRevision, source !== "empty");
  for await (const rows of later) {
    for (const [key, value] of rows) backend.put("key", key, value);
    last = mainOf(rows.at(-1)?.[0] as string);
    if (backend.stagedBytes >= config.limits.flushAtBytes) await backend.flush();
    report(deps, "copying", backend.inUseBytes);
  }
  // Rows that are missing at the end are like lost entries: they make no earlier row outdated.
  const ranges = holes.ranges
    .filter(({ to }) => to > base.appliedRevision && to <= last)
    .map(({ from, to }) => ({ from: Math.max(from, base.appliedRevision + 1), to }));
  const copied = {
    ...base,
    holes: [...base.holes, holes],
    lostWrites: [...base.lostWrites, ...ranges],
    doubtfulBelow: Math.max(base.doubtfulBelow, holes.compactedBelow, (ranges.at(-1)?.to ?? -1) + 1),
  };
  const tail = await replayTail(remains, copied, backend, config, deps);
  return tail === undefined ? copied : { ...copied, tail };
}

/** Step 4. */
async function replayTail(
  remains: Remains,
  { holes, doubtfulBelow }: Salvaged,
  backend: Backend,
  config: Config,
  deps: SalvageDeps,
): Promise<LogTail | undefined> {
  if (holes.some(({ missingRows, emptied }) => missingRows + emptied.size > 0)) return undefined;
  const tail = await findLogTail(remains, () => deps.signal.throwIfAborted());
  if (tail === undefined || tail.index === tail.lastIndex) return undefined;
  await backend.flush();
  const checkIndex = indexLimit();
  const machine = await restoreMachine(backend, config, deps.progress.log, checkIndex);
  const { mvcc, auth, alarms } = machine;
  // An outdated table may refuse what the member has accepted.
  if (mvcc.currentRevision !== tail.revision || auth.isEnabled || alarms.list(AlarmType.NONE).length > 0)
    return undefined;
  const guards = [new TailGuard(), new ReplayGuard(mvcc, new Holes(), doubtfulBelow || undefined)];
  let lastIndex = tail.index;
  for await (const entry of remains.log.entriesAfter(tail.index)) {
    deps.signal.throwIfAborted();
    if (entry.index > tail.lastIndex || !guards.every((guard) => guard.admits(entry))) break;
    // The state has an earlier index, which the new cluster does not keep.
    const next = { ...entry, index: machine.appliedIndex + 1 };
    if (isAboutKeys(entry)) await applyWhole({ machine, backend }, next, config.limits);
    checkIndex(mvcc.heapBytes);
    lastIndex = entry.index;
  }
  return lastIndex > tail.index ? { ...tail, lastIndex } : undefined;
}

/** Steps 1 and 2. */
async function copyAndReplay(remains: Remains, backend: Backend, config: Config, deps: SalvageDeps): Promise<Salvaged> {
  const holes = new Holes();
  await copyBase(remains, backend, holes, deps);
  const { missingEnd } = holes;
  const isEndKnown = missingEnd !== Number.POSITIVE_INFINITY;
  // A row without a key keeps the revision, as after --bump-revision.
  if (missingEnd !== undefined && isEndKnown)
    backend.put("key", revisionKey(missingEnd, holes.lastMissingSub), Buffer.alloc(0));
  await backend.flush();
  const checkIndex = indexLimit();
  const machine = await restoreMachine(backend, config, deps.progress.log, checkIndex);
  const { mvcc } = machine;
  const onSlice = () => report(deps, "looking for the keys of the damaged revisions in", backend.inUseBytes);
  const lostWrites = (await isOnlyHistory(holes, backend, mvcc, onSlice)) ? [] : holes.ranges;
  const below = doubtfulBelow({ ranges: lostWrites, compactedBelow: holes.compactedBelow }, mvcc);
  const guard = new ReplayGuard(mvcc, holes, lostWrites.length > 0 ? below : undefined);
  const isBeforeRaise = isRaisedBetween(mvcc.currentRevision, remains.lastKnownRevision);
  const mayReplay = remains.continuesWithLog && isEndKnown && !isBeforeRaise;
  const unmixedReach = remains.log.unmixedReachFrom(machine.appliedIndex);
  let hasLaterAuth = false;
  let hasLaterConfChange = false;
  let readBytes = 0;
  for await (const entry of remains.log.entriesAfter(machine.appliedIndex)) {
    readBytes += entry.data.length;
    report(deps, "applying the log", readBytes);
    if (mayReplay && isNext(entry, machine, remains, unmixedReach) && guard.admits(entry)) {
      await applyWhole({ machine, backend }, entry, config.limits);
      finishCompaction(machine);
      checkIndex(mvcc.heapBytes);
    } else {
      hasLaterAuth ||= showsAuth(entry);
      hasLaterConfChange ||= entry.type !== ENTRY_NORMAL;
    }
  }
  return {
    appliedIndex: machine.appliedIndex,
    appliedRevision: mvcc.currentRevision,
    hasOtherMembers: hasOtherMembers(remains, machine, hasLaterConfChange),
    hasLaterAuth: hasLaterAuth || laterTableOf(remains, machine).has(ROOT_ROW),
    holes: [holes],
    lostWrites,
    doubtfulBelow: below,
    mvcc: hasLaterRows(remains, mvcc.currentRevision) || !machine.leases.knowsEveryKey ? undefined : mvcc,
  };
}

/** The rows of the latest table, if it is ahead of the state. */
function laterTableOf({ latest }: Remains, { appliedIndex }: StateMachine): ReadonlyMap<string, string> {
  return latest !== undefined && pointOf(latest).index > appliedIndex ? latest.table.rows : new Map();
}

/** Returns undefined if no file shows another member, but the damage may hide one. */
function hasOtherMembers(remains: Remains, machine: StateMachine, hasLaterConfChange: boolean): boolean | undefined {
  const { latest, isTableDamaged } = remains;
  const ids = new Set(machine.cluster.members().map(({ id }) => id));
  const laterTable = laterTableOf(remains, machine);
  const isTableLost = isTableDamaged && machine.appliedIndex < remains.lastKnownIndex;
  const knownRevision = Math.max(machine.mvcc.currentRevision, latest?.committedRevision ?? 0);
  const isOutdated = ids.size + laterTable.size === 0 || isTableLost || hasLaterRows(remains, knownRevision);
  for (const key of (isOutdated ? latest?.table.rows : laterTable)?.keys() ?? []) {
    if (key.startsWith(MEMBER_ROWS)) ids.add(parseMemberKey(key.slice(MEMBER_ROWS.length)));
  }
  if (remains.log.memberId !== undefined) ids.add(remains.log.memberId);
  if (ids.size > 1) return true;
  return isOutdated || hasLaterConfChange ? undefined : false;
}

async function copyBase(remains: Remains, backend: Backend, holes: Holes, deps: SalvageDeps): Promise<void> {
  const { base, store, olderStore } = remains;
  const load = (rows: RowSource) => backend.load(rows, () => report(deps, "copying", backend.inUseBytes));
  if (base === "store" && olderStore !== undefined) await closing(olderStore.snapshot(), load);
  else if (base === "store" && store !== undefined) await load(store.committedRows(holes));
  const table = base === "users" ? store?.table.whole : undefined;
  if (table === undefined) return;
  await load({
    range: async (bucket, ...range) => (bucket.startsWith("auth") ? await table.range(`${bucket}/`, ...range) : []),
  });
}

/**
 * Every entry counts as committed, as it does for --force-new-cluster: the leader may have acknowledged it without telling this
 * member. An entry that may have been replaced gives way to the rows of the segments, which come from committed entries.
 */
function isNext({ index }: Entry, machine: StateMachine, remains: Remains, unmixedReach: number): boolean {
  if (index !== machine.appliedIndex + 1) return false;
  if (machine.confState.voters.length <= 1) return true;
  return (
    index <= unmixedReach && !(remains.log.mayBeReplaced(index) && hasLaterRows(remains, machine.mvcc.currentRevision))
  );
}

function report({ progress, signal }: SalvageDeps, what: string, bytes: number): void {
  signal.throwIfAborted();
  progress.at(what, bytes);
}
