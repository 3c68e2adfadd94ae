import { append } from "../collections.ts";
import { type History, type Operation, type Stamp, seqOf } from "../history.ts";
import type { Placement } from "./placement.ts";
import { existsThroughout, type LeaseLife, revisionAt, type Truth } from "./truth.ts";
import { Findings, show, type Verdict } from "./verdict.ts";

/** The time for a scan (500 ms), a lost revoke and its retry (3 s), and the delays of a busy cluster. */
const EXPIRY_SLACK_MS = 6_000;
/** The election timeouts that a new leader adds to a lease. */
const MOST_ADDED = 2.5;

/** The keys of a timeToLive are only checked if there are at most this many revisions between call and return. */
const MAX_KEY_REVISIONS = 64;

/**
 * Checks the guarantees of leases (L-1 to L-11).
 *
 * - Never early: a lease expires no sooner than its time-to-live after its grant, and after the call of every
 *   successful keep-alive, and not before the remaining time in a timeToLive.
 * - Correct responses: a lease that existed during the whole call is not reported as unknown, and vice versa.
 * - In limited time: after the faults, when the cluster has recovered, a lease without renewals expires in limited time
 *   after its time-to-live. A new leader restarts that time. Before the recovery, the majority may depend on members
 *   that still read their logs.
 *
 * The model and all readers check that the keys of a lease are deleted with it, in one revision.
 */
export function checkLeases(history: History, truth: Truth, placement: Placement): Verdict {
  const findings = new Findings("leases", ["leases", "keep-alives", "times to live", "expired", "ended in time"]);
  const lives = new Map<bigint, LeaseLife[]>();
  findings.count("leases", truth.leases.length);
  for (const life of truth.leases) append(lives, life.id, life);
  const expiries = new Set(placement.expiries);
  const notBefore = new Map<LeaseLife, { readonly at: number; readonly because: string }>();
  const lastRenewal = new Map<LeaseLife, number>();
  const promise = (life: LeaseLife, at: number, because: string): void => {
    const before = notBefore.get(life);
    if (before === undefined || before.at < at) notBefore.set(life, { at, because });
  };
  /** The shortest simulated time in which a member's clock can count this number of seconds. */
  const shortest = (seconds: number): number => (seconds * 1000) / (1 + history.facts.maxDrift);

  for (const life of truth.leases) promise(life, life.granted.applied.at + shortest(life.ttlSeconds), "its grant");
  for (const operation of history.operations) {
    keepAlive(operation);
    timeToLive(operation);
  }
  for (const life of truth.leases) {
    if (life.ended !== undefined && expiries.has(life.ended)) expired(life, life.ended.applied);
    endsInTime(life);
  }
  return findings;

  function keepAlive({ request, outcome, invoked, returned }: Operation): void {
    if (request.kind !== "leaseKeepAlive") return;
    const own = overlapping(lives.get(request.id) ?? [], invoked, returned);
    // Whatever the response is, the call may have renewed the lease at any time while it was in progress.
    const until = returned?.at ?? Infinity;
    for (const life of own) lastRenewal.set(life, Math.max(lastRenewal.get(life) ?? 0, until));
    if (outcome.kind !== "ok" || outcome.response.kind !== "leaseKeepAlive" || returned === undefined) return;
    findings.count("keep-alives");
    const { ttlSeconds, id } = outcome.response;
    const complain = (what: string): void => findings.report(`a keep-alive ${what}`, invoked.at);
    const [only] = own;
    if (id !== request.id) complain(`of lease ${request.id} was answered for lease ${id}`);
    else if (ttlSeconds <= 0) {
      if (own.some((life) => existsThroughout(life, invoked, returned))) complain(`heard that lease ${id} is unknown`);
    } else if (only === undefined) complain(`renewed lease ${id}, which was not there`);
    else if (own.length === 1) {
      if (ttlSeconds !== only.ttlSeconds) complain(`gave lease ${id} ${ttlSeconds} s instead of ${only.ttlSeconds} s`);
      promise(only, invoked.at + shortest(only.ttlSeconds), `a keep-alive called at ${invoked.at}`);
    }
  }

  function timeToLive({ request, outcome, invoked, returned }: Operation): void {
    if (request.kind !== "leaseTimeToLive" || returned === undefined) return;
    if (outcome.kind !== "ok" || outcome.response.kind !== "leaseTimeToLive") return;
    findings.count("times to live");
    const own = overlapping(lives.get(request.id) ?? [], invoked, returned);
    const { ttlSeconds, grantedSeconds, keys } = outcome.response;
    const [only] = own;
    if (ttlSeconds < 0) {
      const there = own.find((life) => existsThroughout(life, invoked, returned));
      if (there !== undefined) findings.report(`timeToLive says that lease ${request.id} is unknown`, invoked.at);
      return;
    }
    if (only === undefined) {
      findings.report(`timeToLive gives lease ${request.id} ${ttlSeconds} s, and it was not there`, invoked.at);
      return;
    }
    if (own.length > 1) return;
    const most = only.ttlSeconds + Math.ceil((MOST_ADDED * history.facts.electionMs) / 1000);
    // The remaining time according to the grant alone, for the fastest clock and in whole seconds.
    const leftMs = only.ttlSeconds * 1000 - (returned.at - only.granted.applied.at) * (1 + history.facts.maxDrift);
    if (grantedSeconds !== only.ttlSeconds || ttlSeconds > most || ttlSeconds < Math.trunc(leftMs / 1000) - 1) {
      findings.report(`timeToLive ${show(outcome.response)} of a lease of ${only.ttlSeconds} s`, invoked.at);
    }
    promise(only, invoked.at + shortest(ttlSeconds), `a timeToLive of ${ttlSeconds} s called at ${invoked.at}`);
    if (!areKeysOf(only.id, request.keys ? keys : undefined, invoked, returned)) {
      findings.report(`timeToLive says that lease ${only.id} holds ${show(keys)}`, invoked.at);
    }
  }

  /** Whether the lease had these keys at a revision between call and return. Only called if they are close. */
  function areKeysOf(id: bigint, keys: readonly string[] | undefined, invoked: Stamp, returned: Stamp): boolean {
    if (keys === undefined) return true;
    const first = revisionAt(truth, invoked.seq);
    const last = revisionAt(truth, returned.seq);
    if (last - first > MAX_KEY_REVISIONS) return true;
    const said = [...keys].sort().join("\n");
    for (let revision = first; revision <= last; revision++) {
      const held = truth.store.pairs("\0", "\0", revision).filter(({ lease }) => lease === id);
      if (held.map(({ key }) => key).join("\n") === said) return true;
    }
    return false;
  }

  function expired(life: LeaseLife, { at }: Stamp): void {
    findings.count("expired");
    const bound = notBefore.get(life);
    if (bound === undefined || at >= bound.at) return;
    const early = Math.ceil(bound.at - at);
    findings.report(
      `lease ${life.id} (${life.ttlSeconds} s) ends ${early} ms early, counted from ${bound.because}`,
      at,
    );
  }

  function endsInTime(life: LeaseLife): void {
    const { recovered, settled } = history.phases;
    if (recovered === undefined || settled === undefined) return;
    const ended = life.ended?.applied.at ?? Infinity;
    const { electionMs, maxDrift, expiriesPerSecond } = history.facts;
    const election = history.leaders.findLast(({ at }) => at <= Math.min(ended, settled.at))?.at ?? 0;
    const renewed = Math.max(lastRenewal.get(life) ?? 0, life.granted.applied.at);
    const from = Math.max(renewed, election, recovered.at);
    // All leases that existed at that time may expire together.
    const queue = truth.leases.filter((other) => (other.ended?.applied.at ?? Infinity) > from).length;
    const waitsMs = (1000 * queue) / expiriesPerSecond;
    const bound =
      from + (life.ttlSeconds * 1000 + (MOST_ADDED + 1) * electionMs + waitsMs) / (1 - maxDrift) + EXPIRY_SLACK_MS;
    if (bound > settled.at && ended > bound) return;
    findings.count("ended in time");
    if (ended <= bound) return;
    findings.report(
      `lease ${life.id} (${life.ttlSeconds} s), last renewed or counted anew at ${from}, is there after ${bound}`,
      Math.min(ended, settled.at),
    );
  }
}

function overlapping(lives: readonly LeaseLife[], invoked: Stamp, returned: Stamp | undefined): readonly LeaseLife[] {
  return lives.filter(
    ({ granted, ended }) =>
      granted.applied.seq < seqOf(returned) && (ended === undefined || ended.applied.seq > invoked.seq),
  );
}
