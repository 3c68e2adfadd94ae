import type { Backend } from "./backend.ts";
import type { KeyVersion } from "./mvcc/mvcc.ts";
import { missingRow } from "./mvcc/stored-pair.ts";
import { revisionKey } from "./schema.ts";

/**
 * Returns the same as `Mvcc.value` for each version, in their order. Values that are not in memory are read without
 * blocking the event loop. Only compactions delete rows. The caller's pin prevents that until this function is called,
 * and the backend returns the values at the time of the call.
 */
export async function mvccValues(backend: Backend, versions: readonly KeyVersion[]): Promise<readonly Uint8Array[]> {
  const keys = versions.map(({ mod: { main, sub } }) => revisionKey(main, sub));
  const rows = await backend.getMany("key", keys);
  return versions.map((version, i) => rows[i] ?? missingRow(version));
}

export function wouldWait({ slowReads }: Backend, version: KeyVersion): boolean {
  return slowReads?.wouldWait(revisionKey(version.mod.main, version.mod.sub)) ?? false;
}
