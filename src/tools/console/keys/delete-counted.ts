import { decode } from "../../../../proto/codec.ts";
import {
  Compare,
  CompareCompareResult,
  CompareCompareTarget,
  DeleteRangeRequest,
  type RequestOp,
} from "../../../../proto/generated/etcdserverpb.ts";
import { KeyValue } from "../../../../proto/generated/mvccpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import type { Connection } from "../../../client/connection.ts";
import type { WireRange } from "../../../client/key-range.ts";
import { commitUnchanged } from "../../cli/key-space/commit.ts";
import { spanOf } from "../../cli/key-space/name-pages.ts";

export interface Deletion {
  readonly deleted: number;
  /** The keys that stay, because they were written after the count. */
  readonly kept: number;
}

/** A member reads all keys of a range to check a condition on it, and applies no other write meanwhile. */
const RANGE_KEYS = 10_000;
/** The default limit of a transaction. */
const SINGLE_KEYS = 128;
const DELETE_MS = 120_000;

/** Deletes the keys of a range that already existed at `revision`. Yields the totals after each step. */
export async function* deleteCounted(
  connection: Connection,
  range: WireRange,
  revision: number,
  signal: AbortSignal,
): AsyncGenerator<Deletion> {
  let [deleted, kept] = [0, 0];
  // Each page is read at the latest revision, so a compaction cannot stop the deletion.
  for (let { key } = range, isLast = false; !isLast; ) {
    const request = { ...range, key, keysOnly: true, limit: RANGE_KEYS };
    const { kvs, more } = await connection.call(rpcs.KVRange, request, {
      signal,
      isRepeatable: true,
      timeoutMs: DELETE_MS,
    });
    const names = kvs.map((row) => decode(KeyValue, row));
    isLast = !more;
    if (!isLast) key = spanOf(names).rangeEnd;
    const counted = names.filter(({ createRevision }) => createRevision <= revision);
    kept += names.length - counted.length;
    const atOnce = counted.length === 0 ? 0 : await deleteUnlessNewer(connection, spanOf(counted), revision, signal);
    deleted += atOnce ?? 0;
    yield { deleted, kept };
    if (atOnce !== undefined) continue;
    const writes = counted.map(({ key, modRevision }) => ({ key, seen: modRevision, value: undefined }));
    while (writes.length > 0) {
      for await (const part of commitUnchanged(connection, writes.splice(0, SINGLE_KEYS), signal)) {
        if ("skipped" in part) kept += part.skipped.length;
        else deleted += part.written;
        yield { deleted, kept };
      }
    }
  }
}

/** Returns the number of deleted keys. Returns undefined, and deletes nothing, if a key was created after `revision`. */
async function deleteUnlessNewer(connection: Connection, range: WireRange, revision: number, signal: AbortSignal) {
  const noneIsNewer = Compare.create({
    ...range,
    result: CompareCompareResult.LESS,
    target: CompareCompareTarget.CREATE,
    targetUnion: { kind: "createRevision", value: revision + 1 },
  });
  const deletion: RequestOp = { request: { kind: "requestDeleteRange", value: DeleteRangeRequest.create(range) } };
  const request = { compare: [noneIsNewer], success: [deletion] };
  const answer = (await connection.call(rpcs.KVTxn, request, { signal, timeoutMs: DELETE_MS })).responses[0]?.response;
  return answer?.kind === "responseDeleteRange" ? answer.value.deleted : undefined;
}
