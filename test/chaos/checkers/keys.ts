/** The checkers of reads, writes and watches, which compare them with the replay. */

import { readKind, readProblem, refusalProblem } from "../../simulator/checkers/reads.ts";
import { revisionAt } from "../../simulator/checkers/truth.ts";
import { checkWatches as checkStreams } from "../../simulator/checkers/watch.ts";
import { append } from "../../simulator/collections.ts";
import type { Operation } from "../../simulator/history.ts";
import { type Call, VOLLEY, type Watched } from "../history.ts";
import { hasChanged, isCall, isWrite, type Replay, stampOf } from "./replay.ts";
import { Findings, type Verdict } from "./verdict.ts";

function simulated({ request, outcome, from, until }: Call): Operation {
  return { client: 0, member: 0, request, outcome, invoked: stampOf(from), returned: stampOf(until) };
}

/** One volley before the first fault would reach the least numbers of a round, so volleys are counted apart. */
function count(findings: Findings, what: string, { client }: Call): void {
  findings.count(client.startsWith(VOLLEY) ? `${what} in volleys` : what);
}

/**
 * Every acknowledged write is the revision that its response names, and every revision is one write. A refused write is
 * none, and a write with an unknown outcome is one or none.
 */
export function checkWrites({ broken, writers }: Replay): Verdict {
  const findings = new Findings("nothing lost or doubled", {
    "acknowledged writes": 50,
    "writes without a response": 0,
  });
  for (const call of writers) {
    if (call !== undefined)
      count(findings, call.outcome.kind === "ok" ? "acknowledged writes" : "writes without a response", call);
  }
  if (broken?.about === "write") findings.report(broken.message, ...broken.evidence);
  return findings.verdict();
}

/**
 * The order of revisions explains every response, and respects time: no operation takes effect before a revision that a
 * client had seen when the operation was sent.
 */
export function checkLinearizable({ truth, witnesses, broken, entries }: Replay): Verdict {
  const findings = new Findings("linearizable keys and transactions", { reads: 50, writes: 20, transactions: 20 });
  if (broken?.about === "response") findings.report(broken.message, ...broken.evidence);
  for (const call of entries.filter(isCall)) {
    const { request, outcome, member } = call;
    const operation = simulated(call);
    const isRead = readKind(operation) === "linearizable";
    if (!isRead && !isWrite(request)) continue;
    const problem = (isRead ? readProblem(truth, operation) : undefined) ?? refusalProblem(truth, operation, true);
    if (problem !== undefined) findings.report(`${member}: ${problem}`, call);
    if (outcome.kind !== "ok") continue;
    count(findings, request.kind === "txn" ? "transactions" : isRead ? "reads" : "writes", call);
    const known = revisionAt(truth, call.from);
    const before = outcome.response.revision - (hasChanged(outcome.response) ? 1 : 0);
    if (before >= known) continue;
    const message = `stale ${isRead ? "read" : "write"}: ${member} used revision ${before} after a client had seen ${known}`;
    findings.report(message, witnesses[known], call);
  }
  return findings.verdict();
}

/** A serializable read may be outdated, but it is the whole state at the revision in its header. */
export function checkSerializable({ truth, entries }: Replay): Verdict {
  const findings = new Findings("serializable reads", { reads: 20 });
  for (const call of entries.filter(isCall)) {
    const operation = simulated(call);
    if (readKind(operation) !== "serializable") continue;
    if (call.outcome.kind === "ok") count(findings, "reads", call);
    const problem = readProblem(truth, operation) ?? refusalProblem(truth, operation, false);
    if (problem !== undefined) findings.report(`${call.member}: ${problem}`, call);
  }
  return findings.verdict();
}

/** The checker of streams needs these only for the end of a simulation. Here the watchers report if they stay behind. */
const NO_FACTS = { electionMs: 0, heartbeatMs: 0, maxDrift: 0, expiriesPerSecond: 0 };

/** Each stream has every event from its start revision on, once and in order. So nothing is missing between streams. */
export function checkWatches({ truth, entries }: Replay): Verdict {
  const findings = new Findings("watches complete and in order", {
    events: 50,
    "catch-up watches": 2,
    progress: 1,
    "overtaken by compaction": 0,
  });
  const streams = new Map<string, Watched[]>();
  for (const entry of entries) {
    if (entry.kind === "watch") append(streams, `stream ${entry.stream} of ${entry.client} at ${entry.member}`, entry);
    if (entry.kind === "stuck" && entry.work === "watch") findings.report(`${entry.client}: ${entry.text}`, entry);
  }
  for (const [name, messages] of streams) {
    const records = messages.map(({ message, from }) => ({ ...message, ...stampOf(from) }));
    const stream = { id: 0, client: 0, member: 0, opened: stampOf(0), records };
    const { counts, violations } = checkStreams({ facts: NO_FACTS, streams: [stream], phases: {} }, truth);
    for (const what of ["events", "catch-up watches", "progress", "overtaken by compaction"]) {
      findings.count(what, counts[what] ?? 0);
    }
    for (const { message, at } of violations) {
      const last = messages.findIndex(({ from }) => from === at);
      findings.report(message.replace(/^[^:]*/, name), messages[0], messages[last - 1], messages[last]);
    }
  }
  return findings.verdict();
}
