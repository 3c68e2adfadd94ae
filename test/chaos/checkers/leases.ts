/** The checkers of leases. Clients see the end of a lease only some time after it, so each rule uses the safe bound. */

import { readKind } from "../../simulator/checkers/reads.ts";
import { append } from "../../simulator/collections.ts";
import type { ChaosEvent, FaultEvent } from "../events.ts";
import { type Call, type Entry, KEYS, STEADY } from "../history.ts";
import { isCall, type Replay, revisionOf } from "./replay.ts";
import { Findings, type Verdict } from "./verdict.ts";

/** The time for a scan, a lost revoke and its retry, and the delays of a busy machine. */
const EXPIRY_SLACK_MS = 6_000;
/** The time that clients need after a fault to connect and log in again. */
const RECONNECT_MS = 10_000;
/** A client that sends nothing to a member for this time has not kept asking it. */
const ASKING_MS = 1_200;

/** These faults can keep the requests of clients from a leader that works. Clients do not know an added member. */
export const OBSTACLES = [
  "partition-complete",
  "partition-clients",
  "packet-loss",
  "connection-resets",
  "low-bandwidth",
  "no-descriptors",
  "member-added-and-removed",
];

interface Lease {
  readonly id: bigint;
  readonly calls: readonly Call[];
  /** The revision that deleted its keys. Infinity if they have stayed, undefined if it had none. */
  readonly endRevision: number | undefined;
  /** The first entry that shows that the lease has ended. */
  readonly gone: Entry | undefined;
  /** A client may have revoked it before that. */
  readonly isRevoked: boolean;
}

/** For how many seconds the response promises the lease, counted from the request. Negative if the lease is unknown. */
function secondsOf({ outcome }: Call): number | undefined {
  if (outcome.kind !== "ok") return outcome.reason.includes("lease not found") ? -1 : undefined;
  const { response } = outcome;
  if (response.kind === "leaseRevoke" || (response.kind === "leaseKeepAlive" && response.ttlSeconds === 0)) return -1;
  return "ttlSeconds" in response ? response.ttlSeconds : undefined;
}

function leasesOf({ entries, truth, witnesses }: Replay): Lease[] {
  const calls = new Map<bigint, Call[]>();
  for (const call of entries.filter(isCall)) if ("id" in call.request) append(calls, call.request.id, call);
  const ends = new Map<bigint, number>();
  for (const { kind, kv, before } of truth.changes.flatMap((changes) => changes ?? [])) {
    if (!kv.key.startsWith(KEYS.leases)) continue;
    if (kind === "delete") ends.set(before?.lease ?? 0n, kv.modRevision);
    else ends.set(kv.lease, Infinity);
  }
  return [...calls].map(([id, own]) => {
    const endRevision = ends.get(id);
    const signs = [witnesses[endRevision ?? 0], ...own.filter((call) => (secondsOf(call) ?? 0) < 0)];
    const [gone] = signs.filter((sign) => sign !== undefined).sort((a, b) => a.until - b.until);
    const isRevoked = own.some(
      ({ request, outcome, from }) =>
        request.kind === "leaseRevoke" && outcome.kind !== "refused" && from < (gone?.until ?? Infinity),
    );
    return { id, calls: own, endRevision, gone, isRevoked };
  });
}

export function checkLeases(replay: Replay, events: readonly ChaosEvent[], electionMs: number): Verdict[] {
  const leases = leasesOf(replay);
  const faults = events.filter((event) => event.kind === "fault");
  return [neverEarly(leases), goneInTime(leases, replay, events, electionMs), keptWhileAsked(leases, faults)];
}

/** A lease lasts as long as each response has promised, unless it is revoked. It does not come back. */
function neverEarly(leases: readonly Lease[]): Verdict {
  const findings = new Findings("leases never early", { promises: 10, expiries: 1 });
  for (const { id, calls, gone, isRevoked, endRevision } of leases) {
    if (gone !== undefined && !isRevoked) findings.count("expiries");
    for (const call of calls) {
      if (call.request.kind === "leaseRevoke" && call.outcome.kind === "ok" && (endRevision ?? 0) > revisionOf(call)) {
        findings.report(`the keys of lease ${id} have outlasted its revoke`, call);
      }
      const seconds = secondsOf(call) ?? -1;
      if (seconds < 0) continue;
      findings.count("promises");
      if (gone === undefined) continue;
      const earlyMs = Math.ceil(call.from + seconds * 1_000 - gone.until);
      if (call.from > gone.until) findings.report(`${call.member} knows lease ${id} after its end`, gone, call);
      else if (earlyMs > 0 && !isRevoked)
        findings.report(`lease ${id} has ended at least ${earlyMs} ms early`, call, gone);
    }
  }
  return findings.verdict();
}

/** The keys of a lease do not outlast a long time without a renewal, a fault or a new leader. */
function goneInTime(
  leases: readonly Lease[],
  replay: Replay,
  events: readonly ChaosEvent[],
  electionMs: number,
): Verdict {
  const findings = new Findings("leases gone in time", { leases: 2 });
  const reads = replay.entries
    .filter(isCall)
    .filter((call) => call.outcome.kind === "ok" && readKind(call) === "linearizable");
  const troubles = events.flatMap((event) => {
    if (event.kind !== "leader") return event.kind === "fault" ? [event] : [];
    // There may have been no leader since the last read. The nemesis learns of an election a little after the clients.
    return [{ from: reads.findLast(({ until }) => until < event.at - electionMs)?.from ?? 0, until: event.at }];
  });
  for (const { id, calls, endRevision } of leases) {
    if (endRevision === undefined) continue;
    findings.count("leases");
    const lastSeen = reads.findLast((read) => revisionOf(read) < endRevision);
    const renewals = calls.filter(({ request }) => request.kind === "leaseGrant" || request.kind === "leaseKeepAlive");
    const ttlMs = 1_000 * Math.max(...renewals.map((call) => secondsOf(call) ?? 0));
    // The network can deliver a renewal after its client has given up, as long as the lease lasts.
    const isOpen = renewals.some(({ outcome }) => outcome.kind === "unknown");
    const allowedMs = (isOpen ? 2 : 1) * ttlMs + 2 * electionMs + EXPIRY_SLACK_MS;
    const seenAt = lastSeen?.from ?? 0;
    let quietFrom = Math.max(...renewals.map(({ until }) => until));
    for (const { from, until } of troubles.toSorted((a, b) => a.from - b.from)) {
      if (from <= quietFrom + allowedMs) quietFrom = Math.max(quietFrom, until);
    }
    if (seenAt <= quietFrom + allowedMs) continue;
    const message = `lease ${id} of ${ttlMs} ms has outlasted ${allowedMs} ms without a renewal, a fault or an election`;
    findings.report(message, renewals.at(-1), lastSeen);
  }
  return findings.verdict();
}

/** A lease does not end while its client keeps asking all members, however slow, paused or dead they are. */
function keptWhileAsked(leases: readonly Lease[], faults: readonly FaultEvent[]): Verdict {
  const findings = new Findings("leases kept while renewed", { renewals: 5, "losses that a fault explains": 0 });
  for (const { id, calls, gone } of leases) {
    const asked = calls.filter(({ client, request }) => client.startsWith(STEADY) && request.kind === "leaseKeepAlive");
    findings.count("renewals", asked.length);
    const renewed = asked.findLast((call) => (secondsOf(call) ?? 0) > 0);
    if (gone === undefined || renewed === undefined) continue;
    const since = asked.filter(({ from }) => from >= renewed.from && from < gone.until);
    const members = new Set(asked.filter(({ until }) => until > renewed.from - ASKING_MS).map(({ member }) => member));
    const hasKeptAsking = [...members].every((member) => {
      const sent = since.filter((call) => call.member === member).map(({ from }) => from);
      const times = [renewed.from, ...sent, gone.until];
      return times.every((at, index) => at - (times[index - 1] ?? at) < ASKING_MS);
    });
    if (!hasKeptAsking) continue;
    const isExcused = faults.some(
      ({ name, from, until }) =>
        // Before its upgrade a member runs the released version, which loses leases while it is slow.
        (name === "upgrade" || (OBSTACLES.includes(name) && from < gone.until)) && until + RECONNECT_MS > renewed.from,
    );
    if (isExcused) findings.count("losses that a fault explains");
    else
      findings.report(
        `lease ${id} has ended while its client asked all members for renewals`,
        ...since.slice(0, 30),
        gone,
      );
  }
  return findings.verdict();
}
