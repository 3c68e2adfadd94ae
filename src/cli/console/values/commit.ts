/** Writes keys exactly once, and only if nobody else has changed them. */
import { DeleteRangeRequest, PutRequest, type RequestOp } from "../../../../proto/generated/etcdserverpb.ts";
import type { KeyValue } from "../../../../proto/generated/mvccpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import { pause } from "../../../connect/abortable.ts";
import type { Connection } from "../../../connect/connection.ts";
import { RequestError } from "../../../connect/request-error.ts";
import { isStillAt, readPair } from "../../etcdctl/revisions.ts";
import { firstOf, isCompacted, replay } from "./replay.ts";

export interface Write {
  readonly key: string;
  /** The revision of the last change that the user has seen. 0 if the key did not exist. */
  readonly seen: number;
  /** Undefined deletes the key. */
  readonly value: Uint8Array | undefined;
  /** Default: the key keeps its lease. */
  readonly lease?: bigint | undefined;
}

export type Outcome =
  /** `wasInterrupted`: the answer to an attempt was lost. */
  | { readonly kind: "written"; readonly revision: number; readonly wasInterrupted: boolean }
  /** Another client was first. Nothing is written. */
  | { readonly kind: "conflict" }
  /** The answer was lost, and the cluster has not answered since. */
  | { readonly kind: "unknown"; readonly reason: string };

export interface Attempt {
  /** A revision before the first attempt, at which the keys were as the user has seen them. */
  readonly since: number;
  /** An earlier call with the same writes had no known outcome. */
  readonly isRepeat: boolean;
}

/** Several elections. */
const FIND_OUT_MS = 15_000;
const PAUSE_MS = 200;
const PASSING = new Set(["Unavailable", "DeadlineExceeded", "Canceled", "Internal", "Unknown"]);

/**
 * Commits the writes in one transaction. Rejects only if nothing was written.
 *
 * If an answer is lost, the history shows whether the transaction was applied. If not, it is sent again. The lost attempt
 * may still arrive, but both have the same condition, so only one of them succeeds.
 */
export async function commit(
  connection: Connection,
  writes: readonly Write[],
  { since, isRepeat }: Attempt,
): Promise<Outcome> {
  const request = { compare: writes.map(({ key, seen }) => isStillAt(key, seen)), success: writes.map(operationOf) };
  const deadline = performance.now() + FIND_OUT_MS;
  let wasInterrupted = isRepeat;
  /** The cluster has refused an attempt for good. Only an earlier attempt can have succeeded. */
  let refusal: RequestError | "conflict" | undefined;
  for (;;) {
    let isSent = false;
    try {
      const applied = wasInterrupted ? await appliedAt(connection, writes, since) : undefined;
      if (applied !== undefined) return { kind: "written", revision: applied, wasInterrupted };
      if (refusal !== undefined) break;
      isSent = true;
      const { succeeded, header } = await connection.call(rpcs.KVTxn, request);
      if (succeeded) return { kind: "written", revision: header?.revision ?? 0, wasInterrupted };
      refusal = "conflict";
    } catch (error) {
      if (!(error instanceof RequestError)) throw error;
      wasInterrupted ||= error.mayBeApplied;
      if (!wasInterrupted) throw error;
      const canPass = PASSING.has(error.code) && !connection.closed.aborted;
      if (isSent && !canPass) refusal = error;
      else if (!canPass || performance.now() > deadline) return { kind: "unknown", reason: error.message };
      else await pause(PAUSE_MS, undefined);
    }
  }
  if (refusal === "conflict") return { kind: "conflict" };
  throw refusal;
}

function operationOf({ key, seen, value, lease }: Write): RequestOp {
  if (value === undefined)
    return { request: { kind: "requestDeleteRange", value: DeleteRangeRequest.create({ key }) } };
  const put = PutRequest.create({ key, value, lease: lease ?? 0n, ignoreLease: lease === undefined && seen > 0 });
  return { request: { kind: "requestPut", value: put } };
}

/** Returns the revision of the first change after `since`, if that change made all of the writes. */
async function appliedAt(connection: Connection, writes: readonly Write[], since: number): Promise<number | undefined> {
  const { key, seen } = writes[0] as Write;
  const { pair, revision: now } = await readPair(connection, { key, keysOnly: true });
  if (now <= since || pair?.modRevision === seen) return undefined;
  const revision = await replay(connection, { range: { key, rangeEnd: "" }, from: since + 1, to: now }, firstOf).then(
    (first) => first?.pair.modRevision,
    (error: unknown) => {
      if (!isCompacted(error)) throw error;
      return now;
    },
  );
  if (revision === undefined) return undefined;
  let written = revision;
  for (const write of writes) {
    const { pair: then } = await readPair(connection, { key: write.key, revision });
    if (!isResultOf(write, then)) return undefined;
    written = then?.modRevision ?? written;
  }
  return written;
}

function isResultOf({ seen, value }: Write, pair: KeyValue | undefined): boolean {
  if (value === undefined || pair === undefined) return value === pair;
  return pair.modRevision !== seen && Buffer.compare(pair.value, value) === 0;
}
