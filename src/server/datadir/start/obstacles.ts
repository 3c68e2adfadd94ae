/**
 * What can keep a member from opening its data. This file finds the obstacles that show before the data is opened, and bootstrap.ts
 * finds the others. Neither decides what follows: the member heals or exits (src/server/lifecycle/decisions/from-disk.ts).
 */
import type { Disk } from "../../../../storage/disk/disk.ts";
import type { Config } from "../../config/config.ts";
import { ConfigError } from "../../config/flag-values.ts";
import { findEtcdData, mayBeDamagedPlaceholder } from "../etcd/etcd-data.ts";
import { etcdDataRefusal } from "../etcd/etcd-refusal.ts";
import { hasPlaceholder } from "../etcd/placeholder.ts";
import { HEAL_ADVICE, LostDataError, MismatchError } from "../files/damaged-data.ts";
import { hasMark, MARKS } from "../files/markers.ts";
import { type DataDirs, hasLog, hasStore, memberDirOf, stateFiles } from "../files/state-files.ts";

export type Obstacle =
  /** The store or the log has failed a check. */
  | { readonly kind: "damage"; readonly error: Error }
  /** A crash has interrupted the replacement of store and log. */
  | { readonly kind: "halfHealed" }
  /** Store and log are gone, but `member/snap/db` shows that the directory has had data. */
  | { readonly kind: "onlyPlaceholder" }
  | { readonly kind: "lostLog"; readonly appliedIndex: number }
  /** The store is gone. It was a copy from another member, so replaying the log may not give the same state. */
  | { readonly kind: "lostCopiedStore" }
  /** There is a staged store, but no log that says whether it counts. A start would remove that store. */
  | { readonly kind: "stagedWithoutLog"; readonly mayBeRestore: boolean }
  /** A crash has torn the entries of a forced cluster, which begin at this index. */
  | { readonly kind: "tornForce"; readonly index: number }
  /** The data is that of an etcd, or only looks so because the placeholder is damaged. */
  | { readonly kind: "etcdData"; readonly reason: string; readonly mayBeOwn?: boolean }
  /** Store and log have different timelines; this member cannot run the version of the cluster. */
  | { readonly kind: "foreignLog" | "otherVersion"; readonly reason: string };

/** Only reads, and takes no lock. */
export async function findObstacle(disk: Disk, config: Config): Promise<Obstacle | undefined> {
  if (await hasMark(disk, config, MARKS.healing)) return { kind: "halfHealed" };
  const reason = await etcdDataRefusal(disk, config);
  if (reason !== undefined) {
    const found = await findEtcdData(disk, config);
    return { kind: "etcdData", reason, mayBeOwn: found !== undefined && mayBeDamagedPlaceholder(found) };
  }
  if (await hasLog(disk, config)) return undefined;
  if (await hasStore(disk, config)) return undefined;
  return (await hasPlaceholder(disk, memberDirOf(config))) ? { kind: "onlyPlaceholder" } : undefined;
}

/** Returns the error that tells the operator what to do. */
export function errorOf(dirs: DataDirs, obstacle: Obstacle): Error {
  const { dataDir, walDir } = dirs;
  const memberDir = memberDirOf(dirs);
  switch (obstacle.kind) {
    case "damage":
      return obstacle.error;
    case "halfHealed":
      return new LostDataError(`the healing of ${dataDir} was interrupted: ${HEAL_ADVICE}; nothing was changed`);
    case "onlyPlaceholder":
      return new LostDataError(
        `there is no log in ${walDir} and no state store, and the placeholder ${memberDir}/snap/db contains no data: ` +
          `restore a backup, ${HEAL_ADVICE}, or remove ${memberDir} to start as a new member; nothing was changed`,
      );
    case "lostLog":
      return new LostDataError(
        `${memberDir} holds a state store at entry ${obstacle.appliedIndex}, but there is no log in ` +
          `${walDir}: give this member its log back (--wal-dir), or ${HEAL_ADVICE}; nothing was changed`,
      );
    case "lostCopiedStore":
      return new LostDataError(
        `the state store ${stateFiles(memberDir).state} is missing. It was copied from another member, so the log cannot replace it: ` +
          `${HEAL_ADVICE}, or restore a backup; nothing was changed`,
      );
    case "stagedWithoutLog": {
      const [content, otherwise] = obstacle.mayBeRestore
        ? [
            "the remains of an interrupted restore or repair",
            `restore the backup again into an empty directory, or ${HEAL_ADVICE}`,
          ]
        : ["the data of a member", `${HEAL_ADVICE} if its log is lost`];
      const message =
        `${dataDir} contains ${content}, and there is no log in ${walDir}: set the --wal-dir of this member, or ` +
        `${otherwise}; nothing was changed`;
      return obstacle.mayBeRestore ? new ConfigError(message) : new MismatchError(message);
    }
    case "tornForce":
      return new ConfigError(
        `the log in ${walDir} ends in an incomplete write of --force-new-cluster at entry ${obstacle.index}: start ` +
          "this member with --force-new-cluster again to complete it; nothing was changed",
      );
    case "foreignLog":
      return new MismatchError(`${obstacle.reason}; nothing was changed`);
    case "etcdData":
      return obstacle.mayBeOwn ? new MismatchError(obstacle.reason) : new ConfigError(obstacle.reason);
    case "otherVersion":
      return new ConfigError(obstacle.reason);
  }
}
