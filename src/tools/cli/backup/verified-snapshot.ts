import { createHash } from "node:crypto";
import type { SnapshotResponse } from "../../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import type { Connection } from "../../../client/connection.ts";
import { onAbort } from "../../../platform/abortable.ts";

const CHECKSUM_BYTES = 32;
const PAGE_BYTES = 512;

export type SnapshotPart = Pick<SnapshotResponse, "blob" | "remainingBytes">;

/** Yields the parts of a snapshot file. Throws if it is incomplete or damaged. */
export async function* verifiedSnapshot(connection: Connection, signal?: AbortSignal): AsyncGenerator<SnapshotPart> {
  // Start reading at once: a stream that fails before the first read seems to be empty.
  const { call } = await connection.read(rpcs.MaintenanceSnapshot, {}, signal);
  const removeListener = onAbort(signal, () => call.cancel());
  try {
    yield* verified(call);
  } finally {
    removeListener();
    call.cancel();
  }
}

/** The checksum at the end of the file is yielded only if it is right, so no restore accepts the rest of a bad file. */
export async function* verified(parts: AsyncIterable<SnapshotPart>): AsyncGenerator<SnapshotPart> {
  const hash = createHash("sha256");
  let end = Buffer.alloc(0);
  let received = 0;
  for await (const { blob, remainingBytes } of parts) {
    received += blob.length;
    const held = Buffer.concat([end, blob]);
    const covered = held.subarray(0, Math.max(0, held.length - CHECKSUM_BYTES));
    hash.update(covered);
    end = held.subarray(covered.length);
    yield { blob: covered, remainingBytes: remainingBytes + end.length };
  }
  if (received % PAGE_BYTES !== CHECKSUM_BYTES) throw new Error(`sha256 checksum not found [bytes: ${received}]`);
  if (!hash.digest().equals(end)) throw new Error("the snapshot was damaged on its way: its checksum is wrong");
  yield { blob: end, remainingBytes: 0 };
}
