/** Checks all blocks of one segment, and describes what is left of it. */
import type { Disk } from "../../disk/disk.ts";
import { closing } from "../../disk/files.ts";
import { readDirectory } from "../block.ts";
import { chained } from "../block-index.ts";
import { RowSet } from "../row-index.ts";
import { bytesOfRecord, RECORD_BYTES } from "../segment.ts";
import { piecesOf, unlessUnreadable } from "./blocks.ts";

interface RowPlace {
  readonly main: number;
  readonly change: number;
}

const NO_ROW: RowPlace = { main: Number.POSITIVE_INFINITY, change: 0 };

/** The blocks before the first damage, whether or not they are committed. Revisions are 0 if there is no such row. */
interface IntactStart {
  bytes: number;
  last: RowPlace;
  /** The revision before that of the last row. */
  previousRevision: number;
}

export interface SegmentRemains {
  readonly name: string;
  /** Undefined unless a whole table lists the segment. */
  readonly record: Buffer | undefined;
  /** Of all known blocks, also those after the committed length. Without any, they are NO_ROW and 0. */
  readonly first: RowPlace;
  readonly lastRevision: number;
  /** The last revision within the committed length, or 0. */
  readonly committedRevision: number;
  readonly intact: Readonly<IntactStart>;
  /** Whether the file has wrong bytes. A file that only ends too early, or is missing, has none. */
  readonly isCorrupt: boolean;
  /** The first damage within the committed length, or anywhere if there is no record. */
  readonly damage: string | undefined;
  /** The offset of the first damage that includes rows which were not deleted. */
  readonly lostAt: number | undefined;
}

/** Called with the number of bytes since the last call. It may throw. */
export type OnRead = (bytes: number) => void;

export const hasRows = ({ lastRevision }: SegmentRemains): boolean => lastRevision > 0;

export const numberOf = ({ name }: SegmentRemains): number => Number.parseInt(name, 10);

const nothingIntact = (): IntactStart => ({ bytes: 0, last: { main: 0, change: 0 }, previousRevision: 0 });

export async function surveySegment(
  disk: Disk,
  directory: string,
  name: string,
  record: Buffer | undefined,
  onRead: OnRead,
): Promise<SegmentRemains> {
  const path = `${directory}/${name}`;
  const file = await disk.open(path).catch(unlessUnreadable);
  const size = file === undefined ? 0 : await closing(file, () => file.size());
  const bytes = record === undefined ? Number.POSITIVE_INFINITY : bytesOfRecord(record);
  const dropped = new RowSet(record?.subarray(RECORD_BYTES));
  const intact = nothingIntact();
  let first: RowPlace | undefined;
  let [lastRevision, committedRevision, row, end, checksum] = [0, 0, 0, 0, 0];
  let isCorrupt = false;
  let damagedAt: number | undefined;
  let lostAt: number | undefined;
  for await (const piece of piecesOf(disk, path)) {
    onRead(piece.end - piece.offset);
    end = piece.end;
    const isCommitted = piece.offset < bytes;
    const isReadable = piece.kind === "block" && piece.bytes !== undefined;
    const isDamaged = isCommitted && !isReadable;
    if (isDamaged) damagedAt ??= piece.offset;
    if (!isReadable) isCorrupt ||= piece.end < size || (isCommitted && bytes <= size);
    if (piece.kind === "gap") {
      if (isDamaged) lostAt ??= piece.offset;
      continue;
    }
    if (isCommitted) checksum = chained(checksum, piece.checksum);
    const isIntact = isReadable && piece.offset === intact.bytes;
    if (isIntact) intact.bytes = piece.end;
    readDirectory(piece.directory, (main, change) => {
      first ??= { main, change };
      lastRevision = Math.max(lastRevision, main);
      if (isDamaged && !dropped.has(row)) lostAt ??= piece.offset;
      row++;
      if (!isIntact) return;
      if (main !== intact.last.main) intact.previousRevision = intact.last.main;
      intact.last = { main, change };
    });
    if (isCommitted) committedRevision = lastRevision;
  }
  if (record !== undefined && end < bytes) {
    damagedAt ??= end;
    lostAt ??= end;
  }
  if (record !== undefined && damagedAt === undefined && checksum !== record.readUInt32LE(4)) {
    const damage = `${path}: not the file that this store has written`;
    const noRows = { first: NO_ROW, lastRevision: 0, committedRevision: 0, intact: nothingIntact() };
    return { name, record, ...noRows, isCorrupt: true, damage, lostAt: 0 };
  }
  const damage = damagedAt === undefined ? undefined : `${path}: damaged or missing at offset ${damagedAt}`;
  return { name, record, first: first ?? NO_ROW, lastRevision, committedRevision, intact, isCorrupt, damage, lostAt };
}

/** Whether the first row of a segment is the one that follows the intact rows of another. */
export function continues({ first }: SegmentRemains, { intact: { last } }: SegmentRemains): boolean {
  const sub = first.change >>> 1;
  return first.main === last.main ? sub === (last.change >>> 1) + 1 : first.main === last.main + 1 && sub === 0;
}
