/** Writes keys exactly once, and only if no other client has changed them. */

import {
  type Compare,
  DeleteRangeRequest,
  PutRequest,
  type RequestOp,
} from "../../../../proto/generated/etcdserverpb.ts";
import type { KeyValue } from "../../../../proto/generated/mvccpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import type { Connection } from "../../../client/connection.ts";
import { isAboveMessageLimit, RequestError } from "../../../client/request-error.ts";
import { pause } from "../../../platform/abortable.ts";
import { counted } from "../../../platform/text.ts";
import { isStillAt, readPair } from "../keys/revisions.ts";
import { latestRevision } from "./readable.ts";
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

/** One transaction that was written, or keys that were left alone because another client has changed them. */
export type Part = { readonly written: number; readonly wasInterrupted: boolean } | { readonly skipped: string[] };

/** The time to learn the outcome after a lost answer. It allows for several elections. */
const FIND_OUT_MS = 15_000;
const PAUSE_MS = 200;
const TEMPORARY = new Set(["Unavailable", "DeadlineExceeded", "Canceled", "Internal", "Unknown"]);

/**
 * Commits the writes in one transaction. Rejects only if nothing was written.
 *
 * If an answer is lost, the history shows whether the transaction was applied. If not, it is sent again. The lost attempt
 * may still arrive, but both have the same condition, so only one of them succeeds.
 *
 * The signal has no effect once the transaction is sent. `repeatSince` continues an earlier call whose outcome was unknown. It
 * is a revision before that call. `guards` are further conditions of the transaction.
 */
export async function commit(
  connection: Connection,
  writes: readonly Write[],
  signal: AbortSignal,
  repeatSince?: number,
  guards: readonly Compare[] = [],
): Promise<Outcome> {
  const since = repeatSince ?? (await latestRevision(connection, writes, { signal }));
  const compare = [...writes.map(({ key, seen }) => isStillAt(key, seen)), ...guards];
  const request = { compare, success: writes.map(operationOf) };
  const deadline = performance.now() + FIND_OUT_MS;
  let wasInterrupted = repeatSince !== undefined;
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
      const isTemporary = TEMPORARY.has(error.code) && !connection.closed.aborted;
      if (isSent && !isTemporary) refusal = error;
      else if (!isTemporary || performance.now() > deadline) return { kind: "unknown", reason: error.message };
      else await pause(PAUSE_MS, undefined);
    }
  }
  if (refusal === "conflict") return { kind: "conflict" };
  // The error of a full store may be that of an applied write. The history has shown that this one is not.
  throw refusal.with({ mayBeApplied: false });
}

/**
 * Commits the writes whose keys have not changed, and skips the others. Clients cannot ask for the limits of a transaction, so
 * one that exceeds them is halved.
 */
export async function* commitUnchanged(
  connection: Connection,
  writes: readonly Write[],
  signal: AbortSignal,
): AsyncGenerator<Part> {
  if (writes.length === 0) return;
  const outcome = await commit(connection, writes, signal).catch((error: unknown) => {
    if (writes.length > 1 && isTooLarge(error)) return undefined;
    throw error;
  });
  if (outcome === undefined) {
    yield* commitUnchanged(connection, writes.slice(0, writes.length >> 1), signal);
    yield* commitUnchanged(connection, writes.slice(writes.length >> 1), signal);
  } else if (outcome.kind === "written") {
    yield { written: writes.length, wasInterrupted: outcome.wasInterrupted };
  } else if (outcome.kind === "conflict") {
    const now = await Promise.all(writes.map(({ key }) => readPair(connection, { key, keysOnly: true }, signal)));
    const unchanged = writes.filter(({ seen }, at) => seen === (now[at]?.pair?.modRevision ?? 0));
    yield { skipped: writes.filter((write) => !unchanged.includes(write)).map(({ key }) => key) };
    yield* commitUnchanged(connection, unchanged, signal);
  } else {
    const message = `it is not known whether the last transaction, with ${counted(writes.length, "key")}, was written: ${outcome.reason}`;
    throw new RequestError("Unavailable", message, true);
  }
}

export function isTooLarge(error: unknown): boolean {
  if (!(error instanceof RequestError)) return false;
  return error.reason === "tooManyOps" || error.reason === "requestTooLarge" || isAboveMessageLimit(error);
}

export function operationOf({ key, seen, value, lease }: Write): RequestOp {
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
  const revision = await firstOf(replay(connection, { range: { key, rangeEnd: "" }, from: since + 1, to: now })).then(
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
