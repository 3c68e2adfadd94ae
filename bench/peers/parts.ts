import { UsageError } from "../../test/support/harness.ts";

/** The parts that the command line names, or all if it names none. */
export function chosenParts<const T extends string>(words: readonly string[], known: readonly T[]): ReadonlySet<T> {
  const unknown = words.find((word) => !known.includes(word as T));
  if (unknown !== undefined) throw new UsageError(`"${unknown}" is not one of ${known.join(", ")}`);
  return new Set(known.filter((part) => words.length === 0 || words.includes(part)));
}
