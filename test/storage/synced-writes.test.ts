import { closeSync, constants, openSync, readFileSync, writeFileSync, writeSync } from "node:fs";
import * as fs from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import type { Disk, DiskFile } from "../../storage/disk/disk.ts";
import { effort } from "../support/effort.ts";
import { createRandom } from "../support/random.ts";

const BLOCK = 4096;
/** Memory from V8, but placed so that the file system notices if it requires an alignment. */
class Unaligned {
  readonly buffer = unalignedMemory();
}

let root: string;
let path: string;

beforeEach(async () => {
  root = await fs.mkdtemp(join(tmpdir(), "quorate-synced-"));
  path = join(root, "log");
});

afterEach(async () => {
  vi.unstubAllGlobals();
  vi.resetModules();
  await fs.rm(root, { recursive: true, force: true });
});

/** The disk of a process whose engine provides this memory. */
async function diskWith(memory: unknown): Promise<Disk> {
  if (memory !== "the engine's") vi.stubGlobal("WebAssembly", memory);
  vi.resetModules();
  return (await import("../../storage/disk/node-disk.ts")).nodeDisk;
}

async function allocated(disk: Disk, bytes: number, at = path): Promise<DiskFile> {
  const file = await disk.create(at);
  await file.allocate(bytes);
  return file;
}

/** Closes the file, which must have these bytes at `position`. */
async function expectContent(file: DiskFile, expected: string | Buffer, position = 0, at = path): Promise<void> {
  await file.close();
  const found = (await fs.readFile(at)).subarray(position, position + expected.length);
  expect(found.toString("hex")).toBe(Buffer.from(expected).toString("hex"));
}

function flagsOf(fd: number | string): number {
  return Number.parseInt(/^flags:\s*(\d+)/m.exec(readFileSync(`/proc/self/fdinfo/${fd}`, "utf8"))?.[1] ?? "", 8);
}

function openDirect(): number | undefined {
  const probe = join(root, "probe");
  writeFileSync(probe, "");
  try {
    return openSync(probe, constants.O_RDWR | constants.O_DIRECT);
  } catch {
    return undefined;
  }
}

function isRefused(fd: number, memory: ArrayBuffer): boolean {
  try {
    writeSync(fd, Buffer.from(memory), 0, BLOCK, 0);
    return false;
  } catch (error) {
    expect(error).toMatchObject({ code: "EINVAL" });
    return true;
  }
}

/** An allocation may be aligned to a disk block by chance. */
function unalignedMemory(): ArrayBuffer {
  const fd = openDirect();
  const tried = Array.from({ length: 32 }, (_, i) => new ArrayBuffer((1 << 20) + 16 * i));
  try {
    return tried.find((memory) => fd !== undefined && isRefused(fd, memory)) ?? (tried[0] as ArrayBuffer);
  } finally {
    if (fd !== undefined) closeSync(fd);
  }
}

/** Whether the file system supports O_DIRECT, and writes from this memory. */
function supportsDirectWrites(memory: "aligned" | "unaligned"): boolean {
  if (process.platform !== "linux") return false;
  const fd = openDirect();
  if (fd === undefined) return false;
  try {
    return memory === "aligned" || !isRefused(fd, unalignedMemory());
  } finally {
    closeSync(fd);
  }
}

/** The flags of each handle that this process has for the file. */
async function openFlags(): Promise<number[]> {
  const flags: number[] = [];
  for (const fd of await fs.readdir("/proc/self/fd")) {
    const target = await fs.readlink(`/proc/self/fd/${fd}`).catch(() => undefined);
    if (target === path) flags.push(flagsOf(fd));
  }
  return flags;
}

describe.each([
  { name: "aligned memory", memory: "the engine's", kind: "aligned" as const },
  { name: "memory that is not aligned", memory: { Memory: Unaligned }, kind: "unaligned" as const },
  { name: "no such memory", memory: undefined, kind: undefined },
])("synced writes with $name", ({ memory, kind }) => {
  test.each(effort([1], [1, 2, 3]))(
    "the file has the written content, however the writes are divided (seed %i)",
    async (seed) => {
      const random = createRandom(seed);
      const disk = await diskWith(memory);
      const size = (effort(6, 16) << 20) + random.below(2) * 777;
      let file = await allocated(disk, size);
      const written: Buffer[] = [];
      let end = 0;
      for (let step = 0; step < effort(25, 60); step++) {
        const longest = step % 20 === 19 ? 5 << 20 : random.below(4) === 0 ? 5 * BLOCK : 300;
        const rest = BLOCK - (end % BLOCK);
        const length = random.below(6) === 0 ? rest : 1 + random.below(longest);
        const bytes = Buffer.alloc(length, 1 + random.below(255));
        if (random.below(5) === 0) {
          await file.write(bytes, end);
          await file.sync();
        } else await file.writeSynced(bytes, end);
        written.push(bytes);
        end += length;
        if (random.below(12) === 0) {
          await file.close();
          file = (await disk.open(path)) as DiskFile;
        }
        if (step % 5 === 4) {
          const content = await fs.readFile(path);
          expect(content.subarray(0, end).equals(Buffer.concat(written))).toBe(true);
          expect(content.subarray(end).equals(Buffer.alloc(content.length - end))).toBe(true);
          expect(end).toBeLessThanOrEqual(size);
          expect(content.length).toBeGreaterThanOrEqual(size);
          expect(content.length).toBeLessThan(size + BLOCK);
        }
      }
      await file.close();
    },
  );

  test("O_DIRECT is used if possible, and O_DSYNC otherwise, even after the file was renamed", async ({ skip }) => {
    skip(process.platform !== "linux", "there is no O_DIRECT");
    const disk = await diskWith(memory);
    const file = await allocated(disk, BLOCK, join(root, "prepared"));
    await disk.rename(join(root, "prepared"), path);
    await file.writeSynced(Buffer.from("record"), 3);
    const synced = (await openFlags()).filter((flags) => (flags & constants.O_DSYNC) !== 0);
    const isDirect = kind !== undefined && supportsDirectWrites(kind);
    expect(synced.map((flags) => (flags & constants.O_DIRECT) !== 0)).toEqual([isDirect]);
    await expectContent(file, "\0\0\0record\0");
    expect(await openFlags()).toEqual([]);
    await expect(file.writeSynced(Buffer.from("late"), 0)).rejects.toThrow(/^write and sync at 0 of .*prepared/);
  });
});

test("consecutive files share memory", async () => {
  const asked = vi.fn();
  const Engine = (globalThis as unknown as { WebAssembly: { Memory: new (size: object) => object } }).WebAssembly;
  class Counted extends Engine.Memory {
    constructor(size: object) {
      super(size);
      asked();
    }
  }
  const disk = await diskWith({ Memory: Counted });
  for (let i = 0; i < 20; i++) {
    const file = await allocated(disk, BLOCK, join(root, `${i}`));
    await file.writeSynced(Buffer.from("record"), 0);
    await file.close();
  }
  expect(asked).toHaveBeenCalledTimes(process.platform === "linux" ? 1 : 0);
});

test("a second write at the same time is refused, and the first one is not affected", async () => {
  const file = await allocated(await diskWith("the engine's"), BLOCK);
  for (const [position, byte] of ["a", "b"].entries()) {
    const first = file.writeSynced(Buffer.from(byte), position);
    await expect(file.writeSynced(Buffer.from("x"), position + 1)).rejects.toThrow(/same time/);
    await first;
  }
  await expectContent(file, "ab\0");
});

test("changes within a block by other writes are kept", async () => {
  const file = await allocated(await diskWith("the engine's"), BLOCK);
  await file.writeSynced(Buffer.from("0123456789"), 0);
  await file.write(Buffer.from("xyz"), 2);
  await file.sync();
  await file.writeSynced(Buffer.from("abc"), 10);
  await expectContent(file, "01xyz56789abc\0");
});

test("an empty write does not affect its block", async () => {
  const file = await allocated(await diskWith("the engine's"), 2 * BLOCK);
  await file.write(Buffer.alloc(50, "b"), BLOCK);
  await file.sync();
  await file.writeSynced(Buffer.alloc(50, "a"), 0);
  await file.writeSynced(Buffer.alloc(0), BLOCK + 50);
  await file.writeSynced(Buffer.from("c"), BLOCK + 50);
  await expectContent(file, `${"b".repeat(50)}c\0`, BLOCK);
});

test("a failed write beyond the end does not affect the next write", async () => {
  const disk = await diskWith("the engine's");
  const file = await disk.create(path);
  await file.write(Buffer.alloc(3 * BLOCK + 200, "z"), 0);
  await file.sync();
  await file.write(Buffer.alloc(3 * BLOCK + 200), 0);
  await file.sync();
  await file.writeSynced(Buffer.alloc(100, "a"), 0);
  if (supportsDirectWrites("aligned")) {
    await expect(file.writeSynced(Buffer.from("b"), 3 * BLOCK + 500)).rejects.toThrow("the file ends at");
  }
  await file.writeSynced(Buffer.from("c"), 100);
  await expectContent(file, `${"a".repeat(100)}c\0`);
});

test("a file that is closed twice returns its memory once", async () => {
  const disk = await diskWith("the engine's");
  const closed = await allocated(disk, BLOCK);
  await closed.writeSynced(Buffer.from("c"), 0);
  await closed.close();
  await closed.close();
  const files = { a: await allocated(disk, 3 * BLOCK, `${path}a`), b: await allocated(disk, 3 * BLOCK, `${path}b`) };
  for (const [name, file] of Object.entries(files)) await file.writeSynced(Buffer.alloc(100, name), 0);
  for (const [name, file] of Object.entries(files)) await file.writeSynced(Buffer.alloc(5, name), 100);
  for (const [name, file] of Object.entries(files)) await expectContent(file, `${name.repeat(105)}\0`, 0, path + name);
});

describe("a system that", () => {
  const onLinux = test.skipIf(process.platform !== "linux");

  /** The disk of a process whose writes call `interfere`. It returns how many bytes a write may contain, or throws. */
  async function diskThat(interfere: (length: number, isDirect: boolean) => number): Promise<Disk> {
    vi.resetModules();
    const real = await vi.importActual<typeof import("node:fs")>("node:fs");
    type Done = (error: unknown, bytes: number) => void;
    const write = (
      fd: number,
      from: Uint8Array,
      offset: number,
      wanted: number,
      position: number,
      done: Done,
    ): void => {
      try {
        const length = Math.min(wanted, interfere(wanted, (flagsOf(fd) & constants.O_DIRECT) !== 0));
        real.write(fd, from, offset, length, position, done);
      } catch (error) {
        queueMicrotask(() => done(error, 0));
      }
    };
    vi.doMock("node:fs", () => ({ ...real, write }));
    return (await import("../../storage/disk/node-disk.ts")).nodeDisk;
  }

  afterEach(() => {
    vi.doUnmock("node:fs");
    vi.doUnmock("node:fs/promises");
  });

  onLinux("writes only a part of the data, which ends within a block, gets the rest", async () => {
    let cut = false;
    const disk = await diskThat((_, isDirect) => {
      if (!isDirect || cut) return Number.POSITIVE_INFINITY;
      cut = true;
      // The system only divides writes at whole sectors.
      return 2 * BLOCK + 512;
    });
    const file = await allocated(disk, 8 * BLOCK);
    const bytes = Buffer.from(Array.from({ length: 5 * BLOCK }, (_, i) => i % 251));
    cut = false;
    await file.writeSynced(bytes, 77);
    await expectContent(file, bytes, 77);
  });

  onLinux("has larger blocks gets other writes as soon as it refuses one", async () => {
    const disk = await diskThat((length, isDirect) => {
      if (isDirect && length % (4 * BLOCK) > 0) throw Object.assign(new Error("EINVAL"), { code: "EINVAL" });
      return Number.POSITIVE_INFINITY;
    });
    const size = (4 << 20) + 9 * BLOCK;
    const file = await allocated(disk, size);
    expect((await fs.stat(path)).blocks * 512).toBeGreaterThanOrEqual(size);
    const written: Buffer[] = [];
    let end = 0;
    for (const length of [4 * BLOCK - 10, 100, 3 * BLOCK, 1]) {
      const bytes = Buffer.alloc(length, written.length + 1);
      await file.writeSynced(bytes, end);
      written.push(bytes);
      end += length;
    }
    await expectContent(file, Buffer.concat(written));
  });

  test("fails a write does not cause another method to be used", async () => {
    const disk = await diskThat(() => {
      throw Object.assign(new Error("EIO: i/o error, write"), { code: "EIO" });
    });
    const file = await disk.create(path);
    await expect(file.writeSynced(Buffer.from("a"), 0)).rejects.toMatchObject({ code: "EIO" });
    await file.close();
  });

  test("cannot open a file again gets a write and a sync", async () => {
    const real = await import("node:fs/promises");
    const syncs = vi.fn();
    vi.resetModules();
    vi.doMock("node:fs/promises", () => ({
      ...real,
      open: async (path: string, ...rest: [string, number]) => {
        if (path.startsWith("/proc/")) throw new Error("ENOENT");
        const handle = await real.open(path, ...rest);
        const datasync = handle.datasync.bind(handle);
        handle.datasync = () => {
          syncs();
          return datasync();
        };
        return handle;
      },
    }));
    const file = await allocated(await diskWith("the engine's"), BLOCK);
    await file.writeSynced(Buffer.from("ab"), 0);
    await file.writeSynced(Buffer.from("c"), 2);
    expect(syncs).toHaveBeenCalledTimes(2);
    await expectContent(file, "abc\0");
  });
});
