import type { History } from "../history.ts";
import { entriesInOrder, type Truth } from "./truth.ts";
import { Findings, type Verdict } from "./verdict.ts";

/**
 * Checks that each change increases the revision by exactly one, and that nothing else changes it (G-2). From one entry
 * to the next, the revision of the members stays the same or increases by one. The model must have changed something in
 * the second case only.
 */
export function checkRevisions(history: History, truth: Truth): Verdict {
  const findings = new Findings("revisions", ["entries", "changes"]);
  const expected = new Map(truth.steps.map((step) => [step.index, step.revision]));
  let before = 1 + (history.facts.originalPuts?.length ?? 0);
  let model = before;
  for (const { entry, revision, applied } of entriesInOrder(history)) {
    findings.count("entries");
    if (revision === before + 1) findings.count("changes");
    else if (revision !== before) {
      findings.report(`index ${entry.index} takes the revision from ${before} to ${revision}`, applied.at);
    }
    before = revision;
    model = expected.get(entry.index) ?? model;
    if (revision !== model) {
      findings.report(`after index ${entry.index} the revision is ${revision} and should be ${model}`, applied.at);
    }
  }
  return findings;
}
