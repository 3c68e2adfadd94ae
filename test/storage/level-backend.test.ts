import { cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { ClassicLevel } from "classic-level";
import { expect, test } from "vitest";
import { revisionKey } from "../../storage/schema.ts";
import { isStoreDamage } from "../../storage/store/errors.ts";
import { inspectLevelBackend, openLevelBackend } from "../../storage/store/level-backend.ts";
import { readLevelTable } from "../../storage/store/level-table.ts";
import { agree } from "../agree.ts";
import { createMemoryBackend } from "./memory-backend.ts";
import { createRandom } from "./random.ts";
import { contentOf, filesIn, noise, readAndClose, TINY, temporaryPaths } from "./store-fixtures.ts";

const newPath = temporaryPaths();
/** With 1, the test of damage flips every byte. */
const STRIDE = Number(process.env.STORE_STRIDE ?? 11);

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
  await expect(store?.flush()).rejects.toThrow("read-only");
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
