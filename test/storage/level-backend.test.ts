import { cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { ClassicLevel } from "classic-level";
import { expect, test } from "vitest";
import type { Disk } from "../../storage/disk/disk.ts";
import { nodeDisk } from "../../storage/disk/node-disk.ts";
import { slices } from "../../storage/row-slices.ts";
import { revisionKey } from "../../storage/schema.ts";
import { isStoreDamage } from "../../storage/store/errors.ts";
import { inspectLevelBackend, openLevelBackend } from "../../storage/store/level-backend.ts";
import { readLevelTable } from "../../storage/store/level-table.ts";
import { agree } from "../support/agree.ts";
import { effort } from "../support/effort.ts";
import { createMemoryBackend } from "../support/memory-backend.ts";
import { createRandom } from "../support/random.ts";
import { contentOf, filesIn, noise, readAndClose, TINY, temporaryPaths } from "./store-fixtures.ts";

const newPath = temporaryPaths();
/** With 1, the test of damage flips every byte. */
const STRIDE = Number(process.env.STORE_STRIDE ?? effort(101, 11));

/** Returns a closed store with several segments, a table and a log of LevelDB, and its content after each flush. */
async function smallStore(seed: number): Promise<{ path: string; contents: string[][] }> {
  const [path, random] = [newPath(), createRandom(seed)];
  const contents: string[][] = [];
  for (let life = 0, main = 1; life < 2; life++) {
    const store = await openLevelBackend(path, TINY);
    for (let flush = 0; flush < 2; flush++) {
      for (let n = 0; n < 3; n++) store.put("key", revisionKey(++main, 0), noise(random, 90));
      store.delete("key", revisionKey(main - 1, 0));
      store.put("lease", `lease ${main}`, noise(random, 10));
      await store.flush();
      contents.push(await contentOf(store));
    }
    await store.close();
  }
  return { path, contents };
}

test("leases keep their last value through compactions of LevelDB, snapshots and restarts", async () => {
  const [path, random, model] = [newPath(), createRandom(20), createMemoryBackend()];
  for (let life = 0; life < 3; life++) {
    const store = await openLevelBackend(path);
    agree(await contentOf(store), await contentOf(model));
    for (let flush = 0; flush < 50; flush++) {
      for (let n = 0; n < 300; n++) {
        const [key, value] = [`lease ${random.below(4_000)}`, random.chance(0.7) && noise(random, 1_000)];
        for (const backend of [store, model]) value ? backend.put("lease", key, value) : backend.delete("lease", key);
      }
      if (flush % 10 === 0) store.snapshot();
      await store.flush();
    }
    await store.close();
    expect(readFileSync(join(path, "table", "LOG"), "utf8")).toContain("Compacted");
  }
  agree(await readAndClose(openLevelBackend(path)), await contentOf(model));
});

test("an inspection changes no file, and finds no store in an empty or missing directory", async () => {
  const { path, contents } = await smallStore(1);
  for (const name of ["000999.seg", "table/000999.ldb"]) writeFileSync(join(path, name), "left by a crash");
  const before = filesIn(path);
  const store = await inspectLevelBackend(path);
  store?.put("lease", "new", Buffer.from("1"));
  const later = revisionKey(1_000_000, 0);
  store?.put("key", later, Buffer.from("temporary"));
  await store?.flush();
  expect([store?.stagedBytes, String(store?.get("key", later))]).toEqual([0, "temporary"]);
  await store?.close();
  expect(await readAndClose(inspectLevelBackend(path))).toEqual(contents.at(-1));
  expect(filesIn(path)).toEqual(before);
  const empty = newPath();
  expect(await inspectLevelBackend(empty)).toBeUndefined();
  mkdirSync(empty);
  expect(await inspectLevelBackend(empty)).toBeUndefined();
});

test("a store that is open, and a path to a file, cause errors that say what to do", async () => {
  const path = newPath();
  const store = await openLevelBackend(path);
  await expect(openLevelBackend(path)).rejects.toThrow(/in use by another process/);
  await store.close();
  await expect(openLevelBackend(join(path, "CURRENT"))).rejects.toThrow(
    /cannot be opened .*: check that the directory/,
  );
});

test.each([
  ["a", "1", /not a state store of Quorate/],
  ["\0format", "quorate 3", /has format "quorate 3", which this program cannot convert: run the version/],
])("a LevelDB with the row %j is refused and not changed", async (key, value, why) => {
  const db = new ClassicLevel(newPath());
  await db.put(key, value);
  await db.close();
  const before = filesIn(db.location);
  for (const open of [openLevelBackend, inspectLevelBackend]) await expect(open(db.location)).rejects.toThrow(why);
  expect(filesIn(db.location)).toEqual(before);
});

test("a store of a later format is refused and not changed", async () => {
  const { path } = await smallStore(1);
  writeFileSync(join(path, "CURRENT"), "quorate 6\n");
  const before = filesIn(path);
  for (const open of [openLevelBackend, inspectLevelBackend]) {
    await expect(open(path)).rejects.toThrow('has format "quorate 6", this program knows "quorate 5"');
  }
  expect(filesIn(path)).toEqual(before);
});

test("a table that another process has written since it was read is not used", async () => {
  const { path } = await smallStore(1);
  const table = await readLevelTable(join(path, "table"));
  const store = await openLevelBackend(path);
  store.putAppliedIndex(7);
  await store.flush();
  await store.close();
  await expect(table.open()).rejects.toMatchObject({ code: "LEVEL_LOCKED" });
});

test("a store with a file that is flipped, cut, missing or foreign is refused and not changed, or read correctly", async () => {
  const [{ path, contents }, other] = [await smallStore(1), await smallStore(2)];
  const names = Object.keys(filesIn(path)).filter((name) => !/(^table|LOCK|LOG|LOG\.old)$/.test(name));
  for (const name of names) {
    const [file, bytes] = [join(path, name), readFileSync(join(path, name))];
    const damages = [undefined, readFileSync(join(other.path, name)), Buffer.alloc(0), bytes.subarray(0, -1)];
    // segment-faults.test.ts flips all bytes of segments.
    for (let at = 0; at < bytes.length; at += name.endsWith(".seg") ? 200 : STRIDE) {
      damages.push(Buffer.from(bytes).fill((bytes[at] as number) ^ (1 << (at % 8)), at, at + 1));
    }
    for (const [i, damaged] of damages.entries()) {
      if (damaged === undefined) rmSync(file);
      else writeFileSync(file, damaged);
      const before = filesIn(path);
      const found = await readAndClose(inspectLevelBackend(path)).catch((error: Error) => error);
      const what = `damage ${i} of ${name}: ${found}`;
      if (found instanceof Error) {
        await expect(openLevelBackend(path), what).rejects.toThrow(found.message);
        expect(isStoreDamage(found), what).toBe(true);
        // Only the sum of the rows shows that an intact file of the table is from another store.
        if (i !== 1 || !name.startsWith("table")) expect(found.message, what).toContain(basename(name));
        agree(filesIn(path), before, what);
      } else {
        const copy = newPath();
        cpSync(path, copy, { recursive: true });
        agree(await readAndClose(openLevelBackend(copy)), found, what);
        // A damaged end of LevelDB's log looks like a torn write. The member then applies those entries again.
        expect(name.endsWith(".log") ? contents : contents.slice(-1), what).toContainEqual(found);
      }
    }
    writeFileSync(file, bytes);
  }
});

/** Returns a real disk that reports the size of each read, and the number of reads that run at its start. */
function diskWithReads(onRead: (bytes: number, running: number) => void): Disk {
  let running = 0;
  const create: Disk["create"] = async (path) => {
    const file = await nodeDisk.create(path);
    const [read, readNow] = [file.read.bind(file), file.readNow.bind(file)];
    file.read = (into, position) => {
      onRead(into.length, ++running);
      return read(into, position).finally(() => running--);
    };
    file.readNow = (into, position) => {
      onRead(into.length, running + 1);
      return readNow(into, position);
    };
    return file;
  };
  return { ...nodeDisk, create };
}

test("the read of a small row does not read the large row after it", async ({ onTestFinished }) => {
  let readBytes = 0;
  const store = await openLevelBackend(newPath(), { disk: diskWithReads((bytes) => (readBytes += bytes)) });
  onTestFinished(() => store.close());
  store.put("key", revisionKey(2, 0), Buffer.from("small"));
  store.put("key", revisionKey(2, 1), noise(createRandom(1), 1 << 20));
  await store.flush();
  expect(String(store.get("key", revisionKey(2, 0)))).toBe("small");
  expect(readBytes).toBeLessThan(100);
});

test("getMany on a slow disk leaves threads for the writes of the log", async ({ onTestFinished }) => {
  let [time, most] = [0, 0];
  const disk = diskWithReads((_, running) => (most = Math.max(most, running)));
  const store = await openLevelBackend(newPath(), { disk, now: () => (time += 100) });
  onTestFinished(() => store.close());
  const keys = Array.from({ length: 256 }, (_, i) => revisionKey(2 + i, 0));
  for (const [i, key] of keys.entries()) store.put("key", key, Buffer.from(String(i)));
  await store.flush();
  expect((await store.getMany("key", keys)).map(String)).toEqual(keys.map((_, i) => String(i)));
  expect(most).toBeLessThanOrEqual(4);
});

test("a snapshot sorts and returns many leases in many turns of the event loop", async ({ onTestFinished }) => {
  const store = await openLevelBackend(newPath());
  onTestFinished(() => store.close());
  const keys = Array.from({ length: 20_000 }, (_, i) => String((i * 7_919) % 20_000));
  for (const key of keys.slice(100)) store.put("lease", key, Buffer.from(key));
  await store.flush();
  for (const key of keys.slice(0, 200)) store.put("lease", key, Buffer.from(key));
  for (const key of keys.splice(-100)) store.delete("lease", key);
  let turns = 0;
  const count = (): void => {
    turns++;
    counting = setImmediate(count);
  };
  let counting = setImmediate(count);
  onTestFinished(() => clearImmediate(counting));
  const snapshot = store.snapshot();
  await snapshot.range("lease", "", undefined, 1);
  const sortTurns = turns;
  const found: string[] = [];
  for await (const rows of slices(snapshot, "lease", undefined, 1_000)) found.push(...rows.map((row) => row.join()));
  await snapshot.close();
  agree(
    found,
    keys.sort().map((key) => `${key},${key}`),
  );
  expect(sortTurns).toBeGreaterThan(10);
  expect(turns - sortTurns).toBeGreaterThan(10);
});

test("a start syncs the renames of a killed process before it removes the files of format 4", async () => {
  const path = newPath();
  await (await openLevelBackend(path)).close();
  writeFileSync(join(path, "000005.ldb"), "");
  const calls: string[] = [];
  const disk: Disk = {
    ...nodeDisk,
    syncDirectory: (directory) => nodeDisk.syncDirectory(directory).then(() => void calls.push(directory)),
    removeTree: (tree) => nodeDisk.removeTree(tree).then(() => void calls.push(tree)),
  };
  await (await openLevelBackend(path, { disk })).close();
  expect(calls).toEqual([join(path, "table"), path, dirname(path), join(path, "000005.ldb")]);
});
