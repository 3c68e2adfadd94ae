/** `quorate restore DATA-DIR`: a new cluster with all that can be read in the data directory of a stopped member. */

import type { Backend } from "../../storage/backend.ts";
import type { Disk } from "../../storage/disk/disk.ts";
import { closing } from "../../storage/disk/files.ts";
import { ignoring } from "../../storage/is-error.ts";
import { WalDamagedError } from "../../storage/wal/wal.ts";
import { abortable } from "../client/abortable.ts";
import { rootPasswordOf } from "../config/root-password.ts";
import { findEtcdData } from "../datadir/etcd/etcd-data.ts";
import { importAdvice } from "../datadir/etcd/etcd-refusal.ts";
import { hasMark, MARKS } from "../datadir/files/markers.ts";
import { type DataDirs, memberDirOf } from "../datadir/files/state-files.ts";
import { readOwnHistory } from "../datadir/history/own-history.ts";
import { type Made, makeMember, RestoreError } from "../datadir/recovery/new-member.ts";
import { authOf, mendKeys, setRootPassword } from "../datadir/salvage/mend.ts";
import { surveyRemains } from "../datadir/salvage/remains.ts";
import { mayHaveLostAuth, type Outcome, reportOf } from "../datadir/salvage/report.ts";
import { salvage } from "../datadir/salvage/salvage.ts";
import { plainBcrypt } from "../member/auth/bcrypt.ts";
import { ROOT } from "../state/auth/auth-state.ts";
import { refuseMoment } from "./archive/moment.ts";
import { UsageError } from "./command-line.ts";
import { Input } from "./etcdctl/input.ts";
import { type Arguments, checkedBool, type SourceDeps } from "./make.ts";
import { bumpOf, descentOf } from "./restore-before.ts";
import { refuseRunningMember } from "./stopped-member.ts";

const KEY_LIST = "damaged-keys.txt";

export async function isDataDirectory(path: string, disk: Disk): Promise<boolean> {
  return (await ignoring(["ENOTDIR"], disk.list(path)))?.includes("member") === true;
}

export async function restoreDirectory(args: Arguments, deps: SourceDeps): Promise<Made> {
  const { source, config, given } = args;
  const { sourceDisk: disk, progress } = deps;
  const flag = (name: string): string => given.get(name) ?? "";
  refuseMoment(source, flag);
  const isConfirmed = checkedBool("yes", given.get("yes") ?? "false");
  const password = passwordOf(args);
  const place = { dataDir: source, walDir: flag("source-wal-dir") || `${source}/member/wal` };
  await refuseRunningMember(place, disk);
  await refuseEtcd(place, disk);
  const { history, conflict } = await readOwnHistory(disk, place);
  if (conflict !== undefined) {
    throw new RestoreError(
      `the log in ${place.walDir} has another history than the data in ${source}: set --source-wal-dir to the log of this ` +
        "member, or to an empty directory to restore only the state store",
    );
  }
  return await makeMember(config, deps, bumpOf(args), async (backend) => {
    // A member that was started meanwhile has changed the files, which also looks like damage.
    const outcome = await copyState(place, backend, args, deps).finally(() => refuseRunningMember(place, disk));
    const { lines, losesCurrentData } = reportOf(outcome);
    const betterSources = await betterSourcesOf(place, outcome, disk);
    for (const line of [...betterSources, ...lines]) progress.say(line);
    await protect(backend, outcome, password, config.bcryptCost);
    if ((losesCurrentData || betterSources.length > 0) && !isConfirmed) await confirm(deps);
    return history && descentOf(history, outcome.appliedIndex);
  });
}

/** Throws UsageError and ConfigError. */
function passwordOf({ given, config }: Arguments): string | undefined {
  const path = given.get("root-password-file");
  if (path === undefined) return undefined;
  if (path === "") throw new UsageError("flag needs an argument: --root-password-file");
  // Each hash has a random salt, so the members would get different states.
  if (config.initialCluster.length > 1) {
    throw new UsageError("--root-password-file restores a cluster of one member: restore one, and then add the others");
  }
  return rootPasswordOf(path, {}, [])?.();
}

/** A member whose placeholder `snap/db` is damaged looks like an etcd with a damaged database. */
async function refuseEtcd(place: DataDirs, disk: Disk): Promise<void> {
  const found = await findEtcdData(disk, place).catch((error: unknown) => {
    if (error instanceof WalDamagedError) return undefined;
    throw error;
  });
  if (found?.database === undefined) return;
  const isOfEtcd = found.database.content !== undefined || !(found.hasState || found.log === "quorate");
  if (isOfEtcd) throw new RestoreError(importAdvice(found, place));
}

async function copyState(place: DataDirs, backend: Backend, { config }: Arguments, deps: SourceDeps): Promise<Outcome> {
  const listPath = `${memberDirOf(config)}/${KEY_LIST}`;
  return await closing(await surveyRemains(place, deps), async (remains) => {
    const salvaged = await salvage(remains, backend, config, deps);
    return { ...salvaged, ...(await mendKeys(backend, remains, salvaged, listPath, deps)), remains, listPath };
  });
}

async function betterSourcesOf(place: DataDirs, { hasOtherMembers }: Outcome, disk: Disk): Promise<string[]> {
  const lines: string[] = [];
  if (hasOtherMembers) {
    lines.push(
      "warning: the cluster of this data has other members. They may have later writes, which quorate heal would " +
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

/** Sets the password of root. Throws RestoreError if the new cluster might be open although the old one was not. */
async function protect(backend: Backend, outcome: Outcome, password: string | undefined, cost: number): Promise<void> {
  const auth = await authOf(backend);
  if (password !== undefined) return setRootPassword(auth, plainBcrypt().hash(password, cost));
  if (auth.isEnabled || !mayHaveLostAuth(outcome, auth.user(ROOT) !== undefined)) return;
  throw new RestoreError(
    "the damaged data may have had authentication enabled, so the new cluster needs a password for root. Run the command again with " +
      "--root-password-file=FILE, or with --root-password-file=/dev/stdin --yes to type the password, Enter and Ctrl-D. If the " +
      "cluster had no authentication, turn it off after the start with: etcdctl --user root auth disable",
  );
}

async function confirm({ progress, signal }: SourceDeps): Promise<void> {
  progress.say("Restore this state? [y/N]");
  const input = new Input(() => process.stdin, progress.say);
  const answer = await abortable(input.line(), signal).finally(() => process.stdin.destroy());
  if (/^y(es)?$/i.test(answer?.trim() ?? "")) return;
  throw new RestoreError(`nothing was restored${answer === undefined ? ": --yes skips the question" : ""}`);
}
