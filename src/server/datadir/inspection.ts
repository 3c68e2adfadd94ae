/** Reads the data directories of stopped members. Changes nothing. */

import { ENTRY_CONF_CHANGE, type HardState } from "../../../raft/types.ts";
import type { Backend } from "../../../storage/backend.ts";
import type { Disk } from "../../../storage/disk/disk.ts";
import { messageOf } from "../../../storage/is-error.ts";
import { restoreMvcc } from "../../../storage/mvcc-walk.ts";
import { isCopyFailure } from "../../../storage/store/errors.ts";
import type { LogPoint } from "../../../storage/wal/wal.ts";
import { lookAtWal, mismatchOf, type WalLook } from "../../../storage/wal/wal-look.ts";
import { ClusterState } from "../state/cluster.ts";
import type { ClusterMember } from "../state/machine.ts";
import { storedPoint } from "../state/open-machine.ts";
import { confStateOf } from "./etcd/adopted-cluster.ts";
import { type EtcdData, findEtcdData } from "./etcd/etcd-data.ts";
import { stateToOpen } from "./files/install.ts";
import { type DataDirs, logFilesIn } from "./files/state-files.ts";
import { lossBeforeReplay, type StoreEnd } from "./start/lost-entries.ts";
import { membershipsOf, scratchCluster } from "./start/members-ahead.ts";
import { rowsBesideKeys } from "./start/restored-machine.ts";
import { readOwnTimeline, timelineAt } from "./timeline/own-timeline.ts";
import type { Timeline } from "./timeline/timeline-file.ts";
import { clientKeyCount } from "./timeline/timeline-text.ts";

export interface InspectionDeps {
  readonly disk: Disk;
  /** Returns undefined if there is no store. Rejects if it is damaged. */
  readonly openStore: (path: string) => Promise<Backend | undefined>;
  /** Returns the process that runs a member on this data. Its id is unknown if it runs in a container. */
  readonly userOf: (place: DataDirs) => Promise<{ readonly pid: number | undefined } | undefined>;
}

export interface InspectedLog extends HardState {
  /** The first entry in the log. If the log is empty, it is above `lastIndex`. */
  readonly firstIndex: number;
  readonly lastIndex: number;
  readonly lastTerm: number;
  readonly tornBytes: number;
}

export interface InspectedState {
  readonly appliedIndex: number;
  readonly appliedTerm: number;
  readonly revision: number;
  readonly keys: number;
}

export interface Inspected extends DataDirs {
  /** Whether a member runs on this data. Then nothing else is inspected. */
  readonly isRunning: boolean;
  /** The id of its process, if that is known. */
  readonly runsAs?: number | undefined;
  /** Set if the data is from an etcd. `state` and `members` are not read then. */
  readonly etcd?: EtcdData | undefined;
  readonly memberId?: bigint | undefined;
  readonly clusterId?: bigint | undefined;
  readonly history?: Timeline | undefined;
  readonly log?: InspectedLog | undefined;
  readonly state?: InspectedState | undefined;
  /** The members after all entries of the log. Empty if the state store cannot be read. */
  readonly members: readonly ClusterMember[];
  /** All memberships that may be in force, each from an entry on. The member may not know yet that the last changes are committed. */
  readonly voters: readonly { readonly index: number; readonly ids: readonly bigint[] }[];
  readonly isRemoved: boolean;
  readonly damage: readonly string[];
}

const NO_LIMIT = Number.MAX_SAFE_INTEGER;
const WITH_WAL_DIR = "give quorate inspect both directories, as DATA-DIR,WAL-DIR";

export async function inspectMember(place: DataDirs, deps: InspectionDeps): Promise<Inspected> {
  const nothing = { ...place, isRunning: false, members: [], voters: [], isRemoved: false, damage: [] };
  const running = async (): Promise<Inspected | undefined> => {
    const user = await deps.userOf(place);
    return user && { ...nothing, isRunning: true, runsAs: user.pid };
  };
  const before = await running();
  if (before !== undefined) return before;
  const etcd = await findEtcdData(deps.disk, place);
  if (etcd !== undefined) return { ...nothing, ...(await lookAtEtcd(etcd, place.walDir, deps.disk)) };
  const found = await inspectData(place, deps);
  // A member that was started meanwhile has changed the files, which looks like damage.
  return (await running()) ?? { ...nothing, ...found };
}

async function inspectData(place: DataDirs, { disk, openStore }: InspectionDeps): Promise<Partial<Inspected>> {
  const store = await readStore(await stateToOpen(disk, place), openStore);
  const { state } = store;
  const look = await lookAtWal(disk, place.walDir, store.applied?.index ?? NO_LIMIT, {
    isKept: ({ type }) => type === ENTRY_CONF_CHANGE,
  });
  if (look === undefined && state === undefined && store.damage === undefined) {
    const isLog = (await logFilesIn(disk, place.dataDir)).length > 0;
    return {
      damage: [isLog ? `this is the directory of a log: ${WITH_WAL_DIR}` : "there is no data of a member here"],
    };
  }
  const entries = look?.content?.entries ?? [];
  const memberships = store.cluster === undefined ? [] : membershipsOf(store.cluster, entries, NO_LIMIT);
  const cluster = memberships.at(-1)?.cluster;
  const { nodeID: memberId, clusterID: clusterId } = look?.content?.metadata ?? {};
  const log = look && logOf(look);
  const ownTimeline = await readOwnTimeline(disk, place);
  const logDamage =
    damageOfLog(look, store, place) ?? (store.end && (await lossBeforeReplay(disk, place, store.end))?.message);
  return {
    memberId,
    clusterId,
    history: timelineAt(ownTimeline, log?.lastTerm ?? 0),
    log,
    state,
    members: cluster?.members() ?? [],
    voters: memberships.map(({ index, cluster }) => ({ index, ids: confStateOf(cluster.members()).voters })),
    isRemoved: memberId !== undefined && cluster?.isRemoved(memberId) === true,
    damage: [store.damage, logDamage, ownTimeline.conflict].filter((what) => what !== undefined),
  };
}

function damageOfLog(look: WalLook | undefined, { applied }: Store, { walDir }: DataDirs): string | undefined {
  if (look === undefined) return `there is no log in ${walDir}. If it is elsewhere, ${WITH_WAL_DIR}`;
  if (look.damage !== undefined) return look.damage.message;
  const mismatch = look.content && applied && mismatchOf(look.content.index, applied, look.tornBytes);
  return mismatch && `state store and log do not belong together: ${mismatch.what}`;
}

async function lookAtEtcd(etcd: EtcdData, walDir: string, disk: Disk): Promise<Partial<Inspected>> {
  const look = etcd.log === "etcd" ? await lookAtWal(disk, walDir, NO_LIMIT) : undefined;
  const { nodeID: memberId, clusterID: clusterId } = look?.content?.metadata ?? {};
  const damage = look?.damage === undefined ? [] : [look.damage.message];
  if (etcd.database !== undefined && etcd.database.content === undefined) {
    damage.push(`${etcd.database.path} cannot be read as a database of an etcd`);
  }
  return { etcd, memberId, clusterId, log: look && logOf(look), damage };
}

export function logOf({ content, tornBytes }: WalLook): InspectedLog | undefined {
  if (content === undefined) return undefined;
  const { index, hardState } = content;
  const { first: firstIndex, last: lastIndex } = index;
  return { firstIndex, lastIndex, lastTerm: index.termAt(lastIndex) ?? 0, tornBytes, ...hardState };
}

/** A damaged store has only `damage`. A missing one has no `state`. `end` is set if the segments have later revisions. */
type Store = Partial<{
  damage: string;
  applied: LogPoint;
  cluster: ClusterState;
  state: InspectedState;
  end: StoreEnd;
}>;

async function readStore(path: string, openStore: InspectionDeps["openStore"]): Promise<Store> {
  let backend: Backend | undefined;
  try {
    backend = await openStore(path);
    if (backend === undefined) return { applied: { index: 0, term: 0 }, cluster: scratchCluster([], [], NO_LIMIT) };
    const { mvcc } = await restoreMvcc(backend);
    const { members = [], members_removed: removed = [] } = await rowsBesideKeys(backend);
    const cluster = new ClusterState(backend, NO_LIMIT, members, removed);
    const [applied, revision] = [storedPoint(backend), mvcc.currentRevision];
    const state = { appliedIndex: applied.index, appliedTerm: applied.term, revision, keys: clientKeyCount(mvcc) };
    const uncommittedRevision = await backend.integrity.keepUncommitted(revision);
    return { applied, state, cluster, ...(uncommittedRevision && { end: { applied, revision, uncommittedRevision } }) };
  } catch (error) {
    if (isCopyFailure(error)) throw error;
    // Any other cause is reported to the user.
    return { damage: messageOf(error) };
  } finally {
    await backend?.close();
  }
}
