/** The names of the objects. They have all that shipping and pruning need, because a member may be unable to decrypt the content. */
import { type Archive, namesIn } from "./archive.ts";

/** The state after one entry. */
export interface Point {
  readonly index: number;
  readonly revision: number;
  /** In milliseconds since 1970. */
  readonly time: number;
  /** Identifies the entry. 0 if the member did not have it in its log. */
  readonly fingerprint: number;
}

export interface Base extends Point {
  readonly path: string;
  /** The member has skipped entries before it, because its log no longer had them. */
  readonly followsGap: boolean;
}

/** Its point is that of its last entry. */
export interface LogObject extends Point {
  readonly path: string;
  readonly first: number;
}

const POINT = String.raw`(\d{16})-r(\d{1,16})-(\d{8}T\d{6}\.\d{3}Z)-([0-9a-f]{8})`;
const BASE = new RegExp(String.raw`^${POINT}(-gap)?\.db\.gz(?:\.age)?$`);
const LOG = new RegExp(String.raw`^${POINT}-from(\d{1,16})\.log\.br(?:\.age)?$`);

const padded = (index: number): string => String(index).padStart(16, "0");

function nameOf({ index, revision, time, fingerprint }: Point): string {
  const stamp = new Date(time).toISOString().replace(/[-:]/g, "");
  return `${padded(index)}-r${revision}-${stamp}-${fingerprint.toString(16).padStart(8, "0")}`;
}

function pointOf([, index, revision, stamp = "", fingerprint = ""]: RegExpExecArray): Point {
  return {
    index: Number(index),
    revision: Number(revision),
    time: Date.parse(stamp.replace(/^(....)(..)(..)T(..)(..)/, "$1-$2-$3T$4:$5:")),
    fingerprint: Number.parseInt(fingerprint, 16),
  };
}

export const basePath = (history: string, point: Point, followsGap: boolean): string =>
  `${history}/base/${nameOf(point)}${followsGap ? "-gap" : ""}.db.gz`;

export const logPath = (history: string, first: number, last: Point): string =>
  `${history}/log/${nameOf(last)}-from${first}.log.br`;

/** In the order of their indexes. Objects with other names are ignored. */
export async function basesOf(archive: Archive, history: string): Promise<Base[]> {
  const bases: Base[] = [];
  for await (const name of namesIn(archive, `${history}/base`)) {
    const match = BASE.exec(name);
    if (match) bases.push({ ...pointOf(match), path: `${history}/base/${name}`, followsGap: match[5] !== undefined });
  }
  return bases.filter(({ time }) => !Number.isNaN(time));
}

/** Yields the objects that end after this index, in the order of their last indexes. */
export async function* logsOf(
  archive: Archive,
  history: string,
  after = 0,
): AsyncGenerator<LogObject, void, undefined> {
  for await (const name of namesIn(archive, `${history}/log`, padded(after + 1))) {
    const match = LOG.exec(name);
    const log = match && { ...pointOf(match), path: `${history}/log/${name}`, first: Number(match[5]) };
    if (log && !Number.isNaN(log.time)) yield log;
  }
}

/** Whether the object has the entry after this index. */
export const continues = (log: LogObject, index: number): boolean => log.first <= index + 1 && log.index > index;

/** Removes what no moment from `since` on needs. The newest base always stays. */
export async function prune(archive: Archive, history: string, since: number, signal: AbortSignal): Promise<number> {
  const bases = await basesOf(archive, history);
  const kept = bases.findLast(({ time }) => time <= since);
  if (kept === undefined) return 0;
  let count = 0;
  const remove = (path: string): Promise<void> => {
    signal.throwIfAborted();
    count++;
    return archive.remove(path);
  };
  // Bases go first. Otherwise an interruption would leave one whose log is missing.
  // Two bases can have the same index, for example if the answer to an upload was lost.
  for (const { path } of bases.slice(0, bases.indexOf(kept))) await remove(path);
  for await (const { index, path } of logsOf(archive, history)) {
    if (index > kept.index) break;
    await remove(path);
  }
  return count;
}
