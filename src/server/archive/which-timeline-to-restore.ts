/** Chooses the timeline from which a point in time is restored. lineage.ts says which timeline has replaced which. */
import {
  type Catalog,
  choicesText,
  compare,
  NoPointInTimeError,
  type PointInTime,
  pointInTimeText,
  pointText,
} from "./catalog.ts";
import { isLost } from "./lineage.ts";
import type { Point } from "./objects.ts";

/**
 * Returns the timeline with this name. Without one, a single timeline must have replaced all others, and the point in time is looked for in
 * that one and those before it. So a second cluster cannot hide the data. Throws NoPointInTimeError.
 */
export function chooseTimeline(
  url: string,
  catalogs: readonly Catalog[],
  pointInTime: PointInTime,
  name?: string,
): Catalog {
  if (catalogs.length === 0) throw new NoPointInTimeError(`${url} has no timeline: check the URL`);
  const named = (wanted: string | undefined) => catalogs.find(({ history }) => history === wanted);
  if (name !== undefined) {
    const found = named(name);
    if (found !== undefined) return found;
    throw new NoPointInTimeError(
      `${url} has no timeline ${name}: choose one of ${choicesText(catalogs)} with --timeline`,
    );
  }
  const open = catalogs.filter(({ lineage }) => lineage.replacedBy === undefined);
  const lost = open.find(isLost);
  if (lost !== undefined) {
    const others = catalogs.filter((catalog) => !isLost(catalog));
    const advice =
      others.length === 0
        ? "or use another URL"
        : `or choose one of ${choicesText(others)} with --timeline or \`quorate archive choose\``;
    throw new NoPointInTimeError(
      `${url} has lost the objects of timeline ${lost.history}, which may be the newest: put them back, ${advice}`,
    );
  }
  if (open.length !== 1) {
    throw new NoPointInTimeError(
      `${url} has histories that do not continue each other: choose one of ${choicesText(open.length > 0 ? open : catalogs)} ` +
        `with --timeline, or for good with \`quorate archive choose ${url} --timeline ID\``,
    );
  }
  for (const line = open; ; ) {
    const [found, next] = line as [Catalog, Catalog?];
    const before = named(found.lineage.predecessor);
    if (compare(found.first, pointInTime) > 0 && before !== undefined && !line.includes(before)) line.unshift(before);
    // The next timeline may have had this point in time before it was pruned.
    else if (next === undefined || compare(sharedEnd(found, next), pointInTime) >= 0) return found;
    else {
      throw new NoPointInTimeError(
        `${url} does not have ${pointInTimeText(pointInTime)}, which is between two timelines. The nearest that can be restored: ` +
          `${pointText(sharedEnd(found, next))}, and ${pointText(next.first)}. Choose with --to-revision.`,
      );
    }
  }
}

/** Returns the last point of a timeline that belongs to the past of the next one. Another cluster may have written the rest. */
function sharedEnd(catalog: Catalog, { lineage }: Catalog): Point {
  const { sharedIndex = 0 } = lineage;
  if (sharedIndex >= catalog.last.index) return catalog.last;
  const base = catalog.bases.findLast(({ index }) => index <= sharedIndex);
  return (
    (base && (catalog.routeFrom(base).logs.findLast(({ index }) => index <= sharedIndex) ?? base)) ?? catalog.first
  );
}
