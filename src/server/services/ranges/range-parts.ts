import { encode, sizeDelimited } from "../../../../proto/codec.ts";
import { type RangeRequest, RangeResponse, type ResponseHeader } from "../../../../proto/generated/etcdserverpb.ts";
import { assert } from "../../../../raft/assert.ts";
import type { KeyVersion, Mvcc } from "../../../../storage/mvcc/mvcc.ts";
import { EncodedResponse } from "../../../api/rpc.ts";
import type { Job } from "../../../platform/scheduling/job.ts";
import { cursorOf, passes, type RangeResult } from "../../state/range.ts";
import type { BatchLimits } from "./read-jobs.ts";

/** A walk through the pairs of a response. `count` and `more` are valid when it is done. */
export interface Walk {
  readonly isDone: boolean;
  readonly count: number;
  readonly more: boolean;
  /** Visits up to `keys` keys, or until the visitor returns false. */
  step(keys: number, visitor: (version: KeyVersion) => boolean): void;
}

/** Walks through the index, and holds only its position. The revision must be pinned. */
export function walkByKey(mvcc: Mvcc, request: RangeRequest, revision: number): Walk {
  const cursor = cursorOf(mvcc, request, revision);
  let left = request.limit > 0 ? request.limit : Number.POSITIVE_INFINITY;
  const step: Walk["step"] = (keys, visitor) => {
    const visit = (version: KeyVersion): boolean => {
      walk.count++;
      if (!passes(request, version)) return true;
      walk.more = left-- <= 0;
      return !walk.more && visitor(version);
    };
    if (walk.more) walk.count += cursor.count(keys);
    else cursor.visit(keys, visit);
    walk.isDone = cursor.isDone;
  };
  const walk = { isDone: false, count: 0, more: false, step };
  return walk;
}

export function walkSorted({ versions, count, more }: RangeResult): Walk {
  let at = 0;
  return {
    count,
    more,
    get isDone() {
      return at === versions.length;
    },
    step(keys, visitor) {
      const end = Math.min(at + keys, versions.length);
      while (at < end) if (!visitor(versions[at++] as KeyVersion)) return;
    },
  };
}

export interface PartSource {
  readonly walk: () => Walk;
  readonly bytesOf: (version: KeyVersion) => number;
  /** Waits for the budget, and only then calls `select` and reads its pairs. */
  readonly read: (select: () => readonly KeyVersion[]) => Promise<readonly Uint8Array[]>;
  readonly send: (part: Buffer, totalBytes: number) => Promise<void>;
}

/**
 * Sends one response of any size with the memory for one slice. gRPC needs the size first, so a first walk adds it up, and
 * a second one reads the values at the speed of the client. Resolves with the end of the response.
 */
export async function sendInParts(
  source: PartSource,
  header: ResponseHeader,
  batch: BatchLimits,
  job: Job,
): Promise<RangeResponse | EncodedResponse> {
  let pairBytes = 0;
  const sizing = source.walk();
  while (!sizing.isDone) {
    if (job.isSpent) await job.nextSlice();
    job.passed(batch.keys);
    sizing.step(batch.keys, (version) => {
      pairBytes += 1 + sizeDelimited(source.bytesOf(version));
      return true;
    });
  }
  const { more, count } = sizing;
  if (pairBytes === 0) return RangeResponse.create({ header, more, count });
  const tail = encoded({ more, count });
  const partBytes = encoded({ header }).length + pairBytes;
  const walk = source.walk();
  const select = (): KeyVersion[] => {
    const versions: KeyVersion[] = [];
    let bytes = 0;
    walk.step(batch.keys, (version) => {
      versions.push(version);
      bytes += source.bytesOf(version);
      return bytes < batch.bytes;
    });
    job.passed(batch.keys, bytes);
    return versions;
  };
  let sentBytes = 0;
  // Not part of the loop, whose variables would keep the pairs while the client reads.
  const send = (kvs: readonly Uint8Array[]): Promise<void> | undefined => {
    if (kvs.length === 0) return undefined;
    const part = encoded(sentBytes === 0 ? { header, kvs } : { kvs });
    sentBytes += part.length;
    return source.send(part, partBytes + tail.length);
  };
  while (sentBytes < partBytes && !walk.isDone) {
    if (job.isSpent) await job.nextSlice();
    await source.read(select).then(send);
  }
  assert(sentBytes === partBytes, "the size of a range has changed while it was sent");
  return new EncodedResponse([tail], sentBytes);
}

function encoded(fields: Partial<RangeResponse>): Buffer {
  return encode(RangeResponse, RangeResponse.create(fields));
}
