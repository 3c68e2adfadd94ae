import { isUnreadable } from "../disk/unreadable.ts";
import { codeOf, isError } from "../is-error.ts";

/** The state store cannot be opened, read or written. The message says what to do. */
export class BackendError extends Error {
  override readonly name = "BackendError";
}

/** A file of a store is not as it was written. The message names the file and the place. */
export class DamageError extends Error {
  override readonly name = "DamageError";
}

function damagedError(path: string, cause: Error): BackendError {
  return new BackendError(
    `the state store ${path} is damaged (${cause.message}): it was not changed. Repair it from the other members: quorate ` +
      "heal, with the flags of this member. " +
      "Without other members, restore a backup, or save what is readable with quorate restore DATA-DIR",
    { cause },
  );
}

export function isStoreDamage(error: unknown): boolean {
  return error instanceof BackendError && isDamage(rootCause(error));
}

function isDamage(cause: Error): boolean {
  const isLostRead = isUnreadable(cause) && Reflect.get(cause, "syscall") === "read";
  return cause instanceof DamageError || isLostRead || codeOf(cause) === "LEVEL_CORRUPTION";
}

/** Also true if the quota of the file system is used up. */
export function isDiskFull(error: unknown): boolean {
  const cause = rootCause(error);
  // LevelDB only passes on the text of the system's error.
  if (codeOf(cause) === "LEVEL_IO_ERROR") return /(no space left on device|quota exceeded)$/i.test(cause.message);
  return ["ENOSPC", "EDQUOT"].includes(codeOf(cause) ?? "");
}

export function noRoomError(path: string): BackendError {
  const cause = Object.assign(new Error("no room for a copy of a segment"), { code: "ENOSPC" });
  return operationError(cause, path);
}

/** Whether the temporary copy of a store of format 4 could not be written. The store itself may be intact. */
export function isCopyFailure(error: unknown): boolean {
  return isDiskFull(error) || Reflect.get(rootCause(error), "syscall") === "mkdtemp";
}

export function openError(error: unknown, path: string): BackendError {
  if (error instanceof BackendError) return error;
  const cause = rootCause(error);
  if (isDamage(cause)) return damagedError(path, cause);
  if (codeOf(cause) === "LEVEL_LOCKED") {
    return new BackendError(
      `the state store ${path} is in use by another process: stop that one, or give this one its own data directory`,
      { cause },
    );
  }
  return new BackendError(
    `the state store ${path} cannot be opened (${cause.message}): check that the directory exists, belongs to this ` +
      "user, and that its disk is writable and not full",
    { cause },
  );
}

export function operationError(error: unknown, path: string): BackendError {
  if (error instanceof BackendError) return error;
  const cause = rootCause(error);
  if (isDamage(cause)) return damagedError(path, cause);
  return new BackendError(`the state store ${path} failed (${cause.message}): ${adviceFor(cause)}`, { cause });
}

/** Node and LevelDB use the same words for EMFILE. For ENFILE, "in system" follows. */
function adviceFor(cause: Error): string {
  if (codeOf(cause) === "EDQUOT") return "free space on its disk, or raise the quota of the file system";
  const tooMany = /too many open files(?! in system)/i.test(cause.message);
  return tooMany ? "raise the limit of open files (ulimit -n)" : "check its disk";
}

function rootCause(error: unknown): Error {
  const here = isError(error) ? error : new Error(String(error));
  return isError(here.cause) ? rootCause(here.cause) : here;
}
