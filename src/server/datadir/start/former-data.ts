/**
 * Finds the files which show that an empty member has run before. Such a member may join, heal or restore an archive. It must not
 * bootstrap a cluster, which would have no keys and no authentication.
 *
 * A deleted or renamed `member` leaves no such file, so that resets a member as with etcd. An audit log does not count either,
 * because it has no data, and operators must keep it.
 */
import type { Disk } from "../../../../storage/disk/disk.ts";
import { ignoring } from "../../../../storage/is-error.ts";
import { type DataDirs, logFilesIn, memberDirOf } from "../files/state-files.ts";
import { readTimelineFile, TIMELINE_FILE } from "../timeline/timeline-file.ts";

/** The data directory of the Helm chart, and the one to which the manual of 0.6.0 has switched in a restore. */
const CHART_DIRECTORIES = ["/data/quorate", "/data/restored"];
/** Other entries may be files, or directories of other users such as `lost+found`. */
const NOT_OURS = ["ENOTDIR", "EACCES", "EPERM", "ELOOP"];

/** Only reads. Returns why a member without store and log must not bootstrap a cluster, and what to do. */
export async function formerDataRefusal(
  disk: Disk,
  dirs: DataDirs & { readonly forceNewCluster?: boolean },
): Promise<string | undefined> {
  if (dirs.forceNewCluster) {
    return (
      `--force-new-cluster needs the data of a member, but there is no log of one in ${dirs.walDir}: start with the ` +
      "--data-dir (and --wal-dir) of a remaining member; quorate inspect DATA-DIR... shows which has the most recent data. For " +
      "an empty cluster, remove the flag"
    );
  }
  const paths = await findFormerData(disk, dirs);
  if (paths.length === 0) return undefined;
  return (
    `a new cluster would lack existing data: ${dirs.dataDir} has no data of a member, but ${paths.join(", ")} ` +
    `${paths.length === 1 ? "shows" : "show"} that one has run here. Set --data-dir and --wal-dir to the data that you want, or use ` +
    "`quorate restore`. For an empty cluster, move what this message names to another place. Then start this member again"
  );
}

async function findFormerData(disk: Disk, dirs: DataDirs): Promise<string[]> {
  const { dataDir, walDir } = dirs;
  const below = async (directory: string) =>
    ((await ignoring(NOT_OURS, disk.list(directory))) ?? []).map((name) => `${directory}/${name}`);
  const own = dataDir.replace(/\/+$/, "");
  const beside = CHART_DIRECTORIES.includes(own) ? CHART_DIRECTORIES.filter((path) => path !== own) : [];
  const found: string[] = [];
  // These include `damaged-N`, `removed-N` and `before-restore-N`.
  for (const path of [...beside, ...(await below(dataDir))]) {
    if (await ignoring(NOT_OURS, isDataDirectory(disk, path))) found.push(path);
  }
  // A log on its own disk is set aside there.
  for (const path of await below(walDir)) {
    const isAside = /\/(damaged|removed|before-restore)-\d+$/.test(path);
    if (isAside && (await ignoring(NOT_OURS, logFilesIn(disk, path)))?.length) found.push(path);
  }
  for (const directory of [memberDirOf(dirs), walDir]) {
    if ((await readTimelineFile(disk, directory)).history !== undefined) found.push(`${directory}/${TIMELINE_FILE}`);
  }
  return [...new Set(found)];
}

/** An interrupted first start leaves a `member` with only a lock. */
async function isDataDirectory(disk: Disk, path: string): Promise<boolean> {
  return (await disk.list(`${path}/member`)).some((name) => ["state", "wal", "snap"].includes(name));
}
