import {
  type History,
  type Operation,
  type ProbeChecker,
  type Report,
  type RunFacts,
  type Stamp,
  seqOf,
} from "../history.ts";
import { lifeThroughout } from "./answers.ts";
import { existsThroughout, type Truth } from "./truth.ts";
import { Findings, type Verdict } from "./verdict.ts";

/** The maximum of election timeouts from the moment when a quorum is connected until there is a leader. */
const ELECTIONS_TO_A_LEADER = 5;

/** The further election timeouts for which the first election after a start may wait (newest-log-leads.ts). */
const ELECTIONS_FOR_A_NEWER_LOG = 10;

/** The messages of a pre-vote and a vote, which follow each other. */
const MESSAGES_AN_ELECTION = 4;

/** Checks that there is a leader at least every five elections while a quorum is connected. */
export function createLeaderLiveness(report: Report, { electionMs, maxDrift, distanceMs = 0 }: RunFacts): ProbeChecker {
  const boundMs = (ELECTIONS_TO_A_LEADER * (electionMs + MESSAGES_AN_ELECTION * distanceMs)) / (1 - maxDrift);
  const leading = new Set<number>();
  let quorum: readonly number[] = [];
  /** The last time at which the quorum had a leader or was established. */
  let since = 0;
  let waitMs = 0;
  const counts = { "looks at a quorum with a leader": 0 };
  let reported = false;

  const look = ({ at }: Stamp): void => {
    if (quorum.length === 0) return;
    if (quorum.some((member) => leading.has(member))) {
      if (since < at) counts["looks at a quorum with a leader"]++;
      since = at;
      waitMs = 0;
      reported = false;
    } else if (at - since > boundMs + waitMs && !reported) {
      reported = true;
      report(`members ${quorum.join(", ")} reach a quorum since ${since}, and no one of them leads`);
    }
  };

  return {
    counts,
    probe(probe, stamp) {
      if (probe.kind !== "leader" && probe.kind !== "deposed" && probe.kind !== "ended") return;
      look(stamp);
      if (probe.kind === "leader") leading.add(probe.member);
      else leading.delete(probe.member);
      look(stamp);
    },
    world(event, stamp) {
      look(stamp);
      if (event.kind !== "quorum") return;
      quorum = event.members;
      waitMs = event.mayWait ? (ELECTIONS_FOR_A_NEWER_LOG * electionMs) / (1 - maxDrift) : 0;
      since = stamp.at;
      look(stamp);
    },
    tick: look,
  };
}

/** The time until a keep-alive that waits for a revoke learns of it from the leader (L-4). */
const LEASE_WORD_MS = 3_000;
/** Distant members add the way to the leader and back, and two confirmations that may each wait for the previous one. */
const LEASE_WORD_MESSAGES = 10;

/**
 * Checks that every request to a running member succeeds in time after the faults, when the cluster has recovered. The
 * run limits the time of the recovery. Requests during a membership change may still have an unknown outcome.
 */
export function checkProgress(history: History, truth: Truth): Verdict {
  const findings = new Findings("progress", ["answered after healing"]);
  const { recovered, settled } = history.phases;
  if (recovered === undefined || settled === undefined) return findings;
  const { electionMs, maxDrift, distanceMs = 0 } = history.facts;
  const leaseWordMs = (LEASE_WORD_MS + LEASE_WORD_MESSAGES * distanceMs) / (1 - maxDrift);
  // The request timeout (G-6).
  const timeoutMs = (5_000 + 2 * electionMs) / (1 - maxDrift);
  const upheavals = history.operations.filter(({ request }) => request.kind === "members");

  for (const operation of history.operations) {
    const { invoked, returned, outcome, request, client, member } = operation;
    if (invoked.seq < recovered.seq || lifeThroughout(history, operation, returned ?? settled) === undefined) continue;
    if (!isMember(history, member)) continue;
    if (outcome.kind !== "unknown") {
      findings.count("answered after healing");
      continue;
    }
    const goneAt = endOfLease(truth, operation);
    if (goneAt !== undefined && (returned ?? settled).at - goneAt > leaseWordMs) {
      findings.report(
        `client ${client}: the lease that a keep-alive at ${invoked.at} waits for ended at ${goneAt}, and nobody told it`,
        invoked.at,
      );
    }
    if (returned === undefined && invoked.at + timeoutMs > settled.at) continue;
    if (returned !== undefined && returned.at - invoked.at < timeoutMs && isImpatience(outcome.reason)) continue;
    // Its duration depends on the number of keys, with a pause between two slices (C-3).
    if (request.kind === "compact" && request.physical) continue;
    if (upheavals.some((other) => overlap(operation, other))) continue;
    if (waitedForARevoke(history, truth, operation)) continue;
    if (endedWithItsStream(history, operation)) continue;
    findings.report(
      `client ${client} asked member ${member} for ${request.kind} at ${invoked.at}, long after faults had ended: ${outcome.reason}`,
      invoked.at,
    );
  }
  return findings;
}

/** When the lease of a keep-alive ended during the call. */
function endOfLease({ leases }: Truth, { request, invoked, returned }: Operation): number | undefined {
  if (request.kind !== "leaseKeepAlive") return undefined;
  const until = seqOf(returned);
  const own = leases.filter(({ id, granted }) => id === request.id && granted.applied.seq < until);
  // A lease that was granted again with the same id may have been renewed.
  const [only] = own;
  if (only?.ended === undefined || own.length > 1) return undefined;
  const { seq, at } = only.ended.applied;
  return seq > invoked.seq && seq < until ? at : undefined;
}

/**
 * Whether a keep-alive may have waited for the revoke of an expired lease (L-4). Expired leases are revoked one after
 * the other (L-8), so the limit depends on their number.
 */
function waitedForARevoke({ facts }: History, { leases }: Truth, { request, invoked, returned }: Operation): boolean {
  if (request.kind !== "leaseKeepAlive" || returned === undefined) return false;
  const there = leases.filter((lease) => existsThroughout(lease, invoked, returned));
  const queueMs = (1_000 * there.length) / facts.expiriesPerSecond / (1 - facts.maxDrift);
  return there.some(
    ({ id, ended }) => id === request.id && ended !== undefined && ended.applied.at - returned.at <= queueMs,
  );
}

/** Whether the error of an older keep-alive, which is judged by itself, ended the stream of this one. */
function endedWithItsStream(history: History, { request, invoked, returned, client, member }: Operation): boolean {
  if (request.kind !== "leaseKeepAlive" || returned === undefined) return false;
  return history.operations.some(
    (other) =>
      other.request.kind === "leaseKeepAlive" &&
      other.client === client &&
      other.member === member &&
      other.invoked.seq < invoked.seq &&
      other.outcome.kind === "unknown" &&
      other.returned?.at === returned.at,
  );
}

/** The client ended the call itself, or by the deadline that it sent. */
function isImpatience(reason: string): boolean {
  return /client|context deadline/.test(reason);
}

/** At the end of the run. */
function isMember(history: History, member: number): boolean {
  const last = history.members.at(-1);
  return last === undefined || last.voters.includes(member) || last.learners.includes(member);
}

function overlap(a: Operation, b: Operation): boolean {
  return a.invoked.seq < seqOf(b.returned) && b.invoked.seq < seqOf(a.returned);
}
