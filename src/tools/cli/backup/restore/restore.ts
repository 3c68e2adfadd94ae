import { basename, dirname, join, resolve } from "node:path";
import type { Backend, Bucket } from "../../../../../storage/backend.ts";
import { checkBolt } from "../../../../../storage/bbolt/check.ts";
import type { BoltFile } from "../../../../../storage/bbolt/page-file.ts";
import { openBolt } from "../../../../../storage/bbolt/reader.ts";
import { memberKey } from "../../../../../storage/schema.ts";
import { lookAtWal } from "../../../../../storage/wal/wal-look.ts";
import { timeText } from "../../../../server/archive/catalog.ts";
import { isArchiveUrl } from "../../../../server/config/archive.ts";
import { type Made, makeMember, RestoreError } from "../../../../server/recovery/restore/new-member.ts";
import { restoreArchive } from "../../../../server/recovery/restore/restore-archive.ts";
import type { SourceDeps } from "../../../../server/recovery/restore/restore-directory.ts";
import { openSnapshotFile } from "../../data/snapshot-file.ts";
import { withArchive } from "../archive-access.ts";
import { identityFlag } from "../archive-flags.ts";
import { pointInTimeOf, refusePointInTime } from "../point-in-time.ts";
import { bumpOfSnapshot, givenAmount } from "./bump-revision.ts";
import { type Arguments, makerCommand } from "./make.ts";
import { NO_SOURCE } from "./make-flags.ts";
import { restoreBefore } from "./restore-before.ts";
import { isDataDirectory, keepingDrill, restoreNamedDirectory } from "./restore-directory.ts";

export const restore = makerCommand(NO_SOURCE, async (args, deps) => {
  const { source, flags } = args;
  const isDirectory = !isArchiveUrl(source) && (await isDataDirectory(source, deps.sourceDisk));
  if (isDirectory && !flags.isGiven("before-entry"))
    return await restoreNamedDirectory(args, await keepingDrill(args, deps));
  for (const name of ["root-password-file", "without-auth"]) {
    if (flags.isGiven(name))
      throw new Error(`--${name} needs the data directory of a member as the source, and no --before-entry`);
  }
  if (flags.isGiven("before-entry"))
    return await restoreBefore(args, isDirectory ? await keepingDrill(args, deps) : deps);
  if (flags.isGiven("source-wal-dir"))
    throw new Error("--source-wal-dir needs the data directory of a member as the source");
  if (isArchiveUrl(source)) return await restoreUrl(args, deps);
  return await restoreFile(args, deps);
});

async function restoreUrl(args: Arguments, deps: SourceDeps) {
  const { source, config, flags } = args;
  const skipHashCheck = flags.bool("skip-hash-check");
  const flag = (name: string): string => flags.text(name);
  const { pointInTime, timeline } = pointInTimeOf(flag, Date.now());
  if (config.initialCluster.length > 1 && / ago\s*$/.test(flag("to-time"))) {
    const time = pointInTime.kind === "time" ? timeText(pointInTime.time) : "";
    throw new Error(`each member would get another point in time: give all of them --to-time ${time}`);
  }
  const request = {
    pointInTime,
    history: timeline,
    bumpRevision: givenAmount(args),
    knownRevision: args.knownRevision ?? 0,
  };
  return await withArchive(source, flag(identityFlag.name), deps.signal, (archive) =>
    restoreArchive(request, { ...deps, archive, config, skipHashCheck, wallClock: Date.now }),
  );
}

async function restoreFile(args: Arguments, deps: SourceDeps): Promise<Made> {
  const { source, config, flags } = args;
  const bump = bumpOfSnapshot(args, deps);
  const { sourceDisk, progress, signal } = deps;
  refusePointInTime(source, (name) => flags.text(name));
  const check = flags.bool("skip-hash-check") ? "ignored" : "required";
  const file = await openSnapshotFile(source, check, { disk: sourceDisk, progress, signal });
  try {
    return await makeMember(config, deps, bump, async (backend) => {
      await file.read((database) => fillFrom(database, backend, deps));
      const walDir = walDirBeside(source);
      if (walDir !== undefined) await warnIfRemoved(backend, walDir, deps);
    });
  } finally {
    await file.close();
  }
}

/** Returns the log that belongs to the file if it is still in the data directory of an etcd. */
function walDirBeside(source: string): string | undefined {
  const directory = dirname(resolve(source));
  return basename(source) === "db" && basename(directory) === "snap" ? join(directory, "../wal") : undefined;
}

/**
 * Warns if the state in `backend` is from a member that was removed from its cluster. Only the log says which member that
 * is, so a snapshot file alone does not show it.
 */
export async function warnIfRemoved(backend: Backend, walDir: string, deps: SourceDeps): Promise<void> {
  const log = await lookAtWal(deps.sourceDisk, walDir, Number.MAX_SAFE_INTEGER);
  const id = log?.content?.metadata.nodeID;
  if (id === undefined || backend.get("members_removed", memberKey(id)) === undefined) return;
  deps.progress.say(
    `warning: member ${memberKey(id)}, from which this data comes, was removed from its cluster. Changes after its removal ` +
      "are missing: if another member of that cluster is left, use its data instead",
  );
}

/** Checks the whole file, and then copies all buckets that a store has. */
export async function fillFrom(
  file: BoltFile,
  backend: Backend,
  { progress, signal }: Pick<SourceDeps, "progress" | "signal">,
): Promise<void> {
  const size = await file.size();
  progress.at("checking the pages", 0, size);
  const checked = await checkBolt(file, () => signal.throwIfAborted());
  const bolt = await openBolt(file);
  if (!bolt.buckets.includes("key" satisfies Bucket)) {
    throw new RestoreError("the file is a bbolt database, but not of an etcd: it has no bucket key");
  }
  const total = [...checked.rows.values()].reduce((sum, rows) => sum + rows, 0);
  let copied = 0;
  await backend.load(bolt, (rows) => {
    signal.throwIfAborted();
    copied += rows.length;
    progress.at("copying", (copied / total) * size, size);
  });
}
