/** The names of the objects. They have all that shipping and pruning need, because a member may be unable to decrypt the content. */
import type { Env } from "../../platform/env.ts";
import { type Archive, listAll, namesIn } from "./archive.ts";

/** The state after one entry. */
export interface Point {
  readonly index: number;
  readonly revision: number;
  /** In milliseconds since 1970. */
  readonly time: number;
  /** Identifies the entry. 0 if the member did not have it in its log. */
  readonly fingerprint: number;
}

/** What the writer of an object has recorded after its upload. */
export interface Seal {
  readonly checksum: string;
  /** The start of the checksum of the object that it continues. "0" if that has no seal. */
  readonly previous: string;
  /** Identifies the whole log up to the object's last entry (log-object.ts). 0 if it is unknown. */
  readonly digest: number;
  /** How long the cluster had written to this timeline, by monotonic clocks. It never grows faster than real time. */
  readonly ageMs: number;
  /** A member id, and a random number for each of its starts. */
  readonly writer: string;
  /** A checksum of the writer's recipients. */
  readonly keys: string;
}

export interface ArchiveObject extends Point {
  readonly path: string;
  /** Objects of 0.3.0 have none, and neither do those whose writer has failed after the upload. */
  readonly seal?: Seal | undefined;
}

export type Sealed = (Base | LogObject) & { readonly seal: Seal };

export interface Base extends ArchiveObject {
  /** Entries before it are missing, because the member's log no longer had them, or an object was damaged. */
  readonly followsGap: boolean;
}

/** Its point is that of its last entry. */
export interface LogObject extends ArchiveObject {
  readonly first: number;
}

const POINT = String.raw`(\d{16})-r(\d{1,16})-(\d{8}T\d{6}\.\d{3}Z)-([0-9a-f]{8})`;
const BASE = new RegExp(String.raw`^${POINT}(-gap)?\.db\.gz(?:\.age)?$`);
const LOG = new RegExp(String.raw`^${POINT}-from(\d{1,16})\.log\.br(?:\.age)?$`);
const SEAL = /^([^_]+)_([0-9a-f]{32})_([0-9a-f]{1,16})_([0-9a-f]{1,8})_(\d{1,15})_([0-9a-f-]{1,25})_([0-9a-f]{1,8})$/;
/** The name of a timeline is its folder: the timeline id, or `branch-ID-RANDOM` for a branch. No name is the start of another. */
export const TIMELINE_NAME = /^([0-9a-f]{16}|branch-[0-9a-f]{16}-[0-9a-f]{8})$/;

export const randomHex = (env: Pick<Env, "random">): string =>
  env
    .random(2 ** 32)
    .toString(16)
    .padStart(8, "0");
export const newBranch = (id: string, env: Pick<Env, "random">): string => `branch-${id}-${randomHex(env)}`;
export const timelineIdOf = (timeline: string): string => timeline.split("-")[1] ?? timeline;
export const linkTo = (object: ArchiveObject | undefined): string => object?.seal?.checksum.slice(0, 16) ?? "0";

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

export const basePath = (timeline: string, point: Point, followsGap: boolean): string =>
  `${timeline}/base/${nameOf(point)}${followsGap ? "-gap" : ""}.db.gz`;

export const logPath = (timeline: string, first: number, last: Point): string =>
  `${timeline}/log/${nameOf(last)}-from${first}.log.br`;

export function sealPath({ path, seal: { checksum, previous, digest, ageMs, writer, keys } }: Sealed): string {
  return [path.replace(/\/(base|log)\//, "/seals/"), checksum, previous, digest.toString(16), ageMs, writer, keys].join(
    "_",
  );
}

function baseOf(timeline: string, name: string): Base | undefined {
  const match = BASE.exec(name);
  const base = match && { ...pointOf(match), path: `${timeline}/base/${name}`, followsGap: match[5] !== undefined };
  return base && !Number.isNaN(base.time) ? base : undefined;
}

function logOf(timeline: string, name: string): LogObject | undefined {
  const match = LOG.exec(name);
  const log = match && { ...pointOf(match), path: `${timeline}/log/${name}`, first: Number(match[5]) };
  return log && !Number.isNaN(log.time) ? log : undefined;
}

/** In the order of their indexes. Objects with other names are ignored. */
export async function basesOf(archive: Archive, timeline: string): Promise<Base[]> {
  return (await listAll(archive, `${timeline}/base`)).flatMap((name) => baseOf(timeline, name) ?? []);
}

/** Yields the objects that the seals after this index describe, whether or not they exist. One that was uploaded twice has two. */
export async function* sealsOf(archive: Archive, timeline: string, after = 0): AsyncGenerator<Sealed, void, undefined> {
  for await (const name of namesIn(archive, `${timeline}/seals`, padded(after + 1))) {
    const [, own = "", checksum = "", previous = "", digest = "", age, writer = "", keys = ""] = SEAL.exec(name) ?? [];
    const object = logOf(timeline, own) ?? baseOf(timeline, own);
    const seal = { checksum, previous, digest: Number.parseInt(digest, 16), ageMs: Number(age), writer, keys };
    if (object) yield { ...object, seal };
  }
}

/** Yields the objects that end after this index, in the order of their last indexes. */
export async function* logsOf(
  archive: Archive,
  timeline: string,
  after = 0,
): AsyncGenerator<LogObject, void, undefined> {
  for await (const name of namesIn(archive, `${timeline}/log`, padded(after + 1))) {
    const log = logOf(timeline, name);
    if (log) yield log;
  }
}

/** Whether the object has the entry after this index. */
export const continues = (log: LogObject, index: number): boolean => log.first <= index + 1 && log.index > index;

/** All points in time since this base can be restored, as far as the names of the bases say. */
export const firstOfSpan = (bases: readonly Base[]): Base | undefined =>
  bases.findLast(({ followsGap }) => followsGap) ?? bases[0];
