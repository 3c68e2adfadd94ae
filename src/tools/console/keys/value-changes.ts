/** Finds the places in which two values differ, for a preview of one line. All strings are bytes. */

/** A difference with the equal bytes around it. */
export interface ValuePart {
  readonly bytes: string;
  readonly hasMoreBefore: boolean;
  readonly hasMoreAfter: boolean;
}

export interface ValueChanges {
  readonly places: readonly (readonly [old: ValuePart, wanted: ValuePart])[];
  /** False if the values also differ outside of the places. */
  readonly isComplete: boolean;
}

const CONTEXT = 40;
/** So many equal bytes end a place. */
const GAP = 2 * CONTEXT;
const LONGEST_PLACE = 160;
const MOST_PLACES = 4;

export function changesOf(old: string, wanted: string): ValueChanges {
  const places: [ValuePart, ValuePart][] = [];
  for (let [inOld, inWanted] = [0, 0]; ; ) {
    while (inOld < old.length && old[inOld] === wanted[inWanted]) [inOld, inWanted] = [inOld + 1, inWanted + 1];
    if (inOld === old.length && inWanted === wanted.length) return { places, isComplete: true };
    if (places.length === MOST_PLACES) return { places, isComplete: false };
    const lengths = lengthsOfDifference(old.slice(inOld), wanted.slice(inWanted));
    const [removed, added] = lengths ?? [CONTEXT, CONTEXT];
    places.push([partOf(old, inOld, removed), partOf(wanted, inWanted, added)]);
    if (lengths === undefined) return { places, isComplete: false };
    [inOld, inWanted] = [inOld + removed, inWanted + added];
  }
}

/** Returns after how many bytes of each value they are equal again, or both end. Undefined for a long difference. */
function lengthsOfDifference(old: string, wanted: string): readonly [number, number] | undefined {
  const window = wanted.slice(0, LONGEST_PLACE + GAP);
  const areShort = old.length <= LONGEST_PLACE + GAP && window === wanted;
  let best: readonly [number, number] | undefined = areShort ? [old.length, wanted.length] : undefined;
  for (let removed = 0; removed <= Math.min(LONGEST_PLACE, old.length - GAP); removed++) {
    const added = window.indexOf(old.slice(removed, removed + GAP));
    if (added >= 0 && (best === undefined || removed + added < best[0] + best[1])) best = [removed, added];
  }
  return best;
}

function partOf(value: string, at: number, length: number): ValuePart {
  const [from, to] = [characterAt(value, at - CONTEXT), characterAt(value, at + length + CONTEXT)];
  return { bytes: value.slice(from, to), hasMoreBefore: from > 0, hasMoreAfter: to < value.length };
}

/** Moves a position that is within a character of UTF-8 to the end of that character. */
function characterAt(value: string, position: number): number {
  if (position <= 0) return 0;
  return position + (/^[\x80-\xbf]*/.exec(value.slice(position, position + 3))?.[0].length ?? 0);
}
