/**
 * `quorate heal --endpoints` repairs a member (repair.ts) with the state of a member that the operator chooses.
 * It gets that state as a client, because neither an etcd nor a member with the alarm CORRUPT sends it to a peer that asks.
 */
import { createHash } from "node:crypto";
import type { Backend } from "../../../../storage/backend.ts";
import { openBolt } from "../../../../storage/bbolt/reader.ts";
import { ChunkReader } from "../../../../storage/chunk-reader.ts";
import type { DiskFile } from "../../../../storage/disk/disk.ts";
import { closing } from "../../../../storage/disk/files.ts";
import type { LogPoint, WalMetadata } from "../../../../storage/wal/wal.ts";
import { knownOfWal } from "../../../../storage/wal/wal-salvage.ts";
import { hexId } from "../../../api/ids.ts";
import { HEAL_ADVICE, incomingDirOf, type RepairPlaces } from "../../datadir/files/damaged-data.ts";
import { nameState, stage } from "../../datadir/files/install.ts";
import { memberDirOf, stateFiles, withDataLocks } from "../../datadir/files/state-files.ts";
import { adoptStore, FILE_HASH_BYTES, isOfFile, pointOfFile, saveStore } from "../../datadir/files/store-file.ts";
import { type Installed, Repair, type RepairDeps } from "./repair.ts";

/** The state cannot be rebuilt. The store is unchanged, except that the remains of an interrupted attempt are removed. */
class RebuildError extends Error {
  override readonly name = "RebuildError";
}

/** A running member from which the state is fetched, as a client. Its errors say why the state is not available. */
export interface StateSource {
  readonly endpoint: string;
  identify(): Promise<{ readonly clusterId: bigint; readonly memberId: bigint }>;
  /** Commits a new entry. Every state from the returned index on contains it. */
  commit(): Promise<number>;
  /** Returns the member's state (store-file.ts), followed by its SHA-256. A member of another timeline refuses. */
  fetch(timeline: string | undefined): AsyncIterable<Uint8Array>;
}

/** `signal` cancels the rebuild, which then rejects with its reason. It is ignored while the new state is put in place. */
export interface RebuildDeps extends RepairDeps {
  readonly openBackend: (path: string) => Promise<Backend>;
  /** Whether the operator accepts the loss of data that only this member has. */
  readonly discardsOwnData: boolean;
  readonly say: (text: string) => void;
  /** Asks the operator, and rejects unless the loss is accepted. */
  readonly acceptLoss: (objection: string) => Promise<void>;
}

export interface Rebuilt extends Installed {
  readonly memberId: bigint;
  readonly from: string;
  readonly point: LogPoint;
}

/** Asks one source after the other until one has what this member needs. Throws RebuildError. */
export async function rebuildState(
  places: RepairPlaces,
  sources: readonly StateSource[],
  deps: RebuildDeps,
): Promise<Rebuilt> {
  const { disk, say } = deps;
  const { walDir } = places;
  const { metadata: ids } = await knownOfWal(disk, walDir);
  if (ids === undefined) {
    throw new RebuildError(
      `there is no log of a member in ${walDir}, so it is unknown which member this is. If the log is elsewhere, add --wal-dir. ` +
        `If it is lost, ${HEAL_ADVICE}`,
    );
  }
  const attempt = async (repair: Repair): Promise<Rebuilt | undefined> => {
    const onAside = (directory: string): void => say(`repairing the log; its former files are in ${directory}`);
    if (repair.isLogDamaged && (await repair.patchLog(async () => [], false, onAside)) === undefined) return undefined;
    if (!deps.discardsOwnData) await repair.protectOwnData();
    const failures: string[] = [];
    for (const source of sources) {
      try {
        const point = await receive(source, repair, ids, deps);
        const installed = await repair.install(point);
        return { memberId: ids.nodeID, from: source.endpoint, point, ...installed };
      } catch (error) {
        await disk.removeTree(incomingDirOf(places));
        if (!(error instanceof RebuildError)) throw error;
        failures.push(`${source.endpoint}: ${error.message}`);
      }
    }
    throw new RebuildError(`no endpoint has the state that this member needs; ${failures.join("; ")}`);
  };
  await disk.makeDirectory(memberDirOf(places));
  return await withDataLocks(disk, places, async () => {
    say("reading the state store of this member");
    for (;;) {
      const rebuilt = await closing(await Repair.open(places, deps), attempt);
      if (rebuilt !== undefined) return rebuilt;
    }
  });
}

/** Stages the state of the source. */
async function receive(source: StateSource, repair: Repair, ids: WalMetadata, deps: RebuildDeps): Promise<LogPoint> {
  const { disk, say, signal } = deps;
  const { clusterId, memberId } = await source.identify().catch(sourceFailed);
  if (clusterId !== ids.clusterID) {
    throw new RebuildError(
      `it belongs to cluster ${hexId(clusterId)}, and this member to ${hexId(ids.clusterID)}; use an endpoint of that cluster`,
    );
  }
  if (memberId === ids.nodeID) throw new RebuildError("this endpoint is the member itself; use another one");
  // Data without visible damage may be an older copy, so its log is replaced too if a majority runs without the member.
  if (repair.isStoreWhole && (await hasQuorum(source))) repair.distrustLog();
  const floor = repair.neededIndex === undefined ? await source.commit().catch(noMajority) : 0;
  say(`fetching the state of member ${hexId(memberId)} at ${source.endpoint}`);
  const directory = repair.receivingDir;
  const { part, building } = stateFiles(directory);
  const goOn = (): void => signal.throwIfAborted();
  const build = async (file: DiskFile, backend: Backend): Promise<LogPoint> => {
    await saveStore(new ChunkReader(verified(source.fetch(repair.timeline.history?.id)), goOn), backend, file);
    const bolt = await openBolt(file);
    const { index, term } = await pointOfFile(bolt);
    const misfit = index < floor ? "its state is outdated; try again" : await repair.misfitOf(bolt, { index, term });
    if (misfit !== undefined) throw new RebuildError(misfit);
    say("creating the state store");
    await adoptStore(bolt, backend, goOn);
    const objection = await closing(backend.snapshot(), (rows) => repair.lossThrough(rows, { index, term }));
    if (objection !== undefined) await deps.acceptLoss(objection);
    return { index, term };
  };
  await disk.makeDirectory(directory);
  return await stage(disk, directory, async () => {
    const point = await closing(await disk.create(part), async (file) =>
      closing(await deps.openBackend(building), (backend) => build(file, backend)),
    );
    await nameState(disk, directory, point);
    return point;
  }).catch((error: unknown) => {
    throw isOfFile(error) ? new RebuildError(`its database file is invalid: ${error.message}`) : error;
  });
}

const hasQuorum = (source: StateSource): Promise<boolean> =>
  source.commit().then(
    () => true,
    () => false,
  );

function sourceFailed(error: Error): never {
  throw new RebuildError(error.message);
}

function noMajority(error: Error): never {
  throw new RebuildError(
    `the log of this member is damaged or incomplete, so a majority must work without it (${error.message}). Without ` +
      "--endpoints, the command needs no majority if other members have the damaged entries",
  );
}

/** Yields the chunks without the checksum at their end, and verifies that. */
async function* verified(chunks: AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array> {
  const hash = createHash("sha256");
  let tail: Buffer = Buffer.alloc(0);
  try {
    for await (const chunk of chunks) {
      const all = Buffer.concat([tail, chunk]);
      const content = all.subarray(0, Math.max(0, all.length - FILE_HASH_BYTES));
      tail = all.subarray(content.length);
      hash.update(content);
      yield content;
    }
  } catch (error) {
    sourceFailed(error as Error);
  }
  if (!hash.digest().equals(tail)) {
    throw new RebuildError(
      "the received state is incomplete or damaged, because its checksum does not match; try again",
    );
  }
}
