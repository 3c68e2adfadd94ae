import { constants } from "node:os";
import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import type { Backend } from "../../storage/backend.ts";
import { MemoryDisk } from "../../storage/disk/memory-disk.ts";
import { revisionKey } from "../../storage/schema.ts";
import { BackendError, isDiskFull, isStoreDamage } from "../../storage/store/errors.ts";
import { openMemoryStore } from "../../storage/store/memory-store.ts";
import { agree } from "../support/agree.ts";
import { effort } from "../support/effort.ts";
import { createRandom, type Random } from "../support/random.ts";
import { contentOf, noise, readAndClose, TINY } from "./store-fixtures.ts";
import { segmentsOn, slowDisk, Workload } from "./store-workload.ts";

const SEEDS = Array.from({ length: Number(process.env.STORE_SEEDS ?? 1) }, (_, seed) => seed + 1);

function openOn(disk: MemoryDisk, onFailure?: (error: BackendError) => void): Promise<Backend> {
  return openMemoryStore({ disk, directory: "/state", ...TINY, onFailure, now: () => 0 });
}

/** Changes, flushes, defragmentations and reads of snapshots overlap. Returns their errors, after the first round that has any. */
async function scenario(work: Workload, rounds: number): Promise<unknown[]> {
  const errors: unknown[] = [];
  const start = (task: Promise<unknown>) => task.catch((error: unknown) => errors.push(error));
  for (let round = 0; round < rounds && errors.length === 0; round++) {
    const tasks = [start(work.defragment()), start(contentOf(work.store))];
    for (let step = 1; step <= 18; step++) {
      work.change();
      if (step % 6 === 0) await start(work.flush());
      else await setImmediate();
    }
    await Promise.all(tasks);
  }
  return errors;
}

/** The disk must have the content of one of these flushes, and the store must go on from there. */
async function expectOneOf(flushes: readonly Promise<string[]>[], disk: MemoryDisk, when: string): Promise<void> {
  const opened: string[] = [];
  disk.before = ({ kind, path }) => void (kind === "open" && path.endsWith(".seg") && opened.push(path));
  const store = await openOn(disk);
  expect((await Promise.all(flushes)).map(String), when).toContain(String(await contentOf(store)));
  store.put("key", revisionKey(2 ** 52, 0), Buffer.from("next"));
  await store.flush();
  opened.length = 0;
  agree(await readAndClose(openOn(disk)), await contentOf(store), when);
  agree(opened.sort(), segmentsOn(disk), when);
}

test.each(SEEDS)(
  "after a crash at any operation, the store is at a flush that is not too old (seed %i)",
  async (seed) => {
    const random = createRandom(seed);
    let work: Workload | undefined;
    const crashes: Parameters<typeof expectOneOf>[] = [];
    const { disk } = slowDisk(random, ({ kind, path, count }) => {
      const flushes = work?.flushed.slice(work.acknowledged) ?? [Promise.resolve([])];
      for (const choose of [() => 0, (n: number) => n, (n: number) => random.below(n + 1)]) {
        crashes.push([flushes, disk.crash(choose), `before operation ${count}, ${kind} ${path}`]);
      }
    });
    work = new Workload(await openOn(disk), random);
    expect(await scenario(work, effort(3, 5))).toEqual([]);
    expect(crashes.some(([, , when]) => when.includes("remove"))).toBe(true);
    for (const crash of crashes) await expectOneOf(...crash);
  },
);

/** Runs the scenario once for each of its operations, and calls `onFault` before it. `check` gets the result of each run. */
async function atEachOperation(
  seed: number,
  onFault: (store: Backend) => void,
  check: (run: { work: Workload; errors: unknown[]; failures: Error[]; commitsAfterFailure: number }) => Promise<void>,
): Promise<void> {
  for (let at = 1, isReached = true; isReached; at += effort(7, 1)) {
    const random = createRandom(seed);
    const failures: Error[] = [];
    let [work, left, commitsAfterFailure] = [undefined as Workload | undefined, at, 0];
    const { disk, open } = slowDisk(random, ({ kind }) => {
      if (kind === "rename" && failures.length > 0) commitsAfterFailure++;
      if (work !== undefined && --left === 0) onFault(work.store);
    });
    disk.failedSync = (n) => random.below(n + 1);
    work = new Workload(await openOn(disk, (error) => failures.push(error)), random);
    const errors = await scenario(work, 3);
    isReached = left <= 0;
    left = -1;
    if (isReached) await check({ work, errors, failures, commitsAfterFailure });
    await work.store.close();
    expect([...open], `operation ${at}`).toEqual([]);
    const flushes = work.flushed.slice(work.acknowledged);
    await expectOneOf(flushes, disk.crash(random.chance(0.5) ? () => 0 : (n) => n), `operation ${at}`);
  }
}

function failWith(code: string): () => never {
  return () => {
    throw Object.assign(new Error(code), { code });
  };
}

test.each(SEEDS)("an error at any operation is reported once, and no later flush commits (seed %i)", async (seed) => {
  await atEachOperation(seed, failWith("ENXIO"), async ({ work, errors, failures, commitsAfterFailure }) => {
    expect(failures.map(({ message }) => message)).toEqual(["the state store /state failed (ENXIO): check its disk"]);
    expect(errors).not.toEqual([]);
    for (const error of errors) expect(error).toBeInstanceOf(BackendError);
    // The commit that was running.
    expect(commitsAfterFailure).toBeLessThanOrEqual(1);
    work.store.putAppliedIndex(1);
    await expect(work.store.flush()).rejects.toThrow("ENXIO");
  });
});

test.each(SEEDS)("close at any operation closes all files, and is no failure (seed %i)", async (seed) => {
  await atEachOperation(
    seed,
    (store) => void store.close(),
    async ({ work, errors, failures }) => {
      work.store.putAppliedIndex(1);
      await expect(work.store.flush()).rejects.toThrow("is closed");
      for (const error of errors) expect(String(error)).toContain("the state store /state is closed");
      expect(failures).toEqual([]);
    },
  );
});

/** Returns a store of several segments, in which each third row is deleted. */
async function filled(disk: MemoryDisk, random: Random, onFailure?: (error: Error) => void): Promise<Backend> {
  const store = await openOn(disk, onFailure);
  for (let main = 1; main <= 24; main++) {
    store.put("key", revisionKey(main, 0), main % 2 === 0 ? noise(random, 60) : Buffer.alloc(60, main));
    if (main % 3 === 0) store.delete("key", revisionKey(main, 0));
  }
  await store.flush();
  return store;
}

test("a rewrite does not commit deletes that are only staged", async () => {
  const disk = new MemoryDisk();
  const store = await filled(disk, createRandom(1));
  const content = await contentOf(store);
  await store.defragment({ flushed: async () => store.delete("key", revisionKey(1, 0)) });
  agree(await readAndClose(openOn(disk.crash(() => 0))), content);
  await store.flush();
  agree(await readAndClose(openOn(disk.crash(() => 0))), content.slice(1));
});

test.each([
  ["a full disk", { code: "ENOSPC" }],
  ["a quota of the file system", { code: "UNKNOWN", errno: -constants.errno.EDQUOT }],
])("%s during a rewrite leaves a usable store, and no file of the copy", async (message, fields) => {
  for (let at = 1, isReached = true; isReached; at++) {
    const [disk, failures] = [new MemoryDisk(), [] as Error[]];
    const store = await filled(disk, createRandom(1), (error) => failures.push(error));
    const content = await contentOf(store);
    let left = at;
    disk.before = ({ kind, path }) => {
      if (path.endsWith(".seg") && ["create", "write", "sync"].includes(kind) && --left <= 0) {
        throw Object.assign(new Error(message), fields);
      }
    };
    const isFull = await store.defragment().then(() => false, isDiskFull);
    isReached = left <= 0;
    expect(isFull).toBe(isReached);
    expect(segmentsOn(disk).reduce((sum, path) => sum + disk.peek(path).length, 0)).toBeLessThan(store.inUseBytes);
    left = Number.POSITIVE_INFINITY;
    await store.defragment();
    expect([store.droppedBytes, failures]).toEqual([0, []]);
    await expectOneOf([Promise.resolve(content)], disk, `operation ${at}`);
  }
});

test("a rewrite does not begin if it would take the last free space", async () => {
  const disk = new MemoryDisk();
  await (await filled(disk, createRandom(1))).close();
  let free = 20;
  const store = await openMemoryStore({ disk, directory: "/state", ...TINY, freeBytes: async () => free });
  const [files, content] = [segmentsOn(disk), await contentOf(store)];
  expect(await store.defragment().then(() => false, isDiskFull)).toBe(true);
  expect(files).toEqual(expect.arrayContaining(segmentsOn(disk)));
  free = 2 * TINY.segmentBytes;
  await store.defragment();
  agree([store.droppedBytes, await contentOf(store)], [0, content], "after the rewrite");
});

test.each(["before", "during"])("a rewrite leaves room for the log if a snapshot begins %s it", async (when) => {
  const disk = new MemoryDisk();
  await (await filled(disk, createRandom(1))).close();
  const store = await openMemoryStore({ disk, directory: "/state", ...TINY, freeBytes: async () => 120e6 });
  const [files, content] = [segmentsOn(disk), await contentOf(store)];
  let snapshot = when === "before" ? store.snapshot() : undefined;
  disk.before = ({ kind, path }) => {
    if (kind === "create" && path.endsWith(".seg")) snapshot ??= store.snapshot();
  };
  expect(await store.defragment().then(() => false, isDiskFull)).toBe(true);
  expect(files).toEqual(expect.arrayContaining(segmentsOn(disk)));
  await snapshot?.close();
  await store.defragment();
  agree([store.droppedBytes, await contentOf(store)], [0, content], "after the snapshot");
});

test("without index files, a flipped bit, and a file that is cut, missing or from another store, is refused with its name", async () => {
  const [disk, other] = [new MemoryDisk(), new MemoryDisk()];
  await filled(disk, createRandom(1));
  await filled(other, createRandom(2));
  for (const path of disk.paths()) if (path.endsWith(".idx")) await disk.remove(path);
  await disk.syncDirectory("/state");
  const expectRefused = async (name: string, damage: (copy: MemoryDisk) => unknown): Promise<void> => {
    const copy = disk.crash(() => 0);
    await damage(copy);
    const files = (): Buffer[] => copy.paths().map((path) => copy.peek(path));
    const before = files();
    const error = await openOn(copy).catch((thrown: unknown) => thrown);
    agree([isStoreDamage(error), String(error).includes(name), files()], [true, true, before], String(error));
  };
  for (const path of disk.paths()) {
    const name = path.slice("/state/".length);
    for (let at = 0; at < disk.peek(path).length; at += effort(7, 1)) {
      await expectRefused(name, (copy) => copy.flip(path, at, at % 8));
      await expectRefused(name, (copy) => copy.poke(path, (bytes) => bytes.subarray(0, at)));
    }
    const isTable = name.startsWith("table");
    await expectRefused(isTable ? "table" : name, (copy) => copy.remove(path));
    await expectRefused(isTable ? ".seg" : name, (copy) => copy.poke(path, () => other.peek(path)));
  }
});

test.each<[string, (store: Backend) => Promise<unknown>]>([
  ["get", async (store) => store.get("key", revisionKey(1, 0))],
  ["getMany", (store) => store.getMany("key", [revisionKey(1, 0)])],
])("%s finds a bit that flips while the store is open", async (_, read) => {
  const [disk, failures] = [new MemoryDisk(), [] as Error[]];
  const store = await filled(disk, createRandom(1), (error) => failures.push(error));
  disk.flip("/state/000001.seg", 20, 1);
  for (let times = 0; times < 2; times++) {
    await expect(read(store)).rejects.toThrow(
      /is damaged \(000001.seg has a wrong checksum at offset 0\).*quorate heal/,
    );
  }
  expect(failures).toHaveLength(1);
});
