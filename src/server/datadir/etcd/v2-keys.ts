/** Finds the keys of the v2 API. etcd has them only in its newest snapshot file and in the entries after it. */
import { ENTRY_NORMAL, type Entry } from "../../../../raft/types.ts";
import { decodeCommand } from "../../state/entry.ts";
import { keysOfV2Store, type V2Key } from "./v2-store.ts";

/** The keys, users and roles. The other paths have the members, and a setting that cannot be deleted. */
const CONTENT = /^\/(1|2\/users|2\/roles)\//;
const SHOWN_KEYS = 3;
const SHOWN_CHARACTERS = 200;

/**
 * Returns the paths of the keys that may exist after `entries`, which follow the v2 store `json`. It misses no key. It does not
 * evaluate conditions, so a write always counts, and a deletion counts only if it is committed and has no condition.
 */
export function v2KeysAfter(json: string | undefined, entries: readonly Entry[], commit: number): string[] {
  const found = new Set<string>();
  const deleted = new Set<string>();
  const emptied = new Set<string>();
  let expiredUntil = 0;
  const add = ({ path, expiresAt }: V2Key): void => {
    const isGone = expiresAt < expiredUntil || deleted.has(path) || isBelow(path, emptied);
    if (CONTENT.test(path) && !isGone) found.add(path);
  };
  // Backwards, so that all later deletions of a key are known at its write.
  for (const { type, data, index } of entries.toReversed()) {
    const command = type === ENTRY_NORMAL ? decodeCommand(data) : undefined;
    if (command?.kind !== "v2") continue;
    const { method, path, dir, expiration, time, prevExist, prevIndex, prevValue, recursive } = command.request;
    const compares = prevIndex !== 0n || prevValue !== "";
    const createsDirectory = dir && !prevExist && !compares;
    if (command.isWrite && !createsDirectory) {
      const expiresAt = expiration > 0n ? millisecondsOf(expiration) : Number.POSITIVE_INFINITY;
      // With POST, etcd chooses a name in the directory.
      add({ path: method === "POST" ? `${path}/` : path, expiresAt });
    }
    if (index > commit) continue;
    if (method === "SYNC") expiredUntil = Math.max(expiredUntil, millisecondsOf(time));
    if (method === "DELETE" && !compares) {
      deleted.add(path);
      if (recursive) emptied.add(path);
    }
  }
  for (const key of json ? keysOfV2Store(json) : []) add(key);
  return [...found].sort();
}

function millisecondsOf(nanoseconds: bigint): number {
  return Number(nanoseconds / 1_000_000n);
}

/** Ignores the directory of all keys, which etcd refuses to delete. */
function isBelow(path: string, directories: ReadonlySet<string>): boolean {
  for (let end = path.indexOf("/", "/1/".length); end > 0; end = path.indexOf("/", end + 1)) {
    if (directories.has(path.slice(0, end))) return true;
  }
  return false;
}

/** Names the first keys by the paths of their URLs. */
export function v2KeysText(paths: readonly string[]): string {
  const urls = paths.slice(0, SHOWN_KEYS).map((path) => {
    const url = path.replace(/^\/1/, "/v2/keys").replace(/^\/2/, "/v2/auth");
    return JSON.stringify(url.slice(0, SHOWN_CHARACTERS));
  });
  return urls.join(", ") + (paths.length > SHOWN_KEYS ? ` and ${paths.length - SHOWN_KEYS} more` : "");
}
