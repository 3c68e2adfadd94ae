import { decode } from "../../../proto/codec.ts";
import { Entry } from "../../../proto/generated/raftpb.ts";
import { SECTOR_BYTES } from "../../../storage/disk/memory-disk.ts";
import { CRC, ENTRY, parseFrame } from "../../../storage/wal/wal-record.ts";
import type { Machine } from "../machine.ts";
import type { Random } from "../random.ts";

export interface Flip {
  readonly description: string;
  /** The damage may look like an incomplete write, because no later record shows that it was synced. */
  readonly isTail: boolean;
}

/** Indexes of log entries. The flip hits one of them. */
export interface Entries {
  readonly from: number;
  readonly through: number;
}

const HEADER_BYTES = 64;
const TAIL_BYTES = 200;
/**
 * The state store may have applied all entries except those of the last synced writes. A start detects when applied
 * ones are missing.
 */
const LATE_WRITES = 8;

/**
 * Flips one bit in the log of a machine. If its member runs, the bit is in a part that is certainly synced. Returns
 * undefined if there is no such place.
 */
export function flipLogBit(machine: Machine, random: Random, entries?: Entries): Flip | undefined {
  if (entries !== undefined) return flipEntry(machine, random, entries);
  const { disk } = machine;
  const all = disk.paths().filter(isSegment);
  const last = all.at(-1);
  if (last === undefined) return undefined;
  const where = random.pick(["header", "middle", "tail", "late", "late"] as const);
  const path = where === "tail" || where === "late" ? last : random.pick(all);
  const content = disk.peek(path);
  const marks = marksOf(content);
  const lastMark = marks.at(-1) ?? 0;
  const used = machine.life !== undefined && path === last ? lastMark : content.findLastIndex((byte) => byte !== 0) + 1;
  const [start, end] = place(where, used, marks, random);
  if (start >= end) return undefined;
  const offset = start + random.below(end - start);
  disk.flip(path, offset, random.below(8));
  return { description: `${where} of ${path}: byte ${offset} of ${used}`, isTail: path === last && offset >= lastMark };
}

/**
 * Flips a bit in one of the entries of a running member, in a part that is certainly synced: before the last mark of
 * the last segment.
 */
function flipEntry({ disk }: Machine, random: Random, { from, through }: Entries): Flip | undefined {
  const places: { readonly path: string; readonly start: number; readonly end: number; readonly index: number }[] = [];
  const paths = disk.paths().filter(isSegment);
  for (const path of paths) {
    const content = disk.peek(path);
    const limit = path === paths.at(-1) ? (marksOf(content).at(-1) ?? 0) : content.length;
    for (const { type, dataStart: start, dataEnd: end } of recordsOf(content, limit)) {
      if (type !== ENTRY) continue;
      const { index } = decode(Entry, content.subarray(start, end));
      if (index >= from && index <= through) places.push({ path, start, end, index });
    }
  }
  if (places.length === 0) return undefined;
  const { path, start, end, index } = random.pick(places);
  const offset = start + random.below(end - start);
  disk.flip(path, offset, random.below(8));
  return { description: `entry ${index} in ${path}: byte ${offset}`, isTail: false };
}

/** Flips a bit, or makes a sector unreadable, in the state store that is in use. Returns the place, or undefined if there is no such file. */
export function flipStoreBit({ disk, life }: Machine, random: Random): string | undefined {
  const files = disk.paths().filter((path) => path.startsWith("/data/member/state/") && !path.endsWith(".idx"));
  // Only a start reads the table.
  const isTable = life === undefined && random.chance(0.2);
  const paths = files.filter((path) => path.endsWith(".seg") !== isTable && disk.peek(path).length > 0);
  if (paths.length === 0) return undefined;
  // Clients mostly read the newest rows.
  const path = random.pick(random.chance(0.5) ? paths.slice(-2) : paths);
  const offset = random.below(disk.peek(path).length);
  // Later blocks would be appended to the last sector.
  const isSpoiled = offset + SECTOR_BYTES < disk.peek(path).length && life === undefined && random.chance(0.3);
  if (isSpoiled) disk.spoil(path, offset);
  else disk.flip(path, offset, random.below(8));
  return `${path}: ${isSpoiled ? "sector of " : ""}byte ${offset}`;
}

/**
 * The positions of the marks (storage/wal/wal-tail.ts). A mark shows that everything before the previous one is synced.
 */
function marksOf(segment: Buffer): number[] {
  return [...recordsOf(segment, segment.length)].flatMap(({ type, at }) => (type === CRC ? at : []));
}

function* recordsOf(segment: Buffer, limit: number) {
  for (let at = 0; ; ) {
    const frame = parseFrame(segment, at, limit);
    if (frame.kind !== "record") return;
    yield { ...frame, at };
    at = frame.end;
  }
}

/** The first byte, and the byte after the last one. */
function place(
  where: "header" | "middle" | "tail" | "late",
  used: number,
  marks: readonly number[],
  random: Random,
): readonly [number, number] {
  switch (where) {
    case "header":
      return [0, Math.min(used, HEADER_BYTES)];
    case "middle":
      return [0, used];
    case "tail":
      return [Math.max(0, used - TAIL_BYTES), used];
    case "late": {
      const at = Math.max(0, marks.length - 1 - random.between(1, LATE_WRITES));
      return [marks[at] ?? 0, marks[at + 1] ?? 0];
    }
  }
}

/** Not those that a healing has moved aside. */
function isSegment(path: string): boolean {
  return path.endsWith(".wal") && !/\/(damaged-|incoming)/.test(path);
}
