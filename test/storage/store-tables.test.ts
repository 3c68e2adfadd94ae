import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { encode } from "../../proto/codec.ts";
import { KeyValue } from "../../proto/generated/mvccpb.ts";
import type { Bucket } from "../../storage/backend.ts";
import { BoltError } from "../../storage/bbolt/format.ts";
import { decodeRow } from "../../storage/mvcc/stored-pair.ts";
import { revisionKey } from "../../storage/schema.ts";
import { BackendError } from "../../storage/store/level-errors.ts";
import { unsealed } from "../../storage/store/level-rows.ts";
import { damageOfTable, rowsOfTable } from "../../storage/store/level-tables.ts";
import { writeStoreTables } from "../../storage/store/store-tables.ts";
import { writeInThread } from "../../storage/store/thread-load.ts";
import { type Row, sourceOf, writtenFile } from "./bolt-files.ts";

let directory: string;
beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), "store-tables-"));
});
afterEach(() => rm(directory, { recursive: true }));

/** Does not compress well. */
function contentOf(i: number): Buffer {
  const value = Buffer.alloc(i % 1_000 === 7 ? 1_500_000 : (i * 37) % 3_000);
  for (let at = 0, x = i + 1; at < value.length; at++) {
    x = (Math.imul(x, 1_103_515_245) + 12_345) >>> 0;
    value[at] = x >>> 16;
  }
  return value;
}

function pairs(count: number): Row[] {
  return Array.from({ length: count }, (_, i) => {
    const lease = BigInt(i % 3);
    const pair = { key: `key-${i}`, createRevision: 1, modRevision: i + 2, version: i + 1, value: contentOf(i), lease };
    return [revisionKey(i + 2, 0), encode(KeyValue, pair)] as const;
  });
}

function sourceWith(count: number) {
  const lease: Row[] = [["lease", contentOf(5)]];
  return sourceOf({ key: pairs(count), lease, meta: [["term", contentOf(1)]] });
}

const settings = { firstNumber: 5, isCompressed: true };

test.each([0, 1, 100, 6_000])("the tables have all %i pairs in their order", async (count) => {
  const path = directory;
  const tables = await writeStoreTables(sourceWith(count), { path, ...settings }, () => undefined);
  expect((await readdir(path)).length).toBe(tables.length);
  if (count === 6_000) expect(tables.length).toBeGreaterThan(4);
  const rows: Row[] = [];
  for (const [i, table] of tables.entries()) {
    const content = await readFile(join(path, `${String(5 + i).padStart(6, "0")}.ldb`));
    expect(content.length).toBe(table.bytes);
    if (i < tables.length - 1) expect(table.bytes).toBeGreaterThan(2 << 20);
    expect(damageOfTable(content)).toBeUndefined();
    const versions = [...rowsOfTable(content)];
    expect(versions[0]?.[0]).toEqual(table.smallest);
    expect(versions.at(-1)?.[0]).toEqual(table.largest);
    for (const [version, stored] of versions) {
      const key = version.subarray(0, -8);
      // The format is the only row without a checksum.
      rows.push([key.toString("latin1"), unsealed(key, stored) ?? Buffer.from("mark or format")]);
    }
  }
  const bucket = rows.at(-1)?.[0][0];
  const found = rows.slice(2, -1).map(([key, value]) => [key.slice(1), value] as const);
  expect(rows.slice(2).every(([key]) => key[0] === bucket)).toBe(true);
  expect(found.length).toBe(count);
  const expected = pairs(count);
  const differs = found.findIndex(
    ([key, value], i) => key !== expected[i]?.[0] || Buffer.compare(value, expected[i][1]),
  );
  expect(differs).toBe(-1);
});

test("a directory that cannot be written is an error", async () => {
  const place = { path: join(directory, "missing"), ...settings };
  const error = await writeStoreTables(sourceWith(6_000), place, () => undefined).catch((thrown: unknown) => thrown);
  expect(error).toBeInstanceOf(BackendError);
  expect(String(error)).toMatch(/the state store .*missing failed \(ENOENT.*\): check its disk$/);
  expect((error as BackendError).cause).toMatchObject({ code: "ENOENT" });
});

describe("a thread", () => {
  async function database(damage?: (bytes: Buffer) => void): Promise<string> {
    const bytes = await writtenFile(sourceWith(6_000));
    damage?.(bytes);
    const path = join(directory, "db");
    await writeFile(path, bytes);
    return path;
  }

  const place = (name = ".") => ({ path: join(directory, name), ...settings });

  test.each([true, false])("writes the same files, and reports all pairs (compressed: %s)", async (isCompressed) => {
    for (const name of ["here", "there"]) await mkdir(join(directory, name));
    const expected = await writeStoreTables(sourceWith(6_000), { ...place("here"), isCompressed }, () => undefined);
    const reported = new Map<Bucket, Row[]>();
    const tables = await writeInThread(await database(), { ...place("there"), isCompressed }, (rows, bucket) => {
      reported.set(bucket, [...(reported.get(bucket) ?? []), ...rows]);
    });
    expect(tables).toEqual(expected);
    for (const name of await readdir(join(directory, "here"))) {
      const [here, there] = await Promise.all(["here", "there"].map((part) => readFile(join(directory, part, name))));
      expect(here?.equals(there as Buffer)).toBe(true);
    }
    expect([...reported.keys()].sort()).toEqual(["key", "lease", "meta"]);
    expect(reported.get("lease")?.map(([key, value]) => [key, Buffer.from(value)])).toEqual([["lease", contentOf(5)]]);
    const heads = reported.get("key")?.map(([key, value]) => [key, decodeRow(value)]);
    expect(heads).toEqual(pairs(6_000).map(([key, value]) => [key, { ...decodeRow(value), value: Buffer.alloc(0) }]));
  });

  test("reports damage in the database, and a directory that cannot be written", async () => {
    const path = await database((bytes) => bytes.fill(1, bytes.length / 2));
    await expect(writeInThread(path, place(), () => undefined)).rejects.toThrow(BoltError);
    const missing = writeInThread(await database(), place("missing"), () => undefined);
    await expect(missing).rejects.toMatchObject({ name: "BackendError", cause: { code: "ENOENT" } });
  });

  test("ends with the error of the caller", async () => {
    let calls = 0;
    const refuse = (): never => {
      calls++;
      throw new Error("this row is invalid");
    };
    await expect(writeInThread(await database(), place(), refuse)).rejects.toThrow(/^this row is invalid$/);
    expect(calls).toBe(1);
  });

  test.each([
    ["throws", 'throw new Error("out of luck")', "out of luck"],
    ["ends", "process.exit(3)", "ended with code 3"],
  ])("that %s is an error", async (_, program, message) => {
    const error = await writeInThread("db", place(), () => undefined, program).catch((thrown: unknown) => thrown);
    expect(error).toBeInstanceOf(BackendError);
    expect(String(error)).toContain(message);
  });
});
