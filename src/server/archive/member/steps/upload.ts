/** The steps that copy the committed log and bases to the archive. docs/design.md explains why a restore is exact. */
import { assert, must } from "../../../../../raft/assert.ts";
import type { Entry } from "../../../../../raft/types.ts";
import { closing } from "../../../../../storage/disk/files.ts";
import type { DatabaseFile } from "../../../replication/snapshots/databases.ts";
import { writeLog } from "../../log-object.ts";
import { CLOCK_TOLERANCE_MS } from "../../marks.ts";
import { basePath, logPath, type Point } from "../../objects.ts";
import { contentOf, type Position, type Upkeep } from "../state.ts";
import { attempt } from "./attempt.ts";
import { storeAndSeal } from "./sealing.ts";
import { acceptShipped, leadershipOf, positionOf, type Tools, upkeepOf } from "./tools.ts";

const OBJECT_BYTES = 32 << 20;

/** A snapshot of the store that is about to become a base. */
interface Snapshot {
  readonly point: Omit<Point, "fingerprint">;
  readonly file: Promise<DatabaseFile>;
  readonly followsGap: boolean;
}

export async function uploadLog(tools: Tools): Promise<void> {
  const leadership = leadershipOf(tools);
  leadership.logRoundAt = leadership.roundAt;
  await shipLog(tools, positionOf(tools));
}

/** Uploads the log up to now, and then begins to upload a base. Later entries do not wait for that base. */
export async function uploadBase(tools: Tools): Promise<void> {
  const position = positionOf(tools);
  const upkeep = upkeepOf(tools);
  const snapshot = openSnapshot(tools, position, upkeep.neededBase === "after damage");
  try {
    // A base that arrived before its log would hide a hole from the next leader.
    await uploadLog(tools);
  } catch (error) {
    // If the snapshot has failed as well, the next attempt to upload a base reports that.
    await snapshot.file.then((file) => file.close()).catch(() => undefined);
    throw error;
  }
  tools.background.base = attempt(tools, "base", () => shipBase(tools, position, upkeep, snapshot, false));
}

/** Uploads the first base of a timeline, or the first after a gap. The log waits, so that every log object can be reached from a base. */
export async function restartFromBase(tools: Tools): Promise<void> {
  const { log, observer } = tools.replicator;
  const position = positionOf(tools);
  const { end, place } = position;
  const snapshot = openSnapshot(tools, position, place.tip !== undefined);
  await shipBase(tools, position, upkeepOf(tools), snapshot, true);
  if (end === undefined) {
    // The next survey and claim record in the register that this timeline has objects.
    position.isOutdated = true;
  } else {
    observer.archiveGaps++;
    const fields = { "after-revision": end.revision, "before-revision": snapshot.point.revision };
    log.warn(fields, "the archive has a gap, because the log of this member did not reach back to its end");
  }
  await acceptShipped(tools, { history: place.history, index: snapshot.point.index });
}

/** Uploads all entries that are applied at the time of the call. */
export async function shipLog(tools: Tools, position: Position): Promise<void> {
  const { ownLog } = tools;
  const { history } = position.place;
  const through = tools.marks.close();
  let end = must(position.end, "the archived log begins at a base");
  while (end.index < through) {
    const first = end.index + 1;
    const marks = tools.marks.following(end.index, end.time, through, OBJECT_BYTES);
    const { index, revision, latest: time } = must(marks.at(-1), "the last applied entry has a mark");
    assert(index >= first, "a log object has entries");
    const { fingerprint, digest } = await ownLog.identify(index);
    const previous = (await ownLog.identify(end.index)).digest;
    const point = { index, revision, time, fingerprint };
    const object = { ...point, first, path: logPath(history, first, point) };
    const content = writeLog({ history, first, previous, marks }, blocksOf(tools, first, index));
    end = await storeAndSeal(tools, position, object, digest, content);
    position.end = end;
    position.objectsSinceBase++;
    await acceptShipped(tools, { history, index });
  }
}

async function* blocksOf({ ownLog, state }: Tools, first: number, last: number): AsyncGenerator<readonly Entry[]> {
  for (let from = first; from <= last; ) {
    const entries = await ownLog.read(from, last);
    if (entries === undefined) {
      state.unreadableIndex = from;
      throw new Error(`the log no longer has entry ${from}`);
    }
    for (const { data } of entries) state.sinceBase.logBytes += data.length;
    from += entries.length;
    yield entries;
  }
}

/** Does not wait, so the index, the revision and the file all belong to the same entry. */
function openSnapshot(tools: Tools, { bases, end }: Position, followsGap: boolean): Snapshot {
  const { clock, databases, isCorrupt, marks, replicator, signal, state } = tools;
  assert(state.baseInFlight === undefined, "one base is uploaded at a time");
  if (isCorrupt()) throw new Error("the store of this member differs from the others, so it is no base");
  const index = marks.close();
  let time = clock.time();
  // A small difference between the clocks of two leaders must not make the times in the archive go backwards.
  if (end !== undefined && end.time - time <= 2 * CLOCK_TOLERANCE_MS) time = Math.max(time, end.time);
  // Of two bases with one index, the newer one must be listed last.
  for (const twin of bases) if (twin.index === index) time = Math.max(time, twin.time + 1);
  const file = databases.open(signal);
  // `shipBase` reports the error when it awaits the file.
  file.catch(() => undefined);
  return { point: { index, revision: replicator.machine.mvcc.currentRevision, time }, file, followsGap };
}

async function shipBase(
  tools: Tools,
  position: Position,
  upkeep: Upkeep,
  snapshot: Snapshot,
  restartsLog: boolean,
): Promise<void> {
  const { archive, replicator, state } = tools;
  const { index, revision } = snapshot.point;
  state.baseInFlight = { index, restartsLog };
  try {
    const base = await closing(await snapshot.file, (file) => storeBase(tools, position, snapshot, file));
    position.bases = [...position.bases, base];
    position.objectsSinceBase = 0;
    // The next object links to the base if it can, because the log before the base will be pruned first.
    if (index >= (position.end?.index ?? 0)) position.end = base;
  } finally {
    state.baseInFlight = undefined;
  }
  // A survey during the upload may have missed this base.
  const current = state.leadership?.position;
  if (current !== undefined && current !== position) current.isOutdated = true;
  // After damage, only a base that records the gap keeps later verifications away from the damaged objects.
  if (snapshot.followsGap || upkeep.neededBase === "plain") upkeep.neededBase = undefined;
  state.content = contentOf(position.bases);
  state.sinceBase = { index, logBytes: 0 };
  replicator.log.info({ archive: archive.url, "history-id": position.place.history, revision }, "archived a base");
}

async function storeBase(tools: Tools, position: Position, { point, followsGap }: Snapshot, file: DatabaseFile) {
  const { fingerprint, digest } = await tools.ownLog.identify(point.index);
  const path = basePath(position.place.history, { ...point, fingerprint }, followsGap);
  return await storeAndSeal(tools, position, { ...point, fingerprint, followsGap, path }, digest, bytesOf(file));
}

async function* bytesOf(file: DatabaseFile): AsyncGenerator<Uint8Array> {
  for (let piece = await file.next(); piece !== undefined; piece = await file.next()) yield piece.bytes;
}
