import { constants } from "node:os";
import { types } from "node:util";

/** `instanceof` is not enough: Jest replaces the class `Error`, but Node and native modules use the original one. */
export function isError(value: unknown): value is Error {
  return value instanceof Error || types.isNativeError(value);
}

export function messageOf(error: unknown): string {
  return isError(error) ? error.message : String(error);
}

/** Returns the code of an error of Node or LevelDB, such as ENOENT. */
export function codeOf(error: unknown): string | undefined {
  if (!isError(error)) return undefined;
  // Node has no name for this number.
  if ("errno" in error && error.errno === -constants.errno.EDQUOT) return "EDQUOT";
  return "code" in error && typeof error.code === "string" ? error.code : undefined;
}

/** Resolves with undefined if `result` rejects with one of these codes. */
export async function ignoring<T>(codes: readonly string[], result: Promise<T>): Promise<T | undefined> {
  try {
    return await result;
  } catch (error) {
    if (codes.includes(codeOf(error) ?? "")) return undefined;
    throw error;
  }
}
