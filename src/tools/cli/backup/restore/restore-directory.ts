/** The command line of `quorate restore DATA-DIR`. */

import { resolve } from "node:path";
import type { Disk } from "../../../../../storage/disk/disk.ts";
import { ignoring } from "../../../../../storage/is-error.ts";
import type { Config } from "../../../../server/config/config.ts";
import { rootPasswordOf } from "../../../../server/config/root-password.ts";
import { isLogApart } from "../../../../server/datadir/etcd/etcd-refusal.ts";
import { hasMark, MARKS, setMark } from "../../../../server/datadir/files/markers.ts";
import { hashPassword } from "../../../../server/member/auth/bcrypt.ts";
import type { Made } from "../../../../server/recovery/restore/new-member.ts";
import { restoreDirectory, type SourceDeps } from "../../../../server/recovery/restore/restore-directory.ts";
import { refuseRunningMember } from "../../data/stopped-member.ts";
import type { Flags } from "../../flags.ts";
import { refusePointInTime } from "../point-in-time.ts";
import { bumpOfDirectory } from "./bump-revision.ts";
import type { Arguments } from "./make.ts";
import { refuseServingCluster } from "./peer-calls.ts";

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
  const confirm = async (revision: number): Promise<void> => {
    await deps.confirm?.(revision);
    await setMark(deps.disk, config, MARKS.drill);
  };
  return { ...deps, confirm };
}

export async function restoreNamedDirectory(args: Arguments, deps: SourceDeps): Promise<Made> {
  const { source, config, target, flags, askOnce } = args;
  refusePointInTime(source, (name) => flags.text(name));
  const rootHash = rootHashOf(flags, config);
  const usualWalDir = resolve(source) === resolve(target.dataDir) ? target.walDir : `${source}/member/wal`;
  const place = { dataDir: source, walDir: flags.text("source-wal-dir") || usualWalDir };
  const refuseRunning = () => refuseRunningMember(place, deps.sourceDisk);
  const bump = (shown: () => number) => bumpOfDirectory(args, shown);
  await refuseRunning();
  // A restore in place has checked that already.
  if (!args.isDrill && config.dataDir === target.dataDir)
    await refuseServingCluster({ ...args.settings, ...place }, deps, args.settings.initialCluster.length > 1);
  const request = { place, bump, rootHash, refuseRunning, accept: askOnce, finalDataDir: target.dataDir };
  return await restoreDirectory(request, config, deps);
}

/** Reads --root-password-file. Throws ConfigError. */
export function rootHashOf(flags: Flags, { initialCluster, bcryptCost }: Config): string | undefined {
  const path = flags.given.get("root-password-file");
  if (path === undefined) return undefined;
  if (flags.bool("without-auth")) {
    throw new Error("--root-password-file enables authentication: leave out either that flag or --without-auth");
  }
  if (path === "") throw new Error("flag needs an argument: --root-password-file");
  // Each hash has a random salt, so the members would get different states.
  if (initialCluster.length > 1) {
    throw new Error("--root-password-file restores a cluster of one member: restore one, and then add the others");
  }
  const password = rootPasswordOf(path, {}, [])?.();
  return password === undefined ? undefined : hashPassword(password, bcryptCost);
}
