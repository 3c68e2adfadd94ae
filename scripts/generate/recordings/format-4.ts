/** Records stores of format 4 for test/storage/format-4.ci.test.ts. Each store NAME has a file NAME.json with its content. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Backend, BackendSize } from "../../../storage/backend.ts";
import { BUCKETS, encodeUint64, revisionKey, tombstoneKey } from "../../../storage/schema.ts";
import { contentOf, noise } from "../../../test/storage/store-fixtures.ts";
import { createMemoryBackend } from "../../../test/support/memory-backend.ts";
import { createRandom } from "../../../test/support/random.ts";
import { builtRelease, type Release } from "../../../test/support/released-version.ts";
import { repeatedNoise } from "./repeated-noise.ts";

type Writer = "e6f0186" | "c73ed26";
/** In these releases, `defragment` is called `compact`. */
type Store = Backend & { compact(): Promise<void>; measure(): Promise<BackendSize> };

const LIVES: readonly (readonly Writer[])[] = [
  ["e6f0186"],
  ["c73ed26"],
  ["e6f0186", "c73ed26"],
  ["c73ed26", "c73ed26"],
  ["e6f0186", "e6f0186", "e6f0186"],
  ["e6f0186", "c73ed26", "c73ed26"],
];

async function open(release: Writer, path: string): Promise<Store> {
  const file = release === "e6f0186" ? "storage/level-backend.ts" : "storage/store/level-backend.ts";
  return (await import(join(builtRelease(release), file))).openLevelBackend(path);
}

const note = (path: string, value: unknown): void => writeFileSync(`${path}.json`, JSON.stringify(value));

/** Each life of a release continues the store of the one before it. With the seed 0, the store has no pairs. */
async function writeLives(path: string, versions: readonly Writer[], seed: number): Promise<void> {
  const [random, model, hasPairs] = [createRandom(seed), createMemoryBackend(), seed > 0];
  let main = 1;
  for (const version of versions) {
    const store = await open(version, path);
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
  note(path, await contentOf(model));
}

/** Writes until two neighbouring tables of LevelDB share a key. */
async function writeSplit(path: string): Promise<void> {
  const { levelFiles, isSplitWithinRow } = await import(
    join(builtRelease("c73ed26"), "storage/store/level-manifest.ts")
  );
  const isSplit = async (): Promise<boolean> => isSplitWithinRow((await levelFiles(path)).version);
  const [random, model, nextNoise] = [createRandom(21), createMemoryBackend(), repeatedNoise()];
  const store = await open("e6f0186", path);
  const snapshots = [store.snapshot()];
  // LevelDB may remove a file after it was listed.
  for (let round = 0; !(await isSplit().catch(() => false)); round++) {
    if (round === 1_000) throw new Error("no tables share a key");
    for (let n = 0; n < 200; n++) {
      const [key, value] = [`lease ${random.below(1_000)}`, random.chance(0.7) && nextNoise(4_096)];
      for (const backend of [store, model]) value ? backend.put("lease", key, value) : backend.delete("lease", key);
    }
    await store.flush();
    if (round % 3 === 0) snapshots.push(store.snapshot());
    if (snapshots.length > 10) await snapshots.splice(random.below(10), 1)[0]?.close();
  }
  await store.close();
  if (!(await isSplit())) throw new Error("a last compaction has merged the tables: run the script again");
  note(path, await contentOf(model));
}

/** Writes 3,000 rows. The file beside the store has its size instead of its content. */
async function writeMeasured(path: string, bucket: "key" | "lease", valueAt: (n: number) => Buffer): Promise<void> {
  const store = await open("c73ed26", path);
  for (let n = 2; n < 3_000; n++) {
    const key = bucket === "key" ? revisionKey(n, 0) : Buffer.from(encodeUint64(n)).toString("latin1");
    store.put(bucket, key, valueAt(n));
  }
  await store.flush();
  await store.compact();
  note(path, (await store.measure()).inUse);
  await store.close();
}

export async function recordFormat4(release: Release, directory: string): Promise<void> {
  if (release !== "c73ed26") throw new Error("this recording belongs to c73ed26, the last release with format 4");
  const at = (name: string): string => join(directory, name);
  for (const lives of LIVES)
    for (const seed of [0, 1, 2]) await writeLives(at(`${lives.join("-")}-${seed}`), lives, seed);
  await (await open(release, at("empty"))).close();
  note(at("empty"), []);
  await writeSplit(at("split"));

  const nextNoise = repeatedNoise();
  const json = (n: number): string => JSON.stringify({ name: `pod-${n}`, ip: `10.0.${n % 255}.1`, labels: ["a", "b"] });
  await writeMeasured(at("random values"), "key", () => nextNoise(256));
  await writeMeasured(at("large values that compress a little"), "key", () => Buffer.concat([nextNoise(4_000)], 4_700));
  await writeMeasured(at("values that compress to half"), "key", () => Buffer.concat([nextNoise(128)], 256));
  await writeMeasured(at("JSON"), "key", (n) => Buffer.from(json(n).repeat(5)));
  await writeMeasured(at("tiny values"), "key", (n) => Buffer.from([n]));
  await writeMeasured(at("many leases"), "lease", (n) =>
    Buffer.from([8, 128 | n, 128 | (n >> 7), 129, 200, 170, 190, 220, 160, 105, 16, 60]),
  );
}
