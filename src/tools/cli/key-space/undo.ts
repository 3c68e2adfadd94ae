/** Gives keys the values that they had at an earlier revision. The history stays: an undo is a new change. */

import { decode } from "../../../../proto/codec.ts";
import { KeyValue } from "../../../../proto/generated/mvccpb.ts";
import type { Connection } from "../../../client/connection.ts";
import type { WireRange } from "../../../client/key-range.ts";
import { Pages } from "../../../client/pages.ts";
import { hasSameValue, type KeyTwice, paired, readPair, sideBySide, withValues } from "../keys/revisions.ts";
import { commitUnchanged, type Write } from "./commit.ts";
import { hasLeaseEnded } from "./lease-time.ts";
import type { Merge } from "./merge.ts";
import type { Past } from "./past.ts";
import { type PastChange, replay } from "./replay.ts";
import { throttle } from "./throttle.ts";

/**
 * What an undo does to a key. `leaseGone`: the old value had a lease that has ended, such as a released lock. `held`: the key
 * belongs to the program that keeps its lease alive.
 */
export type StepKind = "restore" | "revert" | "remove" | "leaseGone" | "held";

export const isWritten = (kind: StepKind, withoutLease: boolean): boolean =>
  kind === "leaseGone" ? withoutLease : kind !== "held";

export interface Undo {
  readonly range: WireRange;
  /** The undo reverts the changes after the first revision, up to the second. */
  readonly revisions: readonly [number, number];
  /** The keys to return to, in place of those of the first revision. They may be of another cluster. */
  readonly past?: Past | undefined;
  /** Whether keys stay that did not exist then. */
  readonly keepsNewKeys?: boolean;
  /** Whether all keys stay that exist at the second revision. */
  readonly onlyDeleted?: boolean;
  /** Limits the undo to the changes of an old site, whose snapshot `past` is. */
  readonly merge?: Merge | undefined;
  /** Whether the steps that have a conflict are written. */
  readonly overwrites?: boolean;
}

/** `changed`: the key has changed again after the undone revisions, so the undo skips it. */
export type PreviewKind = StepKind | "changed";

export interface Preview {
  readonly isDone: boolean;
  readonly revisions: readonly [number, number];
  /** How many keys were compared. */
  readonly compared: number;
  readonly counts: Readonly<Record<PreviewKind, number>>;
  /** The first steps. */
  readonly steps: readonly { readonly key: string; readonly kind: PreviewKind }[];
}

export interface UndoProgress {
  readonly isDone: boolean;
  readonly written: number;
  readonly transactions: number;
  /** How many keys another client has changed since, and the first of them. The undo leaves them alone. */
  readonly skipped: number;
  readonly skippedKeys: readonly string[];
  readonly wasInterrupted: boolean;
}

export interface Step extends Write {
  readonly kind: StepKind;
  /** The value that the step replaces. */
  readonly replaced: Uint8Array | undefined;
  /** See `Merge.conflictOf`. */
  readonly conflict?: string | undefined;
}

const LISTED = 100;
const KEYS_PER_PAGE = 5_000;
/** Limits the memory for large values. */
const PARALLEL_READS = 8;
/** Below the default limits of a member. With lower limits, a transaction is divided until it fits. */
const TRANSACTION_KEYS = 128;
const TRANSACTION_BYTES = 1 << 20;

/** A key gets its old lease if that still exists. Otherwise it gets no lease. */
export async function stepOf(connection: Connection, both: KeyTwice, signal: AbortSignal): Promise<Step | undefined> {
  const { key, before, after } = both;
  const seen = after?.modRevision ?? 0;
  if (before === undefined) {
    return (
      after && { kind: after.lease === 0n ? "remove" : "held", key, seen, value: undefined, replaced: after.value }
    );
  }
  const isLeaseGone = await hasLeaseEnded(connection, before, signal);
  if (hasSameValue(both) && (isLeaseGone || before.lease === after?.lease)) return undefined;
  const isHeld = after !== undefined && after.lease !== 0n && after.lease !== before.lease;
  const kind = isHeld ? "held" : isLeaseGone ? "leaseGone" : after === undefined ? "restore" : "revert";
  return {
    kind,
    key,
    seen,
    value: before.value,
    replaced: after?.value,
    lease: isLeaseGone ? 0n : before.lease,
  };
}

/** Whether the key has a lease, or would get one back. A released lock that comes back would block all other clients. */
const hasLivingLease = ({ after }: KeyTwice, { lease = 0n }: Step): boolean =>
  (after?.lease ?? 0n) !== 0n || lease !== 0n;

/** Narrows a range, which may have millions of keys, to those from the first to the last that has changed. */
async function changedRange(changes: AsyncIterable<PastChange>, range: WireRange): Promise<WireRange> {
  let [first, last] = ["", ""];
  for await (const { pair } of changes) {
    if (first === "" || pair.key < first) first = pair.key;
    if (pair.key > last) last = pair.key;
  }
  return first === "" ? { key: range.key, rangeEnd: "" } : { key: first, rangeEnd: `${last}\0` };
}

/** Yields the keys of a range in the past, with their values, next to those of a revision, without values. */
function besidePast(connection: Connection, past: Past, range: WireRange, revision: number, signal: AbortSignal) {
  const pages = new Pages(connection, range, { signal, pageSize: KEYS_PER_PAGE, revision, keysOnly: true });
  return paired(
    past.pairs(range),
    pages.items((row) => decode(KeyValue, row)),
  );
}

/** Yields the steps in groups, with the number of keys compared so far. */
export async function* stepsOf(
  connection: Connection,
  { range, revisions, past, keepsNewKeys, onlyDeleted, merge }: Undo,
  signal: AbortSignal,
): AsyncGenerator<{ readonly compared: number; readonly steps: readonly Step[] }> {
  let compared = 0;
  const changed: KeyTwice[] = [];
  const group = async () => {
    const read = async (found: KeyTwice): Promise<Step | undefined> => {
      const valued = await withValues(connection, past ? { ...found, before: undefined } : found, revisions, signal);
      const both = past ? { ...valued, before: found.before } : valued;
      const step = await stepOf(connection, both, signal);
      if (step === undefined) return undefined;
      if (hasLivingLease(both, step)) return { ...step, kind: "held" };
      return merge ? { ...step, conflict: merge.conflictOf(both) } : step;
    };
    return { compared, steps: (await Promise.all(changed.splice(0).map(read))).filter((step) => step !== undefined) };
  };
  const [to, last] = revisions;
  const keys =
    last === to + 1 && !past
      ? await changedRange(replay(connection, { range, from: last, to: last }, signal), range)
      : range;
  const all = past
    ? besidePast(connection, past, keys, last, signal)
    : sideBySide(connection, keys, revisions, { signal, pageSize: KEYS_PER_PAGE });
  for await (const found of all) {
    compared++;
    // Another timeline may have another value at the same revision.
    const mayDiffer = past !== undefined || found.before?.modRevision !== found.after?.modRevision;
    const stays = (keepsNewKeys && found.before === undefined) || (onlyDeleted && found.after !== undefined);
    if (mayDiffer && !stays && (merge?.mayHaveChanged(found) ?? true)) changed.push(found);
    if (changed.length === PARALLEL_READS || compared % KEYS_PER_PAGE === 0) yield await group();
  }
  yield await group();
}

export async function* previewUndo(connection: Connection, undo: Undo, signal: AbortSignal): AsyncGenerator<Preview> {
  const counts = { restore: 0, revert: 0, remove: 0, leaseGone: 0, held: 0, changed: 0 };
  const listed: { key: string; kind: PreviewKind }[] = [];
  const preview = { isDone: false, revisions: undo.revisions, compared: 0, counts };
  const isDue = throttle();
  const checked = async ({ key, kind, seen }: Step): Promise<Preview["steps"][number]> => {
    const { pair } = await readPair(connection, { key, keysOnly: true }, signal);
    return { key, kind: (pair?.modRevision ?? 0) === seen ? kind : "changed" };
  };
  for await (const { compared, steps } of stepsOf(connection, undo, signal)) {
    preview.compared = compared;
    for (const { key, kind } of await Promise.all(steps.map(checked))) {
      counts[kind]++;
      if (listed.length < LISTED) listed.push({ key, kind });
    }
    if (isDue()) yield { ...preview, steps: [] };
  }
  yield { ...preview, isDone: true, steps: listed };
}

/** Both revisions are in the past, so the steps are those of the preview. Yields after each transaction. */
export async function* applyUndo(
  connection: Connection,
  undo: Undo & { readonly withoutLease: boolean },
  signal: AbortSignal,
): AsyncGenerator<UndoProgress> {
  const skippedKeys: string[] = [];
  const progress = { isDone: false, written: 0, transactions: 0, skipped: 0, skippedKeys, wasInterrupted: false };

  async function* write(steps: readonly Step[]): AsyncGenerator<UndoProgress> {
    for await (const part of commitUnchanged(connection, steps, signal)) {
      if ("skipped" in part) {
        progress.skipped += part.skipped.length;
        skippedKeys.push(...part.skipped.slice(0, LISTED - skippedKeys.length));
      } else {
        progress.written += part.written;
        progress.transactions++;
        progress.wasInterrupted ||= part.wasInterrupted;
      }
      yield { ...progress };
    }
  }

  const waiting: Step[] = [];
  let bytes = 0;
  for await (const { steps } of stepsOf(connection, undo, signal)) {
    for (const step of steps) {
      if (!isWritten(step.kind, undo.withoutLease)) continue;
      if (step.conflict !== undefined && !undo.overwrites) continue;
      const size = 2 * step.key.length + (step.value?.length ?? 0);
      if (waiting.length === TRANSACTION_KEYS || bytes + size > TRANSACTION_BYTES) {
        yield* write(waiting.splice(0));
        bytes = 0;
      }
      waiting.push(step);
      bytes += size;
    }
  }
  yield* write(waiting);
  yield { ...progress, isDone: true };
}
