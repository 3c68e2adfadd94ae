/** A name may have one slip for this many letters. Shorter ones resemble too many other words. */
const LETTERS_PER_SLIP = 6.5;
const MAX_SLIPS = 2;

/** Whether `written` is `name`, apart from case, separators and a few wrong, missing, extra or swapped letters. */
export function isMisspelling(written: string, name: string): boolean {
  const [a = "", b = ""] = [written, name].map((text) => text.toLowerCase().replace(/[^a-z0-9]/g, ""));
  return isWithin(a, b, Math.min(MAX_SLIPS, Math.floor(b.length / LETTERS_PER_SLIP)));
}

function isWithin(a: string, b: string, slips: number): boolean {
  if (a === b) return true;
  if (slips === 0) return false;
  let at = 0;
  while (a[at] === b[at]) at++;
  const without = (inA: number, inB: number): boolean => isWithin(a.slice(at + inA), b.slice(at + inB), slips - 1);
  const isSwapped = a[at] === b[at + 1] && a[at + 1] === b[at];
  return without(1, 1) || without(1, 0) || without(0, 1) || (isSwapped && without(2, 2));
}
