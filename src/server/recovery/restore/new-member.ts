/**
 * Creates the data directory of a member of a new cluster, with the content of an old one.
 *
 * It follows the steps of install.ts. The log is created last, with a single write. So an incomplete directory has a
 * state but no log, and no member starts with it.
 *
 * The log starts after a snapshot at the last bootstrap entry, and the bootstrap entries are already applied to the
 * state. If the log contained them, a member that joins later would receive the log from its first entry on, and never
 * get the content.
 */

import { posix } from "node:path";
import { AlarmType } from "../../../../proto/generated/etcdserverpb.ts";
import { majority } from "../../../../raft/quorum.ts";
import type { Backend, BackendSnapshot, Bucket } from "../../../../storage/backend.ts";
import type { Disk } from "../../../../storage/disk/disk.ts";
import { closing } from "../../../../storage/disk/files.ts";
import { hashStore } from "../../../../storage/mvcc-walk.ts";
import { slices } from "../../../../storage/row-slices.ts";
import {
  AUTH_ENABLED,
  BUCKETS,
  decodeRevision,
  encodeRevision,
  FINISHED_COMPACT_REVISION,
  revisionKey,
  SCHEDULED_COMPACT_REVISION,
} from "../../../../storage/schema.ts";
import { type MemberRecord, parseMemberJson } from "../../../../storage/stored-json.ts";
import { createWal } from "../../../../storage/wal/wal-log.ts";
import { clusterIdOf, hexId } from "../../../api/ids.ts";
import type { Progress } from "../../../platform/logging/progress.ts";
import { counted } from "../../../platform/text.ts";
import { timelineIdOf } from "../../archive/objects.ts";
import type { Config } from "../../config/config.ts";
import { ensurePlaceholder } from "../../datadir/etcd/placeholder.ts";
import {
  install,
  isUndecided,
  mayBeUnfinishedRestore,
  nameState,
  removeStaged,
  restartAfter,
} from "../../datadir/files/install.ts";
import { markRestoredNospace } from "../../datadir/files/markers.ts";
import { hasLog, hasStore, memberDirOf, stateFiles } from "../../datadir/files/state-files.ts";
import { initialStartOf } from "../../datadir/start/initial-members.ts";
import { restoreMachine } from "../../datadir/start/restored-machine.ts";
import { type Birth, overlap, type ReplacedVoter, votersReplacedBy, withWords } from "../../datadir/timeline/birth.ts";
import { parseDescent } from "../../datadir/timeline/descent.ts";
import { readTimelineFile, writeTimelineFile } from "../../datadir/timeline/timeline-file.ts";
import { isLocalAlarm } from "../../state/alarms.ts";
import { hasDefaultPeerUrl } from "../describe.ts";
import { labelOfListed } from "../source.ts";

/** Buckets whose rows are all content. The other buckets describe the old cluster. */
const CONTENT: readonly Bucket[] = ["alarm", "auth", "authRoles", "authUsers", "key", "lease"];
const CONTENT_OF_META: ReadonlySet<string> = new Set([SCHEDULED_COMPACT_REVISION, FINISHED_COMPACT_REVISION]);
/** Far more than a cluster has. */
const MAX_MEMBERS = 1_000;

export interface MakeDeps {
  readonly disk: Disk;
  readonly openBackend: (path: string) => Promise<Backend>;
  readonly progress: Progress;
  /** If it is aborted, everything that was created is removed. */
  readonly signal: AbortSignal;
  /** For a member that restores itself. Its directory may have certificates, or the remains of an earlier attempt. */
  readonly mayHaveOtherFiles?: boolean;
  /** The last chance to fail. Afterwards, a member can start with the directory. `revision` is that of the source, before any raise. */
  readonly confirm?: (revision: number) => Promise<void>;
  /** Only a drill has none. */
  readonly ancestry?: Ancestry | undefined;
}

/** What the record of the birth needs beside the data. */
export interface Ancestry {
  /** The timeline of the data that is replaced. It counts if the source names none. */
  readonly source?: string | undefined;
  /** The voters to replace, unless the data has several voters and lists this member. */
  readonly voters: readonly ReplacedVoter[];
  /** `voters` count in any case. */
  readonly ignoresList?: boolean;
  /** The data begins without other voters, as in etcd's procedures. */
  readonly isAlone?: boolean;
  /** With --confirm-lost: the peer URLs that have answered. The other voters are lost. */
  readonly answering?: readonly string[] | undefined;
  /** The data that is replaced is of an earlier restore, and has never served. */
  readonly unborn?: Pick<Birth, "revision" | "formerRevision"> | undefined;
}

export type Made = Awaited<ReturnType<typeof create>>;

/** The message says what to do. */
export class RestoreError extends Error {
  override readonly name = "RestoreError";
}

/** Throws RestoreError if the target directories are not empty. */
export async function refuseNonEmpty(config: Config, disk: Disk): Promise<void> {
  const { dataDir, walDir } = config;
  if ((await disk.list(dataDir)).length > 0) {
    const why = mayBeUnfinishedRestore(await disk.list(memberDirOf(config)))
      ? "contains the remains of an interrupted restore or repair, or one is still running: choose another one"
      : "not empty or could not be read: choose another one";
    throw new RestoreError(`data-dir "${dataDir}" ${why}`);
  }
  if ((await disk.list(walDir)).length > 0) throw new RestoreError(`wal-dir "${walDir}" not empty: choose another one`);
}

async function refuseMemberData(config: Config, disk: Disk): Promise<void> {
  if (!(await hasStore(disk, config)) && !(await hasLog(disk, config))) return;
  throw new RestoreError(`${config.dataDir} or ${config.walDir} has the data of a member`);
}

/** Puts the rows into an empty store. They may include those of the old cluster. Returns their descent if it is known. */
type Fill = (backend: Backend) => Promise<string | undefined> | Promise<void>;

/** The amount by which the latest revision is raised, or a function of that revision. 0 leaves it unchanged. */
export type Bump = number | ((latest: number) => number);

/** If a step fails, everything that was created is removed. */
export async function makeMember(config: Config, deps: MakeDeps, bumpRevision: Bump, fill: Fill): Promise<Made> {
  const { disk } = deps;
  await (deps.mayHaveOtherFiles ? refuseMemberData : refuseNonEmpty)(config, disk);
  const memberDir = memberDirOf(config);
  // The log is removed first. A state without a log is never used by a member.
  const undoSteps = [await undoOf(disk, config.walDir), await undoOf(disk, memberDir)];
  await disk.makeDirectory(memberDir);
  const lock = await disk.lock(`${memberDir}/lock`);
  try {
    return await create(config, deps, bumpRevision, fill).finally(() => lock.release());
  } catch (error) {
    try {
      for (const undo of undoSteps) await undo();
    } catch (cause) {
      deps.progress.say(`warning: could not remove the incomplete directory: ${cause}`);
    }
    throw error;
  }
}

/** Returns a function that removes staged stores, and all that is created from now on in the directory or on the way to it. */
async function undoOf(disk: Disk, directory: string): Promise<() => Promise<void>> {
  const [top, before] = [await firstMissing(disk, directory), await disk.list(directory)];
  return async () => {
    if (top !== undefined) return await disk.removeTree(top);
    for (const name of await disk.list(directory)) {
      if (!before.includes(name) || isUndecided([name])) await disk.removeTree(`${directory}/${name}`);
    }
  };
}

async function firstMissing(disk: Disk, path: string): Promise<string | undefined> {
  const parent = posix.dirname(path);
  if (parent === path) return undefined;
  if ((await disk.list(parent)).includes(posix.basename(path))) return undefined;
  return (await firstMissing(disk, parent)) ?? path;
}

async function create(config: Config, deps: MakeDeps, bumpRevision: Bump, fill: Fill) {
  const { disk, openBackend, progress, signal } = deps;
  const memberDir = memberDirOf(config);
  const { memberId, memberIds, entries } = initialStartOf(config);
  await removeStaged(disk, memberDir);
  const { machine, latest, formerMembers, ...found } = await closing(
    await openBackend(stateFiles(memberDir).building),
    async (backend) => {
      const descent = await fill(backend);
      if (typeof descent === "string") await writeTimelineFile(disk, memberDir, { descent });
      signal.throwIfAborted();
      const formerMembers = await membersIn(backend);
      await stripCluster(backend);
      await backend.flush();
      const latest = await latestRevision(backend);
      if (bumpRevision !== 0) bump(backend, latest, bumpRevision, progress);
      await backend.flush();
      // The id depends on the content, before the rows of the new cluster are added.
      const clusterId = clusterIdOf(memberIds, await closing(backend.snapshot(), (rows) => hashStore(rows, signal)));
      const machine = await restoreMachine(backend, config, progress.log);
      for (const entry of entries) machine.apply(entry, () => false);
      await backend.flush();
      return { machine, latest, formerMembers, clusterId, isAuthEnabled: backend.get("auth", AUTH_ENABLED)?.[0] === 1 };
    },
  );
  const { ancestry } = deps;
  const formerRevision = latest === ancestry?.unborn?.revision ? ancestry.unborn.formerRevision : latest;
  const record = await readTimelineFile(disk, memberDir);
  await deps.confirm?.(formerRevision);
  signal.throwIfAborted();
  const parent = parseDescent(record.descent)?.parent.history;
  const birth: Birth | undefined = ancestry && {
    source: parent === undefined ? ancestry.source : timelineIdOf(parent),
    ...(entries.length > 1
      ? { replaces: [], isAlone: true, needs: 0 }
      : replacedVoters(config, ancestry, formerMembers)),
    formerRevision,
    revision: machine.mvcc.currentRevision,
  };
  if (birth) await writeTimelineFile(disk, memberDir, { ...(await readTimelineFile(disk, memberDir)), birth });
  const { appliedIndex: index, appliedTerm: term, mvcc } = machine;
  const ids = { nodeID: memberId, clusterID: found.clusterId };
  const [first, options] = [restartAfter({ index, term }, undefined), { segmentBytes: config.walSegmentBytes }];
  const full = machine.alarms.list(AlarmType.NOSPACE).map(({ memberID }) => memberID);
  await markRestoredNospace(disk, config, memberId, full);
  await install(disk, config, {
    staged: await nameState(disk, memberDir, { index, term }),
    record: async () => (await createWal(disk, config.walDir, ids, first, options)).close(),
  });
  await ensurePlaceholder(disk, memberDir);
  return {
    memberId,
    ...found,
    members: entries.length,
    birth,
    revision: mvcc.currentRevision,
    // Excludes the row without a key that `bump` adds.
    keys: mvcc.count("\0", "\0", mvcc.currentRevision),
    leases: machine.leases.size,
    alarms: machine.alarms.list(0).length,
  };
}

/** Removes the data of the old cluster. */
async function stripCluster(backend: Backend): Promise<void> {
  await closing(backend.snapshot(), async (snapshot) => {
    // A member of the new cluster may get the id of a former replica.
    for await (const rows of slices(snapshot, "alarm", undefined, 1_000)) {
      for (const [key] of rows) if (isLocalAlarm(key)) backend.delete("alarm", key);
    }
    for (const bucket of BUCKETS) {
      if (CONTENT.includes(bucket)) continue;
      for await (const rows of slices(snapshot, bucket, undefined, 1_000)) {
        for (const [key] of rows) {
          if (bucket !== "meta" || !CONTENT_OF_META.has(key)) backend.delete(bucket, key);
        }
      }
    }
  });
}

async function membersIn(backend: Backend): Promise<MemberRecord[]> {
  await backend.flush();
  const rows = await closing(backend.snapshot(), (snapshot) => snapshot.range("members", "", undefined, MAX_MEMBERS));
  return rows.map(([, value]) => parseMemberJson(Buffer.from(value).toString()));
}

function replacedVoters(
  config: Config,
  ancestry: Ancestry,
  members: readonly MemberRecord[],
): Pick<Birth, "replaces" | "isAlone" | "hasWordForAll"> {
  const { ignoresList, answering, isAlone = false } = ancestry;
  // The default address does not show that this machine was a member.
  const listed = ignoresList || hasDefaultPeerUrl(config) ? [] : votersReplacedBy(members, config.advertisePeerUrls);
  const known = listed.length > 0 ? listed : ancestry.voters;
  // The command may not have had the member's settings. Those of the first start then name the voters.
  if (known.every(({ urls }) => overlap(urls, config.advertisePeerUrls)))
    return { replaces: [], isAlone, hasWordForAll: answering !== undefined };
  return {
    replaces: answering ? withWords(known, answering) : known.map(({ name, urls }) => ({ name, urls })),
    isAlone,
  };
}

async function latestRevision(backend: Backend): Promise<number> {
  const stored = [...CONTENT_OF_META].map((key) => {
    const value = backend.get("meta", key);
    return value === undefined ? 1 : decodeRevision(value);
  });
  return Math.max(...stored, await closing(backend.snapshot(), lastRevision));
}

/** Does the same as etcdutl: adds a row without a key at the raised revision, and schedules a compaction up to it. */
function bump(backend: Backend, latest: number, by: Bump, progress: Progress): void {
  const amount = typeof by === "number" ? by : by(latest);
  const bumped = latest + amount;
  if (!Number.isSafeInteger(bumped)) {
    throw new RestoreError(`--bump-revision ${amount} raises revision ${latest} beyond 2^53 - 1: choose a smaller one`);
  }
  progress.say(`bumping latest revision: ${latest} + ${amount} = ${bumped}, and marking it compacted`);
  backend.put("key", revisionKey(bumped, 0), Buffer.alloc(0));
  backend.put("meta", SCHEDULED_COMPACT_REVISION, encodeRevision(bumped));
}

/** Returns the last revision in the rows. Uses a binary search, because a snapshot can only be read forwards. */
async function lastRevision(snapshot: BackendSnapshot): Promise<number> {
  const isAnyFrom = async (main: number): Promise<boolean> =>
    (await snapshot.range("key", revisionKey(main, 0), undefined, 1)).length > 0;
  let low = 1;
  let high = Number.MAX_SAFE_INTEGER;
  while (low < high) {
    const middle = low + Math.ceil((high - low) / 2);
    if (await isAnyFrom(middle)) low = middle;
    else high = middle - 1;
  }
  return low;
}

/** Returns a line that describes the new member, followed by warnings. */
export function resultOf(made: Made, config: Config): string[] {
  const { memberId, clusterId, members, revision, keys, leases, alarms, isAuthEnabled, birth } = made;
  const lines = [
    `${config.dataDir}: revision ${revision}, ${counted(keys, "key")}, ${counted(leases, "lease")}; ` +
      `member ${hexId(memberId)} (${config.name}) of ${members} in cluster ${hexId(clusterId)}`,
  ];
  const advice = "etcdctl alarm disarm clears alarms. By default, members that have room clear an old member's NOSPACE";
  if (alarms > 0) lines.push(`warning: ${counted(alarms, "alarm")} restored, which may prevent writes: ${advice}`);
  const voters = birth?.isAlone ? [] : (birth?.replaces ?? []);
  const awaited = voters.filter(({ urls, isLost }) => !isLost && !overlap(urls, config.advertisePeerUrls));
  const lacks = majority(voters.length) - (voters.length - awaited.length);
  if (voters.length > 0 && lacks > 0) {
    lines.push(
      `note: this member serves when ${lacks} of ${awaited.map(labelOfListed).join(", ")} has joined it. Run the same restore or ` +
        "`quorate heal` there. If they are lost for good, restore with --confirm-lost",
    );
  }
  if (isAuthEnabled) {
    lines.push("authentication is enabled: clients need the users and passwords of the old cluster");
  }
  return lines;
}
