import { createHash } from "node:crypto";
import { expect, test } from "vitest";
import { encode } from "../../../proto/codec.ts";
import { KeyValue } from "../../../proto/generated/mvccpb.ts";
import { createProgress } from "../../../src/platform/logging/progress.ts";
import { NEWEST } from "../../../src/server/archive/catalog.ts";
import { replay } from "../../../src/server/archive/replay.ts";
import { OutgoingStore } from "../../../src/server/datadir/files/store-file.ts";
import { closing } from "../../../storage/disk/files.ts";
import { MemoryDisk } from "../../../storage/disk/memory-disk.ts";
import { revisionKey } from "../../../storage/schema.ts";
import { openMemoryStore } from "../../../storage/store/memory-store.ts";
import { MemoryArchive } from "../../simulator/sim-archive.ts";
import { configWith } from "../datadir/machine.ts";

const { signal } = new AbortController();
const BASE = { path: "base", index: 0, revision: 5, time: 0, fingerprint: 0, followsGap: false };

/** An intact base with the index of BASE. */
async function baseAt(revision: number): Promise<Buffer> {
  const backend = await openMemoryStore({ disk: new MemoryDisk(), directory: "/state" });
  const pair = KeyValue.create({ key: "key", createRevision: revision, modRevision: revision, version: 1 });
  backend.put("key", revisionKey(revision, 0), encode(KeyValue, pair));
  await backend.flush();
  const chunks: Buffer[] = [];
  await closing(new OutgoingStore(backend), async (store) => {
    for await (const chunk of (await store.prepare(signal)).chunks) chunks.push(Buffer.from(chunk));
  });
  const file = Buffer.concat(chunks);
  return Buffer.concat([file, createHash("sha256").update(file).digest()]);
}

/** Replays BASE from a storage that returns this object for it. */
async function restoredRevision(object: Buffer): Promise<number> {
  const disk = new MemoryDisk();
  const backend = await openMemoryStore({ disk, directory: "/state" });
  const wallClock = () => 0;
  const progress = createProgress(() => undefined, wallClock);
  const archive = new MemoryArchive([[BASE.path, object]]);
  const deps = { archive, disk, config: configWith(), progress, signal, wallClock };
  const { machine } = await replay({ base: BASE, logs: [] }, NEWEST, { backend, part: "/state/base" }, deps);
  return machine.mvcc.currentRevision;
}

test("a restore refuses the base of another timeline, although it has the same index", async () => {
  expect(await restoredRevision(await baseAt(5))).toBe(5);
  await expect(restoredRevision(await baseAt(7))).rejects.toThrow("is damaged: it has another state");
});
