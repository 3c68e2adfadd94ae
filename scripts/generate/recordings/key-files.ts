import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Backend } from "../../../storage/backend.ts";
import { MemoryDisk } from "../../../storage/disk/memory-disk.ts";
import { hashKv, restoreMvcc } from "../../../storage/mvcc-walk.ts";
import { saveDisk } from "../../../test/support/released-data.ts";
import { builtRelease, type Release } from "../../../test/support/released-version.ts";
import { repeatedNoise } from "./repeated-noise.ts";

/** Records a store that counts as large, so that it has key files, and its hash at revision 2. */
export async function recordKeyFiles(release: Release, directory: string): Promise<void> {
  const { openMemoryStore } = await import(join(builtRelease(release), "storage", "store", "memory-store.ts"));
  const [disk, noise] = [new MemoryDisk(), repeatedNoise()];
  const store: Backend = await openMemoryStore({ disk, directory: "/state", largeBytes: 0 });
  const { mvcc } = await restoreMvcc(store);
  mvcc.beginChange();
  for (let i = 0; i < 20; i++) mvcc.put(`key ${i}`, noise(20_000), 0n);
  mvcc.endChange();
  writeFileSync(join(directory, "hash.json"), JSON.stringify(await hashKv(store, mvcc, 2, mvcc.compactRevision)));
  await store.flush();
  await store.close();
  await saveDisk(disk, join(directory, "disk"));
}
