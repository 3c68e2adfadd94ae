import { expect, test } from "vitest";
import type { Disk } from "../../storage/disk/disk.ts";
import { SECTOR_BYTES } from "../../storage/disk/memory-disk.ts";
import { type Wal, WalDamagedError } from "../../storage/wal/wal.ts";
import { scrubWal } from "../../storage/wal/wal-scrub.ts";
import { batch, entries, FIRST, FIRST_SEGMENT, logOf, newLog, SMALL, state } from "./wal-fixtures.ts";

async function scrub(disk: Disk, wal: Wal): Promise<number[]> {
  const pieces = [];
  for await (const bytes of scrubWal(disk, wal)) pieces.push(bytes);
  return pieces;
}

test("reads all files in pieces", async () => {
  const { disk, wal } = await newLog(FIRST, { segmentBytes: 3 << 20 });
  for (let index = 2; index < 15; index++) await wal.append(batch(entries(index, 1, 1, 300_000)));
  const pieces = await scrub(disk, wal);
  expect(pieces.reduce((sum, bytes) => sum + bytes)).toBe(6 << 20);
  expect(Math.max(...pieces)).toBeLessThanOrEqual(1 << 20);
});

test("finds flipped bits, and unreadable and zeroed sectors, also in the last write", async () => {
  const { disk, wal } = await logOf(20, 200);
  const { paths, end } = wal.written;
  for (const path of paths) {
    for (let at = 0; at < (path === paths.at(-1) ? end : SMALL.segmentBytes); at += 3) {
      disk.flip(path, at, 0);
      await expect(scrub(disk, wal)).rejects.toThrow(WalDamagedError);
      disk.flip(path, at, 0);
    }
    for (let at = 0; at < SMALL.segmentBytes; at += SECTOR_BYTES) {
      const [unreadable, zeroed] = [disk.crash(() => 0), disk.crash(() => 0)];
      unreadable.spoil(path, at);
      await expect(scrub(unreadable, wal)).rejects.toThrow(WalDamagedError);
      zeroed.poke(path, (bytes) => bytes.fill(0, at, at + SECTOR_BYTES));
      if (!zeroed.peek(path).equals(disk.peek(path))) await expect(scrub(zeroed, wal)).rejects.toThrow(WalDamagedError);
    }
  }
  await disk.remove(FIRST_SEGMENT);
  await expect(scrub(disk, wal)).rejects.toThrow("vanished");
});

test("takes neither writes nor cuts for damage", async () => {
  const { disk, wal } = await logOf(60, 200);
  for await (const _ of scrubWal(disk, wal)) {
    await wal.append(batch(entries(wal.lastIndex + 1, 2, 1, 200), state(1, wal.lastIndex)));
    await wal.cut(60, 2);
  }
  const { paths, end } = wal.written;
  disk.poke(paths.at(-1) as string, (bytes) => bytes.fill("half a write", end, end + 12));
  expect(await scrub(disk, wal)).not.toEqual([]);
});
