/** Makes a new cluster with all that can be read in the data directory of a stopped member. */
import type { Backend } from "../../../../storage/backend.ts";
import type { Disk } from "../../../../storage/disk/disk.ts";
import { closing } from "../../../../storage/disk/files.ts";
import { WalDamagedError } from "../../../../storage/wal/wal.ts";
import type { Loss } from "../../../platform/loss.ts";
import type { Config } from "../../config/config.ts";
import { findEtcdData, mayBeDamagedPlaceholder } from "../../datadir/etcd/etcd-data.ts";
import { importAdvice } from "../../datadir/etcd/etcd-refusal.ts";
import { hasMark, MARKS, supersededMark } from "../../datadir/files/markers.ts";
import { type DataDirs, memberDirOf } from "../../datadir/files/state-files.ts";
import { descentOf } from "../../datadir/timeline/descent.ts";
import { readOwnTimeline } from "../../datadir/timeline/own-timeline.ts";
import type { Timeline } from "../../datadir/timeline/timeline-file.ts";
import { ROOT } from "../../state/auth/auth-state.ts";
import { authOf, mendKeys, setRootPassword } from "./mend.ts";
import { type Bump, type Made, type MakeDeps, makeMember, RestoreError } from "./new-member.ts";
import { surveyRemains } from "./remains.ts";
import { lostAuth, type Outcome, reportOf } from "./report.ts";
import { salvage } from "./salvage.ts";

const PASSWORD_ADVICE =
  "the command again with --root-password-file=FILE, or with --root-password-file=/dev/stdin --yes to type the password, Enter and Ctrl-D";

/** --yes does not accept this loss, because it is typed before the risk is known. */
const OPEN_CLUSTER: Loss = {
  text:
    "the lost changes may have enabled authentication. WITHOUT authentication, every client can read and write all keys. If " +
    `the cluster had authentication, run ${PASSWORD_ADVICE}`,
  flag: "--without-auth",
};

export interface SourceDeps extends MakeDeps {
  /** The disk with the data to read. It is not changed. */
  readonly sourceDisk: Disk;
}

export interface DirectoryRequest {
  readonly place: DataDirs;
  /** `shown` returns the highest revision in the source. */
  readonly bump: (shown: () => number) => Bump;
  /** A bcrypt hash. It becomes the password of root, and enables authentication. */
  readonly rootHash?: string | undefined;
  /** The caller has surveyed the other members, and names their losses itself. */
  readonly hasSurveyed?: boolean;
  /** The caller knows a source with a higher revision. */
  readonly isOutdated?: boolean;
  /** The data directory to which the new data moves afterwards. */
  readonly finalDataDir?: string | undefined;
  /** Rejects if a member runs on the source. */
  readonly refuseRunning: () => Promise<void>;
  /** Called once, when the losses are known and before anything is final. */
  readonly accept: (losses: readonly Loss[]) => Promise<void>;
}

export async function restoreDirectory(request: DirectoryRequest, config: Config, deps: SourceDeps): Promise<Made> {
  const { place, rootHash, refuseRunning } = request;
  const { sourceDisk: disk, progress } = deps;
  await refuseRunning();
  await refuseEtcd(place, disk);
  const { history } = await readOwnTimeline(disk, place);
  let knownRevision = history?.split?.raisedTo ?? 0;
  const bump = request.bump(() => knownRevision);
  return await makeMember(config, deps, bump, async (backend) => {
    // A member that was started meanwhile has changed the files, which also looks like damage.
    const outcome = await copyState(place, backend, config, deps).finally(refuseRunning);
    knownRevision = Math.max(knownRevision, outcome.remains.lastKnownRevision);
    const listPath = listIn(request.finalDataDir ?? config.dataDir);
    const { lines, losesCurrentData } = reportOf({ ...outcome, listPath }, request.isOutdated);
    const betterSources = await betterSourcesOf(request, history, outcome, disk);
    for (const line of [...betterSources, ...lines]) progress.say(line);
    const isAuthUnknown = await protect(backend, outcome, rootHash);
    if (rootHash !== undefined) progress.say("note: in the new cluster, root has the password of --root-password-file");
    const what = losesCurrentData
      ? "the data that the lines above name"
      : "any later writes that the warnings above name";
    const isLossy = losesCurrentData || betterSources.length > 0;
    await request.accept([
      ...(isLossy ? [{ text: `the new cluster lacks ${what}`, flag: "--yes" }] : []),
      ...(isAuthUnknown ? [OPEN_CLUSTER] : []),
    ]);
    return history && descentOf(history, outcome.appliedIndex);
  });
}

/** A member whose placeholder `snap/db` is damaged looks like an etcd with a damaged database. */
async function refuseEtcd(place: DataDirs, disk: Disk): Promise<void> {
  const found = await findEtcdData(disk, place).catch((error: unknown) => {
    if (error instanceof WalDamagedError) return undefined;
    throw error;
  });
  if (found?.database === undefined || mayBeDamagedPlaceholder(found)) return;
  throw new RestoreError(importAdvice(found, place));
}

const listIn = (dataDir: string): string => `${memberDirOf({ dataDir })}/damaged-keys.txt`;

async function copyState(place: DataDirs, backend: Backend, config: Config, deps: SourceDeps): Promise<Outcome> {
  const listPath = listIn(config.dataDir);
  return await closing(await surveyRemains(place, deps), async (remains) => {
    const salvaged = await salvage(remains, backend, config, deps);
    return { ...salvaged, ...(await mendKeys(backend, remains, salvaged, listPath, deps)), remains, listPath };
  });
}

async function betterSourcesOf(
  { place, hasSurveyed }: DirectoryRequest,
  timeline: Timeline | undefined,
  { hasOtherMembers }: Outcome,
  disk: Disk,
): Promise<string[]> {
  const lines: string[] = [];
  // If the timeline is unknown, the marker of any timeline counts.
  const superseded = supersededMark(timeline?.id ?? "");
  if ((await disk.list(memberDirOf(place))).some((name) => name.startsWith(superseded))) {
    lines.push(
      "warning: this data is superseded. The cluster has continued without this member, and may have later writes. The " +
        "restore founds a second cluster beside that one, so keep its clients away from the new one",
    );
  }
  if (hasOtherMembers !== false && !hasSurveyed) {
    const finding = hasOtherMembers ? "the cluster" : "the damage hides whether the cluster";
    lines.push(
      `warning: ${finding} of this data has other members. They may have later writes, which quorate heal would ` +
        "keep. The restore founds a new cluster, so stop all members of the old one",
    );
  }
  if (await hasMark(disk, place, MARKS.healing)) {
    lines.push(
      `warning: a healing of ${place.dataDir} was interrupted. Its newest directory damaged-N may have more data`,
    );
  }
  return lines;
}

/**
 * Sets the password of root. Returns true if the new cluster is open, and the damage hides whether the old one was. Throws
 * RestoreError if the old one was probably not.
 */
async function protect(backend: Backend, outcome: Outcome, rootHash: string | undefined): Promise<boolean> {
  const auth = await authOf(backend);
  if (rootHash !== undefined) setRootPassword(auth, rootHash);
  if (auth.isEnabled) return false;
  const lost = lostAuth(outcome, auth.user(ROOT) !== undefined);
  if (lost !== "likely") return lost === "unknown";
  throw new RestoreError(
    `the damaged data may have had authentication enabled, so the new cluster needs a password for root. Run ${PASSWORD_ADVICE}. ` +
      "If the cluster had no authentication, turn it off after the start with: etcdctl --user root auth disable",
  );
}
