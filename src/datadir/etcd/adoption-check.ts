/** Finds out whether Quorate can continue as the member of a stopped etcd. Changes nothing. */
import { startRestore } from "../../../storage/mvcc-walk.ts";
import { slices } from "../../../storage/row-slices.ts";
import { type AskPeer, oldMembers } from "./authorization-bugs.ts";
import {
  type EtcdMember,
  type EtcdPlace,
  type EtcdReaderDeps,
  ObstacleError,
  readEtcdMember,
  withDatabase,
} from "./etcd-member.ts";

export interface AdoptionCheckDeps extends EtcdReaderDeps {
  /** Returns the id of the process that holds the lock of a member of Quorate. */
  readonly lockHolder: (path: string) => Promise<number | undefined>;
  /** Without it, the versions of the other members are not checked. */
  readonly askPeer?: AskPeer;
}

export interface AdoptionCheck extends EtcdPlace {
  /** Everything that prevents the adoption, and what to do about it. Empty if the member can be adopted. */
  readonly obstacles: readonly string[];
  /** What would be adopted. Undefined if an obstacle prevents finding that out. */
  readonly found: AdoptableMember | undefined;
}

export interface AdoptableMember extends EtcdMember {
  readonly revision: number;
  readonly keys: number;
  readonly neededBytes: number;
  readonly freeBytes: number;
}

/** Reads the whole database and the whole log. Rejects only if the disk fails. */
export async function checkAdoption(place: EtcdPlace, deps: AdoptionCheckDeps): Promise<AdoptionCheck> {
  try {
    const { lockHolder } = deps;
    const pid = (await lockHolder(`${place.dataDir}/member/lock`)) ?? (await lockHolder(`${place.walDir}/lock`));
    if (pid !== undefined) throw new ObstacleError(`a member of Quorate runs on ${place.dataDir} (process ${pid})`);
    const member = await readEtcdMember(place, deps);
    const found = { ...member, ...(await countKeys(member, deps)), ...(await spaceFor(member, place, deps)) };
    const obstacles = [...member.obstacles, ...shortageOf(found, place)];
    if (deps.askPeer !== undefined) obstacles.push(...(await oldMembers(member, deps.askPeer)));
    return { ...place, obstacles, found };
  } catch (error) {
    if (!(error instanceof ObstacleError)) throw error;
    return { ...place, obstacles: [error.message], found: undefined };
  }
}

async function countKeys(
  { database, rows: total, usedBytes }: EtcdMember,
  { disk, onProgress }: EtcdReaderDeps,
): Promise<Pick<AdoptableMember, "revision" | "keys">> {
  return await withDatabase(disk, database, async (bolt) => {
    const restore = await startRestore(bolt);
    let counted = 0;
    for await (const rows of slices(bolt, "key", undefined, SLICE_ROWS)) {
      for (const [key, value] of rows) restore.row(key, value);
      counted += rows.length;
      onProgress?.("counting the keys", (counted / total) * usedBytes, usedBytes);
    }
    const { mvcc } = restore.finish();
    const { currentRevision: revision } = mvcc;
    return { revision, keys: mvcc.count("\0", "\0", revision) };
  });
}

const SLICE_ROWS = 1_000;

export interface Space {
  readonly neededBytes: number;
  readonly freeBytes: number;
}

export async function spaceFor(
  { usedBytes }: EtcdMember,
  { dataDir }: EtcdPlace,
  { usage }: EtcdReaderDeps,
): Promise<Space> {
  return { neededBytes: neededFor(usedBytes), freeBytes: await usage.freeBytes(`${dataDir}/member`) };
}

/** The state store is created beside the database. It takes at most about the same space. */
function neededFor(usedBytes: number): number {
  return Math.ceil(usedBytes * SPACE_FACTOR) + SPARE_BYTES;
}

const SPACE_FACTOR = 1.1;
/** For the next segments of the log. */
const SPARE_BYTES = 128 << 20;

export function shortageOf({ neededBytes, freeBytes }: Space, { dataDir }: EtcdPlace): string[] {
  if (freeBytes >= neededBytes) return [];
  const mib = (bytes: number): string => `${Math.ceil(bytes / 2 ** 20)} MiB`;
  return [
    `the disk of ${dataDir} has ${mib(freeBytes)} free, and the adoption needs ${mib(neededBytes)}, because the database of ` +
      "etcd is kept: free some space, or run etcdutl defrag on the directory first",
  ];
}
