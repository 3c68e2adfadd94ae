import { spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, readdirSync, writeFileSync } from "node:fs";
import { statfs } from "node:fs/promises";
import { join } from "node:path";
import { ClassicLevel } from "classic-level";
import { beforeAll, describe, expect, test, vi } from "vitest";
import type { Backend, BackendSize } from "../../storage/backend.ts";
import type { Disk } from "../../storage/disk/disk.ts";
import { nodeDisk } from "../../storage/disk/node-disk.ts";
import { BUCKETS, encodeUint64, revisionKey, tombstoneKey } from "../../storage/schema.ts";
import { isCopyFailure } from "../../storage/store/errors.ts";
import { inspectLevelBackend, openLevelBackend } from "../../storage/store/level-backend.ts";
import { agree } from "../support/agree.ts";
import { createMemoryBackend } from "../support/memory-backend.ts";
import { createRandom, type Random } from "../support/random.ts";
import { builtRelease } from "../support/released-version.ts";
import { contentOf, filesIn, noise, readAndClose, temporaryPaths } from "./store-fixtures.ts";

vi.mock("node:fs/promises", { spy: true });

/** In these releases, `defragment` is called `compact`. */
type Open = (path: string) => Promise<Backend & { compact(): Promise<void>; measure(): Promise<BackendSize> }>;
const newPath = temporaryPaths();
const released = {} as Record<"e6f0186" | "c73ed26", Open>;
let isSplit: (path: string) => Promise<boolean>;

/** Each life of a released version continues the store of the one before it. Returns the store and its content. */
async function written(versions: readonly (keyof typeof released)[], seed: number, hasPairs = true) {
  const [path, random, model] = [newPath(), createRandom(seed), createMemoryBackend()];
  let main = 1;
  for (const version of versions) {
    const store = await released[version](path);
    for (let flush = 0; flush < 6; flush++) {
      const changes: ((backend: Backend) => void)[] = [(backend) => backend.putAppliedIndex(main + flush)];
      // The first flush has no pairs, so the mark of e6f0186 is after all rows.
      for (let n = flush > 0 && hasPairs ? random.pick([0, 1, 30]) : 0; n > 0; n--) {
        const [key, value] = [random.pick([revisionKey, tombstoneKey])(++main, 0), noise(random, random.below(300))];
        changes.push((backend) => backend.put("key", key, value));
      }
      for (let n = 0; n < 8; n++) {
        const [bucket, key] = [random.pick(BUCKETS.filter((name) => name !== "key")), random.pick(["", "a", "\xff"])];
        const [value, old] = [random.chance(0.7) && noise(random, 10), revisionKey(main - random.below(30), 0)];
        changes.push((backend) => (value ? backend.put(bucket, key, value) : backend.delete(bucket, key)));
        if (hasPairs && flush > 0) changes.push((backend) => backend.delete("key", old));
      }
      for (const backend of [store, model]) for (const change of changes) change(backend);
      if (version === "c73ed26") store.put("meta", "quorateStoreLife", Buffer.from("life"));
      await store.flush();
      if (random.chance(0.1)) await store.compact();
    }
    await store.close();
  }
  return { path, content: await contentOf(model) };
}

function copyOf(path: string): string {
  const copy = newPath();
  cpSync(path, copy, { recursive: true });
  return copy;
}

async function expectConverted(path: string, content: string[]): Promise<void> {
  agree(await readAndClose(openLevelBackend(path)), content);
  expect(readdirSync(path).filter((name) => !/\.(seg|idx)$/.test(name))).toEqual(["CURRENT", "table"]);
  agree(await readAndClose(inspectLevelBackend(path)), content);
}

/** Calls `before` for each operation of the disk and of its files. */
function observed<T extends object>(target: T, before: () => void): T {
  return new Proxy(target, {
    get: (_, name) => {
      const method = Reflect.get(target, name) as ((...args: unknown[]) => Promise<object>) | undefined;
      if (method === undefined || name === "readNow" || name === "close") return method?.bind(target);
      return async (...args: unknown[]) => {
        before();
        const result = await method.apply(target, args);
        return name === "create" ? observed(result, before) : result;
      };
    },
  });
}

describe("a store of a released version", () => {
  beforeAll(async () => {
    const [first, second] = [builtRelease("e6f0186"), builtRelease("c73ed26")];
    released.e6f0186 = (await import(join(first, "storage/level-backend.ts"))).openLevelBackend;
    released.c73ed26 = (await import(join(second, "storage/store/level-backend.ts"))).openLevelBackend;
    const { levelFiles, isSplitWithinRow } = await import(join(second, "storage/store/level-manifest.ts"));
    isSplit = async (path) => isSplitWithinRow((await levelFiles(path)).version);
  });

  test.each([
    [["e6f0186"]],
    [["c73ed26"]],
    [["e6f0186", "e6f0186", "e6f0186"]],
    [["e6f0186", "c73ed26", "c73ed26"]],
  ] as const)("is inspected without a change, and converted, after the lives %j", async (versions) => {
    for (let seed = 0; seed < Number(process.env.STORE_SEEDS ?? 3); seed++) {
      const { path, content } = await written(versions, seed, seed > 0);
      // A saved index, and the remains of an interrupted copy.
      cpSync(copyOf(path), join(path, "copy"), { recursive: true });
      for (const name of ["index", "index.new", "000999.ldb"]) writeFileSync(join(path, name), "anything");
      const before = filesIn(path);
      agree(await readAndClose(inspectLevelBackend(path)), content);
      expect(filesIn(path)).toEqual(before);
      await expectConverted(path, content);
    }
  });

  test("is converted if it has no rows, or not even its format", async () => {
    const [path, db] = [newPath(), new ClassicLevel(newPath())];
    await db.open();
    await Promise.all([db.close(), (await released.c73ed26(path)).close()]);
    for (const empty of [path, db.location]) await expectConverted(empty, []);
  });

  test("is read correctly if neighbouring tables share a key", async () => {
    const [path, random, model] = [newPath(), createRandom(21), createMemoryBackend()];
    const store = await released.e6f0186(path);
    const snapshots = [store.snapshot()];
    // LevelDB may remove a file after it was listed.
    for (let round = 0; !(await isSplit(path).catch(() => false)); round++) {
      expect(round).toBeLessThan(1_000);
      for (let n = 0; n < 200; n++) {
        const [key, value] = [`lease ${random.below(1_000)}`, random.chance(0.7) && noise(random, 4_096)];
        for (const backend of [store, model]) value ? backend.put("lease", key, value) : backend.delete("lease", key);
      }
      await store.flush();
      if (round % 3 === 0) snapshots.push(store.snapshot());
      if (snapshots.length > 10) await snapshots.splice(random.below(10), 1)[0]?.close();
    }
    await store.close();
    await expectConverted(path, await contentOf(model));
  });

  test("loses nothing if its conversion is killed or fails at any operation, and c73ed26 opens it until the end", async () => {
    const { path, content } = await written(["e6f0186", "c73ed26"], 1);
    const [converted, states] = [copyOf(path), [] as string[]];
    const disk: Disk = observed(nodeDisk, () => states.push(copyOf(converted)));
    await (await openLevelBackend(converted, { disk })).close();
    const isOld = (state: string): boolean => filesIn(state).CURRENT === filesIn(path).CURRENT;
    expect(new Set(states.map(isOld)).size).toBe(2);
    for (const [at, killed] of states.entries()) {
      let left = at;
      const failed = copyOf(path);
      const failing = observed(nodeDisk, () => {
        if (left-- === 0) throw new Error("EIO");
      });
      await expect(openLevelBackend(failed, { disk: failing })).rejects.toThrow("EIO");
      if (isOld(killed)) agree(await readAndClose(released.c73ed26(copyOf(killed))), content);
      for (const state of [killed, failed]) await expectConverted(state, content);
    }
  });

  test("is not changed if the disk has too little room, or becomes full", async () => {
    const { path, content } = await written(["c73ed26", "c73ed26"], 1);
    const before = filesIn(path);
    vi.mocked(statfs).mockResolvedValueOnce({ ...(await statfs(path)), bavail: 100 });
    await expect(openLevelBackend(path)).rejects.toThrow(/its conversion needs 9 MiB of free space in .*: free some/);
    expect(filesIn(path)).toEqual(before);
    const create = (): Promise<never> => Promise.reject(Object.assign(new Error("ENOSPC"), { code: "ENOSPC" }));
    await expect(openLevelBackend(path, { disk: { ...nodeDisk, create } })).rejects.toThrow("ENOSPC");
    expect(filesIn(path)).toEqual(before);
    await expectConverted(path, content);
  });

  test("does not count as damaged if there is no place for its temporary copy", async ({ onTestFinished }) => {
    const { path } = await written(["c73ed26"], 1);
    vi.stubEnv("TMPDIR", `${path}/missing`);
    onTestFinished(() => void vi.unstubAllEnvs());
    await expect(inspectLevelBackend(path)).rejects.toSatisfy(isCopyFailure);
  });

  test("has no name in TMPDIR for its temporary copy, so a kill leaves nothing there", async ({ onTestFinished }) => {
    const [{ path, content }, temporary] = [await written(["c73ed26"], 1), newPath()];
    await nodeDisk.makeDirectory(temporary);
    vi.stubEnv("TMPDIR", temporary);
    onTestFinished(() => void vi.unstubAllEnvs());
    const opening = inspectLevelBackend(path);
    await opening;
    const names = readdirSync(temporary);
    agree([names, await readAndClose(opening)], [[], content]);
  });

  test("is not converted while another process uses it", async ({ onTestFinished }) => {
    const { path } = await written(["c73ed26"], 1);
    const hold = `const db = new (require("classic-level").ClassicLevel)(process.argv[1]);
      db.open().then(() => process.stdin.on("end", () => db.close()).resume() && console.log("open"))`;
    const user = spawn(process.execPath, ["-e", hold, path]);
    onTestFinished(() => void user.kill());
    await once(user.stdout, "data");
    const before = filesIn(path);
    await expect(openLevelBackend(path)).rejects.toThrow(/is in use by another process/);
    expect(filesIn(path)).toEqual(before);
  });

  const json = (n: number): string => JSON.stringify({ name: `pod-${n}`, ip: `10.0.${n % 255}.1`, labels: ["a", "b"] });
  test.each<[string, "key" | "lease", (random: Random, n: number) => Buffer]>([
    ["random values", "key", (random) => noise(random, 256)],
    ["large values that compress a little", "key", (random) => Buffer.concat([noise(random, 4_000)], 4_700)],
    ["values that compress to half", "key", (random) => Buffer.concat([noise(random, 128)], 256)],
    ["JSON", "key", (_, n) => Buffer.from(json(n).repeat(5))],
    ["tiny values", "key", (_, n) => Buffer.from([n])],
    [
      "many leases",
      "lease",
      (_, n) => Buffer.from([8, 128 | n, 128 | (n >> 7), 129, 200, 170, 190, 220, 160, 105, 16, 60]),
    ],
  ])("does not grow by its conversion: %s", async (name, bucket, valueAt) => {
    const [path, random] = [newPath(), createRandom(1)];
    const store = await released.c73ed26(path);
    for (let n = 2; n < 3_000; n++) {
      const key = bucket === "key" ? revisionKey(n, 0) : Buffer.from(encodeUint64(n)).toString("latin1");
      store.put(bucket, key, valueAt(random, n));
    }
    await store.flush();
    await store.compact();
    const { inUse } = await store.measure();
    await store.close();
    const converted = await openLevelBackend(path);
    await converted.close();
    // The native module of Snappy skips more bytes than that of LevelDB after it has found no match.
    expect(converted.inUseBytes).toBeLessThanOrEqual(name.startsWith("large") ? 1.02 * inUse : inUse);
  });
});
