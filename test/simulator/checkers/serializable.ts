import type { History } from "../history.ts";
import { readKind, readProblem, refusalProblem } from "./reads.ts";
import type { Truth } from "./truth.ts";
import { Findings, type Verdict } from "./verdict.ts";

/**
 * Checks serializable reads. They may be outdated, but the whole response must be the state at the revision in
 * its header, which some member had reached when the read returned.
 */
export function checkSerializable(history: History, truth: Truth): Verdict {
  const findings = new Findings("serializable", ["reads"]);
  for (const operation of history.operations) {
    if (readKind(operation) !== "serializable") continue;
    if (operation.outcome.kind === "ok") findings.count("reads");
    const problem = readProblem(truth, operation) ?? refusalProblem(truth, operation, false);
    if (problem === undefined) continue;
    findings.report(`client ${operation.client} at member ${operation.member}: ${problem}`, operation.invoked.at);
  }
  return findings;
}
