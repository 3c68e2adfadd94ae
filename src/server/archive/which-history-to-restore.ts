/** Chooses the history from which a moment is restored. lineage.ts says which history has replaced which. */
import { type Catalog, choicesText, compare, type Moment, momentText, NoMomentError, pointText } from "./catalog.ts";
import { isLost } from "./lineage.ts";
import type { Point } from "./objects.ts";

/**
 * Returns the history with this name. Without one, a single history must have replaced all others, and the moment is looked for in
 * that one and those before it. So a second cluster cannot hide the data. Throws NoMomentError.
 */
export function chooseHistory(url: string, catalogs: readonly Catalog[], moment: Moment, name?: string): Catalog {
  if (catalogs.length === 0) throw new NoMomentError(`${url} has no history: check the URL`);
  const named = (wanted: string | undefined) => catalogs.find(({ history }) => history === wanted);
  if (name !== undefined) {
    const found = named(name);
    if (found !== undefined) return found;
    throw new NoMomentError(`${url} has no history ${name}: choose one of ${choicesText(catalogs)} with --history`);
  }
  const open = catalogs.filter(({ lineage }) => lineage.replacedBy === undefined);
  const lost = open.find(isLost);
  if (lost !== undefined) {
    const others = catalogs.filter((catalog) => !isLost(catalog));
    const advice =
      others.length === 0
        ? "or use another URL"
        : `or choose one of ${choicesText(others)} with --history or \`quorate archive choose\``;
    throw new NoMomentError(
      `${url} has lost the objects of history ${lost.history}, which may be the newest: put them back, ${advice}`,
    );
  }
  if (open.length !== 1) {
    throw new NoMomentError(
      `${url} has histories that do not continue each other: choose one of ${choicesText(open.length > 0 ? open : catalogs)} ` +
        `with --history, or for good with \`quorate archive choose ${url} --history ID\``,
    );
  }
  for (const line = open; ; ) {
    const [found, next] = line as [Catalog, Catalog?];
    const before = named(found.lineage.predecessor);
    if (compare(found.first, moment) > 0 && before !== undefined && !line.includes(before)) line.unshift(before);
    // The next history may have had this moment before it was pruned.
    else if (next === undefined || compare(sharedEnd(found, next), moment) >= 0) return found;
    else {
      throw new NoMomentError(
        `${url} does not have ${momentText(moment)}, which is between two histories. The nearest that can be restored: ` +
          `${pointText(sharedEnd(found, next))}, and ${pointText(next.first)}. Choose with --to-revision.`,
      );
    }
  }
}

/** Returns the last point of a history that belongs to the past of the next one. Another cluster may have written the rest. */
function sharedEnd(catalog: Catalog, { lineage }: Catalog): Point {
  const { sharedIndex = 0 } = lineage;
  if (sharedIndex >= catalog.last.index) return catalog.last;
  const base = catalog.bases.findLast(({ index }) => index <= sharedIndex);
  return (
    (base && (catalog.routeFrom(base).logs.findLast(({ index }) => index <= sharedIndex) ?? base)) ?? catalog.first
  );
}
