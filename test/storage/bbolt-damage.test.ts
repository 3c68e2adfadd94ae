import { describe, expect, test } from "vitest";
import { checkBolt } from "../../storage/bbolt/check.ts";
import { BoltError, HEADER_BYTES, writeHeader } from "../../storage/bbolt/format.ts";
import type { BoltFile } from "../../storage/bbolt/page-file.ts";
import { openBolt } from "../../storage/bbolt/reader.ts";
import {
  boltFile,
  branchPage,
  bucketsPage,
  fileOf,
  freelistPage,
  leafPage,
  row,
  rowsOf,
  sourceOf,
  writtenFile,
} from "../support/bolt-files.ts";
import { createRandom } from "../support/random.ts";

/** A tree of two leaves in the bucket `key`. Tests replace its pages. */
function treeWith(
  pages: Readonly<Record<number, Buffer>>,
  { free = [], highWater = 7 }: { free?: readonly number[]; highWater?: number } = {},
): Buffer {
  return fileOf({
    highWater,
    pages: {
      2: freelistPage(2, free),
      3: bucketsPage(3, { key: 4, meta: [row("inline")] }),
      4: branchPage(4, { b: 5, m: 6 }),
      5: leafPage(5, [row("b"), row("c"), row("d")]),
      6: leafPage(6, [row("m"), row("n")]),
      ...pages,
    },
  });
}

/** A file whose only bucket has this page as its root. */
function fileWithRoot(page: Buffer): Buffer {
  const pages = { 2: freelistPage(2, []), 3: bucketsPage(3, { key: 4 }), 4: page };
  return fileOf({ highWater: 4 + page.length / 4096, pages });
}

function changed(page: Buffer, change: (page: Buffer) => void): Buffer {
  change(page);
  return page;
}

const element = (i: number): number => HEADER_BYTES + 16 * i;

/** Returns the message of the error that checking the file causes, or undefined if it is intact. */
async function verdict(file: Buffer): Promise<string | undefined> {
  try {
    await checkBolt(boltFile(file));
    return undefined;
  } catch (error) {
    if (!(error instanceof BoltError)) throw error;
    return error.message;
  }
}

async function readAll(file: BoltFile): Promise<number> {
  const reader = await openBolt(file);
  let rows = 0;
  for (const bucket of reader.buckets) rows += (await rowsOf(reader, bucket, 100)).length;
  return rows;
}

test("the file is intact before the tests damage it", async () => {
  expect(await verdict(treeWith({}))).toBeUndefined();
  expect(await readAll(boltFile(treeWith({})))).toBe(6);
});

describe("a damaged page is named in the error:", () => {
  /** The tree with a changed field in the header or in an element of page 5. */
  const field = (at: number, value: number, bytes = 4): Buffer =>
    changed(treeWith({}), (file) => file.writeUIntLE(value, 5 * 4096 + at, bytes));
  const [FLAGS, COUNT, OVERFLOW] = [8, 10, 12];
  const [POSITION, KEY_SIZE, VALUE_SIZE] = [4, 8, 12];
  const leaf = (id: number, ...keys: string[]): Buffer =>
    treeWith({
      [id]: leafPage(
        id,
        keys.map((key) => row(key)),
      ),
    });
  const branch = (children: Record<string, number>): Buffer => treeWith({ 4: branchPage(4, children) });
  const bucket = (value: Buffer, flags = 1): Buffer => treeWith({ 3: leafPage(3, [["key", value]], { flags }) });
  const cycle = treeWith({ 4: branchPage(4, { b: 5 }), 5: branchPage(5, { b: 4 }) });

  test.each([
    ["5 says that it is page 9", treeWith({ 5: leafPage(9, [row("b")]) })],
    ["5 says that it is page 0", treeWith({ 5: Buffer.alloc(4096) })],
    ["5 is neither branch nor leaf (flags 16)", field(FLAGS, 0x10, 2)],
    ["5 is neither branch nor leaf (flags 3)", field(FLAGS, 3, 2)],
    ["5 says that it goes on for 2 pages, beyond the 7 of the file", field(OVERFLOW, 2)],
    ["5 says that it goes on for 4294967295 pages", field(OVERFLOW, 0xffff_ffff)],
    ["6 is used twice, now from page 4", field(OVERFLOW, 1)],
    ["5 has 65535 elements, which do not fit its 4096 bytes", field(COUNT, 0xffff, 2)],
    ["5 has an element 0 that overlaps what is before it", field(COUNT, 4, 2)],
    ["5 has an element 2 that reaches beyond the page's 4096 bytes", field(element(2) + POSITION, 4090)],
    ["5 has an element 2 that reaches beyond", field(element(2) + VALUE_SIZE, 4090)],
    ["5 has an element 0 with a value of 4294967295 bytes", field(element(0) + VALUE_SIZE, 0xffff_ffff)],
    ["5 has an element 1 that overlaps what is before it", field(element(1) + POSITION, 48 - 16 + 1)],
    ["5 has an element 0 with a key of 0 bytes", field(element(0) + KEY_SIZE, 0)],
    ["5 has an element 0 with a key of 40000 bytes", field(element(0) + KEY_SIZE, 40_000)],
    ["5 has keys that do not ascend", leaf(5, "c", "b")],
    ["5 has keys that do not ascend, at element 1", leaf(5, "b", "b")],
    ["6 has keys below those that its parent 4", leaf(6, "l")],
    ["5 has keys above those", leaf(5, "b", "m")],
    ["5 is an empty leaf below a branch", leaf(5)],
    ["5 has an element 0 with flags 1 where rows belong", treeWith({ 5: leafPage(5, [row("b", 16)], { flags: 1 }) })],
    ["3 has an element 0 with flags 0 where buckets belong", bucket(Buffer.alloc(16, 1), 0)],
    ['3 says of bucket "key" that it is of 15 bytes', bucket(Buffer.alloc(15, 1))],
    ['3 says of bucket "key" that it is inline, without room for a page', bucket(Buffer.alloc(20))],
    ['3 says of bucket "key" that it is inline, in what is no leaf page', bucket(Buffer.alloc(40))],
    ['3 says of bucket "key" that its root is page 7, which is not in', treeWith({ 3: bucketsPage(3, { key: 7 }) })],
    ["4 is a branch without children", branch({})],
    ["4 refers to page 4503599627370496, which is not in the file", branch({ b: 5, m: 2 ** 52 })],
    ["4 refers to page 1, which", branch({ b: 1, m: 6 })],
    ["5 has keys below those that its parent 4 says", branch({ b: 5, m: 5 })],
    ["4 has keys above those that its parent", branch({ b: 4, m: 6 })],
    ["4 is used twice, now from page 5", cycle],
    ["4 is used twice", treeWith({ 3: bucketsPage(3, { key: 4, lease: 4 }) })],
    ["6 is used, and listed as free on page 2", treeWith({}, { free: [6] })],
    ["7 is listed as free twice, on page 2", treeWith({}, { free: [7, 7], highWater: 8 })],
    ["2 lists page 7 as free, which is not in the file", treeWith({}, { free: [7] })],
    ["7 is neither used nor free", treeWith({}, { highWater: 8 })],
    ["2 should hold the free pages, and has flags 2", leaf(2)],
    [
      "2 says that it lists 1125899906842624 free pages in 4096 bytes",
      treeWith({ 2: freelistPage(2, [2 ** 50], { count: 0xffff }) }),
    ],
  ])("page %s", async (message, file) => {
    expect(await verdict(file)).toContain(`page ${message}`);
    expect(await verdict(file)).toMatch(/^the database file is damaged: page \d+ .*: use another copy of it$/);
    await readAll(boltFile(file)).catch((error: unknown) => expect(error).toBeInstanceOf(BoltError));
  });

  test("reading ends if branches form a cycle", async () => {
    await expect(readAll(boltFile(cycle))).rejects.toThrow(/page \d is a branch 65 levels below the root/);
  });

  test("the error contains the number of the page", async () => {
    await expect(checkBolt(boltFile(treeWith({ 5: Buffer.alloc(4096) })))).rejects.toMatchObject({ page: 5 });
  });
});

describe("an invalid file is refused:", () => {
  const inBothMetas = (at: number, byte: number): Buffer =>
    treeWith({})
      .fill(byte, at, at + 1)
      .fill(byte, 4096 + at, 4097 + at);
  const wrongSum = "does not have the checksum that it should";

  test.each([
    ["the file of 0 bytes is not a bbolt database, or its start is damaged: page 0 is cut short", Buffer.alloc(0)],
    ["page 0 begins with 0x00000000, not with bbolt's 0xed0cdaed; page 1 (at 4096) begins", Buffer.alloc(20_000)],
    ["not a bbolt database", Buffer.from("SQLite format 3\0".repeat(2_000))],
    ["page 0 has version 3, not 2; page 1 (at 4096) has version 3, not 2", inBothMetas(20, 3)],
    [`page 0 ${wrongSum}; page 1 (at 4096) ${wrongSum}`, inBothMetas(60, 1)],
    ["on page 3 of 2", fileOf({ meta: { pageBytes: 4096, root: 3 }, pages: {}, highWater: 2 })],
    ["says that the free pages are on page 9 of 5", fileOf({ meta: { freelist: 9 }, pages: {}, highWater: 5 })],
    ["file is cut short: it has 24576 bytes, and its 7 pages take 28672", treeWith({}).subarray(0, 6 * 4096)],
  ])("%s", async (message, file) => {
    await expect(openBolt(boltFile(file))).rejects.toThrow(BoltError);
    await expect(openBolt(boltFile(file))).rejects.toThrow(message);
  });

  test("errors are reported if the file shrinks during reading or cannot be read", async () => {
    const bytes = await writtenFile(
      sourceOf({ key: Array.from({ length: 900 }, (_, i) => row(String(1_000 + i), 900)) }),
    );
    const file = boltFile(bytes);
    const shrunk: BoltFile = {
      size: file.size,
      read: async (into, position) => Math.max(0, Math.min(await file.read(into, position), 400_000 - position)),
    };
    await expect(readAll(shrunk)).rejects.toThrow(
      /the database file has at most \d+ bytes now, but had \d+ when it was opened/,
    );
    let reads = 0;
    const failing: BoltFile = {
      size: file.size,
      read: (into, position) => (++reads === 2 ? Promise.reject(new Error("EIO")) : file.read(into, position)),
    };
    const reader = await openBolt(failing);
    await expect(rowsOf(reader, "key")).rejects.toThrow("EIO");
    expect((await rowsOf(reader, "key")).length).toBe(900);
  });

  test("a file with more buckets than an etcd has is refused", async () => {
    const names = Array.from({ length: 60 }, (_, page) =>
      Array.from({ length: 20 }, (_, i) => `${String(100 + page)}-${String(10 + i)}`),
    );
    const pages = names.map((list, i) =>
      bucketsPage(4 + i, Object.fromEntries(list.map((name) => [name, []])), { pageBytes: 4096 }),
    );
    const file = fileOf({
      highWater: 64,
      pages: {
        2: freelistPage(2, []),
        3: branchPage(3, Object.fromEntries(names.map((list, i) => [list[0], 4 + i]))),
        ...Object.fromEntries(pages.map((page, i) => [4 + i, page])),
      },
    });
    await expect(openBolt(boltFile(file))).rejects.toThrow("more than 1000 buckets");
  });

  test("a large leaf that consists only of keys is not loaded into memory", async () => {
    const count = 60;
    const pages = 1 + Math.ceil((16 + count * (16 + 32_768)) / 4096);
    const rows = Array.from({ length: count }, (_, i) => row(String(10 + i).padEnd(32_768, "x"), 0));
    const file = fileWithRoot(leafPage(4, rows, { overflow: pages - 1 }));
    await expect(readAll(boltFile(file))).rejects.toThrow("page 4 is a leaf with keys of 1966080 bytes");
    const branch = changed(Buffer.alloc(300 * 4096), (page) =>
      writeHeader(page, 0, { id: 4, flags: 1, count: 1, overflow: 299 }),
    );
    await expect(readAll(boltFile(fileWithRoot(branch)))).rejects.toThrow("page 4 is a branch of 1228800 bytes");
  });
});

test("small rows on large pages do not make the result large", async () => {
  // Each page has 1 MiB, with two rows far apart.
  const sparse = (id: number): Buffer => {
    const page = leafPage(id, [row(`${id}a`), row(`${id}b`)], { overflow: 255 });
    // Move the second row, which has 8 bytes like the first, to the end.
    page.copy(page, page.length - 8, element(2) + 8, element(2) + 16);
    page.writeUInt32LE(page.length - 8 - element(1), element(1) + 4);
    return page;
  };
  const ids = Array.from({ length: 9 }, (_, i) => 1_000 + 256 * i);
  const children = Object.fromEntries(ids.map((id) => [`${id}a`, id]));
  const file = fileOf({
    highWater: 1_000 + 256 * 9,
    meta: { freelist: undefined },
    pages: {
      3: bucketsPage(3, { key: 4 }),
      4: branchPage(4, children),
      ...Object.fromEntries(ids.map((id) => [id, sparse(id)])),
    },
  });
  expect((await checkBolt(boltFile(file))).rows.get("key")).toBe(18);
  const reader = await openBolt(boltFile(file));
  expect((await rowsOf(reader, "key")).length).toBe(18);
  expect((await reader.range("key", "", undefined, 1_000)).length).toBeLessThan(6);
});

test("a large leaf with many small rows is read completely", async () => {
  const rows = Array.from({ length: 40_000 }, (_, i) => row(String(100_000 + i)));
  const pages = Math.ceil((16 + rows.length * 25) / 4096) + 20;
  const file = fileWithRoot(leafPage(4, rows, { overflow: pages - 1 }));
  const reader = await openBolt(boltFile(file));
  expect((await reader.range("key", "", undefined, 100_000)).length).toBe(rows.length);
});

describe("random damage causes a BoltError or is harmless:", () => {
  /** The file has trees with a single leaf and with a branch, and a row over several pages. */
  async function subject(): Promise<Buffer> {
    const key = Array.from({ length: 9 }, (_, i) => row(`${i}`.repeat(1_300), 700));
    return writtenFile(sourceOf({ key, lease: [row("a", 5_000), row("b")], meta: [row("term", 8), row("x")] }));
  }

  /**
   * Reads and checks the file. Both must succeed or throw a BoltError. A file that passes the check must be readable.
   */
  async function outcome(file: Buffer): Promise<"whole" | "damaged"> {
    const complaint = await verdict(file);
    try {
      await readAll(boltFile(file));
    } catch (error) {
      if (!(error instanceof BoltError) || complaint === undefined) throw error;
    }
    return complaint === undefined ? "whole" : "damaged";
  }

  test("each byte is changed in turn", async () => {
    const file = await subject();
    const random = createRandom(42);
    const count = { whole: 0, damaged: 0 };
    for (let at = 0; at < file.length; at++) {
      const before = file[at] as number;
      // Changes in values and in unused parts of pages are not detected.
      if (at > 0 && file[at - 1] === before && !random.chance(0.05)) continue;
      file[at] = before ^ (random.chance(0.5) ? 1 << random.below(8) : 1 + random.below(255));
      count[await outcome(file)]++;
      file[at] = before;
    }
    expect(await outcome(file)).toBe("whole");
    expect(count.damaged).toBeGreaterThan(300);
  });

  test("many bytes are changed, a page is overwritten by another one, or the end is missing", async () => {
    const whole = await subject();
    const random = createRandom(43);
    for (let round = 0; round < 1_500; round++) {
      const file = Buffer.from(whole);
      const pages = file.length / 4096;
      if (random.chance(0.3)) {
        const from = random.below(pages) * 4096;
        file.copy(file, (2 + random.below(pages - 2)) * 4096, from, from + 4096);
      }
      if (random.chance(0.5)) {
        // The headers and the tables of elements are at the start of the pages.
        for (let n = random.below(6); n > 0; n--)
          file[4096 * (2 + random.below(pages - 2)) + random.below(64)] = random.below(256);
      } else {
        for (let n = random.below(50); n > 0; n--) file[random.below(file.length)] = random.below(256);
      }
      await outcome(random.chance(0.1) ? file.subarray(0, random.below(file.length)) : file);
    }
  });
});
