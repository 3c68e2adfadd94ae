/**
 * Puts restored data in the place of a member's data, so that its settings can stay.
 *
 * 1. The new data is made in `DATA-DIR/restore-N`, and a separate log in `WAL-DIR/restore-N-wal`. A crash leaves the member unchanged.
 * 2. `member` moves to `DATA-DIR/before-restore-N`. That records the intent, and the next restore finishes the other steps.
 * 3. A separate log moves to `WAL-DIR/before-restore-N`, and the new log takes its place.
 * 4. The new `member` moves to its place.
 */

import type { Disk } from "../../../../storage/disk/disk.ts";
import { REPAIRING_NAME } from "../../../../storage/wal/wal-segment.ts";
import type { Loss } from "../../../platform/loss.ts";
import { endOfTimeline } from "../../archive/lineage.ts";
import { type Overview, openTimelines } from "../../archive/overview.ts";
import type { Config } from "../../config/config.ts";
import { isLogApart } from "../../datadir/etcd/etcd-refusal.ts";
import { type DataDirs, hasStore, logFilesIn, memberDirOf, move } from "../../datadir/files/state-files.ts";
import { descentText, parseDescent } from "../../datadir/timeline/descent.ts";
import { readTimelineFile, TIMELINE_FILE, writeTimelineFile } from "../../datadir/timeline/timeline-file.ts";

const INTENT = /^before-(restore-\d+)$/;

export interface InPlace<T> {
  readonly made: T;
  /** Undefined if there was none. */
  readonly formerData: string | undefined;
}

/** `make` fills the empty directories of its configuration. If it rejects, the member's data stays as it is. */
export async function restoreInPlace<T>(
  config: Config,
  disk: Disk,
  make: (staged: Config) => Promise<T>,
): Promise<InPlace<T>> {
  const name = await unusedName(config, disk);
  const made = await make({ ...config, ...stagedDirs(config, name) });
  await disk.makeDirectory(memberDirOf(config));
  await move(disk, [memberDirOf(config), `${config.dataDir}/before-${name}/member`]);
  return { made, formerData: await swap(config, disk, name) };
}

/** Returns whether a crash had interrupted a restore after its intent. That restore is then done, unless `confirm` rejects. No member may run on the data. */
export async function finishRestore(dirs: DataDirs, disk: Disk, confirm?: () => Promise<unknown>): Promise<boolean> {
  // The member has got other data since.
  if (await hasStore(disk, dirs)) return false;
  const hasMember = async (folder: string) => (await disk.list(`${dirs.dataDir}/${folder}`)).includes("member");
  for (const entry of await disk.list(dirs.dataDir)) {
    const name = INTENT.exec(entry)?.[1];
    if (name === undefined || !(await hasMember(name)) || !(await hasMember(entry))) continue;
    await confirm?.();
    // A start since the crash may have created the folder again.
    if ((await disk.list(dirs.dataDir)).includes("member"))
      await move(disk, [memberDirOf(dirs), `${dirs.dataDir}/${entry}/member/started-since`]);
    await swap(dirs, disk, name);
    return true;
  }
  return false;
}

export function alone(config: Config): Config {
  const initialCluster = [{ name: config.name, urls: config.advertisePeerUrls }];
  return { ...config, initialCluster, join: undefined, discovery: undefined };
}

/** The operator has chosen the staged data, so its timeline replaces all that the member's archive has now. */
export async function chooseInArchive(disk: Disk, staged: DataDirs, { tips, records }: Overview): Promise<void> {
  const open = openTimelines(tips, records).map(endOfTimeline);
  if (open[0] === undefined) return;
  const known = parseDescent((await readTimelineFile(disk, memberDirOf(staged))).descent);
  const others = known?.replaces.filter(({ history }) => !open.some((each) => each.history === history)) ?? [];
  // A snapshot file does not say from which entry it comes.
  const parent = known?.parent ?? { history: open[0].history, index: 0 };
  await writeTimelineFile(disk, memberDirOf(staged), {
    descent: descentText({ parent, replaces: [...open, ...others] }),
  });
}

export const replacementLoss = ({ dataDir }: DataDirs): Loss => ({
  text: `the data in ${dataDir} is replaced by that of a new cluster. It moves to the folder before-restore-N there`,
  flag: "--discard-own-data",
});

function stagedDirs(dirs: DataDirs, name: string): DataDirs {
  const dataDir = `${dirs.dataDir}/${name}`;
  return { dataDir, walDir: isLogApart(dirs) ? `${dirs.walDir}/${name}-wal` : `${dataDir}/member/wal` };
}

async function unusedName({ dataDir, walDir }: DataDirs, disk: Disk): Promise<string> {
  const used = new Set([...(await disk.list(dataDir)), ...(await disk.list(walDir))]);
  for (let number = 1; ; number++) {
    const name = `restore-${number}`;
    if (![name, `before-${name}`, `${name}-wal`].some((each) => used.has(each))) return name;
  }
}

/** Steps 3 and 4. Each move can be repeated after a crash. Returns the folder with the former data. */
async function swap(dirs: DataDirs, disk: Disk, name: string): Promise<string | undefined> {
  const staged = stagedDirs(dirs, name);
  const [aside, logAside] = [`${dirs.dataDir}/before-${name}`, `${dirs.walDir}/before-${name}`];
  if (isLogApart(dirs)) {
    if (!(await disk.list(dirs.walDir)).includes(`before-${name}`)) {
      await moveLog(disk, dirs.walDir, `${logAside}.part`);
      await move(disk, [`${logAside}.part`, logAside]);
    }
    await moveLog(disk, staged.walDir, dirs.walDir);
  }
  await move(disk, [memberDirOf(staged), memberDirOf(dirs)]);
  for (const directory of [staged.walDir, staged.dataDir]) await disk.removeTree(directory);
  if ((await disk.list(`${aside}/member`)).length + (await disk.list(logAside)).length > 0) return aside;
  for (const directory of [aside, logAside]) await disk.removeTree(directory);
  return undefined;
}

/** A --wal-dir may be a mount point, so its files move one by one. */
async function moveLog(disk: Disk, from: string, to: string): Promise<void> {
  await disk.makeDirectory(to);
  const others = (await disk.list(from)).filter((file) => file === TIMELINE_FILE || file === REPAIRING_NAME);
  for (const file of [...(await logFilesIn(disk, from)), ...others])
    await move(disk, [`${from}/${file}`, `${to}/${file}`]);
}
