import { setImmediate } from "node:timers/promises";
import { describe, expect, test } from "vitest";
import type { Backend, StoredFiles } from "../../storage/backend.ts";
import { ChunkReader } from "../../storage/chunk-reader.ts";
import { crc32c } from "../../storage/crc32c.ts";
import { MemoryDisk } from "../../storage/disk/memory-disk.ts";
import { revisionKey } from "../../storage/schema.ts";
import { DamageError } from "../../storage/store/errors.ts";
import { openMemoryStore } from "../../storage/store/memory-store.ts";
import type { StoreOptions } from "../../storage/store/segment-store.ts";
import { agree } from "../support/agree.ts";
import { createRandom, type Random } from "../support/random.ts";
import { contentOf, linesOf, noise, readAndClose, TINY } from "./store-fixtures.ts";
import { segmentsOn, slowDisk, Workload } from "./store-workload.ts";

function openOn(disk: MemoryDisk, options: Partial<StoreOptions> = {}): Promise<Backend> {
  return openMemoryStore({ disk, directory: "/state", ...TINY, ...options });
}

async function bytesOf(files: StoredFiles | undefined): Promise<Buffer> {
  const chunks: Buffer[] = [];
  for await (const chunk of files?.chunks() ?? []) chunks.push(chunk);
  return Buffer.concat(chunks);
}

function inputOf(bytes: Buffer, random: Random = createRandom(1)): ChunkReader {
  return new ChunkReader(
    (async function* () {
      for (let at = 0, end = 0; at < bytes.length; at = end) {
        end = at + random.pick([0, 1, 7, 300, 70_000]);
        yield bytes.subarray(at, end);
      }
    })(),
  );
}

test.each([1, 2, 3, 4, 5, 6])(
  "a store that gets the files and the later rows of a snapshot equals it, whatever the sender does meanwhile (seed %i)",
  async (seed) => {
    const random = createRandom(seed);
    const settings = { segmentBytes: random.pick([100, 5_000]), minSaving: random.pick([0, 1]) };
    const work = new Workload(await openOn(slowDisk(random).disk, settings), random);
    const running: Promise<unknown>[] = [];
    const run = async (steps: number): Promise<void> => {
      for (let step = 0; step < steps; step++) {
        work.change();
        if (random.chance(0.1)) running.push(random.chance(0.8) ? work.flush() : work.defragment(0.3));
        for (let turns = random.below(6); turns > 0; turns--) await setImmediate();
      }
    };
    await run(100);
    await work.flush();
    for (let round = 0; round < 5; round++) {
      await run(random.below(60));
      const [snapshot, expected] = [work.store.snapshot(), await contentOf(work.model)];
      const files = snapshot.files as StoredFiles;
      await run(30);
      const [bytes] = await Promise.all([bytesOf(files), run(30)]);
      expect(bytes.length).toBe(files.bytes);
      const disk = new MemoryDisk();
      const receiver = await openOn(disk);
      await receiver.loadFiles(inputOf(bytes, random), () => undefined);
      await receiver.load(files.without(snapshot), () => undefined);
      agree(await contentOf(receiver), expected);
      agree(await readAndClose(openOn(disk.crash(() => 0))), expected);
      agree(await linesOf(snapshot), expected);
      await snapshot.close();
    }
    await Promise.all(running);
  },
);

async function* brokenAfter(bytes: Buffer): AsyncGenerator<Buffer> {
  yield bytes;
  throw new Error("broken");
}

test.each([1, 2, 3, 4, 5, 6])(
  "broken transfers are continued, although the sender writes and rewrites meanwhile (seed %i)",
  async (seed) => {
    const random = createRandom(seed);
    const work = new Workload(await openOn(new MemoryDisk()), random);
    const disk = new MemoryDisk();
    const receiver = await openOn(disk);
    let offered = receiver.receivedFiles ?? [];
    let saved = 0;
    for (let attempt = 0; attempt < 8; attempt++) {
      for (let step = attempt === 0 ? 300 : 10; step > 0; step--) work.change();
      await (random.chance(0.3) ? work.defragment(0.5).then(() => work.flush()) : work.flush());
      const snapshot = work.store.snapshot();
      const all = snapshot.files as StoredFiles;
      const files = all.after(offered);
      const bytes = await bytesOf(files);
      expect(bytes.length).toBe(files.bytes);
      saved += all.bytes - files.bytes;
      if (attempt < 7) {
        const input = new ChunkReader(brokenAfter(bytes.subarray(0, random.below(bytes.length))));
        await expect(receiver.loadFiles(input, () => undefined)).rejects.toThrow("broken");
        offered = receiver.receivedFiles ?? [];
      } else {
        await receiver.loadFiles(inputOf(bytes, random), () => undefined);
        await receiver.load(files.without(snapshot), () => undefined);
      }
      await snapshot.close();
    }
    expect(saved).toBeGreaterThan(work.store.inUseBytes / 2);
    const restarted = disk.crash(() => 0);
    const opened = new Set<string>();
    restarted.before = ({ kind, path }) => void (kind === "open" && path.endsWith(".seg") && opened.add(path));
    agree(await readAndClose(openOn(restarted)), await contentOf(work.model));
    expect([...opened].sort()).toEqual(segmentsOn(disk));
  },
);

/** One segment that takes several reads, with a block that is larger than one. */
async function largeSender(): Promise<Backend> {
  const random = createRandom(1);
  const sender = await openOn(new MemoryDisk(), { segmentBytes: 16 << 20, minSaving: 1 });
  for (let main = 1; main <= 30; main++) {
    sender.put("key", revisionKey(main, 0), noise(random, main === 20 ? 1_500_000 : 200_000));
  }
  await sender.flush();
  return sender;
}

test("blocks stay unchanged until a slow disk has written them", async () => {
  const [sender, disk] = [await largeSender(), new MemoryDisk()];
  disk.before = ({ kind }) => (kind === "write" ? setImmediate() : undefined);
  const receiver = await openOn(disk);
  await receiver.loadFiles(inputOf(await bytesOf(sender.snapshot().files)), () => undefined);
  await receiver.flush();
  agree(await readAndClose(openOn(disk.crash(() => 0))), await contentOf(sender));
});

test("a write that fails after the input has broken is reported instead, so the transfer is not continued", async () => {
  const [sender, disk] = [await largeSender(), new MemoryDisk()];
  const receiver = await openOn(disk);
  disk.before = async ({ kind }) => {
    await setImmediate();
    if (kind === "write") throw new Error("the disk has failed");
  };
  const input = new ChunkReader(brokenAfter((await bytesOf(sender.snapshot().files)).subarray(0, 1_500_000)));
  await expect(receiver.loadFiles(input, () => undefined)).rejects.toThrow("the disk has failed");
  expect(input.failure).toEqual(new Error("broken"));
});

test("attempts of a sender that never continues do not pile up files", async () => {
  const sender = await openOn(new MemoryDisk(), { segmentBytes: 1 << 20 });
  for (let main = 1; main <= 30; main++) sender.put("key", revisionKey(main, 0), noise(createRandom(main), 100));
  await sender.flush();
  const [whole, disk] = [await bytesOf(sender.snapshot().files), new MemoryDisk()];
  const receiver = await openOn(disk);
  for (const end of [-1, 20, -1, 20, -1, -1]) {
    const input = new ChunkReader(brokenAfter(whole.subarray(0, end)));
    await expect(receiver.loadFiles(input, () => undefined)).rejects.toThrow("broken");
  }
  expect(segmentsOn(disk)).toHaveLength(2);
});

test("blocks that arrive after the sender has asked are skipped", async () => {
  const sender = await openOn(new MemoryDisk(), { segmentBytes: 1 << 20 });
  for (let main = 1; main <= 30; main++) sender.put("key", revisionKey(main, 0), noise(createRandom(main), 100));
  await sender.flush();
  const files = sender.snapshot().files as StoredFiles;
  const whole = await bytesOf(files);
  // The header of the first block follows the number of files and the head of this one.
  const id = whole.readUInt32LE(16);
  const late = await openOn(new MemoryDisk());
  await expect(late.loadFiles(new ChunkReader(brokenAfter(whole.subarray(0, -1))), () => undefined)).rejects.toThrow(
    "broken",
  );
  const rest = await bytesOf(files.after([{ id, bytes: whole.readUInt32LE(20), checksum: id }]));
  expect(rest.length).toBeLessThan(whole.length);
  await late.loadFiles(inputOf(rest), () => undefined);
  agree(await contentOf(late), await contentOf(sender));
});

test.each([
  [8 << 20, 300 - 256],
  [17 << 20, 299],
])("of 300 segments, the second with a value of %i bytes, %i are sent as rows, and all arrive", async (bytes, rows) => {
  const random = createRandom(1);
  const sender = await openOn(new MemoryDisk(), { minSaving: 1 });
  for (let main = 1; main <= 300; main++) {
    // A segment cannot have revisions that are so far apart.
    sender.put("key", revisionKey(main * 2 ** 32, 0), Buffer.alloc(main === 2 ? bytes : 10, noise(random, 10)));
  }
  await sender.flush();
  const snapshot = sender.snapshot();
  const files = snapshot.files as StoredFiles;
  expect(await linesOf(files.without(snapshot))).toHaveLength(rows);
  const receiver = await openOn(new MemoryDisk());
  await receiver.loadFiles(inputOf(await bytesOf(files)), () => undefined);
  await receiver.load(files.without(snapshot), () => undefined);
  agree(await contentOf(receiver), await contentOf(sender));
});

test("a damaged block is not sent, and its store goes on", async () => {
  const [disk, failures] = [new MemoryDisk(), [] as Error[]];
  const store = await openOn(disk, { onFailure: (error) => failures.push(error) });
  store.put("key", revisionKey(2, 0), Buffer.from("value"));
  await store.flush();
  await (await disk.open("/state/000001.seg"))?.write(Buffer.from("V"), 12);
  await expect(bytesOf(store.snapshot().files)).rejects.toThrow("000001.seg has a wrong checksum at offset 0");
  expect([failures, store.integrity.lost().length, store.snapshot().files]).toEqual([[], 1, undefined]);
});

describe("files that no store has written", () => {
  const words = (...values: number[]): Buffer => Buffer.from(new Uint32Array(values).buffer);

  /** A file of one block with a right checksum, and no dropped rows. */
  function fileOf(body: Iterable<number>, ...rows: (readonly number[])[]): Buffer {
    const [values, directory] = [Buffer.from([...body]), Buffer.from(rows.flat())];
    const rest = Buffer.concat([words(12 + values.length + directory.length, values.length), values, directory]);
    const [checksum, bits] = [crc32c(rest), Buffer.alloc(Math.ceil(rows.length / 8))];
    return Buffer.concat([words(4 + rest.length, checksum, crc32c(bits), checksum), rest, bits]);
  }

  async function load(...parts: Buffer[]): Promise<string[]> {
    const values: string[] = [];
    const store = await openOn(new MemoryDisk(), { onFailure: () => expect.unreachable("the member would stop") });
    await store.loadFiles(inputOf(Buffer.concat(parts)), (value) => values.push(Buffer.from(value).toString("hex")));
    return values;
  }

  const VALID = fileOf([1, 2, 3], [2, 0, 1], [1, 0, 2]);
  const LARGEST = [0xff, 0xff, 0xff, 0xff, 0x0f];
  /** Snappy for 17 MiB and 1 byte: this length, a zero, and copies of 64 bytes. */
  const ZEROS = Buffer.concat([
    Buffer.of(0x81, 0x80, 0xc0, 0x08, 0, 0),
    Buffer.alloc((3 * (17 << 20)) / 64, Buffer.of(0xfe, 1, 0)),
  ]);

  test("are distinguished from valid ones, of which the caller sees every value", async () => {
    const compressed = fileOf([2, 4, 7, 8], [4, 0, 2]);
    expect(await load(words(2), VALID, compressed)).toEqual(["01", "0203", "0708"]);
  });

  test.each<[string, Buffer[], string]>([
    ["too many", [words(257)], "it has 257 segments, and the limit is 256"],
    ["an empty one", [words(1, 0, 0, 0)], "000001.seg is empty"],
    ["a continuation of nothing", [words(1, 0, 7, 20)], "continues a segment that this member does not have"],
    ["in the wrong order", [words(2), VALID, VALID], "000002.seg does not follow 000001.seg"],
    ["a block without rows", [words(1), fileOf([])], "invalid block"],
    ["a revision twice", [words(1), fileOf([1, 2], [2, 0, 1], [0, 0, 1])], "invalid block"],
    ["the revision 2^53", [words(1), fileOf([], [...Array(7).fill(0xff), 0x0f, 0, 0], [1, 0, 0])], "invalid block"],
    ["lengths whose sum overflows", [words(1), fileOf([1], [2, 0, ...LARGEST], [1, 0, 2])], "invalid block"],
    ["a few bytes that claim to be 4 GiB", [words(1), fileOf(LARGEST, [2, 0, ...LARGEST])], "invalid block"],
    [
      "a revision that would wrap",
      [words(1), fileOf([], [2, 0, 0], [0x81, 0x80, 0x80, 0x80, 0x10, 0, 0])],
      "invalid block",
    ],
    ["a block of 1 GiB", [words(1, 1 << 30, 0, 0, 0, 1 << 30), Buffer.alloc(1 << 20)], "invalid block"],
    ["a block of 50,000 rows", [words(1), fileOf([], ...Array(50_000).fill([1, 0, 0]))], "invalid block"],
    ["17 MiB in 1 MiB of Snappy", [words(1), fileOf(ZEROS, [2, 0, ...ZEROS.subarray(0, 4)])], "invalid block"],
    ["a body of another size than its rows", [words(1), fileOf([2, 4, 7, 8], [2, 0, 3])], "invalid block"],
    ["a body that is not Snappy", [words(1), fileOf([9, 0xff, 0xff], [2, 0, 9])], "invalid block"],
  ])("are refused: %s", async (_, parts, why) => {
    await expect(load(...parts)).rejects.toMatchObject({ name: "DamageError", message: expect.stringContaining(why) });
  });

  test("are refused if they are cut anywhere, or if any byte is changed", async () => {
    const whole = Buffer.concat([words(1), VALID]);
    for (let at = 0; at < whole.length; at++) {
      await expect(load(whole.subarray(0, at)), `cut at ${at}`).rejects.toThrow(DamageError);
      const changed = Buffer.from(whole).fill((whole[at] as number) ^ 0x40, at, at + 1);
      await expect(load(changed), `changed at ${at}`).rejects.toThrow(DamageError);
    }
  });
});
