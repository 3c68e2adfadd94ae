import { codeOf } from "../is-error.ts";

/** Node has no names for EBADMSG (74) and EUCLEAN (117), with which ext4 and XFS report damage. */
const UNREADABLE = /^(EIO|EBADMSG|EUCLEAN|Unknown system error -(74|117))$/;

/** Whether the error of a read means that the data is lost. ZFS and btrfs report each flipped bit in this way. */
export function isUnreadable(error: unknown): boolean {
  return UNREADABLE.test(codeOf(error) ?? "");
}
