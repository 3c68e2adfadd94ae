import type { Backend } from "../backend.ts";
import { revisionKey, tombstoneKey } from "../schema.ts";
import type { HeldRevision, KeyEvent, RevisionLimits } from "./mvcc.ts";
import { DeleteEvent, missingRow, storedKey } from "./stored-pair.ts";

/**
 * Reads events from stored rows. The sub-revisions of a revision have no gaps, so the rows are read as (main, 0),
 * (main, 1), and so on. Only at the compact revision there may be gaps, where a change put a key and deleted it again.
 */

/**
 * Revisions between `after` and `before` that never existed. Only `etcdutl snapshot restore --bump-revision` creates
 * such a gap, of about a billion revisions. `history` skips it.
 */
export interface Gap {
  readonly after: number;
  readonly before: number;
}

/** Returns the gap that contains the revision. The gaps must ascend. */
export function gapAt(gaps: readonly Gap[], revision: number): Gap | undefined {
  let low = 0;
  let high = gaps.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    const gap = gaps[middle] as Gap;
    if (revision <= gap.after) high = middle;
    else if (revision >= gap.before) low = middle + 1;
    else return gap;
  }
  return undefined;
}

/** Appends the events of one revision and returns their size. If it exceeds the limits, appends nothing and returns undefined. */
export function readRevision(
  backend: Backend,
  main: number,
  holesThrough: number,
  events: KeyEvent[],
  limits: RevisionLimits | undefined,
): number | undefined {
  const { length } = events;
  let bytes = 0;
  for (let sub = 0; ; sub++) {
    const event = eventAt(backend, main, sub, holesThrough);
    if (event === "end") return bytes;
    if (event !== "none") {
      bytes += event.kv.length;
      events.push(event);
    }
    if (limits !== undefined && (sub >= limits.revisionEvents || bytes > limits.revisionBytes)) {
      events.length = length;
      return undefined;
    }
  }
}

/** Sub-revisions up to `holesThrough` may have been compacted. */
export function eventAt(
  backend: Backend,
  main: number,
  sub: number,
  holesThrough: number,
): ReturnType<HeldRevision["event"]> {
  const event = readEvent(backend, main, sub);
  if (event === undefined) return sub > holesThrough ? "end" : "none";
  // A row without a key is not a change. `etcdutl snapshot restore --bump-revision` writes such a row.
  return event.key === "" ? "none" : event;
}

/** Returns the event of a put whose key and revision are known from the index. */
export function readPut(backend: Backend, key: string, main: number, sub: number): KeyEvent {
  const revision = { main, sub };
  const kv = backend.get("key", revisionKey(main, sub)) ?? missingRow({ key, mod: revision });
  return { type: "put", key, revision, kv };
}

function readEvent(backend: Backend, main: number, sub: number): KeyEvent | undefined {
  const revision = { main, sub };
  const kv = backend.get("key", revisionKey(main, sub));
  if (kv !== undefined) return { type: "put", key: storedKey(kv), revision, kv };
  const row = backend.get("key", tombstoneKey(main, sub));
  if (row === undefined) return undefined;
  return new DeleteEvent(storedKey(row), main, sub);
}
