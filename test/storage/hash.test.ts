import { describe, expect, test, vi } from "vitest";
import type { Bucket } from "../../storage/backend.ts";
import { crc32c } from "../../storage/crc32c.ts";
import { closing } from "../../storage/disk/files.ts";
import { hashCompaction, hashKv, hashStore } from "../../storage/mvcc-walk.ts";
import { BUCKETS } from "../../storage/schema.ts";
import { createMemoryBackend } from "../support/memory-backend.ts";
import { backend, del, mvcc, put, restart } from "./mvcc-fixtures.ts";

function finishCompaction(): void {
  while (!mvcc.compactSlice(1));
}

function hash(revision = mvcc.currentRevision): Promise<number> {
  return hashKv(backend, mvcc, revision, mvcc.compactRevision);
}

/** Starts a compaction and returns the hash that it stores. */
async function compact(revision: number): Promise<number> {
  const previous = mvcc.compactRevision;
  mvcc.compact(revision);
  const stored = await hashCompaction(backend, mvcc, revision, previous);
  finishCompaction();
  return stored;
}

describe("HashKV", () => {
  test.each([false, true])("V-1: matches the values of a running etcd (restart: %s)", async (restarts) => {
    expect(await hash()).toBe(1084519789);
    put("a", "1");
    expect(await hash()).toBe(2587454935);
    put("a", "2");
    put("b", "x");
    expect(await hash()).toBe(1523780942);
    del("a");
    expect(await hash()).toBe(3909293975);
    expect(await compact(4)).toBe(1523780942);
    if (restarts) await restart();
    expect(mvcc.compactRevision).toBe(4);
    expect(await hash()).toBe(3373979763);
    expect(await compact(5)).toBe(3373979763);
    expect(await hash()).toBe(3966414695);
  });

  test("N-4: without remaining keys, everything that the compaction leaves is hashed", async () => {
    put("a", "1");
    put("b", "1");
    put("a", "2");
    mvcc.compact(4);
    del("a");
    del("b");
    const early = await hash();
    finishCompaction();
    expect(await hash()).toBe(early);
    // The rows of b at 3 and of a at 4 are still there, and are not skipped although the set of kept revisions is
    // empty.
    const rows = [...(await rowsOf())];
    expect(rows).toHaveLength(4);
    expect(early).toBe(rows.reduce((sum, bytes) => crc32c(bytes, sum), crc32c(Buffer.from("key"))));
    expect(await compact(5)).not.toBe(1084519789);
  });

  test("N-5: a tombstone at exactly the compact revision belongs to the kept revisions of its compaction", async () => {
    put("a", "1");
    await compact(2);
    del("a");
    const rows = await rowsOf();
    expect(rows).toHaveLength(2);
    const key = crc32c(Buffer.from("key"));
    // HashKV has no kept revisions and skips nothing. The compaction keeps the tombstone and skips the put at 2.
    expect(await hash()).toBe(crc32c(rows[1] as Buffer, crc32c(rows[0] as Buffer, key)));
    expect(await compact(3)).toBe(crc32c(rows[1] as Buffer, key));
    // HashKV skips the tombstone at the compact revision.
    expect(await hash()).toBe(key);
  });

  test("revisions after the previous compaction are hashed without a search for their keys", async () => {
    for (let i = 0; i < 2_000; i++) put(`k${i % 20}`, `${i}`);
    const search = vi.spyOn(mvcc, "get");
    await compact(1_500);
    expect(search).not.toHaveBeenCalled();
    // Only the revisions up to 1500 are searched, of which one is left for each key.
    await compact(2_000);
    expect(search).toHaveBeenCalledTimes(20);
  });

  test("a hash reads at most 250 rows at a time, so that other requests do not wait long", async () => {
    for (let i = 0; i < 1_000; i++) put(`k${i}`, "1");
    const sizes: number[] = [];
    const snapshot = backend.snapshot.bind(backend);
    vi.spyOn(backend, "snapshot").mockImplementation(() => {
      const opened = snapshot();
      const range: typeof opened.range = async (...args) => {
        const rows = await opened.range(...args);
        sizes.push(rows.length);
        return rows;
      };
      return { range, close: () => opened.close() };
    });
    await hash();
    expect(sizes).toEqual([250, 250, 250, 250, 0]);
  });

  test("writes and a new compaction do not change a running hash", async () => {
    for (let i = 0; i < 1_300; i++) put(`k${i % 400}`, `${i}`);
    const at = mvcc.currentRevision;
    const alone = await hash();
    const running = hash(at);
    expect(mvcc.oldestPin).toBeDefined();
    for (let i = 0; i < 500; i++) put(`k${i}`, "later");
    for (let i = 0; i < 400; i++) del(`k${i}`);
    mvcc.compact(mvcc.currentRevision);
    await backend.flush();
    expect(await running).toBe(alone);
    expect(mvcc.oldestPin).toBeUndefined();
  });

  test("a failed hash releases its pin", async () => {
    put("a", "1");
    const failing = createMemoryBackend();
    failing.snapshot = () => ({
      range: () => Promise.reject(new Error("disk is gone")),
      close: () => Promise.resolve(),
    });
    await expect(hashKv(failing, mvcc, 2, -1)).rejects.toThrow("disk is gone");
    expect(mvcc.oldestPin).toBeUndefined();
  });
});

describe("Hash", () => {
  const store = (signal?: AbortSignal): Promise<number> =>
    closing(backend.snapshot(), (rows) => hashStore(rows, signal));

  test("N-6: covers the names of all buckets, also of an empty store", async () => {
    const names = "alarmauthauthRolesauthUsersclusterkeyleasemembersmembers_removedmeta";
    expect(await store()).toBe(crc32c(Buffer.from(names)));
  });

  test("N-6: covers all rows of all buckets, except for three rows of meta", async () => {
    const rows: [Bucket, string, string][] = [
      ["alarm", "\x08\x01", ""],
      ["auth", "authRevision", "1"],
      ["key", "b\xff", "x".repeat(5_000)],
      ["key", "c".repeat(1_000), "y"],
      ["members_removed", "ab", "removed"],
      ["meta", "a", "z"],
      ["meta", "confState", "{}"],
      ["meta", "zz", "z"],
    ];
    for (const [bucket, key, value] of rows) backend.put(bucket, key, Buffer.from(value));
    const content = BUCKETS.flatMap((name) => [
      name,
      ...rows.filter(([bucket]) => bucket === name).map(([, key, value]) => key + value),
    ]).join("");
    const sum = crc32c(Buffer.from(content, "latin1"));
    expect(await store()).toBe(sum);
    for (const key of ["consistent_index", "term", "storageVersion"]) backend.put("meta", key, Buffer.from(key));
    expect(await store()).toBe(sum);
    for (const bucket of ["auth", "key"] as const) {
      backend.put(bucket, "term", Buffer.from("x"));
      expect(await store()).not.toBe(sum);
      backend.delete(bucket, "term");
    }
    expect(await store()).toBe(sum);
  });

  test("rejects with the reason of an aborted signal", async () => {
    put("a", "1");
    await expect(store(AbortSignal.abort(new Error("enough")))).rejects.toThrow("enough");
  });
});

/** Returns the keys and values of all rows in the bucket `key`. */
async function rowsOf(): Promise<Buffer[]> {
  const snapshot = backend.snapshot();
  const rows = await snapshot.range("key", "", undefined, 1_000);
  await snapshot.close();
  return rows.map(([key, value]) => Buffer.concat([Buffer.from(key, "latin1"), value]));
}
