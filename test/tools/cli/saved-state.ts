import { createHash } from "node:crypto";
import { PeerCallError } from "../../../src/server/peer/transport.ts";
import { configOf } from "../../../src/tools/cli/data/member-config.ts";
import type { Backend } from "../../../storage/backend.ts";
import { planBolt, writeBolt } from "../../../storage/bbolt/writer.ts";
import { nodeDisk } from "../../../storage/disk/node-disk.ts";
import { createMvccRestore } from "../../../storage/mvcc/restore.ts";
import { STORAGE_VERSION } from "../../../storage/schema.ts";
import { openLevelBackend } from "../../../storage/store/level-backend.ts";
import { startData } from "../../server/datadir/start-data.ts";
import { FakeEnv } from "../../support/fake-env.ts";
import { createMemoryBackend } from "../../support/memory-backend.ts";
import { silent } from "../../support/silent-logger.ts";

/** Fills an empty backend with 41 revisions of 12 keys. Two are deleted, and revisions before 20 are compacted. */
export function fillWithHistory(backend: Backend): void {
  const { mvcc } = createMvccRestore(backend).finish();
  const change = (work: () => void): void => {
    mvcc.beginChange();
    work();
    mvcc.endChange();
  };
  for (let i = 0; i < 38; i++) change(() => mvcc.put(`key${i % 12}`, Buffer.from(`value ${i}`), 0n));
  change(() => mvcc.deleteRange("key3", "key5"));
  mvcc.compact(20);
  while (!mvcc.compactSlice(100));
  change(() => mvcc.put("last", Buffer.from("one"), 0n));
  backend.put("meta", STORAGE_VERSION, Buffer.from("3.6.0"));
}

/** Returns the content of a snapshot file, as `etcdctl snapshot save` writes it. */
export async function snapshotOf(fill: (backend: Backend) => void): Promise<Buffer> {
  const backend = createMemoryBackend();
  fill(backend);
  const rows = backend.snapshot();
  const chunks: Buffer[] = [];
  for await (const chunk of writeBolt(await planBolt(rows), rows)) chunks.push(Buffer.from(chunk));
  await rows.close();
  const database = Buffer.concat(chunks);
  return Buffer.concat([database, createHash("sha256").update(database).digest()]);
}

/** Starts a member with these flags, up to the point where it needs its peers. */
export function openMember(flags: Readonly<Record<string, string>>) {
  return startData(configOf(flags), {
    env: new FakeEnv(),
    disk: nodeDisk,
    log: silent,
    openBackend: (path) => openLevelBackend(path),
    askPeer: () => Promise.reject(new PeerCallError("nobody there", false)),
    resolveHost: async (host) => host,
  });
}

/** Returns a copy with one bit flipped. */
export function flipped(bytes: Buffer, at: number): Buffer {
  return Buffer.from(bytes).fill((bytes[at] as number) ^ 1, at, at + 1);
}
