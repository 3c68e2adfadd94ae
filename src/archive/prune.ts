import type { Archive } from "./archive.ts";
import { type Base, basesOf, logsOf, sealPath, sealsOf } from "./objects.ts";

/** The start of the retention, by the wall clock and as the age of the history (`Seal.ageMs`). */
export interface Horizon {
  readonly time: number;
  readonly ageMs: number;
}

/**
 * Returns the base before which no moment within the retention needs anything. Undefined if there is nothing to remove. It must be
 * old by both clocks, so a wall clock that is ahead removes nothing.
 */
export async function oldestNeededBase(archive: Archive, history: string, horizon: Horizon): Promise<Base | undefined> {
  const bases = await basesOf(archive, history);
  for (const base of bases.filter(({ time }) => time <= horizon.time).reverse()) {
    for await (const { path, index, seal } of sealsOf(archive, history, base.index - 1)) {
      if (index > base.index) break;
      if (path !== base.path || seal.ageMs > horizon.ageMs) continue;
      const { value: first } = await sealsOf(archive, history).next();
      return base === bases[0] && first?.path === path ? undefined : base;
    }
  }
  return undefined;
}

/** Removes what precedes the base at `keptPath`, and returns the number of objects. The caller must have verified that base. */
export async function prune(archive: Archive, history: string, keptPath: string): Promise<number> {
  const bases = await basesOf(archive, history);
  const kept = bases.find(({ path }) => path === keptPath);
  if (kept === undefined) return 0;
  // Bases go first. Otherwise an interruption would leave one whose log is missing.
  // Two bases can have the same index, for example if the answer to an upload was lost.
  let count = bases.indexOf(kept);
  for (const { path } of bases.slice(0, count)) await archive.remove(path);
  for await (const { index, path } of logsOf(archive, history)) {
    if (index > kept.index) break;
    await archive.remove(path);
    count++;
  }
  for await (const sealed of sealsOf(archive, history)) {
    if (sealed.index > kept.index) break;
    if ("first" in sealed || sealed.path < kept.path) await archive.remove(sealPath(sealed));
  }
  return count;
}
