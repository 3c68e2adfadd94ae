/** Finds out from the names of the objects which points in time can be restored, and from which objects. */
import type { Archive } from "./archive.ts";
import { isLost, type Lineage, lineageOf, NOTHING, type Register, readRegister, readTimelines } from "./lineage.ts";
import { CLOCK_TOLERANCE_MS } from "./marks.ts";
import {
  type Base,
  basesOf,
  continues,
  type LogObject,
  linkTo,
  logsOf,
  type Point,
  type Seal,
  sealsOf,
} from "./objects.ts";

export type PointInTime =
  | { readonly kind: "newest" }
  | { readonly kind: "revision"; readonly revision: number }
  | { readonly kind: "time"; readonly time: number };

/** The clocks of two machines may differ by this much. */
export const CLOCK_ERROR_MS = 60_000;

export const NEWEST: PointInTime = { kind: "newest" };

/** All points in time between these two can be restored. */
export interface Span {
  readonly from: Base;
  readonly to: Point;
}

export interface Route {
  readonly base: Base;
  /** A replay reads them until it has reached its point in time. */
  readonly logs: readonly LogObject[];
  /** The entries up to this index are before the point in time, whatever times their marks have. */
  readonly certainIndex?: number;
}

/** The archive does not have the point in time. The message names the nearest ones that it has. */
export class NoPointInTimeError extends Error {
  override readonly name = "NoPointInTimeError";
}

export const timeText = (time: number): string => new Date(time).toISOString().replace(".000", "");
export const pointText = ({ revision, time }: Pick<Point, "revision" | "time">): string =>
  `revision ${revision} at ${timeText(time)}`;

/** The objects of one timeline. */
export class Catalog {
  readonly history: string;
  /** Of all objects, including bad ones, and those of which only the seal is left. */
  readonly first: Point;
  readonly last: Point;
  readonly isSealed: boolean;
  /** `readCatalogs` sets it. */
  lineage: Lineage = {};
  /** Why objects were excluded. */
  readonly problems: string[] = [];
  #bases: readonly Base[];
  #logs: readonly LogObject[];

  /** There must be an object, or the last seal. */
  constructor(timeline: string, bases: readonly Base[], logs: readonly LogObject[], sealed?: Point) {
    this.isSealed = sealed !== undefined;
    this.history = timeline;
    this.#bases = bases;
    this.#logs = chainOf(bases, logs);
    const ends = [sealed, logs.at(-1), bases.at(-1)]
      .filter((end) => end !== undefined)
      .sort((a, b) => a.index - b.index);
    this.first = (bases[0] ?? logs[0] ?? sealed) as Point;
    this.last = ends.at(-1) as Point;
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
      else if (base.index === last.to.index) last.to = base;
    }
    return spans;
  }

  routeFrom(base: Base): Route {
    return { base, logs: this.logsAfter(base.index) };
  }

  /** The objects that continue the log after this entry, up to the first hole. */
  logsAfter(index: number): LogObject[] {
    const logs: LogObject[] = [];
    for (const log of this.#logs) if (continues(log, logs.at(-1)?.index ?? index)) logs.push(log);
    return logs;
  }

  /** Throws NoPointInTimeError. */
  routeTo(pointInTime: PointInTime, now = Number.POSITIVE_INFINITY): Route {
    const certainIndex = pointInTime.kind === "time" ? this.#indexAt(pointInTime.time, now) : 0;
    const isBefore = (base: Base) =>
      pointInTime.kind === "time" ? base.index <= certainIndex : compare(base, pointInTime) <= 0;
    const base = this.#bases.findLast(isBefore);
    const route = base && { ...this.routeFrom(base), certainIndex };
    const end = route && endOf(route);
    // An idle cluster ships nothing, so the newest state is also that of every later time.
    const isNewest = end?.index === this.last.index && pointInTime.kind !== "revision";
    if (route && end && end.index >= certainIndex && (isNewest || compare(end, pointInTime) >= 0)) return route;
    const next = this.#bases.find((each) => !isBefore(each));
    const nearest = [end, next].filter((point) => point !== undefined).map(pointText);
    throw new NoPointInTimeError(
      [
        `timeline ${this.history} does not have ${pointInTimeText(pointInTime)}: ${this.#reason(end, next)}.`,
        ...this.problems.map((problem) => `${problem}.`),
        nearest.length === 0
          ? "No moment can be restored."
          : `The nearest that can be restored: ${nearest.join(", and ")}. Choose with --to-revision.`,
      ].join(" "),
    );
  }

  /** Returns the end of the last object before a time, or 0. Throws NoPointInTimeError if a wrong clock leaves that in doubt. */
  #indexAt(time: number, now: number): number {
    const points = [...this.#logs, ...this.#bases].sort((a, b) => a.index - b.index);
    let before: Point | undefined;
    for (const point of points) if (point.time <= time && point.time >= (before?.time ?? 0)) before = point;
    if (before === undefined) return 0;
    const { index } = before;
    const next = points.find((point) => point.index > index);
    // A time in the future is certainly wrong, so it casts no doubt on the others.
    const isLater = (point: Point) => point.time > time + 2 * CLOCK_TOLERANCE_MS && point.time <= now + CLOCK_ERROR_MS;
    const isSetBack = next !== undefined && next.time < before.time - 2 * CLOCK_TOLERANCE_MS;
    const other = isSetBack ? next : points.find((point) => point.index < index && isLater(point));
    if (other === undefined) return index;
    throw new NoPointInTimeError(
      `the archive does not know the state of ${timeText(time)}, because a clock was wrong: it has ${pointText(before)}, and ` +
        `${pointText(other)}. Choose with --to-revision.`,
    );
  }

  #reason(end: Point | undefined, next: Base | undefined): string {
    if (end === undefined) return next === undefined ? "it has no usable base" : "it begins later";
    return end.index === this.last.index ? "it ends before that" : holeText(end, next);
  }
}

/** Says why nothing can be restored after `end`, and before the base `next` if there is one. */
export function holeText(end: Pick<Point, "index">, next: Base | undefined): string {
  return next?.followsGap
    ? `the cluster could not archive the entries ${end.index + 1} to ${next.index}, or they were damaged`
    : `the object with entry ${end.index + 1} is missing or damaged`;
}

const endOf = ({ base, logs }: Route): Point => logs.at(-1) ?? base;

/** Follows the seals back from the last object, and leaves out those that they pass: late uploads, and those of another writer. */
function chainOf(bases: readonly Base[], logs: readonly LogObject[]): LogObject[] {
  // An object behind a hole must not pass the one that has closed the hole.
  const ends = new Set<number>();
  const rooted = logs.filter(
    (log) => (ends.has(log.first - 1) || bases.some(({ index }) => continues(log, index))) && ends.add(log.index),
  );
  const links = new Set(rooted.map(linkTo));
  const passed = new Set<LogObject>();
  let next: LogObject | undefined;
  for (const log of rooted.reverse()) {
    const { seal, first = 0 } = next ?? {};
    const isSibling = seal && log.index === first - 1 && links.has(seal.previous) && seal.previous !== "0";
    if (seal && (log.index >= first || (isSibling && linkTo(log) !== seal.previous))) passed.add(log);
    else next = log;
  }
  return logs.filter((log) => !passed.has(log));
}

/** Negative if `point` is before `pointInTime`. */
export function compare(point: Point, pointInTime: PointInTime): number {
  if (pointInTime.kind === "newest") return -1;
  return pointInTime.kind === "time" ? point.time - pointInTime.time : point.revision - pointInTime.revision;
}

export function pointInTimeText(pointInTime: PointInTime): string {
  if (pointInTime.kind === "newest") return "its newest state";
  return pointInTime.kind === "time"
    ? `the state of ${timeText(pointInTime.time)}`
    : `revision ${pointInTime.revision}`;
}

/** Whether the archive ends before the point in time. The cluster was idle since then, or could not archive. */
export const endsBefore = ({ last }: Catalog, pointInTime: PointInTime): boolean =>
  pointInTime.kind === "time" && last.time < pointInTime.time;

/** Returns undefined if the timeline has no objects. With `isRecent`, the catalog begins at the newest base. */
export async function readCatalog(archive: Archive, timeline: string, isRecent = false): Promise<Catalog | undefined> {
  // A base and a seal are uploaded after the log before them. In another order, the lists of a running cluster could show a hole.
  const bases = (await basesOf(archive, timeline)).slice(isRecent ? -1 : 0);
  const from = (isRecent && bases[0]?.index) || 1;
  const seals = new Map<string, Seal>();
  let sealed: Point | undefined;
  for await (const object of sealsOf(archive, timeline, from - 1)) {
    seals.set(object.path, object.seal);
    sealed = object;
  }
  const logs: LogObject[] = [];
  for await (const log of logsOf(archive, timeline, from)) logs.push({ ...log, seal: seals.get(log.path) });
  if (bases.length + logs.length + seals.size === 0) return undefined;
  return new Catalog(
    timeline,
    bases.map((base) => ({ ...base, seal: seals.get(base.path) })),
    logs,
    sealed,
  );
}

/** Returns the timelines that have objects, in the order of their first revisions. */
export async function readCatalogs(archive: Archive, knownRegister?: Register): Promise<Catalog[]> {
  const register = knownRegister ?? (await readRegister(archive));
  const catalogs = await readTimelines(
    archive,
    register,
    readCatalog,
    (timeline) => new Catalog(timeline, [], [], NOTHING),
  );
  const lineage = lineageOf(catalogs, register.records);
  for (const catalog of catalogs) catalog.lineage = lineage.get(catalog.history) ?? {};
  return catalogs;
}

export const choicesText = (timelines: readonly Pick<Catalog, "history" | "last">[]): string =>
  timelines
    .map(
      ({ history, last }) => `${history} (${isLost({ last }) ? "its objects are gone" : `up to ${pointText(last)}`})`,
    )
    .join(", ");
