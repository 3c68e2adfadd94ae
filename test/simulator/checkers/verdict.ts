import type { Counts, Violation } from "../history.ts";

/** The result of a checker of a whole history. */
export interface Verdict {
  readonly checker: string;
  readonly violations: readonly Violation[];
  readonly counts: Counts;
}

/** A faulty run has thousands of violations. The first few are enough to understand it. */
const MAX_VIOLATIONS = 5;

/** Collects a verdict: the number of checks, and the first violations. */
export class Findings implements Verdict {
  readonly checker: string;
  readonly violations: Violation[] = [];
  readonly counts: Record<string, number> = {};

  /** `counts` are the names of all counts, so that those which stay 0 are visible. */
  constructor(checker: string, counts: readonly string[]) {
    this.checker = checker;
    for (const name of counts) this.counts[name] = 0;
  }

  count(name: string, by = 1): void {
    this.counts[name] = (this.counts[name] ?? 0) + by;
  }

  report(message: string, at: number): void {
    if (this.violations.length < MAX_VIOLATIONS) this.violations.push({ checker: this.checker, message, at });
  }
}

export function toJson(value: unknown): string {
  return JSON.stringify(value, (_key, field: unknown) => (typeof field === "bigint" ? `${field}n` : field)) ?? "";
}

/** Formats a record of the history for a message, shortened. */
export function show(value: unknown): string {
  const text = toJson(value);
  return text.length > 600 ? `${text.slice(0, 600)}...` : text;
}
