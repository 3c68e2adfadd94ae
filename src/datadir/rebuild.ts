/**
 * `quorate rebuild` copies the state of another member to a member whose state store is damaged or lost. The member's own
 * log must be intact.
 *
 * This is safe because all guarantees of a member are in its log: its term, its vote, and the entries that it acknowledged.
 * The state only results from the committed entries. At an entry C, it is the same on every member. So the member adopts
 * the state of another member at C, and there are three cases:
 *
 * - The log contains C. The member continues from C with its own log.
 * - The log ends before C, or has an entry of another term at that index. Then the member never had the entry that was
 *   committed there, and its own entries from there on were never committed. Its log restarts after C, as with a snapshot
 *   from a leader. Term and vote stay.
 * - The log starts after C, because it was cut when the member's own store was newer than C. The entries in between are
 *   missing, so this state cannot be used.
 *
 * If members have diverged, the state at C is not the same on all of them. A store that can be read is therefore compared
 * with the new one first (fuller-store.ts).
 */

import { createHash } from "node:crypto";
import type { Backend } from "../../storage/backend.ts";
import { checkBolt } from "../../storage/bbolt/check.ts";
import { type BoltReader, openBolt } from "../../storage/bbolt/reader.ts";
import type { Disk, DiskFile } from "../../storage/disk/disk.ts";
import { closing, withLocks } from "../../storage/disk/files.ts";
import { memberKey } from "../../storage/schema.ts";
import { isCopyFailure } from "../../storage/store/errors.ts";
import type { LogPoint, WalOptions } from "../../storage/wal/wal.ts";
import { openWal } from "../../storage/wal/wal-log.ts";
import { lookAtWal, readWalStart } from "../../storage/wal/wal-look.ts";
import type { LogContent } from "../../storage/wal/wal-replay.ts";
import { hexId } from "../api/ids.ts";
import { storedPoint } from "../state/open-machine.ts";
import { HEAL_ADVICE, unmarkDamaged } from "./damaged-data.ts";
import { contentOf, objectionTo, type StoreContent } from "./fuller-store.ts";
import {
  markRebuilt,
  nameState,
  putAside,
  removeUnaccepted,
  replaceState,
  settleState,
  stateFiles,
  undoPutAside,
} from "./state-files.ts";
import { adoptStore, FILE_HASH_BYTES, isOfFile, pointOfFile } from "./store-file.ts";

/** The state cannot be rebuilt. The member is unchanged, except that the remains of an interrupted attempt are removed. */
class RebuildError extends Error {
  override readonly name = "RebuildError";
}

/** A running member from which the state is fetched, as a client. Its errors say why the state is not available. */
export interface StateSource {
  readonly endpoint: string;
  identify(): Promise<{ readonly clusterId: bigint; readonly memberId: bigint }>;
  /** Returns the member's database file, followed by its SHA-256. */
  fetch(): AsyncIterable<Uint8Array>;
  close(): void;
}

export interface RebuildDeps {
  readonly disk: Disk;
  readonly openBackend: (path: string) => Promise<Backend>;
  /** Opens a store without changing its files. Returns undefined if there is none. Rejects if it is damaged. */
  readonly openStore: (path: string) => Promise<Backend | undefined>;
  /** Whether the operator accepts the loss of data that only this member has. */
  readonly discardsOwnData: boolean;
  readonly say: (text: string) => void;
  /** Cancels the rebuild, which then rejects with the signal's reason. Ignored while the new state is put in place. */
  readonly signal: AbortSignal;
  /** The damaged store is kept as `state.damaged-` followed by this. */
  readonly time: string;
}

export interface RebuildPlaces {
  readonly memberDir: string;
  readonly walDir: string;
  readonly walOptions: WalOptions;
}

export interface Rebuilt {
  readonly memberId: bigint;
  readonly from: string;
  readonly point: LogPoint;
  /** Whether the log restarts after the point. Otherwise it is unchanged. */
  readonly startsAnew: boolean;
  /** The new name of the damaged store. Undefined if there was no store. */
  readonly aside: string | undefined;
}

/** Asks one source after the other until one has what this member needs. Throws RebuildError and WalDamagedError. */
export async function rebuildState(
  places: RebuildPlaces,
  sources: readonly StateSource[],
  deps: RebuildDeps,
): Promise<Rebuilt> {
  const { disk } = deps;
  const { memberDir, walDir, walOptions } = places;
  const nothingHere = new RebuildError(
    `there is no log of a member in ${walDir}: rebuild is for a member that has its log but lost its state. If the log is ` +
      `elsewhere, add --wal-dir. If it is lost, ${HEAL_ADVICE}`,
  );
  if ((await lookAtWal(disk, walDir, Number.POSITIVE_INFINITY)) === undefined) throw nothingHere;
  await disk.makeDirectory(memberDir);
  return await withLocks(disk, [`${memberDir}/lock`, `${walDir}/lock`], async () => {
    await settleState(disk, memberDir, () => readWalStart(disk, walDir, walOptions));
    const look = await lookAtWal(disk, walDir, Number.POSITIVE_INFINITY);
    if (look?.damage !== undefined) throw look.damage;
    if (look?.content === undefined) throw nothingHere;
    const rebuilt = await rebuildFromAny(places, sources, look.content, deps);
    await unmarkDamaged(disk, memberDir);
    return rebuilt;
  });
}

async function rebuildFromAny(
  places: RebuildPlaces,
  sources: readonly StateSource[],
  log: LogContent,
  deps: RebuildDeps,
): Promise<Rebuilt> {
  const failures: string[] = [];
  const own = deps.discardsOwnData ? undefined : await ownContent(places, deps);
  for (const source of sources) {
    try {
      return await rebuildFrom(source, places, log, own, deps);
    } catch (error) {
      if (!(error instanceof RebuildError)) throw error;
      failures.push(`${source.endpoint}: ${error.message}`);
    }
  }
  throw new RebuildError(`no endpoint has the state that this member needs; ${failures.join("; ")}`);
}

/** Returns undefined if the store is missing or damaged. */
async function ownContent(
  { memberDir }: RebuildPlaces,
  { openStore, say, signal }: RebuildDeps,
): Promise<StoreContent | undefined> {
  let backend: Backend | undefined;
  try {
    backend = await openStore(stateFiles(memberDir).state);
    if (backend === undefined) return undefined;
    say("reading the state store of this member");
    const rows = backend.snapshot();
    return await contentOf(rows, storedPoint(backend).index, signal).finally(() => rows.close());
  } catch (error) {
    signal.throwIfAborted();
    // The store may have data that the others lack.
    if (isCopyFailure(error)) throw error;
    say(
      `the state store of this member cannot be read, so it is not compared: ${error instanceof Error ? error.message : error}`,
    );
    return undefined;
  } finally {
    await backend?.close();
  }
}

async function refuseLoss(
  own: StoreContent,
  bolt: BoltReader,
  { index }: LogPoint,
  signal: AbortSignal,
): Promise<void> {
  const objection = await objectionTo(own, await contentOf(bolt, index, signal), bolt);
  if (objection === undefined) return;
  throw new RebuildError(
    `${objection}. Nothing was changed. To keep this member's data, start it, disarm the alarm CORRUPT, and rebuild the other ` +
      "members from it. To give it up, add --discard-own-data",
  );
}

async function rebuildFrom(
  source: StateSource,
  places: RebuildPlaces,
  log: LogContent,
  own: StoreContent | undefined,
  deps: RebuildDeps,
): Promise<Rebuilt> {
  const { disk, say, signal } = deps;
  const { memberDir } = places;
  const { metadata } = log;
  const { clusterId, memberId } = await source.identify().catch(sourceFailed);
  if (clusterId !== metadata.clusterID) {
    throw new RebuildError(
      `it belongs to cluster ${hexId(clusterId)}, and this member to ${hexId(metadata.clusterID)}; use an endpoint of that cluster`,
    );
  }
  if (memberId === metadata.nodeID) throw new RebuildError("this endpoint is the member itself; use another one");
  say(`fetching the state of member ${hexId(memberId)} at ${source.endpoint}`);
  await removeUnaccepted(disk, memberDir);
  try {
    return await closing(await disk.create(stateFiles(memberDir).part), async (file) => {
      await saveFile(source.fetch(), file, signal);
      const { bolt, point } = await lookInto(file, metadata.nodeID, signal);
      const startsAnew = mustRestartLog(point, log);
      await build(bolt, stateFiles(memberDir).building, deps);
      if (own !== undefined) await refuseLoss(own, bolt, point, signal);
      const aside = await install(point, startsAnew, places, log, deps);
      return { memberId: metadata.nodeID, from: source.endpoint, point, startsAnew, aside };
    });
  } catch (error) {
    throw isOfFile(error) ? new RebuildError(`its database file is invalid: ${error.message}`) : error;
  } finally {
    // Puts the new state in place if the log starts from it, and removes it otherwise.
    await settleState(disk, memberDir, () => readWalStart(disk, places.walDir, places.walOptions));
    await undoPutAside(disk, memberDir, asideName(deps));
  }
}

function sourceFailed(error: unknown): never {
  throw new RebuildError(error instanceof Error ? error.message : String(error));
}

/** Turns errors of the other member into a RebuildError, so that the next member is asked. */
async function* withSourceErrors(chunks: AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array> {
  const iterator = chunks[Symbol.asyncIterator]();
  try {
    for (;;) {
      const { done, value } = await iterator.next().catch(sourceFailed);
      if (done === true) return;
      yield value;
    }
  } finally {
    await iterator.return?.();
  }
}

/** Saves the file without the checksum at its end, and verifies that. */
async function saveFile(chunks: AsyncIterable<Uint8Array>, file: DiskFile, signal: AbortSignal): Promise<void> {
  const hash = createHash("sha256");
  let bytes = 0;
  let tail: Buffer = Buffer.alloc(0);
  for await (const chunk of withSourceErrors(chunks)) {
    signal.throwIfAborted();
    const all = Buffer.concat([tail, chunk]);
    const content = all.subarray(0, Math.max(0, all.length - FILE_HASH_BYTES));
    tail = all.subarray(content.length);
    hash.update(content);
    await file.write(content, bytes);
    bytes += content.length;
  }
  if (tail.length < FILE_HASH_BYTES || !hash.digest().equals(tail)) {
    throw new RebuildError(
      "the received state is incomplete or damaged, because its checksum does not match; try again",
    );
  }
  await file.sync();
}

async function lookInto(
  file: DiskFile,
  memberId: bigint,
  signal: AbortSignal,
): Promise<{ readonly bolt: BoltReader; readonly point: LogPoint }> {
  await checkBolt(file, () => signal.throwIfAborted());
  const bolt = await openBolt(file);
  const { index, term } = await pointOfFile(bolt);
  const has = async (bucket: string): Promise<boolean> => (await bolt.get(bucket, memberKey(memberId))) !== undefined;
  if (await has("members_removed")) {
    throw new RebuildError(
      `member ${hexId(memberId)} was removed from the cluster: its data can no longer be used, so add a new member instead`,
    );
  }
  if (!(await has("members"))) {
    throw new RebuildError(`it does not know member ${hexId(memberId)} yet: use a member with more recent data`);
  }
  return { bolt, point: { index, term } };
}

/** Returns whether the log must restart after the point. Throws RebuildError if the state cannot be used. */
function mustRestartLog(point: LogPoint, { index, hardState }: LogContent): boolean {
  if (point.index + 1 < index.first) {
    throw new RebuildError(
      `its state is at entry ${point.index}, and the log of this member was cut before entry ${index.first}: use a ` +
        "member with more recent data",
    );
  }
  if (point.index > index.last) return true;
  const term = index.termAt(point.index);
  // The term of the last entry that was cut may be unknown. Then there is nothing to compare.
  if (term === undefined || term === point.term) return false;
  if (point.index > hardState.commit) return true;
  throw new RebuildError(
    `entry ${point.index} is committed here with term ${term} and there with term ${point.term}: the two members do not have ` +
      "the same history. Do not start this member; remove it, and add a new one",
  );
}

async function build(bolt: BoltReader, path: string, { openBackend, say, signal }: RebuildDeps): Promise<void> {
  say("creating the state store");
  await closing(await openBackend(path), (backend) => adoptStore(bolt, backend, () => signal.throwIfAborted()));
}

function asideName({ time }: RebuildDeps): string {
  return `state.damaged-${time}`;
}

/**
 * Puts the new state in place, in the order that state-files.ts describes. A crash at any time leaves the old state, the
 * new state, or no state and a log that says so.
 */
async function install(
  point: LogPoint,
  startsAnew: boolean,
  { memberDir, walDir, walOptions }: RebuildPlaces,
  { index, hardState }: LogContent,
  deps: RebuildDeps,
): Promise<string | undefined> {
  const { disk } = deps;
  const { state } = stateFiles(memberDir);
  const name = asideName(deps);
  const aside = (await disk.list(state)).length > 0 ? `${memberDir}/${name}` : undefined;
  if (!startsAnew) {
    await markRebuilt(disk, memberDir);
    await replaceState(disk, memberDir, name);
    return aside;
  }
  await putAside(disk, memberDir, name);
  await nameState(disk, memberDir, point);
  const end = { index: index.last, term: index.termAt(index.last) ?? 0 };
  const replay = await openWal(disk, walDir, end, walOptions);
  if (replay === undefined) throw new RebuildError(`the log in ${walDir} has vanished`);
  const term = Math.max(hardState.term, point.term);
  const vote = term === hardState.term ? hardState.vote : 0n;
  const batch = { snapshot: point, hardState: { term, vote, commit: point.index }, entries: [], mustSync: true };
  await closing(replay.wal, (wal) => wal.append(batch));
  return aside;
}
