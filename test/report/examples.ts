import type { Operation, Verdict } from "./model.ts";

const EXAMPLES = 8;

/** A satisfied checker names no operations. This gives it the last ones of the kinds that it judges. */
export function withExamples(verdict: Verdict, kinds: RegExp | undefined, operations: readonly Operation[]): Verdict {
  if (!verdict.isSatisfied || verdict.evidence.length > 0 || kinds === undefined) return verdict;
  const evidence = operations.filter(({ kind, outcome }) => outcome === "ok" && kinds.test(kind)).slice(-EXAMPLES);
  if (evidence.length === 0) return verdict;
  return { ...verdict, summary: `${verdict.summary}\nThe last operations of the kinds that it judges:`, evidence };
}
