import { createHash } from "node:crypto";
import { statSync } from "node:fs";
import { readdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { ClassicLevel } from "classic-level";
import { describe, expect, test } from "vitest";
import { readLog } from "../../storage/leveldb/log.ts";
import { checkedFiles } from "../../storage/leveldb/manifest.ts";
import { damageOfTable } from "../../storage/leveldb/tables.ts";
import { createRandom } from "../support/random.ts";
import { temporaryPaths } from "./store-fixtures.ts";

const damageOfLog = (bytes: Buffer, isNewest: boolean): number | undefined => readLog(bytes, isNewest).damage;

const newPath = temporaryPaths();

const values = {
  "that do not compress": (n: number) => createHash("shake128", { outputLength: 300 }).update(`${n}`).digest(),
  "that compress": (n: number) =>
    Buffer.from(JSON.stringify({ name: `service-${n}`, host: `10.0.0.${n % 255}`, tags: "lorem ipsum ".repeat(20) })),
};

/** Writes ten batches of a hundred rows. */
async function store(value: (n: number) => Buffer, compact: boolean): Promise<string> {
  const path = newPath();
  const db = new ClassicLevel<string, Buffer>(path, { valueEncoding: "buffer" });
  await db.open();
  for (let i = 0; i < 10; i++) {
    const batch = db.batch();
    for (let n = 0; n < 100; n++) batch.put(`row ${i * 100 + n}`.padEnd(20), value(n));
    await batch.write();
  }
  if (compact) await db.compactRange("a", "z");
  await db.close();
  return path;
}

async function largest(path: string, ending: string): Promise<string> {
  const files = (await readdir(path)).filter((name) => name.endsWith(ending)).map((name) => join(path, name));
  return files.sort((a, b) => statSync(b).size - statSync(a).size)[0] ?? "none";
}

describe.each(Object.entries(values))("tables of values %s", (_, value) => {
  test("are valid as LevelDB wrote them, and each flipped bit is detected", async () => {
    const path = await store(value, true);
    const bytes = await readFile(await largest(path, ".ldb"));
    expect(damageOfTable(bytes)).toBeUndefined();
    const random = createRandom(7);
    const unseen: number[] = [];
    // Except in the padding of the footer, which has no meaning.
    for (let times = 0; times < 500; times++) {
      const at = random.below(bytes.length - 48);
      const before = bytes[at] as number;
      bytes[at] = before ^ (1 << random.below(8));
      const offset = damageOfTable(bytes);
      if (offset === undefined || offset > at) unseen.push(at);
      bytes[at] = before;
    }
    expect(unseen).toEqual([]);
  });

  test("are damaged if they are cut off, which is harmless for a table that does not belong to the store", async () => {
    const path = await store(value, true);
    const file = await largest(path, ".ldb");
    const bytes = await readFile(file);
    for (const length of [0, 10, 48, 1_000, bytes.length - 1]) {
      expect(damageOfTable(bytes.subarray(0, length))).toBeDefined();
    }
    await writeFile(join(path, "987654.ldb"), bytes.subarray(0, 1_000));
    expect((await checkedFiles(path))?.tables.map(({ name }) => join(path, name))).toEqual([file]);
    await writeFile(file, bytes.subarray(0, -1));
    await expect(checkedFiles(path)).rejects.toThrow(/^\d+\.ldb has a wrong checksum at offset \d+$/);
  });
});

describe("LevelDB's log", () => {
  test("is valid as LevelDB wrote it, and a flipped bit in any batch but the last is detected", async () => {
    const path = await store(values["that do not compress"], false);
    const bytes = await readFile(await largest(path, ".log"));
    expect(damageOfLog(bytes, true)).toBeUndefined();
    const random = createRandom(8);
    const lastBatch = bytes.length - 34_000;
    for (let times = 0; times < 300; times++) {
      const at = random.below(lastBatch);
      const before = bytes[at] as number;
      bytes[at] = before ^ (1 << random.below(8));
      expect(damageOfLog(bytes, true)).toBeLessThanOrEqual(at);
      bytes[at] = before;
    }
  });

  test("may be torn, and followed by an empty log of an interrupted open", async () => {
    const path = await store(values["that do not compress"], false);
    const log = await largest(path, ".log");
    await writeFile(log, (await readFile(log)).subarray(0, -5_000));
    await writeFile(join(path, "000777.log"), "");
    expect((await checkedFiles(path))?.logs).toHaveLength(2);
  });

  test("may end anywhere in the last batch of the newest log, while older logs must be complete", async () => {
    const path = await store(values["that do not compress"], false);
    const bytes = await readFile(await largest(path, ".log"));
    const lastBatch = bytes.length - 30_000;
    for (const length of [bytes.length - 1, bytes.length - 5_000, lastBatch]) {
      expect(damageOfLog(bytes.subarray(0, length), true)).toBeUndefined();
      expect(damageOfLog(bytes.subarray(0, length), false)).toBeDefined();
      // Allocated space that was never written.
      expect(damageOfLog(Buffer.concat([bytes.subarray(0, length), Buffer.alloc(100_000)]), true)).toBeUndefined();
    }
    // A later part of the batch reached the disk, and an earlier one did not.
    const holed = Buffer.from(bytes).fill(0, lastBatch, lastBatch + 512);
    expect(damageOfLog(holed, true)).toBeUndefined();
    expect(damageOfLog(Buffer.alloc(0), true)).toBeUndefined();
  });
});

test("each flipped bit of a MANIFEST is detected, also in its last record, which could be torn", async () => {
  const path = await store(values["that compress"], true);
  const manifest = join(path, (await readFile(join(path, "CURRENT"), "utf8")).trim());
  const bytes = await readFile(manifest);
  for (let at = 0; at < bytes.length; at++) {
    await writeFile(manifest, bytes.with(at, (bytes[at] as number) ^ (1 << (at % 8))));
    await expect(checkedFiles(path), `byte ${at}`).rejects.toThrow(/^MANIFEST-\d+ at offset \d+: /);
  }
});
