import { randomBytes } from "node:crypto";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import type { SnapshotResponse } from "../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import { startAll } from "../../support/cluster.ts";
import { createForTest, startForTest } from "../../support/fixtures.ts";
import { compactAll, PATIENCE } from "../../support/requests.ts";
import { until } from "../../support/until.ts";
import { restore } from "./data-moves.ts";

const KEYS = 8;
const VALUE_BYTES = 500_000;
/** The history fills several segments, and is much larger than the buffers of the connection. */
const VERSIONS = 9;

test("a backup that is read slowly keeps the history that is compacted and rewritten meanwhile", async () => {
  const cluster = await startForTest(1);
  const client = cluster.client();
  const overwrite = async (keys: number): Promise<void> => {
    for (let key = 0; key < keys; key++)
      await client.put(`key/${key}`, "", { value: randomBytes(VALUE_BYTES) }, 60_000);
  };
  for (let version = 0; version < VERSIONS; version++) await overwrite(KEYS);
  const { hash, compactRevision } = await client.hashKv();

  const pieces: AsyncIterableIterator<SnapshotResponse> = client
    .stream(rpcs.MaintenanceSnapshot, {})
    [Symbol.asyncIterator]();
  const blobs: Uint8Array[] = [(await pieces.next()).value.blob];
  await overwrite(KEYS / 2);
  await compactAll(client);
  await client.unary(rpcs.MaintenanceDefragment, {}, PATIENCE);
  // The quota no longer counts the history, but its files stay for the backup.
  const { dbSize, dbSizeInUse } = await client.status();
  expect(dbSizeInUse).toBeLessThan((KEYS + 1) * VALUE_BYTES);
  expect(dbSize).toBeGreaterThan(VERSIONS * KEYS * VALUE_BYTES);
  for await (const { blob } of pieces) blobs.push(blob);
  await until("the replaced files are removed", async () => (await client.status()).dbSize < (KEYS + 1) * VALUE_BYTES);

  const file = join(cluster.directory, "saved.db");
  await writeFile(file, blobs);
  const restored = await createForTest(1);
  await restore(file, restored.member(0));
  await startAll(restored);
  expect(await restored.client().hashKv()).toMatchObject({ hash, compactRevision });
});
