/** `quorate restore DATA-DIR`: a new cluster with all that can be read in the data directory of a stopped member. */

import type { Backend } from "../../../../storage/backend.ts";
import type { Disk } from "../../../../storage/disk/disk.ts";
import { closing } from "../../../../storage/disk/files.ts";
import { ignoring } from "../../../../storage/is-error.ts";
import { WalDamagedError } from "../../../../storage/wal/wal.ts";
import { abortable } from "../../../platform/abortable.ts";
import { rootPasswordOf } from "../../../server/config/root-password.ts";
import { findEtcdData, mayBeDamagedPlaceholder } from "../../../server/datadir/etcd/etcd-data.ts";
import { importAdvice, isLogApart } from "../../../server/datadir/etcd/etcd-refusal.ts";
import { hasMark, MARKS, setMark, supersededMark } from "../../../server/datadir/files/markers.ts";
import { type DataDirs, memberDirOf } from "../../../server/datadir/files/state-files.ts";
import { type Made, makeMember, RestoreError } from "../../../server/datadir/recovery/new-member.ts";
import { authOf, mendKeys, setRootPassword } from "../../../server/datadir/salvage/mend.ts";
import { surveyRemains } from "../../../server/datadir/salvage/remains.ts";
import { lostAuth, type Outcome, reportOf } from "../../../server/datadir/salvage/report.ts";
import { salvage } from "../../../server/datadir/salvage/salvage.ts";
import { readOwnTimeline } from "../../../server/datadir/timeline/own-timeline.ts";
import type { Timeline } from "../../../server/datadir/timeline/timeline-file.ts";
import { plainBcrypt } from "../../../server/member/auth/bcrypt.ts";
import { ROOT } from "../../../server/state/auth/auth-state.ts";
import { refuseRunningMember } from "../data/stopped-member.ts";
import { Input } from "../terminal/input.ts";
import { bumpOfDirectory } from "./bump-revision.ts";
import type { Arguments, SourceDeps } from "./make.ts";
import { refusePointInTime } from "./point-in-time.ts";
import { descentOf } from "./restore-before.ts";

const KEY_LIST = "damaged-keys.txt";
const PASSWORD_ADVICE =
  "the command again with --root-password-file=FILE, or with --root-password-file=/dev/stdin --yes to type the password, Enter and Ctrl-D";
const AUTH_ADVICE = `If the cluster had no authentication, add --without-auth. Otherwise it needs a password for root: run ${PASSWORD_ADVICE}`;

export async function isDataDirectory(path: string, disk: Disk): Promise<boolean> {
  return (await ignoring(["ENOTDIR"], disk.list(path)))?.includes("member") === true;
}

/** The copy of a drill is a drill too. Without the marker, it would use the archive and the peers of production. */
export async function keepingDrill({ source, config }: Arguments, deps: SourceDeps): Promise<SourceDeps> {
  if (!(await hasMark(deps.sourceDisk, { dataDir: source, walDir: "" }, MARKS.drill))) return deps;
  if (config.initialCluster.length > 1 || isLogApart(config)) {
    throw new Error(
      `${source} has the data of a drill, which is one member in one directory: leave out --wal-dir and the other members`,
    );
  }
  deps.progress.say(`note: ${source} has the data of a drill, so the new directory is a drill too`);
  return { ...deps, confirm: () => setMark(deps.disk, config, MARKS.drill) };
}

export async function restoreDirectory(args: Arguments, deps: SourceDeps): Promise<Made> {
  const { source, config, flags } = args;
  const { sourceDisk: disk, progress } = deps;
  const flag = (name: string): string => flags.text(name);
  refusePointInTime(source, flag);
  const isConfirmed = flags.bool("yes");
  const isWithoutAuth = flags.bool("without-auth");
  if (isWithoutAuth && flags.isGiven("root-password-file")) {
    throw new Error("--root-password-file enables authentication: leave out either that flag or --without-auth");
  }
  const password = passwordOf(args);
  const place = { dataDir: source, walDir: flag("source-wal-dir") || `${source}/member/wal` };
  await refuseRunningMember(place, disk);
  await refuseEtcd(place, disk);
  const { history } = await readOwnTimeline(disk, place);
  let knownRevision = history?.split?.raisedTo ?? 0;
  const bump = bumpOfDirectory(args, () => knownRevision);
  return await makeMember(config, deps, bump, async (backend) => {
    // A member that was started meanwhile has changed the files, which also looks like damage.
    const outcome = await copyState(place, backend, args, deps).finally(() => refuseRunningMember(place, disk));
    knownRevision = Math.max(knownRevision, outcome.remains.lastKnownRevision);
    const { lines, losesCurrentData } = reportOf(outcome);
    const betterSources = await betterSourcesOf(place, history, outcome, disk);
    for (const line of [...betterSources, ...lines]) progress.say(line);
    const isAuthUnknown = await protect(backend, outcome, password, config.bcryptCost);
    if (password !== undefined) progress.say("note: in the new cluster, root has the password of --root-password-file");
    if (isAuthUnknown && !isWithoutAuth) await confirmOpenCluster(isConfirmed, deps);
    else if ((losesCurrentData || betterSources.length > 0) && !isConfirmed) await confirm("Restore this state?", deps);
    return history && descentOf(history, outcome.appliedIndex);
  });
}

/** Throws ConfigError. */
function passwordOf({ flags, config }: Arguments): string | undefined {
  const path = flags.given.get("root-password-file");
  if (path === undefined) return undefined;
  if (path === "") throw new Error("flag needs an argument: --root-password-file");
  // Each hash has a random salt, so the members would get different states.
  if (config.initialCluster.length > 1) {
    throw new Error("--root-password-file restores a cluster of one member: restore one, and then add the others");
  }
  return rootPasswordOf(path, {}, [])?.();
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

async function copyState(place: DataDirs, backend: Backend, { config }: Arguments, deps: SourceDeps): Promise<Outcome> {
  const listPath = `${memberDirOf(config)}/${KEY_LIST}`;
  return await closing(await surveyRemains(place, deps), async (remains) => {
    const salvaged = await salvage(remains, backend, config, deps);
    return { ...salvaged, ...(await mendKeys(backend, remains, salvaged, listPath, deps)), remains, listPath };
  });
}

async function betterSourcesOf(
  place: DataDirs,
  timeline: Timeline | undefined,
  { hasOtherMembers }: Outcome,
  disk: Disk,
): Promise<string[]> {
  const lines: string[] = [];
  // If the timeline is unknown, the marker of any timeline counts.
  const superseded = supersededMark(timeline?.id ?? "");
  if ((await disk.list(memberDirOf(place))).some((name) => name.startsWith(superseded))) {
    lines.push(
      "warning: this data is superseded. Promoted replicas have continued without this member, and may have later writes. The " +
        "restore founds a second cluster beside theirs, so keep their clients away from it",
    );
  }
  if (hasOtherMembers !== false) {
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
async function protect(
  backend: Backend,
  outcome: Outcome,
  password: string | undefined,
  cost: number,
): Promise<boolean> {
  const auth = await authOf(backend);
  if (password !== undefined) setRootPassword(auth, plainBcrypt().hash(password, cost));
  if (auth.isEnabled) return false;
  const lost = lostAuth(outcome, auth.user(ROOT) !== undefined);
  if (lost !== "likely") return lost === "unknown";
  throw new RestoreError(
    `the damaged data may have had authentication enabled, so the new cluster needs a password for root. Run ${PASSWORD_ADVICE}. ` +
      "If the cluster had no authentication, turn it off after the start with: etcdctl --user root auth disable",
  );
}

/** --yes does not answer this question, because it is typed before the risk is known. */
async function confirmOpenCluster(hasYes: boolean, deps: SourceDeps): Promise<void> {
  deps.progress.say(
    "warning: the lost changes may have enabled authentication. Without it, every client can read and write all keys",
  );
  if (hasYes) throw new RestoreError(`nothing was restored. ${AUTH_ADVICE}`);
  await confirm("Restore this state WITHOUT authentication?", deps, `. ${AUTH_ADVICE}`);
}

async function confirm(question: string, { progress, signal }: SourceDeps, advice = ""): Promise<void> {
  progress.say(`${question} [y/N]`);
  const input = new Input(() => process.stdin, progress.say);
  const answer = await abortable(input.line(), signal).finally(() => process.stdin.destroy());
  if (/^y(es)?$/i.test(answer?.trim() ?? "")) return;
  throw new RestoreError(`nothing was restored${answer === undefined ? ": --yes skips the question" : ""}${advice}`);
}
