import { basename, dirname, join, resolve } from "node:path";
import type { Backend, Bucket } from "../../../storage/backend.ts";
import { checkBolt } from "../../../storage/bbolt/check.ts";
import type { BoltFile } from "../../../storage/bbolt/page-file.ts";
import { openBolt } from "../../../storage/bbolt/reader.ts";
import { memberKey } from "../../../storage/schema.ts";
import { lookAtWal } from "../../../storage/wal/wal-look.ts";
import { timeText } from "../../server/archive/catalog.ts";
import { restoreArchive } from "../../server/archive/restore.ts";
import { isArchiveUrl } from "../../server/config/archive.ts";
import { type Made, makeMember, RestoreError } from "../../server/datadir/recovery/new-member.ts";
import { advisedBump } from "../../server/datadir/recovery/raised-revision.ts";
import { withArchive } from "./archive/access.ts";
import { momentOf, refuseMoment } from "./archive/moment.ts";
import { bumpOfSnapshot, givenAmount } from "./bump-revision.ts";
import { UsageError } from "./command-line.ts";
import { type Arguments, makerCommand, type SourceDeps } from "./make.ts";
import { RESTORE_OPTIONS } from "./make-options.ts";
import { restoreBefore } from "./restore-before.ts";
import { isDataDirectory, keepingDrill, restoreDirectory } from "./restore-directory.ts";
import { openSnapshotFile } from "./snapshot-file.ts";

export const restore = makerCommand({
  names: ["restore", "snapshot restore"],
  usage: "restore FILE|URL|DATA-DIR",
  about: [
    "  Creates the data directory of a member of a new cluster from a file of `etcdctl snapshot save`. For a cluster of",
    "  several members, restore the same file for each, with the same --initial-cluster and the flags of that member. Then",
    "  start all of them. Without --data-dir and --config-file, `snapshot restore` creates the directory NAME.etcd.",
    "  If clients of the old cluster still run, their watches need --bump-revision=auto. Of several members, only the",
    "  one with the lowest peer URL takes that value. It prints the flags for the others.",
    "",
    "  The URL of an archive (file:///DIRECTORY, s3://BUCKET/PREFIX) restores its newest state, or an earlier moment. The",
    "  revision is then raised above all archived ones and marked compacted, unless --bump-revision is given.",
    "",
    "  The data directory of a stopped member, even a damaged one, restores the newest state that can be read in it, with a",
    "  raised revision. The command says what is lost, and asks before it gives up current data. With --root-password-file,",
    "  it also sets a new password for root. The directory is not changed.",
    "",
    "  With --before-entry, the source is the data directory of a stopped member that dies while it applies that entry of",
    "  its log. The new cluster lacks that entry and all later ones, and its revision is raised in the same way. The",
    "  member's own data is not changed.",
  ],
  noSource: "snapshot restore requires exactly one argument",
  ownOptions: RESTORE_OPTIONS,
  async make(args, deps) {
    const { source, given } = args;
    const isDirectory = !isArchiveUrl(source) && (await isDataDirectory(source, deps.sourceDisk));
    if (isDirectory && !given.has("before-entry")) return await restoreDirectory(args, await keepingDrill(args, deps));
    for (const name of ["root-password-file", "without-auth"]) {
      if (given.has(name))
        throw new UsageError(`--${name} needs the data directory of a member as the source, and no --before-entry`);
    }
    if (given.has("before-entry"))
      return await restoreBefore(args, isDirectory ? await keepingDrill(args, deps) : deps);
    if (given.has("source-wal-dir"))
      throw new UsageError("--source-wal-dir needs the data directory of a member as the source");
    if (isArchiveUrl(source)) return await restoreUrl(args, deps);
    const made = await restoreFile(args, deps);
    // The other sources raise the revision by default. A drill has no earlier clients.
    if (!given.has("bump-revision") && !args.isDrill) deps.progress.say(reusedRevisionsNote(made.revision));
    return made;
  },
});

const reusedRevisionsNote = (revision: number): string =>
  `note: the new cluster continues after revision ${revision}. If clients have seen later revisions, their open watches can ` +
  "miss writes, and fencing tokens repeat. To prevent both, use --bump-revision=auto, or " +
  "restore all members with one and the same number, such as " +
  `--bump-revision=${advisedBump(revision, Date.now())} --mark-compacted`;

async function restoreUrl(args: Arguments, deps: SourceDeps) {
  const { source, config, skipHashCheck, given } = args;
  const flag = (name: string): string => given.get(name) ?? "";
  if (config.initialCluster.length > 1 && / ago\s*$/.test(flag("to-time"))) {
    const { moment } = momentOf(flag, Date.now());
    const time = moment.kind === "time" ? timeText(moment.time) : "";
    throw new UsageError(`each member would get another moment: give all of them --to-time ${time}`);
  }
  const { moment: pointInTime, history } = momentOf(flag, Date.now());
  const request = { pointInTime, history, bumpRevision: givenAmount(args) };
  return await withArchive(source, flag, deps.signal, (archive) =>
    restoreArchive(request, { ...deps, archive, config, skipHashCheck, wallClock: Date.now }),
  );
}

async function restoreFile(args: Arguments, deps: SourceDeps): Promise<Made> {
  const { source, config, skipHashCheck } = args;
  const bump = bumpOfSnapshot(args, deps);
  const { sourceDisk, progress, signal } = deps;
  refuseMoment(source, (name) => args.given.get(name) ?? "");
  const check = skipHashCheck ? "ignored" : "required";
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
