import { codeOf } from "../is-error.ts";
import type { ReadableFile } from "./disk.ts";

/** Node has no names for EBADMSG (74) and EUCLEAN (117), with which ext4 and XFS report damage. */
const UNREADABLE = /^(EIO|EBADMSG|EUCLEAN|Unknown system error -(74|117))$/;

/** Whether the error of a read means that the data is lost. ZFS and btrfs report each flipped bit in this way. */
export function isUnreadable(error: unknown): boolean {
  return UNREADABLE.test(codeOf(error) ?? "");
}

/** Like `file.read`, but returns undefined if the data is lost. */
export async function readIfReadable(
  file: ReadableFile,
  into: Uint8Array,
  position: number,
): Promise<number | undefined> {
  try {
    return await file.read(into, position);
  } catch (error) {
    if (isUnreadable(error)) return undefined;
    throw error;
  }
}
