/** The steps that much of the sliced work on the state consists of. */
import type { KeyVersion, Mvcc } from "../../../storage/mvcc/mvcc.ts";
import { type Meter, type Sliced, SORT_WORK } from "../../platform/scheduling/meter.ts";

/** Runs of this length are sorted without a break. */
const RUN_ITEMS = 256;
/** The steps for each item of a run. */
const RUN_STEPS = 16;

/** A stable merge sort. Does not change `items`. */
export function* sortInSlices<Item>(
  items: readonly Item[],
  order: (a: Item, b: Item) => number,
  meter: Meter,
): Sliced<Item[]> {
  let from: Item[] = [];
  if (meter.isSpent) yield;
  const runItems = Math.min(RUN_ITEMS, Math.ceil(meter.keysLeft / RUN_STEPS / SORT_WORK));
  for (let start = 0; start < items.length; start += runItems) {
    if (meter.isSpent) yield;
    const run = items.slice(start, start + runItems).sort(order);
    from.push(...run);
    meter.sorted(run.length * RUN_STEPS);
  }
  let to = from.slice();
  for (let length = runItems; length < from.length; length *= 2) {
    for (let start = 0; start < from.length; start += 2 * length) {
      const middle = Math.min(start + length, from.length);
      const end = Math.min(middle + length, from.length);
      for (let at = start, left = start, right = middle; at < end; at++) {
        if (meter.isSpent) yield;
        const isLeft = right === end || (left < middle && order(from[left] as Item, from[right] as Item) <= 0);
        to[at] = from[isLeft ? left++ : right++] as Item;
        meter.sorted(1);
      }
    }
    [from, to] = [to, from];
  }
  return from;
}

/** Like `Mvcc.value`. */
export function readValue(mvcc: Mvcc, version: KeyVersion, meter: Meter): Uint8Array {
  const kv = mvcc.value(version);
  meter.read(kv.length);
  return kv;
}

/**
 * Like `Mvcc.visit`, until the meter is spent. The visitor charges what it does with a key. Returns the key with which to
 * continue, or undefined if the range has ended or the visitor has returned false.
 */
export function visitSlice(
  mvcc: Mvcc,
  from: string,
  end: string,
  revision: number,
  meter: Meter,
  visitor: (version: KeyVersion) => boolean,
): string | undefined {
  const { visitedKeys } = mvcc;
  let afterSpent: string | undefined;
  const metered = (version: KeyVersion): boolean => {
    if (!visitor(version)) return false;
    if (meter.isSpent && end !== "") afterSpent = `${version.key}\0`;
    return afterSpent === undefined;
  };
  const next = mvcc.visit(from, end, revision, metered, meter.keysLeft);
  meter.visited(mvcc.visitedKeys - visitedKeys);
  return afterSpent ?? next;
}
