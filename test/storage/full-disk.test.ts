import { expect, test } from "vitest";
import { FullDisk } from "../../src/server/datadir/files/full-disk.ts";
import { Scope } from "../../src/server/replication/scope.ts";
import type { Backend } from "../../storage/backend.ts";
import { type DiskOperation, MemoryDisk } from "../../storage/disk/memory-disk.ts";
import { revisionKey } from "../../storage/schema.ts";
import { isDiskFull } from "../../storage/store/errors.ts";
import { openMemoryStore } from "../../storage/store/memory-store.ts";
import type { StoreOptions } from "../../storage/store/segment-store.ts";
import { createWal } from "../../storage/wal/wal-log.ts";
import { agree } from "../support/agree.ts";
import { FakeEnv } from "../support/fake-env.ts";
import { createRandom } from "../support/random.ts";
import { silent } from "../support/silent-logger.ts";
import { contentOf, noise, readAndClose, TINY } from "./store-fixtures.ts";
import { segmentsOn } from "./store-workload.ts";
import { batch, entries, FIRST, METADATA, open, SMALL, WAL } from "./wal-fixtures.ts";

const PAUSE_MS = 60_000;
const HOUR_MS = 3_600_000;
const ROWS = 40;

function noRoom(): never {
  throw Object.assign(new Error("no space left on device"), { code: "ENOSPC" });
}

function runningMember() {
  const env = new FakeEnv();
  const scope = new Scope(env);
  const fullDisk = new FullDisk(silent);
  fullDisk.waitWhileRunning({
    pause: () => scope.sleep(PAUSE_MS),
    isStopping: () => scope.hasEnded,
    makeRoom: () => undefined,
  });
  return { env, scope, repeatWrite: fullDisk.repeatWrite };
}

function openOn(disk: MemoryDisk, options: Partial<StoreOptions> = {}): Promise<Backend> {
  return openMemoryStore({ disk, directory: "/state", ...TINY, now: () => 0, ...options });
}

/** Writes several segments, and deletes some of their rows. */
async function fill(store: Backend, isDeleted: (main: number) => boolean): Promise<void> {
  const random = createRandom(1);
  for (let main = 1; main <= ROWS; main++) {
    store.put("key", revisionKey(main, 0), noise(random, 60));
    if (isDeleted(main)) store.delete("key", revisionKey(main, 0));
  }
  await store.flush();
}

const segmentBytesOn = (disk: MemoryDisk) => segmentsOn(disk).reduce((sum, path) => sum + disk.peek(path).length, 0);

test.each<[DiskOperation["kind"], string]>([
  ["create", ".seg"],
  ["write", ".seg"],
  ["create", ".idx"],
  ["write", ".idx"],
])("a flush waits to %s its %s file for as long as the disk is full", async (kind, ending) => {
  const [disk, { env, repeatWrite }] = [new MemoryDisk(), runningMember()];
  const store = await openOn(disk, { repeatWrite });
  disk.before = (operation) => (operation.kind === kind && operation.path.endsWith(ending) ? noRoom() : undefined);
  const flush = fill(store, () => false);
  await env.settle();
  await env.advance(HOUR_MS);
  agree(await readAndClose(openOn(disk.crash(() => 0))), []);
  disk.before = () => undefined;
  await env.advance(PAUSE_MS);
  await flush;
  agree(await readAndClose(openOn(disk.crash(() => 0))), await contentOf(store));
});

test("a member that stops does not wait, and no member repeats a sync", async () => {
  for (const kind of ["write", "sync"]) {
    const [disk, { env, scope, repeatWrite }] = [new MemoryDisk(), runningMember()];
    const store = await openOn(disk, { repeatWrite });
    disk.before = (operation) => (operation.kind === kind ? noRoom() : undefined);
    const isFull = fill(store, () => false).then(() => false, isDiskFull);
    await env.settle();
    if (kind === "write") scope.end();
    expect(await isFull).toBe(true);
  }
});

test("the log waits for room for its next file", async () => {
  const [disk, { env, repeatWrite }] = [new MemoryDisk(), runningMember()];
  const wal = await createWal(disk, WAL, METADATA, FIRST, { ...SMALL, repeatWrite });
  disk.before = ({ kind }) => (kind === "allocate" ? noRoom() : undefined);
  const last = SMALL.segmentBytes / 8;
  const appending = (async () => {
    for (let index = 2; index <= last; index++) await wal.append(batch(entries(index, 1, 1)));
  })();
  await env.settle();
  await env.advance(HOUR_MS);
  expect(wal.lastIndex).toBeLessThan(last);
  expect((await open(disk.crash(() => 0))).entries).toHaveLength(wal.lastIndex);
  disk.before = () => undefined;
  await env.advance(PAUSE_MS);
  await appending;
  expect((await open(disk.crash(() => 0))).entries).toHaveLength(last);
});

test.each(["is measured", "only refuses writes"])(
  "deleted rows are freed without free space, and safely in a crash, on a disk that %s",
  async (how) => {
    const disk = new MemoryDisk();
    let size = Number.POSITIVE_INFINITY;
    const freeBytes = async () => size - segmentBytesOn(disk);
    const store = await openOn(disk, how === "is measured" ? { freeBytes } : {});
    await fill(store, (main) => main !== 1 && main !== ROWS);
    const content = await contentOf(store);
    size = segmentBytesOn(disk);
    const crashes: MemoryDisk[] = [];
    disk.before = ({ kind, path }) => {
      crashes.push(disk.crash(() => 0));
      if (kind === "write" && path.endsWith(".seg") && segmentBytesOn(disk) >= size) noRoom();
    };
    await store.defragment();
    expect(store.droppedBytes).toBe(0);
    expect(segmentBytesOn(disk)).toBeLessThan(size / 10);
    for (const crashed of [...crashes, disk.crash(() => 0)]) agree(await readAndClose(openOn(crashed)), content);
  },
);

test("a copy gives its room to the flush for which it waits", async () => {
  const [disk, { env, repeatWrite }] = [new MemoryDisk(), runningMember()];
  const store = await openOn(disk, { repeatWrite });
  await fill(store, (main) => main === 1);
  const originals = segmentsOn(disk);
  let copy: string | undefined;
  let flush: Promise<void> | undefined;
  disk.before = ({ kind, path }) => {
    if (!path.endsWith(".seg") || originals.includes(path)) return;
    copy ??= path;
    if (kind === "sync" && path === copy && flush === undefined) {
      store.put("key", revisionKey(ROWS + 1, 0), Buffer.alloc(60));
      flush = store.flush();
    }
    if (kind === "write" && path !== copy && segmentsOn(disk).includes(copy)) noRoom();
  };
  const defragmentation = store.defragment();
  await env.settle();
  await env.advance(2 * PAUSE_MS);
  expect(flush).toBeDefined();
  await Promise.all([flush, defragmentation]);
  expect(store.droppedBytes).toBe(0);
  agree(await readAndClose(openOn(disk.crash(() => 0))), await contentOf(store));
});
