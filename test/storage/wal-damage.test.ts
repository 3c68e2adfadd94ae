import { describe, expect, test } from "vitest";
import { MemoryDisk, SECTOR_BYTES } from "../../storage/disk/memory-disk.ts";
import { type WalBatch, WalDamagedError, type WalReplay } from "../../storage/wal/wal.ts";
import { createWal } from "../../storage/wal/wal-log.ts";
import { agree } from "../support/agree.ts";
import { effort } from "../support/effort.ts";
import {
  batch,
  entries,
  entry,
  FIRST_SEGMENT,
  framesIn,
  logOf,
  METADATA,
  Model,
  newLog,
  open,
  openAfterCrash,
  range,
  recordsOf,
  SMALL,
  segmentPaths,
  state,
  summary,
  WAL,
} from "./wal-fixtures.ts";

type Built = Awaited<ReturnType<typeof build>>;

/** A log with several batches, of which `last` is the last one. `path`, `content` and `frames` are of its last segment. */
async function build(last: WalBatch, filler = 0) {
  const first = batch(entries(1, 3, 1), state(1, 3));
  const later = [
    batch([entry(4, 2, Buffer.alloc(1300)), entry(5, 2, "")], state(2, 3, 7n)),
    batch([entry(6, 2, Buffer.alloc(filler, 0xab))]),
    batch([], state(2, 6, 7n), false),
    last,
  ];
  const { disk, wal } = await newLog(first);
  for (const each of later) await wal.append(each);
  const records = [first, ...later].flatMap(recordsOf);
  const path = (await segmentPaths(disk)).at(-1) as string;
  const content = disk.peek(path);
  const frames = framesIn(content);
  const { start = 0, end = 0 } = frames.at(-1) ?? {};
  const [model, withoutLast] = [new Model(records), new Model(records.slice(0, -1))];
  return { disk, model, withoutLast, path, content, frames, start, end };
}

/** Opens the log after a change of its last segment. A refusal must not change the file. */
async function attempt({ disk, path, content }: Built, changed: Buffer): Promise<WalReplay | WalDamagedError> {
  disk.poke(path, () => changed);
  try {
    const replay = await open(disk);
    await checkUsable(disk, replay);
    return replay;
  } catch (error) {
    if (!(error instanceof WalDamagedError)) throw error;
    expect(disk.peek(path).equals(changed)).toBe(true);
    return error;
  } finally {
    disk.poke(path, () => Buffer.from(content));
  }
}

async function opened(built: Built, changed: Buffer): Promise<WalReplay> {
  const result = await attempt(built, changed);
  if (result instanceof Error) throw result;
  return result;
}

function flipped(bytes: Buffer, at: number, xor: number): Buffer {
  return Buffer.from(bytes).fill((bytes[at] as number) ^ xor, at, at + 1);
}

/** Checks that the log continues where it ended, and that new entries can be read after the previous ones. */
async function checkUsable(disk: MemoryDisk, { wal, entries: found, hardState }: WalReplay): Promise<void> {
  const survivor = disk.crash(() => 0);
  const again = await open(survivor);
  agree(summary(again), summary({ entries: found, hardState }));
  agree(again.tornBytes, 0);
  if (found.length > 0) agree((await again.wal.read(1, found.length, 1e9))?.entries.length, found.length);
  const next = entry(wal.lastIndex + 1, 9, "next");
  await again.wal.append(batch([next]));
  const third = await openAfterCrash(survivor);
  agree(
    summary(third),
    summary({ entries: [...found, next], hardState: { term: 9, vote: 0n, commit: hardState.commit } }),
  );
}

/** The offsets before `end`. A quick run takes those near both ends, and a sample of the others. */
function offsets(start: number, end: number): number[] {
  return range(start, end - 1).filter((at) => at < start + 12 || at >= end - 12 || at % effort(29, 1) === 0);
}

const LASTS: readonly [string, WalBatch][] = [
  ["a hard state", batch(entries(7, 2, 3), state(3, 7, 1n))],
  ["a small entry", batch([entry(7, 3, "value")])],
  ["an empty entry", batch([entry(7, 3, "")])],
  ["an entry over sectors", batch([entry(7, 3, Buffer.alloc(1200, "content"))])],
  ["an entry with sectors of zeros", batch([entry(7, 3, `a${"\0".repeat(1500)}z`)])],
  ["an entry that ends in zeros", batch([entry(7, 3, Buffer.alloc(700))])],
];

describe.each(LASTS)("a log that ends with %s", (name, last) => {
  test("loses only its last record if it is cut at any byte of it", async () => {
    const built = await build(last);
    const { start, end, content } = built;
    for (const at of offsets(start, end)) {
      const replay = await opened(built, content.subarray(0, at));
      agree(summary(replay), built.withoutLast.summary());
      expect(replay.tornBytes, `cut at ${at - start}`).toBe(contentBytes(content.subarray(start, at)));
    }
  });

  test("loses only its last record if it is zero from any byte of it on", async () => {
    const built = await build(last);
    for (const at of offsets(built.start, built.end + 1)) {
      const lost = built.content.subarray(at, built.end).filter((byte) => byte !== 0).length;
      const result = await attempt(built, Buffer.from(built.content).fill(0, at));
      // A single byte that became zero counts as a changed byte.
      if (result instanceof Error) expect(lost, result.message).toBe(1);
      else expect(summary(result)).toEqual((lost <= 1 ? built.model : built.withoutLast).summary());
    }
  });

  test("is refused and not touched if a byte of any record has changed", async () => {
    const built = await build(last);
    let mended = 0;
    // All of these logs are the same before the last batch.
    const isFirst = name === LASTS[0]?.[0];
    const start = isFirst ? 0 : (built.frames.findLast(({ type }) => type === 4)?.start as number);
    for (const at of offsets(start, built.end)) {
      for (const xor of new Set([...(isFirst ? [1, 8, 0xff] : [0x80]), built.content[at] as number])) {
        if (xor === 0) continue;
        const result = await attempt(built, flipped(built.content, at, xor));
        if (result instanceof Error) {
          expect(result.message).toContain(built.path);
          expect(result.message).toMatch(/damaged at offset \d+ \(record \d+\): .*The log was not changed/);
          continue;
        }
        // Only if the rest determines the original byte.
        expect(summary(result)).toEqual(built.model.summary());
        mended++;
      }
    }
    expect(mended).toBeLessThan(3);
  });

  test("is refused or repaired without a loss if a byte after its end has changed", async () => {
    const built = await build(last);
    const { end, content } = built;
    for (let at = end; at < content.length; at += at < end + SECTOR_BYTES ? effort(29, 1) : effort(499, 61)) {
      const result = await attempt(built, flipped(content, at, 0x10));
      if (result instanceof Error) expect(Math.floor(at / SECTOR_BYTES)).toBe(Math.floor(end / SECTOR_BYTES));
      else expect(summary(result)).toEqual(built.model.summary());
    }
  });
});

test("a lost sector of the tail never causes a loss of synced data or a refusal, wherever the tail begins", async () => {
  let restored = 0;
  for (let filler = 0; filler < 1024; filler += 8) {
    const built = await build(batch(entries(7, 4, 3, 150), state(3, 7)), filler);
    const start = startOfTail(built);
    if (filler % effort(128, 8) !== 0 && start % SECTOR_BYTES !== 504) continue;
    const sectors = sectorsBetween(start, built.content.length);
    for (let lost = 1; lost < 1 << Math.min(sectors.length, 4); lost++) {
      const changed = Buffer.from(built.content);
      for (const [i, sector] of sectors.entries()) {
        if (lost & (1 << i)) changed.fill(0, Math.max(sector, start), sector + SECTOR_BYTES);
      }
      const replay = await opened(built, changed);
      expect(replay.entries.length).toBeGreaterThanOrEqual(6);
      const prefix = built.model.entries.slice(0, replay.entries.length);
      expect(summary(replay)).toEqual(new Model([...prefix, replay.hardState]).summary());
      // Only the eight bytes of a length belong to the tail. The rest of the record determines them.
      if (start % SECTOR_BYTES !== 504 || lost !== 1) continue;
      expect(summary(replay)).toEqual(built.model.summary());
      restored++;
    }
  }
  expect(restored).toBeGreaterThan(0);
});

test("a record is restored if only one of its bytes was in a lost sector", async () => {
  const buildOf = (bytes: number): Promise<Built> => build(batch([entry(7, 3, Buffer.alloc(bytes, "q"))]));
  const lastByte = ({ content }: Built): number => contentBytes(content) - 1;
  const built = await buildOf(900 + SECTOR_BYTES - (lastByte(await buildOf(900)) % SECTOR_BYTES));
  expect(lastByte(built) % SECTOR_BYTES).toBe(0);
  const replay = await opened(built, Buffer.from(built.content).fill(0, lastByte(built)));
  expect(summary(replay)).toEqual(built.model.summary());
});

test("a lost sector before the tail is refused, wherever it is", async () => {
  const built = await build(batch(entries(7, 4, 3, 150), state(3, 7)));
  const start = startOfTail(built);
  expect(start).toBeGreaterThan(4 * SECTOR_BYTES - 400);
  for (const sector of sectorsBetween(0, start)) {
    const changed = Buffer.from(built.content).fill(0, sector, Math.min(sector + SECTOR_BYTES, start));
    if (!changed.equals(built.content)) expect(await attempt(built, changed)).toBeInstanceOf(WalDamagedError);
  }
});

/** The tail starts with the mark before the unsynced commit index that the last batch followed. */
function startOfTail({ frames }: Built): number {
  expect(frames.slice(-7).map(({ type }) => type)).toEqual([4, 3, 2, 2, 2, 2, 3]);
  return frames.at(-7)?.start as number;
}

test("a changed byte in the mark at the end of a log is refused", async () => {
  for (let bytes = 0; bytes < 8; bytes++) {
    const { disk } = await newLog(batch([entry(1, 1, Buffer.alloc(bytes, "m"))], state(1, 1)));
    const content = disk.peek(FIRST_SEGMENT);
    const { start = 0, end = 0, type } = framesIn(content).at(-1) ?? {};
    expect(type).toBe(4);
    for (const at of offsets(start, end)) {
      for (const xor of [0x40, content[at] as number]) {
        if (xor === 0) continue;
        disk.poke(FIRST_SEGMENT, () => flipped(content, at, xor));
        await expect(open(disk)).rejects.toThrow(WalDamagedError);
      }
    }
  }
});

test("garbage in place of a record is refused, and whole sectors of it far after the end are overwritten", async () => {
  const built = await build(batch(entries(7, 2, 3)));
  const { end, content } = built;
  expect(await attempt(built, Buffer.from(content).fill(0x5a, end, end + 300))).toBeInstanceOf(WalDamagedError);
  const replay = await opened(built, Buffer.from(content).fill(0x5a, end - (end % SECTOR_BYTES) + SECTOR_BYTES));
  expect(summary(replay)).toEqual(built.model.summary());
  expect(replay.tornBytes).toBe(content.length - end);
});

describe("a log with several segments is refused if", () => {
  async function segments(): Promise<{ disk: MemoryDisk; paths: string[] }> {
    const { disk, wal } = await logOf(12, 900);
    await wal.close();
    const paths = await segmentPaths(disk);
    expect(paths.length).toBeGreaterThan(2);
    return { disk, paths };
  }

  test("a segment before the last has a changed byte, is cut or ends with zeros", async () => {
    const { disk, paths } = await segments();
    const path = paths[1] as string;
    const content = disk.peek(path);
    const end = framesIn(content).at(-1)?.end ?? 0;
    const changes: Buffer[] = [];
    for (let at = 0; at < content.length; at += effort(37, 3)) {
      changes.push(flipped(content, at, 0x20));
      if (at < end - 8) changes.push(content.subarray(0, at), Buffer.from(content).fill(0, at));
    }
    for (const changed of changes) {
      if (changed.equals(content)) continue;
      disk.poke(path, () => Buffer.from(changed));
      await expect(open(disk)).rejects.toThrow(WalDamagedError);
      expect(disk.peek(path).equals(changed)).toBe(true);
    }
  });

  test("a segment is missing, is empty or has no head", async () => {
    const { disk, paths } = await segments();
    const last = paths.at(-1) as string;
    const content = disk.peek(last);
    for (const changed of [Buffer.alloc(0), Buffer.alloc(content.length), content.subarray(0, 20)]) {
      disk.poke(last, () => Buffer.from(changed));
      await expect(open(disk)).rejects.toThrow(/damaged at offset \d+ \(record [01]\)/);
    }
    disk.poke(last, () => content);
    await disk.remove(paths[1] as string);
    await expect(open(disk)).rejects.toThrow(/segments are missing or duplicated between/);
  });

  test("a segment belongs to another log", async () => {
    const { disk, paths } = await segments();
    const other = new MemoryDisk();
    const wal = await createWal(other, WAL, { ...METADATA, nodeID: 5n }, batch(entries(1, 1, 1), state(1, 1)), SMALL);
    for (let i = 2; i <= 12; i++) await wal.append(batch(entries(i, 1, 1, 900), state(1, i)));
    disk.poke(paths[1] as string, () => other.peek(paths[1] as string));
    await expect(open(disk)).rejects.toThrow(WalDamagedError);
  });
});

function contentBytes(bytes: Buffer): number {
  let length = bytes.length;
  while (length > 0 && bytes[length - 1] === 0) length--;
  return length;
}

function sectorsBetween(start: number, end: number): number[] {
  const sectors: number[] = [];
  for (let at = start - (start % SECTOR_BYTES); at < end; at += SECTOR_BYTES) sectors.push(at);
  return sectors;
}
