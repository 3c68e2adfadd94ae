import { createHash } from "node:crypto";
import { open, readdir, stat } from "node:fs/promises";
import { basename, join } from "node:path";
import { codeOf } from "../../../storage/is-error.ts";
import { hexId } from "../../api/ids.ts";
import { originOfBackup } from "../cli/backup/backup-name.ts";
import { messageOf } from "../cli/failure.ts";
import { HOUR_MS } from "./wording.ts";

export interface Backups {
  readonly isDirectory: boolean;
  readonly newest?: { readonly path: string; readonly at: number; readonly isUnchecked?: boolean };
  /** The newest damaged backup, if it is newer than `newest`. */
  readonly damaged?: string | undefined;
  /** Why the place cannot be read. */
  readonly error?: string;
}

type Verdict = "intact" | "damaged" | "unchecked" | "no backup";

/** Results of the last call, so that a large file is read only once an hour while it does not change. */
export type Verdicts = Map<string, Verdict>;

/** The content of such a file cannot be checked quickly, so its name counts. */
const PACKED = /\.(gz|tgz|zst|xz|bz2|lz4|zip|tar|gpg|age|enc)$/i;
const BOLT_MAGIC = { at: 16, value: 0xed0cdaed };
/** A snapshot consists of whole sectors and a hash. */
const SECTOR_BYTES = 512;
const HASH_BYTES = 32;
const READ_BYTES = 1 << 20;

/** Finds the newest intact snapshot at a path. Logs, interrupted backups and files named for another cluster do not count. */
export async function backupsAt(place: string, clusterId?: bigint, verdicts: Verdicts = new Map()): Promise<Backups> {
  const counts = (path: string): boolean => {
    const named = originOfBackup(basename(path))?.clusterId;
    return !path.endsWith(".part") && (named === undefined || clusterId === undefined || named === hexId(clusterId));
  };
  let isDirectory = false;
  try {
    isDirectory = (await stat(place)).isDirectory();
    const files: { path: string; at: number; size: number; changedAt: number }[] = [];
    for (const path of isDirectory ? (await readdir(place)).map((name) => join(place, name)) : [place]) {
      // A script may delete old backups meanwhile.
      const found = await stat(path).catch(() => undefined);
      if (found?.isFile() && counts(path))
        files.push({ path, at: found.mtimeMs, size: found.size, changedAt: found.ctimeMs });
    }
    const known = new Map(verdicts);
    verdicts.clear();
    let damaged: string | undefined;
    for (const { path, at, size, changedAt } of files.sort((a, b) => b.at - a.at)) {
      const key = [path, size, changedAt, Math.floor(Date.now() / HOUR_MS)].join();
      const verdict = known.get(key) ?? (await judge(path, size).catch(verdictOfError));
      verdicts.set(key, verdict);
      if (verdict === "damaged") damaged ??= path;
      else if (verdict !== "no backup")
        return { isDirectory, damaged, newest: { path, at, isUnchecked: verdict === "unchecked" } };
    }
    return { isDirectory, damaged };
  } catch (error) {
    return { isDirectory, error: messageOf(error) };
  }
}

async function judge(path: string, size: number): Promise<Verdict> {
  if (PACKED.test(path)) return size >= 128 ? "unchecked" : "no backup";
  const malformed = originOfBackup(basename(path)) === undefined ? "no backup" : "damaged";
  if (size < SECTOR_BYTES || size % SECTOR_BYTES !== HASH_BYTES) return malformed;
  const file = await open(path);
  try {
    const read = async (at: number, length: number) => (await file.read(Buffer.alloc(length), 0, length, at)).buffer;
    if ((await read(BOLT_MAGIC.at, 4)).readUInt32LE() !== BOLT_MAGIC.value) return malformed;
    const hash = createHash("sha256");
    const end = size - HASH_BYTES;
    for (let at = 0; at < end; at += READ_BYTES) hash.update(await read(at, Math.min(READ_BYTES, end - at)));
    return hash.digest().equals(await read(end, HASH_BYTES)) ? "intact" : "damaged";
  } finally {
    await file.close();
  }
}

function verdictOfError(error: unknown): Verdict {
  // Only its owner may read a backup. For other users, the size must be enough.
  if (codeOf(error) === "EACCES") return "unchecked";
  if (codeOf(error) === "ENOENT") return "no backup";
  if (codeOf(error) === "EIO") return "damaged";
  throw error;
}
