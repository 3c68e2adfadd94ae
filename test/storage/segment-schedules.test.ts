/** Each test forces one order of changes, flushes, rewrites and power failures. */
import { setImmediate } from "node:timers/promises";
import { beforeEach, expect, test } from "vitest";
import type { Backend, BackendSnapshot } from "../../storage/backend.ts";
import { type DiskOperation, MemoryDisk } from "../../storage/disk/memory-disk.ts";
import { slices } from "../../storage/row-slices.ts";
import { BUCKETS, mainOf, revisionKey } from "../../storage/schema.ts";
import { openMemoryStore } from "../../storage/store/memory-store.ts";
import { contentOf } from "./store-fixtures.ts";

let disk: MemoryDisk;
let store: Backend;

const openOn = (on: MemoryDisk) => openMemoryStore({ disk: on, directory: "/state", now: () => 0 });
const put = (main: number) => store.put("key", revisionKey(main, 0), Buffer.alloc(60, main));
const drop = (main: number) => store.delete("key", revisionKey(main, 0));

beforeEach(async () => {
  disk = new MemoryDisk();
  store = await openOn(disk);
  for (const main of [1, 2, 3]) put(main);
  await store.flush();
});

async function revisionsOf(snapshot: BackendSnapshot): Promise<number[]> {
  const revisions: number[] = [];
  for await (const rows of slices(snapshot, "key", undefined, 100)) revisions.push(...rows.map(([key]) => mainOf(key)));
  await snapshot.close();
  return revisions;
}

async function durableRevisions(from = disk): Promise<number[]> {
  return await revisionsOf((await openOn(from.crash(() => 0))).snapshot());
}

/** Resolves when a segment is about to be synced, with the function that lets the sync begin. */
function holdNextSync(): Promise<() => void> {
  return new Promise((onHeld) => {
    disk.before = ({ kind, path }: DiskOperation) => {
      if (kind !== "sync" || !path.endsWith(".seg")) return undefined;
      disk.before = () => undefined;
      return new Promise<void>((release) => onHeld(release));
    };
  });
}

/** Rewrites the segment without revision 1, and holds the copy before its sync. */
async function beginRewrite(): Promise<() => Promise<void>> {
  drop(1);
  const held = holdNextSync();
  const rewriting = store.defragment();
  const release = await held;
  return () => {
    release();
    return rewriting;
  };
}

/** Returns each content that a power failure during the work can leave. With `keeps`, unsynced changes reach the disk. */
async function outcomesOf(work: () => Promise<void>, keeps: boolean): Promise<string[]> {
  const crashed: MemoryDisk[] = [];
  disk.before = () => void crashed.push(disk.crash((changes) => (keeps ? changes : 0)));
  await work();
  return [...new Set((await Promise.all([...crashed, disk].map(durableRevisions))).map(String))];
}

test("the name of a new segment is synced before the table lists it", async () => {
  drop(3);
  await store.defragment();
  const order: string[] = [];
  disk.before = ({ kind, path }) => {
    if (kind === "syncDirectory" || kind === "rename" || (kind === "create" && path.endsWith(".seg"))) order.push(kind);
  };
  put(4);
  await store.flush();
  expect(order.slice(0, 3)).toEqual(["create", "syncDirectory", "rename"]);
});

test("a power failure during a flush leaves the old or the new rows", async () => {
  put(4);
  expect(await outcomesOf(() => store.flush(), false)).toEqual(["1,2,3", "1,2,3,4"]);
});

test("a power failure during a rewrite leaves the same rows", async () => {
  drop(1);
  await store.flush();
  expect(await outcomesOf(() => store.defragment(), true)).toEqual(["2,3"]);
});

test("a flush stores drops and the applied index with its rows", async () => {
  put(4);
  drop(1);
  store.putAppliedIndex(7);
  await store.flush();
  expect(await contentOf(await openOn(disk.crash(() => 0)))).toEqual(await contentOf(store));
});

test("a row that arrives during a flush is stored by the next one", async () => {
  put(4);
  const held = holdNextSync();
  const flushing = store.flush();
  const release = await held;
  put(5);
  release();
  await flushing;
  await store.flush();
  expect(await durableRevisions()).toEqual([1, 2, 3, 4, 5]);
});

test("a drop that is staged during a rewrite applies to the copy", async () => {
  const finish = await beginRewrite();
  drop(2);
  await finish();
  expect(await revisionsOf(store.snapshot())).toEqual([3]);
  expect(await durableRevisions()).toEqual([2, 3]);
});

test("a drop that is flushed during a rewrite stays durable", async () => {
  const finish = await beginRewrite();
  drop(2);
  await store.flush();
  await finish();
  expect(await durableRevisions()).toEqual([3]);
});

test("a copy that is complete during a flush waits for that flush", async () => {
  const finish = await beginRewrite();
  drop(2);
  put(4);
  const held = holdNextSync();
  const flushing = store.flush();
  const release = await held;
  const rewriting = finish();
  // A disk in memory needs only microtasks, so the rewrite goes as far as it can.
  await setImmediate();
  release();
  await Promise.all([flushing, rewriting]);
  expect(await durableRevisions()).toEqual([3, 4]);
});

test("a snapshot keeps the rows that are dropped after it", async () => {
  drop(1);
  const snapshot = store.snapshot();
  drop(2);
  expect(await revisionsOf(snapshot)).toEqual([2, 3]);
});

test("flushes and snapshots have no row of an unfinished revision", async () => {
  put(4);
  put(5);
  store.unfinishedRevision = 5;
  expect(await revisionsOf(store.snapshot())).toEqual([1, 2, 3, 4]);
  await store.flush();
  expect(await durableRevisions()).toEqual([1, 2, 3, 4]);
});

test("a store that is loaded from a snapshot has all its buckets", async () => {
  for (const bucket of BUCKETS) if (bucket !== "key") store.put(bucket, "row", Buffer.from(bucket));
  const copy = await openOn(new MemoryDisk());
  await copy.load(store.snapshot(), () => undefined);
  expect(await contentOf(copy)).toEqual(await contentOf(store));
});
