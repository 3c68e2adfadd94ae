import { describe, expect, test } from "vitest";
import { writeNewFile } from "../../storage/disk/files.ts";
import { MemoryDisk, SECTOR_BYTES } from "../../storage/disk/memory-disk.ts";
import { type LogPoint, WalDamagedError } from "../../storage/wal/wal.ts";
import { lookAtWal, readWal } from "../../storage/wal/wal-look.ts";
import { repairWal, type WalRepair } from "../../storage/wal/wal-repair.ts";
import { intactEntries, knownOfWal } from "../../storage/wal/wal-salvage.ts";
import { agree } from "../support/agree.ts";
import { effort } from "../support/effort.ts";
import {
  BY_ETCD,
  batch,
  chooser,
  entries,
  entry,
  FIRST_SEGMENT,
  framesIn,
  indexesOf,
  logOf,
  METADATA,
  NOTHING_APPLIED,
  newLog,
  open,
  openAfterCrash,
  range,
  SMALL,
  segmentPaths,
  state,
  summary,
  WAL,
} from "./wal-fixtures.ts";
import { DAMAGES, randomLogs, type Stopped, withDamage } from "./wal-histories.ts";

const SEEDS = Number(process.env["WAL_REPAIR_SEEDS"] ?? effort(3, 15));
const TIMEOUT_MS = 120_000 + SEEDS * 4_000;
const ASIDE = "/data/aside";

function repair(disk: MemoryDisk, peers: readonly MemoryDisk[], applied?: LogPoint): Promise<WalRepair> {
  return repairWal(disk, WAL, {
    applied,
    fetch: (from, to) => Promise.all(peers.map((peer) => intactEntries(peer, WAL, from, to, 1500))),
    aside: () => disk.makeDirectory(ASIDE).then(() => ASIDE),
  });
}

function filesOf(disk: MemoryDisk): string[][] {
  return disk.paths().map((path) => [path, disk.peek(path).toString("latin1")]);
}

/** Checks that a start finds the same as in the original log, and that the log can be continued. */
async function checkSame(repaired: MemoryDisk, { disk: original, applied }: Stopped): Promise<void> {
  const disk = repaired.crash(() => 0);
  const expected = await readWal(original, WAL, applied, SMALL);
  const replay = await open(disk, SMALL, applied);
  agree([summary(replay), replay.before], [expected && summary(expected), expected?.before]);
  const { wal } = replay;
  agree(wal.metadata, METADATA);
  const all = (await lookAtWal(original, WAL, 0))?.content?.entries ?? [];
  const from = Math.max(wal.firstIndex, all[0]?.index ?? 0);
  if (from <= wal.lastIndex) {
    const entries = (await wal.read(from, wal.lastIndex, 1e9))?.entries ?? [];
    agree(summary({ ...replay, entries }), summary({ ...replay, entries: all.filter(({ index }) => index >= from) }));
  }
  await wal.append(batch([entry(wal.lastIndex + 1, 999, "next")]));
  await wal.cut(applied.index, 1);
  agree((await openAfterCrash(disk, applied)).entries.length, replay.entries.length + 1);
}

/** Repairs the log, and checks that it is the original one or was not touched. */
async function checkedRepair(disk: MemoryDisk, peers: readonly MemoryDisk[], original: Stopped): Promise<WalRepair> {
  const before = filesOf(disk);
  const known = await knownOfWal(disk, WAL);
  if (known.metadata !== undefined) agree(known.metadata, METADATA);
  if (known.isLatest) agree(known.hardState, (await lookAtWal(original.disk, WAL, 1e9))?.content?.hardState);
  const result = await repair(disk, peers, original.applied);
  if (result.kind === "repaired" || result.kind === "intact") await checkSame(disk, original);
  if (result.kind !== "repaired") agree(filesOf(disk), before);
  const kept = new Set(filesOf(disk).flat());
  agree(
    before.flat().every((each) => kept.has(each)),
    true,
  );
  return result;
}

describe("random logs are repaired to what they were, or left alone", () => {
  const cases = [
    ...DAMAGES.map((damage) => ({ name: `${damage} in each log`, damages: [damage], hasPeers: true, share: 0.8 })),
    ...DAMAGES.map((damage) => ({ name: `${damage} without peers`, damages: [damage], hasPeers: false, share: 0.5 })),
    { name: "ten flipped bits in each log", damages: Array(10).fill(DAMAGES[0]), hasPeers: true, share: 0.6 },
    { name: "all of them twice in each log", damages: [...DAMAGES, ...DAMAGES], hasPeers: true, share: 0.3 },
  ];
  test.for(cases)("$name", { timeout: TIMEOUT_MS }, async ({ name, damages, hasPeers, share }) => {
    let repaired = 0;
    for (let seed = 1; seed <= SEEDS; seed++) {
      const choose = chooser(seed);
      const members = await randomLogs(choose);
      const disks: MemoryDisk[] = [];
      for (const { disk } of members) disks.push(await withDamage(disk, damages, choose));
      for (const [i, disk] of disks.entries()) {
        const peers = disks.filter((other) => hasPeers && other !== disk);
        const result = await checkedRepair(disk, peers, members[i] as Stopped).catch((cause) => {
          throw new Error(`seed ${seed}, member ${i}`, { cause });
        });
        if (result.kind === "repaired") repaired++;
        if (result.kind === "hopeless") expect.soft(result.text, `seed ${seed}`).toMatch(/may have been at|the ids/);
      }
    }
    expect(repaired / (3 * SEEDS), name).toBeGreaterThan(share);
  });
});

test("no entry lacks if a peer has an intact copy of the log", { timeout: TIMEOUT_MS }, async () => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const choose = chooser(seed);
    for (const member of await randomLogs(choose)) {
      const result = await checkedRepair(await withDamage(member.disk, DAMAGES, choose), [member.disk], member);
      expect(result.kind, `seed ${seed}`).not.toBe("lacks");
    }
  }
});

const copyOf = (disk: MemoryDisk): MemoryDisk => disk.crash((n) => n);

test("each flipped bit in short records is corrected without a peer, and none is cut off as a torn write", async () => {
  // The last write begins at all offsets before the end of a sector.
  for (let filler = 200; filler <= 312; filler += 8) {
    const { disk, wal } = await newLog(batch(entries(1, 1, 1, filler), state(1, 1)));
    const from = filler === 200 ? 0 : SECTOR_BYTES - 8;
    await wal.append(batch([entry(2, 2, ""), entry(3, 2, "a\0\0")], state(2, 2, 7n)));
    const to = filler === 200 ? wal.written.end + 16 : SECTOR_BYTES + 8;
    const expected = summary(await open(copyOf(disk)));
    for (let bit = from * 8; bit < to * 8; bit += effort(13, 1)) {
      const damaged = copyOf(disk);
      damaged.flip(FIRST_SEGMENT, bit >> 3, bit & 7);
      const look = await lookAtWal(damaged, WAL, 0);
      agree((await repair(damaged, [])).kind, look?.damage ? "repaired" : "intact", `${filler}, bit ${bit}`);
      agree(summary(await open(damaged)), expected);
    }
  }
});

test("a flipped bit in a log of etcd is corrected", async () => {
  for (let at = 0; at < BY_ETCD.length; at += effort(5, 1)) {
    const disk = new MemoryDisk();
    await disk.makeDirectory(WAL);
    await writeNewFile(disk, FIRST_SEGMENT, [BY_ETCD]);
    disk.flip(FIRST_SEGMENT, at, at % 7);
    expect((await repair(disk, [])).kind).toBe("repaired");
    agree(disk.peek(FIRST_SEGMENT).subarray(0, BY_ETCD.length), BY_ETCD);
  }
});

test("an unreadable sector is damage wherever it is, and only the end of the log is beyond repair", async () => {
  const { disk, wal } = await logOf(30, 200);
  await wal.close();
  const { paths, end } = wal.written;
  for (const path of paths) {
    for (let at = 0; at < SMALL.segmentBytes; at += SECTOR_BYTES) {
      const damaged = copyOf(disk);
      damaged.spoil(path, at);
      await expect(open(damaged)).rejects.toThrow(WalDamagedError);
      expect((await lookAtWal(damaged, WAL, 0))?.damage?.message).toContain("EIO");
      const { kind } = await checkedRepair(damaged, [disk], { disk, applied: NOTHING_APPLIED });
      if (path !== paths.at(-1) || at > end || at < end - 2 * SECTOR_BYTES) expect(kind).toBe("repaired");
      else if (at > end - SECTOR_BYTES) expect(kind).toBe("hopeless");
    }
  }
});

test("a read of a running member reports an unreadable sector as damage", async () => {
  const { disk, wal } = await logOf(5, 200);
  disk.spoil(FIRST_SEGMENT, 600);
  await expect(wal.read(1, 5, 1e9)).rejects.toThrow(WalDamagedError);
});

test("applied entries need no peer, and the entries before them remain for other members", async () => {
  const { disk, wal } = await newLog();
  for (const index of range(2, 30)) await wal.append(batch(entries(index, 1, 2, 200), state(2, index)));
  disk.spoil(FIRST_SEGMENT, 2048);
  const before = await intactEntries(disk, WAL, 1, 30, 1e9);
  expect((await repair(disk, [])).kind).toBe("lacks");
  expect((await repair(disk, [], { index: 20, term: 2 })).kind).toBe("repaired");
  expect(await intactEntries(disk, WAL, 1, 30, 1e9)).toEqual(before);
  expect(indexesOf(before.slice(0, 5))).toEqual(range(1, 5));
});

test("an entry does not return if the lost records have replaced it", async () => {
  const { disk, wal } = await newLog();
  await wal.append(batch(entries(2, 10, 2), state(2, 1)));
  const stale = copyOf(disk);
  const from = wal.written.end;
  await wal.append(batch(entries(2, 10, 3), state(3, 1)));
  const to = wal.written.end;
  await wal.append(batch(entries(12, 1, 3), state(3, 12)));
  const damaged = copyOf(disk);
  damaged.poke(FIRST_SEGMENT, (bytes) => bytes.fill(0, from, to));
  const original = { disk, applied: NOTHING_APPLIED };
  expect((await checkedRepair(damaged, [stale, copyOf(damaged)], original)).kind).toBe("lacks");
  expect((await checkedRepair(damaged, [stale, disk], original)).kind).toBe("repaired");
});

test("an applied entry that looks like a torn write comes from a peer", async () => {
  const { disk } = await logOf(2, 2000);
  const damaged = copyOf(disk);
  damaged.poke(FIRST_SEGMENT, (bytes) => bytes.fill(0, 1024, 1536));
  expect((await repair(damaged, [disk])).kind).toBe("intact");
  expect((await repair(damaged, [disk], { index: 2, term: 1 })).kind).toBe("repaired");
  await checkSame(damaged, { disk, applied: NOTHING_APPLIED });
});

test("the records of another log in a value do not get into the log", async () => {
  const other = await logOf(12, 30);
  const value = other.disk.peek(FIRST_SEGMENT).subarray(0, other.wal.written.end);
  for (let shift = 0; shift < 8; shift++) {
    const { disk, wal } = await logOf(6, 30);
    await wal.append(batch([entry(7, 2, Buffer.concat([Buffer.alloc(shift), value]))], state(2, 6)));
    for (const index of range(8, 14)) await wal.append(batch(entries(index, 1, 2), state(2, index)));
    const damaged = copyOf(disk);
    damaged.spoil(FIRST_SEGMENT, SECTOR_BYTES);
    await checkedRepair(damaged, [disk], { disk, applied: NOTHING_APPLIED });
  }
});

test("a donor limits its answer", async () => {
  const { disk } = await logOf(30, 200);
  expect(indexesOf(await intactEntries(disk, WAL, 12, 25, 1e9))).toEqual(range(12, 25));
  expect(indexesOf(await intactEntries(disk, WAL, 12, 25, 1))).toEqual([12, 13]);
});

test.each(["a crash", "ENOSPC"])("%s at any operation of a repair loses nothing", async (fault) => {
  const { disk: intact, wal } = await logOf(30, 200);
  await wal.close();
  const original = { disk: intact, applied: NOTHING_APPLIED };
  const choose = chooser(1);
  for (let stop = 1, hasFailed = true; hasFailed; stop += effort(5, 1)) {
    const disk = copyOf(intact);
    disk.spoil(FIRST_SEGMENT, 2048);
    const before = filesOf(disk);
    const failure = Object.assign(new Error(fault), { code: fault });
    disk.before = ({ kind, count }) => {
      if (count >= stop && (fault === "a crash" || /create|write|allocate|makeDirectory/.test(kind))) throw failure;
    };
    const result = await repair(disk, [intact]).catch((error: unknown) => error);
    hasFailed = result === failure;
    if (!hasFailed) expect(result).toMatchObject({ kind: "repaired" });
    if (hasFailed && fault === "ENOSPC") agree(filesOf(disk), before);
    for (const survivor of [disk.crash(() => 0), disk.crash(choose), disk.restart()]) {
      if ((await lookAtWal(survivor, WAL, 0))?.damage === undefined) await checkSame(copyOf(survivor), original);
      agree(await knownOfWal(survivor, WAL), { metadata: METADATA, hardState: state(1, 30), isLatest: true });
      await repair(survivor, [intact]);
      await checkSame(survivor, original);
      agree((await survivor.list(WAL)).length, (await segmentPaths(intact)).length);
      for (const [path = "", content] of before)
        agree(survivor.peek(path.replace(WAL, ASIDE)).toString("latin1"), content);
    }
  }
});

test("a damaged checksum at the end of a segment causes no correction in the next one", async () => {
  const { disk, wal } = await logOf(20, 200);
  await wal.close();
  const { start = 0, dataEnd = 0 } = framesIn(disk.peek(FIRST_SEGMENT)).at(-1) ?? {};
  const damaged = copyOf(disk);
  damaged.flip(FIRST_SEGMENT, start + 12, 3);
  damaged.flip(FIRST_SEGMENT, dataEnd - 1, 0);
  expect((await checkedRepair(damaged, [disk], { disk, applied: NOTHING_APPLIED })).kind).toBe("repaired");
});
