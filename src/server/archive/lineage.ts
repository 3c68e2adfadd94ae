/** The id of an archive, and the records that say which timeline has replaced which. README.md describes them. */
import { createHash } from "node:crypto";
import * as v from "valibot";
import type { Env } from "../../platform/env.ts";
import { count, listOf, objectOf, parseAs } from "../../platform/schemas.ts";
import type { TimelinePoint } from "../datadir/timeline/descent.ts";
import { type Archive, BadObjectError, getSmall, listAll, putText } from "./archive.ts";
import { type Point, randomHex, TIMELINE_NAME } from "./objects.ts";

export const REGISTER = ".archive";
const RECORD = /^history-(\d{8})-([0-9a-f]{16})\.json$/;
const ID = /^id-([0-9a-f]{16})$/;

/** Says that `history` is in use, whatever earlier records say. */
export interface LineageRecord {
  readonly history: string;
  /** The origin of a new timeline, `branched`, `running` or `chosen`. */
  readonly event: string;
  readonly writer: string;
  readonly parent?: TimelinePoint | undefined;
  /** Each of these is replaced unless it has grown beyond its index. */
  readonly replaces: readonly TimelinePoint[];
  /** The revision of the writer. Commands and earlier releases write none. */
  readonly revision?: number | undefined;
  /** The timelines that were restored while the writer was running. They are copies, and no successors. */
  readonly ranDuring?: readonly string[] | undefined;
  /** The peer URLs of a running writer. They tell a member from its clone, which has the same id. Earlier releases write none. */
  readonly peerUrls?: readonly string[] | undefined;
}

/** Oldest first. Undefined stands for records that are missing or damaged. */
export type Records = readonly (LineageRecord | undefined)[];

export interface Register {
  /** All names in the folder. */
  readonly names: readonly string[];
  /** There are several if two writers have found the archive without one. */
  readonly ids: readonly string[];
  readonly records: Records;
  readonly lastNumber: number;
}

export interface Extent {
  readonly history: string;
  readonly first: Point;
  readonly last: Point;
  readonly isSealed: boolean;
}

export interface Lineage {
  readonly parent?: TimelinePoint | undefined;
  /** The timeline that the same cluster had before, and its last entry at that time. */
  readonly predecessor?: string | undefined;
  readonly sharedIndex?: number | undefined;
  readonly replacedBy?: string | undefined;
}

const timeline = v.pipe(v.string(), v.regex(TIMELINE_NAME));
export const timelinePointSchema = objectOf<TimelinePoint>({ history: timeline, index: count });
const recordSchema = objectOf<LineageRecord>({
  history: timeline,
  event: v.string(),
  writer: v.string(),
  parent: v.optional(timelinePointSchema),
  replaces: listOf(timelinePointSchema, Number.POSITIVE_INFINITY),
  revision: v.optional(count),
  ranDuring: v.optional(listOf(timeline, Number.POSITIVE_INFINITY)),
  peerUrls: v.optional(listOf(v.string(), Number.POSITIVE_INFINITY)),
});

const hashOf = (content: string | Buffer): string => createHash("sha256").update(content).digest("hex").slice(0, 16);

/** The first and last point of a timeline whose objects are all gone. */
export const NOTHING: Point = { index: 0, revision: 0, time: 0, fingerprint: 0 };
export const isLost = ({ last }: Pick<Extent, "last">): boolean => last.index === 0;

/** Other records precede the first base. */
export const provesObjects = ({ event }: LineageRecord): boolean => event === "running" || event === "chosen";

/** A writer begins with its member id. */
export const memberOf = (writer: string): string => writer.split("-")[0] ?? "";

/** Returns the last record about this timeline that the member of `writer` has written, in any of its starts. */
export function lastRecordOfMember(records: Records, timeline: string, writer: string): LineageRecord | undefined {
  return records.findLast((record) => record?.history === timeline && memberOf(record.writer) === memberOf(writer));
}

export const idsIn = (names: readonly string[]): string[] => names.flatMap((name) => ID.exec(name)?.[1] ?? []);
export const endOfTimeline = ({ history, last }: Extent): TimelinePoint => ({ history, index: last.index });

/** A record still shows the raised revision of a timeline whose objects are lost, or have never arrived. */
export function highestRevision(extents: readonly Extent[], records: Records): number {
  const ofObjects = Math.max(0, ...extents.map(({ last }) => last.revision));
  return records.reduce((highest, record) => Math.max(highest, record?.revision ?? 0), ofObjects);
}

export async function readRegister(archive: Archive): Promise<Register> {
  const names = await listAll(archive, REGISTER);
  const ids = idsIn(names);
  const records: (LineageRecord | undefined)[] = [];
  let lastNumber = 0;
  for (const name of names) {
    const [, number, hash] = RECORD.exec(name) ?? [];
    if (hash === undefined) continue;
    if (Number(number) > lastNumber + 1) records.push(undefined);
    lastNumber = Number(number);
    const bytes = await getSmall(archive, `${REGISTER}/${name}`).catch((error: unknown) => {
      if (!(error instanceof BadObjectError)) throw error;
    });
    records.push(bytes && hashOf(bytes) === hash ? parseAs(recordSchema, bytes) : undefined);
  }
  // The id is written first and listed last, so a list without it was cut short.
  if (ids.length === 0 && records.length > 0) records.push(undefined);
  return { names, ids, records, lastNumber };
}

/** Counts the records that were added or lost between two readings of the register. */
export function countChangedRecords(earlier: Register, later: Register): number {
  const added = later.names.filter((name) => !earlier.names.includes(name));
  const lost = earlier.names.filter((name) => !later.names.includes(name));
  return [...added, ...lost].filter((name) => RECORD.test(name)).length;
}

export function restoredTimelines(records: Records): string[] {
  return records.flatMap((record) => (record?.event === "restored" ? record.history : []));
}

export async function withId(archive: Archive, register: Register, env: Pick<Env, "random">): Promise<Register> {
  return register.ids.length > 0 ? register : await add(archive, `id-${randomHex(env)}${randomHex(env)}`, "");
}

export function addRecord(archive: Archive, { lastNumber }: Register, record: LineageRecord): Promise<Register> {
  const content = `${JSON.stringify(record)}\n`;
  return add(archive, `history-${String(lastNumber + 1).padStart(8, "0")}-${hashOf(content)}.json`, content);
}

async function add(archive: Archive, name: string, content: string): Promise<Register> {
  await putText(archive, `${REGISTER}/${name}`, content);
  const register = await readRegister(archive);
  if (!register.names.includes(name)) throw new BadObjectError(`${REGISTER}/${name}`, "is missing after its upload");
  return register;
}

/**
 * Reads each timeline that a record or a folder names. Returns those with objects, in the order of their first revisions. An open
 * timeline whose objects are all gone is among them, as the result of `lost`, so that no older one passes for the newest.
 */
export async function readTimelines<T extends Extent>(
  archive: Archive,
  { records }: Register,
  read: (archive: Archive, timeline: string) => Promise<T | undefined>,
  lost: (timeline: string) => T,
  top?: readonly string[],
): Promise<T[]> {
  const names = new Set(records.flatMap((record) => record?.history ?? []));
  for (const folder of top ?? (await listAll(archive, ""))) names.add(folder);
  const found: T[] = [];
  for (const name of [...names].filter((name) => TIMELINE_NAME.test(name))) {
    const each = await read(archive, name);
    if (each !== undefined) found.push(each);
    else if (records.some((record) => record?.history === name && provesObjects(record))) found.push(lost(name));
  }
  found.sort((a, b) => a.first.revision - b.first.revision || a.first.time - b.first.time);
  const lineage = lineageOf(found, records);
  return found.filter((each) => !isLost(each) || lineage.get(each.history)?.replacedBy === undefined);
}

/** 0.3.0 writes no records. Its timeline replaces the one before it if it begins after the end of that, in revision and in time. */
export function impliedRecords(extents: readonly Extent[], records: Records): LineageRecord[] {
  return extents.flatMap(({ history, first, isSealed }, at) => {
    const before = extents[at - 1];
    if (before === undefined || isSealed || records.some((record) => record?.history === history)) return [];
    const follows = !isLost(before) && first.time >= before.last.time && first.revision >= before.last.revision;
    return follows ? [{ history, event: "upgraded", writer: "", replaces: [endOfTimeline(before)] }] : [];
  });
}

/** The records of `unborn` count although that timeline has no objects yet. */
export function lineageOf(extents: readonly Extent[], written: Records, unborn?: string): Map<string, Lineage> {
  const records = [...impliedRecords(extents, written), ...written];
  const ends = new Map(extents.map(({ history, last }) => [history, last.index]));
  // A timeline whose first base has never arrived replaces nothing. One that was replaced has had objects, even if they are gone.
  const replacedOnce = records.flatMap((record) => record?.replaces.map(({ history }) => history) ?? []);
  const counted = new Set([unborn, ...ends.keys(), ...replacedOnce]);
  const replacedBy = new Map<string, string>();
  for (const record of records) {
    if (record === undefined) replacedBy.clear();
    else if (counted.has(record.history)) {
      for (const { history, index } of record.replaces) {
        if (index >= (ends.get(history) ?? 0)) replacedBy.set(history, record.history);
      }
      replacedBy.delete(record.history);
    }
  }
  const lineage = ({ history }: Extent): [string, Lineage] => {
    const { parent, replaces = [] } =
      records.find((each) => each?.history === history && each.event !== "chosen") ?? {};
    const before =
      replaces.length === 1 ? replaces[0] : (replaces.find((each) => each.history === parent?.history) ?? parent);
    return [
      history,
      { parent, predecessor: before?.history, sharedIndex: before?.index, replacedBy: replacedBy.get(history) },
    ];
  };
  return new Map(extents.map(lineage));
}
