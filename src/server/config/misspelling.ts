/** A name may have one slip for this many letters. Shorter ones resemble too many other words. */
const LETTERS_PER_SLIP = 6.5;
const MAX_SLIPS = 2;

/** Whether `written` is `name`, apart from case, separators and a few wrong, missing, extra or swapped letters. */
export function isMisspelling(written: string, name: string, minSlips = 0): boolean {
  const [a, b] = [lettersOf(written), lettersOf(name)];
  return isWithin(a, b, Math.max(minSlips, Math.min(MAX_SLIPS, Math.floor(b.length / LETTERS_PER_SLIP))));
}

/**
 * Returns the name that differs least from `written`, or else the first that begins with it. The result only serves as a
 * hint after an error, so it tolerates more slips than `isMisspelling`.
 */
export function nearestName(written: string, names: readonly string[]): string | undefined {
  const letters = lettersOf(written);
  if (letters.length < 2) return undefined;
  for (let slips = 0; slips <= Math.min(MAX_SLIPS, letters.length / 3); slips++) {
    const near = names.find((name) => isWithin(letters, lettersOf(name), slips));
    if (near !== undefined) return near;
  }
  return names.find((name) => lettersOf(name).startsWith(letters));
}

/** Returns a further line for the error about an unknown name, or "" if no name is near. */
export function spellingHint(written: string, names: readonly string[]): string {
  const near = nearestName(written, names);
  return near === undefined ? "" : `\nDid you mean '${near}'?`;
}

const lettersOf = (text: string): string => text.toLowerCase().replace(/[^a-z0-9]/g, "");

function isWithin(a: string, b: string, slips: number): boolean {
  if (a === b) return true;
  if (slips === 0) return false;
  let at = 0;
  while (a[at] === b[at]) at++;
  const without = (inA: number, inB: number): boolean => isWithin(a.slice(at + inA), b.slice(at + inB), slips - 1);
  const isSwapped = a[at] === b[at + 1] && a[at + 1] === b[at];
  return without(1, 1) || without(1, 0) || without(0, 1) || (isSwapped && without(2, 2));
}
