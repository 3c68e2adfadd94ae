/** Judges a round by the files in its directory. */
import { checkLinearizable, checkSerializable, checkWatches, checkWrites } from "./checkers/keys.ts";
import { checkLeases } from "./checkers/leases.ts";
import { checkLocks } from "./checkers/locks.ts";
import { checkHashes, checkLeaders, checkReturn } from "./checkers/members.ts";
import { checkPermissions } from "./checkers/permissions.ts";
import { replay } from "./checkers/replay.ts";
import { type Operation, operationOf, type Verdict } from "./checkers/verdict.ts";
import { NOT_SENT } from "./clients/link.ts";
import { eventsOf, roundOf } from "./events.ts";
import { type Entry, historyOf } from "./history.ts";
import { votesOf } from "./votes.ts";

export type { Operation, Verdict };

export function checkRound(directory: string, entries = historyOf(directory)): Verdict[] {
  const events = eventsOf(directory);
  const replayed = replay(entries);
  const hasUsers = entries.some((entry) => entry.kind === "call" && entry.user !== "nobody");
  return [
    checkWrites(replayed),
    checkLinearizable(replayed),
    checkSerializable(replayed),
    checkWatches(replayed),
    ...checkLeases(replayed, events, roundOf(directory).electionMs),
    checkLocks(replayed),
    ...(hasUsers ? [checkPermissions(entries)] : []),
    checkLeaders(events, votesOf(directory)),
    checkHashes(events),
    checkReturn(events, entries),
  ];
}

/** The number of requests that a member has answered with a result or a refusal. */
export function answeredIn(entries: readonly Entry[]): number {
  const outcomes = entries.flatMap((entry) => ("outcome" in entry ? [entry.outcome] : []));
  return outcomes.filter(
    (one) => one.kind === "ok" || (one.kind === "refused" && !one.reason.endsWith(NOT_SENT.message)),
  ).length;
}

/** All requests of the clients, by their start. */
export function operationsOf(directory: string): Operation[] {
  return historyOf(directory)
    .filter((entry) => "outcome" in entry)
    .map(operationOf);
}
