/** Chooses and removes the objects that no point in time within the retention needs. */
import type { Archive } from "./archive.ts";
import { CLOCK_ERROR_MS } from "./catalog.ts";
import { CLOCK_TOLERANCE_MS } from "./marks.ts";
import { type Base, basesOf, logsOf, sealPath, sealsOf } from "./objects.ts";

/** The start of the retention, by the wall clock and as the age of the timeline (`Seal.ageMs`). */
export interface Horizon {
  readonly time: number;
  readonly ageMs: number;
}

/**
 * Returns the base before which no point in time within the retention needs anything. Undefined if there is nothing to remove. It must be
 * old by both clocks, so a wall clock that is ahead removes nothing. The bases at the paths `useless` are passed over.
 */
export async function oldestNeededBase(
  archive: Archive,
  timeline: string,
  horizon: Horizon,
  useless: readonly string[] = [],
): Promise<Base | undefined> {
  const bases = await basesOf(archive, timeline);
  for (const base of bases.filter(({ path, time }) => time <= horizon.time && !useless.includes(path)).reverse()) {
    for await (const { path, index, seal } of sealsOf(archive, timeline, base.index - 1)) {
      if (index > base.index) break;
      if (path !== base.path || seal.ageMs > horizon.ageMs) continue;
      if (await isSetBack(archive, timeline, base, horizon)) break;
      const { value: first } = await sealsOf(archive, timeline).next();
      return base === bases[0] && first?.path === path ? undefined : base;
    }
  }
  return undefined;
}

/** Only the objects before such a base show that its clock was slow. Without them, a restore would trust the times after it. */
export async function isSetBack(archive: Archive, timeline: string, base: Base, horizon: Horizon): Promise<boolean> {
  for await (const { index, time } of sealsOf(archive, timeline)) {
    if (index > base.index) break;
    // A much later time is itself wrong, and must not stop the pruning.
    if (time > base.time + 2 * CLOCK_TOLERANCE_MS && time <= horizon.time + CLOCK_ERROR_MS) return true;
  }
  return false;
}

/** Removes what precedes the base at `keptPath`, and returns the number of objects. The caller must have verified that base. */
export async function prune(archive: Archive, timeline: string, keptPath: string): Promise<number> {
  const bases = await basesOf(archive, timeline);
  const kept = bases.find(({ path }) => path === keptPath);
  if (kept === undefined) return 0;
  // Bases go first. Otherwise an interruption would leave one whose log is missing.
  // Two bases can have the same index, for example if the answer to an upload was lost.
  let count = bases.indexOf(kept);
  for (const { path } of bases.slice(0, count)) await archive.remove(path);
  for await (const { index, path } of logsOf(archive, timeline)) {
    if (index > kept.index) break;
    await archive.remove(path);
    count++;
  }
  for await (const sealed of sealsOf(archive, timeline)) {
    if (sealed.index > kept.index) break;
    if ("first" in sealed || sealed.path < kept.path) await archive.remove(sealPath(sealed));
  }
  return count;
}
