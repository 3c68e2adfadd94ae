/**
 * The file `member/snap/db` of a member of Quorate. Start scripts conclude from it that the volume has data.
 *
 * It is a bbolt file without buckets, whose list of free pages is invalid, and it ends with an explanation. etcd and etcdutl fail
 * at that list. Earlier versions of Quorate do not read the list at their start, and ignore the file as an empty database.
 */
import { LEAF_PAGE, MIN_PAGE_BYTES, metaPage, writeHeader } from "../../../../storage/bbolt/format.ts";
import type { Disk } from "../../../../storage/disk/disk.ts";
import { closing, writeNewFile } from "../../../../storage/disk/files.ts";
import { ignoring } from "../../../../storage/is-error.ts";
import type { Logger } from "../../../platform/logging/log.ts";
import { move } from "../files/state-files.ts";

/** No database or snapshot has this size. It identifies the file, so a flipped bit in it does not prevent a start. */
export const PLACEHOLDER_BYTES = 4_401;
export const PLACEHOLDER_TEXT =
  "is the placeholder member/snap/db of Quorate, and contains no data: for a backup, use quorate snapshot save, or copy " +
  "the whole data directory of a stopped member";

/** A member can run without the file. */
const TOLERATED: ReadonlySet<unknown> = new Set(["ENOSPC", "EDQUOT", "EXDEV", "EACCES"]);

export async function hasPlaceholder(disk: Disk, memberDir: string): Promise<boolean> {
  const file = await ignoring(["ENOTDIR"], disk.open(`${memberDir}/snap/db`));
  return file !== undefined && (await closing(file, () => file.size())) === PLACEHOLDER_BYTES;
}

/** The caller holds the lock, and knows that `snap/db` has no data of an etcd. With `log`, a full disk is only a warning. */
export async function ensurePlaceholder(disk: Disk, memberDir: string, log?: Logger): Promise<void> {
  if (await hasPlaceholder(disk, memberDir)) return;
  const [snap, part] = [`${memberDir}/snap`, `${memberDir}/snap.part`];
  try {
    await disk.removeTree(part);
    // etcd would make a new database of an empty file, so the file gets its name when it is complete.
    await writeNewFile(disk, part, [content()]);
    // After an adoption, `snap` is a file.
    if ((await ignoring(["ENOTDIR"], disk.list(snap))) === undefined) await disk.remove(snap);
    await move(disk, [part, `${snap}/db`]);
  } catch (error) {
    if (log === undefined || !TOLERATED.has((error as NodeJS.ErrnoException).code)) throw error;
    log.warn({ error: String(error) }, "could not create member/snap/db; start scripts may consider this volume empty");
  }
}

function content(): Buffer {
  const meta = { pageBytes: MIN_PAGE_BYTES, freelist: 2, root: 3, highWater: 4 };
  const bytes = Buffer.alloc(PLACEHOLDER_BYTES);
  for (const id of [0, 1] as const) metaPage(id, { ...meta, transaction: id }).copy(bytes, id * meta.pageBytes);
  for (const id of [meta.freelist, meta.root]) {
    writeHeader(bytes, id * meta.pageBytes, { id, flags: LEAF_PAGE, count: 0, overflow: 0 });
  }
  bytes.write(`\nThis ${PLACEHOLDER_TEXT}.\n`, meta.highWater * meta.pageBytes);
  return bytes;
}
