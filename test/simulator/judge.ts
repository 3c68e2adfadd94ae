/** Runs all checkers. */
import { createCommit } from "./checkers/commit.ts";
import { createDurability } from "./checkers/durability.ts";
import { checkGeneral } from "./checkers/general.ts";
import { checkHashKv } from "./checkers/hash-kv.ts";
import { checkHeaders } from "./checkers/headers.ts";
import { checkLeaderMoves } from "./checkers/leader-moves.ts";
import { createLeaderPerTerm } from "./checkers/leader-per-term.ts";
import { checkLeaseLists } from "./checkers/lease-lists.ts";
import { checkLeases } from "./checkers/leases.ts";
import { checkLinearizability } from "./checkers/linearizability.ts";
import { checkProgress, createLeaderLiveness } from "./checkers/liveness.ts";
import { createLogMatching } from "./checkers/log-matching.ts";
import { checkMembers } from "./checkers/members.ts";
import { placeOperations } from "./checkers/placement.ts";
import { checkRevisions } from "./checkers/revisions.ts";
import { checkSerializable } from "./checkers/serializable.ts";
import { createStateHash } from "./checkers/state-hash.ts";
import { checkStatus } from "./checkers/status.ts";
import { buildTruth } from "./checkers/truth.ts";
import type { Verdict } from "./checkers/verdict.ts";
import { checkWatches } from "./checkers/watch.ts";
import type { Counts, History, Violation } from "./history.ts";

export interface Checked {
  readonly counts: Counts;
  readonly violations: readonly Violation[];
}

/** Must be called before the first probe. */
export function attachProbeCheckers(history: History): void {
  history.attach("leader-per-term", createLeaderPerTerm);
  history.attach("log-matching", createLogMatching);
  history.attach("commit", createCommit);
  history.attach("durability", createDurability);
  history.attach("state-hash", createStateHash);
  history.attach("liveness", createLeaderLiveness);
}

const HISTORY_CHECKERS = [
  checkRevisions,
  checkLinearizability,
  checkSerializable,
  checkHashKv,
  checkWatches,
  checkLeases,
  checkLeaseLists,
  checkHeaders,
  checkStatus,
  checkMembers,
  checkLeaderMoves,
  checkGeneral,
  checkProgress,
];

/** Called after the run. Violations that a probe reported come first, because they are closer to the cause. */
export function checkHistory(history: History, more: readonly Verdict[]): Checked {
  const truth = buildTruth(history);
  const placement = placeOperations(history, truth);
  const verdicts = [...HISTORY_CHECKERS.map((check) => check(history, truth, placement)), ...more];
  const counts: Record<string, number> = {};
  for (const [checker, own] of [
    ...history.checkers,
    ...verdicts.map((verdict) => [verdict.checker, verdict] as const),
  ]) {
    for (const [name, count] of Object.entries(own.counts)) counts[`${checker}: ${name}`] = count;
  }
  return { counts, violations: [...history.violations, ...verdicts.flatMap(({ violations }) => violations)] };
}
