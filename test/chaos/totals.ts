/** The results of all rounds so far, one line of JSON each. */
import { sum } from "../simulator/collections.ts";

export interface Result {
  readonly seed: number;
  readonly commit: string;
  readonly seconds: number;
  readonly members: number;
  readonly network: "namespaces" | "loopback";
  /** How often each kind took effect. */
  readonly faults: Readonly<Record<string, number>>;
  /** The requests that a member has answered with a result or a refusal. */
  readonly operations: number;
  /** Empty if the round has passed. */
  readonly failures: readonly string[];
}

export function totalsText(results: readonly Result[]): string {
  const kinds = [...new Set(results.flatMap(({ faults }) => Object.keys(faults)))].sort();
  const counts = kinds.map((kind) => sum(results.map(({ faults }) => faults[kind] ?? 0)));
  const failed = results.filter(({ failures }) => failures.length > 0).map(({ seed }) => seed);
  return [
    `rounds      ${results.length}, with ${sum(results.map(({ seconds }) => seconds))} s of faults`,
    `failed      ${failed.length === 0 ? "none" : `seeds ${failed.join(", ")}`}`,
    `operations  ${sum(results.map(({ operations }) => operations))}`,
    `commits     ${[...new Set(results.map(({ commit }) => commit))].join(", ")}`,
    `faults      ${sum(counts)} of ${kinds.length} kinds: ${kinds.map((kind, index) => `${kind} ${counts[index]}`).join(", ")}`,
  ].join("\n");
}
