import { createReadStream, createWriteStream, existsSync } from "node:fs";
import { readdir, stat, unlink } from "node:fs/promises";
import { basename, dirname, join, parse } from "node:path";
import { pipeline } from "node:stream/promises";
import { createGzip } from "node:zlib";

export interface LogRotation {
  /** A new file is begun before the current one gets larger. */
  readonly maxBytes: number;
  /** Older backups are deleted. 0 keeps them. */
  readonly maxAgeMs: number;
  /** The number of backups that are kept. 0 keeps all. */
  readonly maxBackups: number;
  /** Whether the names of backups have the local time instead of UTC. */
  readonly isLocalTime: boolean;
  /** Whether backups are compressed with gzip. */
  readonly isCompressed: boolean;
}

interface Backup {
  readonly path: string;
  /** From the name, which is the same with and without compression. */
  readonly time: string;
}

const GZIP = ".gz";
const TIME = /^\d{4}-\d\d-\d\dT\d\d-\d\d-\d\d\.\d{3}$/;

/**
 * Returns the name that etcd gives to an old log file: etcd.log becomes etcd-2026-01-02T15-04-05.678.log. If a backup has that time
 * already, the name gets the next free millisecond, because the rename would replace that backup.
 */
export function backupName(path: string, at: Date, isLocalTime: boolean): string {
  const { dir, name, ext } = parse(path);
  for (let ms = at.getTime(); ; ms++) {
    const backup = join(dir, `${name}-${timeText(new Date(ms), isLocalTime)}${ext}`);
    if (!existsSync(backup) && !existsSync(backup + GZIP)) return backup;
  }
}

function timeText(at: Date, isLocalTime: boolean): string {
  const shifted = isLocalTime ? new Date(at.getTime() - at.getTimezoneOffset() * 60_000) : at;
  return shifted.toISOString().slice(0, -1).replaceAll(":", "-");
}

/** Deletes backups that are too old or too many, and compresses the others if that is asked for. */
export async function tidyBackups(path: string, rotation: LogRotation, now: Date): Promise<void> {
  const backups = await backupsOf(path);
  const times = [...new Set(backups.map(({ time }) => time))].sort().reverse();
  const kept = new Set(rotation.maxBackups > 0 ? times.slice(0, rotation.maxBackups) : times);
  const oldest =
    rotation.maxAgeMs > 0 ? timeText(new Date(now.getTime() - rotation.maxAgeMs), rotation.isLocalTime) : "";
  for (const backup of backups) {
    if (!kept.has(backup.time) || backup.time < oldest) await unlink(backup.path);
    else if (rotation.isCompressed && !backup.path.endsWith(GZIP)) await compress(backup.path);
  }
}

export async function backupsOf(path: string): Promise<Backup[]> {
  const { name, ext } = parse(path);
  const folder = dirname(path);
  const files = await readdir(folder);
  return files.flatMap((file) => {
    const plain = file.endsWith(GZIP) ? basename(file, GZIP) : file;
    if (!plain.startsWith(`${name}-`) || !plain.endsWith(ext)) return [];
    const time = plain.slice(name.length + 1, plain.length - ext.length);
    return TIME.test(time) ? [{ path: join(folder, file), time }] : [];
  });
}

/** If this is interrupted, the next tidying begins again, because the original is deleted last. */
async function compress(path: string): Promise<void> {
  const { mode } = await stat(path);
  await pipeline(createReadStream(path), createGzip(), createWriteStream(path + GZIP, { mode }));
  await unlink(path);
}
