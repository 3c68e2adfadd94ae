/** Gives keys the values that they had at an earlier revision. The history stays: an undo is a new change. */

import { hasSameValue, type KeyTwice, sideBySide, withValues } from "../../cli/etcdctl/revisions.ts";
import { type PastChange, replay } from "../../cli/key-space/replay.ts";
import { throttle } from "../../cli/key-space/throttle.ts";
import type { Connection } from "../../client/connection.ts";
import type { WireRange } from "../../client/key-range.ts";
import { commitUnchanged, type Write } from "./commit.ts";
import { hasLeaseEnded } from "./history.ts";

/** What an undo does to a key. `leaseGone` is a deleted key whose lease has ended, such as a released lock. */
export type StepKind = "restore" | "revert" | "remove" | "leaseGone";

export interface Undo {
  readonly range: WireRange;
  /** The undo reverts the changes after the first revision, up to the second. */
  readonly revisions: readonly [number, number];
}

export interface Preview {
  readonly isDone: boolean;
  readonly revisions: readonly [number, number];
  /** How many keys were compared. */
  readonly compared: number;
  readonly counts: Readonly<Record<StepKind, number>>;
  /** The first steps. */
  readonly steps: readonly { readonly key: string; readonly kind: StepKind }[];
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

interface Step extends Write {
  readonly kind: StepKind;
}

const LISTED = 100;
const KEYS_PER_PAGE = 5_000;
/** Limits the memory for large values. */
const PARALLEL_READS = 8;
/** Below the default limits of a member. With lower limits, a transaction is divided until it fits. */
const TRANSACTION_KEYS = 128;
const TRANSACTION_BYTES = 1 << 20;

/** A key gets its old lease if that still exists. Otherwise it keeps the one that it has. */
export async function stepOf(connection: Connection, both: KeyTwice, signal: AbortSignal): Promise<Step | undefined> {
  const { key, before, after } = both;
  const seen = after?.modRevision ?? 0;
  if (before === undefined) return after && { kind: "remove", key, seen, value: undefined };
  const isLeaseGone = await hasLeaseEnded(connection, before, signal);
  if (hasSameValue(both) && (isLeaseGone || before.lease === after?.lease)) return undefined;
  const kind = after !== undefined ? "revert" : isLeaseGone ? "leaseGone" : "restore";
  return { kind, key, seen, value: before.value, lease: isLeaseGone ? undefined : before.lease };
}

/** Narrows a range, which may have millions of keys, to those from the first to the last that has changed. */
async function changedRange(changes: AsyncIterable<PastChange>, range: WireRange): Promise<WireRange> {
  let [first, last] = ["", ""];
  for await (const { pair } of changes) {
    if (first === "" || pair.key < first) first = pair.key;
    if (pair.key > last) last = pair.key;
  }
  return first === "" ? { key: range.key, rangeEnd: "" } : { key: first, rangeEnd: `${last}\0` };
}

/** Yields the steps in groups, with the number of keys compared so far. */
async function* stepsOf(
  connection: Connection,
  { range, revisions }: Undo,
  signal: AbortSignal,
): AsyncGenerator<{ readonly compared: number; readonly steps: readonly Step[] }> {
  let compared = 0;
  const changed: KeyTwice[] = [];
  const group = async () => {
    const read = async (found: KeyTwice) =>
      stepOf(connection, await withValues(connection, found, revisions, signal), signal);
    return { compared, steps: (await Promise.all(changed.splice(0).map(read))).filter((step) => step !== undefined) };
  };
  const [to, last] = revisions;
  const keys =
    last === to + 1 ? await changedRange(replay(connection, { range, from: last, to: last }, signal), range) : range;
  for await (const found of sideBySide(connection, keys, revisions, { signal, pageSize: KEYS_PER_PAGE })) {
    compared++;
    if (found.before?.modRevision !== found.after?.modRevision) changed.push(found);
    if (changed.length === PARALLEL_READS || compared % KEYS_PER_PAGE === 0) yield await group();
  }
  yield await group();
}

export async function* previewUndo(connection: Connection, undo: Undo, signal: AbortSignal): AsyncGenerator<Preview> {
  const counts = { restore: 0, revert: 0, remove: 0, leaseGone: 0 };
  const listed: { key: string; kind: StepKind }[] = [];
  const preview = { isDone: false, revisions: undo.revisions, compared: 0, counts };
  const isDue = throttle();
  for await (const { compared, steps } of stepsOf(connection, undo, signal)) {
    preview.compared = compared;
    for (const { key, kind } of steps) {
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
      if (step.kind === "leaseGone" && !undo.withoutLease) continue;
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
