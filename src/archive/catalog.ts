/** Finds out from the names of the objects which moments can be restored, and from which objects. */
import { type Archive, namesIn } from "./archive.ts";
import { type Base, basesOf, continues, type LogObject, logsOf, type Point } from "./objects.ts";

export type Moment =
  | { readonly kind: "newest" }
  | { readonly kind: "revision"; readonly revision: number }
  | { readonly kind: "time"; readonly time: number };

/** The clocks of two machines may differ by this much. */
export const CLOCK_ERROR_MS = 60_000;

export const NEWEST: Moment = { kind: "newest" };

/** All moments between these points can be restored. */
export interface Span {
  readonly from: Base;
  readonly to: Point;
}

export interface Route {
  readonly base: Base;
  /** A replay reads them until it has reached its moment. */
  readonly logs: readonly LogObject[];
}

/** The archive does not have the moment. The message names the nearest ones that it has. */
export class NoMomentError extends Error {
  override readonly name = "NoMomentError";
}

export const timeText = (time: number): string => new Date(time).toISOString().replace(".000", "");
export const pointText = ({ revision, time }: Pick<Point, "revision" | "time">): string =>
  `revision ${revision} at ${timeText(time)}`;

/** The objects of one history. */
export class Catalog {
  readonly history: string;
  /** Of all objects, including bad ones. */
  readonly first: Point;
  readonly last: Point;
  /** Why objects were excluded. */
  readonly problems: string[] = [];
  #bases: readonly Base[];
  #logs: readonly LogObject[];

  /** There must be an object. */
  constructor(history: string, bases: readonly Base[], logs: readonly LogObject[]) {
    this.history = history;
    this.#bases = bases;
    this.#logs = logs;
    const ends = [logs.at(-1), bases.at(-1)].filter((end) => end !== undefined).sort((a, b) => a.index - b.index);
    this.first = (bases[0] ?? logs[0]) as Point;
    this.last = { ...(ends.at(-1) as Point), time: Math.max(...ends.map(({ time }) => time)) };
  }

  get bases(): readonly Base[] {
    return this.#bases;
  }

  /** No later route has this object. */
  exclude({ path, message }: { readonly path: string; readonly message: string }): void {
    this.#bases = this.#bases.filter((base) => base.path !== path);
    this.#logs = this.#logs.filter((log) => log.path !== path);
    this.problems.push(message);
  }

  /** Oldest first. */
  spans(): Span[] {
    const spans: { from: Base; to: Point }[] = [];
    for (const base of this.#bases) {
      const last = spans.at(-1);
      if (last === undefined || base.index > last.to.index) spans.push({ from: base, to: endOf(this.routeFrom(base)) });
      else last.to = { ...last.to, time: Math.max(last.to.time, base.time) };
    }
    return spans;
  }

  routeFrom(base: Base): Route {
    const logs: LogObject[] = [];
    for (const log of this.#logs) if (continues(log, (logs.at(-1) ?? base).index)) logs.push(log);
    return { base, logs };
  }

  /** Throws NoMomentError. */
  routeTo(moment: Moment): Route {
    const base = this.#bases.findLast((each) => compare(each, moment) <= 0);
    const route = base && this.routeFrom(base);
    const end = route && endOf(route);
    // An idle cluster ships nothing, so the newest state is also that of every later time.
    const isNewest = end?.index === this.last.index && moment.kind !== "revision";
    if (route && end && (isNewest || compare(end, moment) >= 0)) return route;
    const next = this.#bases.find((each) => compare(each, moment) > 0);
    const nearest = [end, next].filter((point) => point !== undefined).map(pointText);
    throw new NoMomentError(
      [
        `history ${this.history} does not have ${momentText(moment)}: ${this.#reason(end, next)}.`,
        ...this.problems.map((problem) => `${problem}.`),
        nearest.length === 0
          ? "No moment can be restored."
          : `The nearest that can be restored: ${nearest.join(", and ")}. Choose with --to-revision.`,
      ].join(" "),
    );
  }

  #reason(end: Point | undefined, next: Base | undefined): string {
    if (end === undefined) return next === undefined ? "it has no usable base" : "it begins later";
    return end.index === this.last.index ? "it ends before that" : holeText(end, next);
  }
}

/** Says why nothing can be restored after `end`, and before the base `next` if there is one. */
export function holeText(end: Point, next: Base | undefined): string {
  return next?.followsGap
    ? `the cluster could not archive the entries ${end.index + 1} to ${next.index}`
    : `the object with entry ${end.index + 1} is missing or damaged`;
}

function endOf({ base, logs }: Route): Point {
  const end = logs.at(-1) ?? base;
  return { ...end, time: Math.max(end.time, base.time) };
}

/** Negative if the point is before the moment. */
function compare(point: Point, moment: Moment): number {
  if (moment.kind === "newest") return -1;
  return moment.kind === "time" ? point.time - moment.time : point.revision - moment.revision;
}

function momentText(moment: Moment): string {
  if (moment.kind === "newest") return "its newest state";
  return moment.kind === "time" ? `the state of ${timeText(moment.time)}` : `revision ${moment.revision}`;
}

async function* historiesIn(archive: Archive): AsyncGenerator<string, void, undefined> {
  for await (const name of namesIn(archive, "")) if (/^[0-9a-f]{16}$/.test(name)) yield name;
}

/** Whether the archive ends before the moment. The cluster was idle since then, or could not archive. */
export const endsBefore = ({ last }: Catalog, moment: Moment): boolean =>
  moment.kind === "time" && last.time < moment.time;

export async function hasObjects(archive: Archive): Promise<boolean> {
  for await (const history of historiesIn(archive)) {
    if ((await basesOf(archive, history)).length > 0 || !(await logsOf(archive, history).next()).done) return true;
  }
  return false;
}

/** Returns the histories that have objects, in the order of their first revisions. */
export async function readCatalogs(archive: Archive): Promise<Catalog[]> {
  const catalogs: Catalog[] = [];
  for await (const history of historiesIn(archive)) {
    // A base is uploaded after the log before it. In the other order, the lists of a running cluster could show a hole.
    const bases = await basesOf(archive, history);
    const logs: LogObject[] = [];
    for await (const log of logsOf(archive, history)) logs.push(log);
    if (bases.length + logs.length > 0) catalogs.push(new Catalog(history, bases, logs));
  }
  return catalogs.sort((a, b) => a.first.revision - b.first.revision || a.first.time - b.first.time);
}

/**
 * Returns the history with this id, or else the one that has the moment. Without an id, each history must continue the one before
 * it in time and revision, as after a restore. So a cluster that was founded by mistake cannot hide the data. Throws NoMomentError.
 */
export function chooseHistory(url: string, catalogs: readonly Catalog[], moment: Moment, id?: string): Catalog {
  const [oldest] = catalogs;
  if (oldest === undefined) throw new NoMomentError(`${url} has no history: check the URL`);
  const isLine = catalogs.slice(1).every(({ first }, at) => {
    const { last } = catalogs[at] as Catalog;
    return first.time >= last.time - CLOCK_ERROR_MS && first.revision >= last.revision;
  });
  if (id === undefined && isLine) {
    const found = catalogs.findLast(({ first }) => compare(first, moment) <= 0) ?? oldest;
    const next = catalogs[catalogs.indexOf(found) + 1];
    // The next history may have had this moment before it was pruned.
    if (next === undefined || compare(found.last, moment) >= 0) return found;
    throw new NoMomentError(
      `${url} does not have ${momentText(moment)}, which is between two histories. The nearest that can be restored: ` +
        `${pointText(found.last)}, and ${pointText(next.first)}. Choose with --to-revision.`,
    );
  }
  const named = catalogs.find(({ history }) => history === id);
  if (named !== undefined) return named;
  const all = catalogs.map(({ history, last }) => `${history} (up to ${pointText(last)})`).join(", ");
  const problem = id === undefined ? "has histories that do not continue each other" : `has no history ${id}`;
  throw new NoMomentError(`${url} ${problem}: choose one of ${all} with --history`);
}
