/** Finds out whether a rebuild would replace a store that has data which the new one lacks. */
import type { RowSource, Rows } from "../../../../storage/backend.ts";
import { decodeRow } from "../../../../storage/mvcc/stored-pair.ts";
import { countKeys } from "../../../../storage/mvcc-walk.ts";
import { mainOf, successor } from "../../../../storage/schema.ts";
import { counted } from "../../../platform/text.ts";

export type StoreContent = Awaited<ReturnType<typeof contentOf>>;

/** Reads all keys of a store that has applied the entry `index`. `last` is the row of its last change. */
export async function contentOf(rows: RowSource, index: number, signal: AbortSignal) {
  let last: Rows[number] | undefined;
  const counts = await countKeys(rows, (slice) => {
    signal.throwIfAborted();
    const row = slice.at(-1);
    if (row !== undefined) last = [row[0], Buffer.from(row[1])];
  });
  return { index, ...counts, last };
}

/** Returns why `own` must not be replaced by `other` without the consent of the operator. Undefined if it may be. */
export async function objectionTo(
  own: StoreContent,
  other: StoreContent,
  otherRows: RowSource,
): Promise<string | undefined> {
  if (own.last === undefined) return undefined;
  const sizes = `this member has ${describe(own)}, and the other one ${describe(other)}`;
  const timeline = await compareTimeline(own.last, other, otherRows);
  const hasMoreKeys = own.keys > other.keys;
  // More revisions do not mean more data: a transaction can succeed on a member that lacks a key, and fail on one that has it.
  if (
    timeline === "different" ||
    hasMoreRevisions(own, other) ||
    (timeline !== "same" && hasMoreRevisions(other, own))
  ) {
    const verdict = hasMoreKeys ? "has MORE keys" : "may have data that the other one lacks";
    return `the two members have different timelines, and this member ${verdict}: ${sizes}`;
  }
  const mayHaveDeleted = timeline === "same" && other.revision > own.revision && !hasMoreRevisions(other, own);
  return hasMoreKeys && own.index <= other.index && !mayHaveDeleted ? `this member has MORE keys: ${sizes}` : undefined;
}

/** An entry raises the revision by one at most. So no entries that only `a` has applied can explain its revision. */
function hasMoreRevisions(a: StoreContent, b: StoreContent): boolean {
  return a.revision - b.revision > Math.max(0, a.index - b.index);
}

/**
 * Looks for this member's last change in the history of `other`. This detects a smaller store whose revision has overtaken
 * this member's while it was stopped.
 */
async function compareTimeline([place, row]: Rows[number], other: StoreContent, otherRows: RowSource) {
  const revision = mainOf(place);
  if (revision > other.revision || revision <= other.compactRevision) return "unknown";
  const [found] = await otherRows.range("key", place, successor(place), 1);
  if (found === undefined) return "different";
  const [mine, theirs] = [decodeRow(row), decodeRow(found[1])];
  return mine.key === theirs.key && Buffer.compare(mine.value, theirs.value) === 0 ? "same" : "different";
}

function describe({ keys, revision, index }: StoreContent): string {
  return `${counted(keys, "key")} and revision ${revision} at entry ${index}`;
}
