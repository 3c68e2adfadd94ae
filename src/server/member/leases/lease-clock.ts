import type { LeaseCheckpoint } from "../../../../proto/generated/etcdserverpb.ts";
import { errors } from "../../../api/errors.ts";
import type { Waiter } from "../../../api/waiter.ts";
import { DueQueue } from "../../../platform/due-queue.ts";
import type { Env, Timer } from "../../../platform/env.ts";
import type { Observer } from "../../../platform/metrics/observer.ts";
import { Job } from "../../../platform/scheduling/job.ts";
import type { Meter, Sliced } from "../../../platform/scheduling/meter.ts";
import type { Limits } from "../../config/limits.ts";
import type { Scope } from "../../replication/scope.ts";
import type { Lease, LeaseFact, Leases } from "../../state/machine.ts";
import { sortInSlices } from "../../state/slices.ts";
import { AwaitedRevokes } from "./awaited-revokes.ts";
import { secondsAfter } from "./checkpoint-marks.ts";
import { type Deadline, hasExpired, promisedSeconds, restart } from "./deadline.ts";
import { ExpirySpread } from "./expiry-spread.ts";
import { RenewalGroups } from "./renewal-groups.ts";

export interface LeaseClockDeps {
  readonly env: Pick<Env, "now" | "scheduler">;
  /** The time with which deadlines are compared. It is behind `env.now()` while renewals are delayed (pauses.ts). */
  readonly expiryNow: () => number;
  readonly scope: Scope;
  readonly leases: Leases;
  readonly electionMs: number;
  /** The shortest time-to-live on this leader. It is not part of the replicated state, because members may differ. */
  readonly minTtlSeconds: number;
  /** Resolves when a quorum has confirmed, after the call, that this member leads. Rejects otherwise. */
  readonly confirmLeadership: () => Promise<void>;
  /**
   * Proposes LeaseRevoke, which only this member may append, as the leader of this term. Resolves when the revoke is
   * applied. Rejects if it was not applied or its outcome is unknown.
   */
  readonly revoke: (id: bigint, term: number) => Promise<void>;
  /** Proposes in the same way to remove the lease's checkpoint. Resolves when that is applied. */
  readonly dropCheckpoint: (id: bigint, term: number) => Promise<void>;
  /** A revoke failed for a reason other than a lost leadership. */
  readonly onRevokeFailed: (id: bigint, error: unknown) => void;
  readonly observer: Pick<Observer, "leasesRenewed" | "leasesExpired">;
  readonly limits: Limits;
}

/** The start of all deadlines after the election of this leader. */
interface Start {
  /** The time from which the leases count. */
  readonly at: number;
  /** The term whose checkpoints are valid (checkpoint-marks.ts). */
  readonly previousTerm: number | undefined;
  /** The leases that follow. */
  readonly ids: Iterator<bigint, void>;
  readonly spread: ExpirySpread | undefined;
}

/**
 * A new leader adds this many election timeouts to each lease, so that clients have time to reach it. It must be at least 1,
 * because a leader of Quorate 0.7 relies on that.
 */
const ADDED_ELECTIONS = 2.5;

/** With at least this many leases, a new leader spreads their expiry over time (L-9). */
const SPREAD_FROM = 1000;
const SPREAD_PER_SECOND = 750;

/**
 * Tracks the expiry of leases. Only the leader does that (L-8, L-9). Deadlines are not replicated. The exception is a
 * checkpoint of the remaining time, which the next leader uses; a renewal removes it (L-10).
 *
 * The time-to-live on a leader starts when the grant is applied, when a renewal is answered, or shortly after
 * the leader's own election. So a lease never ends early, even if an old leader A answers a renewal while B leads:
 * 1. The renewal arrives at A.
 * 2. A quorum confirms that A leads. So B is elected after step 1.
 * 3. A answers. B counts the full time-to-live from its own election.
 *
 * A follower that forwards a renewal confirms A by that. B is then elected after the client has sent the renewal, which is
 * the time from which the client counts.
 *
 * The leader proposes the revoke of an expired lease only after a quorum has confirmed, after the expiry, that it leads.
 * That alone is not enough:
 * 1. A quorum confirms A. Then A is paused.
 * 2. B is elected and renews the lease.
 * 3. A resumes and proposes the revoke. In the same turn it learns of B, and would forward the revoke to B.
 *
 * Therefore only A may append the revoke, in its own term. Such an entry is committed only if B's log contains it before
 * B's first entry, and then B never renews the lease.
 */
export class LeaseClock {
  readonly #deps: LeaseClockDeps;
  /** Undefined while this member does not lead. */
  #deadlines: Map<bigint, Deadline> | undefined;
  /** The deadlines by expiry. A lease that was renewed may be too early in it, and is moved when its turn comes. */
  #queue = new DueQueue<Deadline>();
  /** Undefined when all deadlines have started. */
  #start: Start | undefined;
  /** Renewals that wait for the revoke of their lease. */
  readonly #waiters = new Map<bigint, (() => void)[]>();
  /** The removals of checkpoints that are in flight. */
  readonly #removals = new Map<Deadline, Promise<void>>();
  readonly #awaited = new AwaitedRevokes(
    () => this.#isConfirmed(),
    (deadline) => this.#revoke(deadline),
  );
  readonly #groups: RenewalGroups;
  #term = 0;
  #timer: Timer | undefined;
  #revoking = 0;
  #checkpoints = 0;
  /** Callbacks that wait for a free revoke slot. One is called whenever a revoke has ended. */
  readonly #slotWaiters: (() => void)[] = [];
  #scanning = false;

  constructor(deps: LeaseClockDeps) {
    this.#deps = deps;
    this.#groups = new RenewalGroups({
      confirmed: ({ id, waiter, held }) => {
        this.#release(held);
        this.#answer(id, waiter);
      },
      failed: ({ waiter, held }, error) => {
        this.#release(held);
        waiter.fail(error);
      },
    });
  }

  get leading(): boolean {
    return this.#deadlines !== undefined;
  }

  /** The time for which this member keeps a lease after a renewal (L-1). */
  #keptSeconds(lease: Pick<Lease, "ttlSeconds">): number {
    return Math.max(lease.ttlSeconds, this.#deps.minTtlSeconds);
  }

  /**
   * Starts all deadlines anew (L-9). Called when this leader has applied its first entry, so that it knows all leases. It
   * takes several turns of the event loop if there are many. The deadline of a lease that is needed earlier starts then.
   */
  promote(term: number, previousTerm?: number): void {
    const { env, leases, electionMs } = this.#deps;
    this.#term = term;
    this.#deadlines = new Map();
    this.#queue = new DueQueue();
    const spread = leases.size >= SPREAD_FROM ? new ExpirySpread(SPREAD_PER_SECOND) : undefined;
    this.#start = { at: env.now() + ADDED_ELECTIONS * electionMs, previousTerm, ids: leases.unsortedIds(), spread };
    void new Job(env.scheduler.lanes.leases).run((meter) => this.#startAll(meter));
    this.#scheduleScan();
  }

  *#startAll(meter: Meter): Sliced<void> {
    while (this.#start !== undefined) {
      const next = this.#start.ids.next();
      if (next.done) this.#start = undefined;
      else this.#deadlineOf(next.value);
      meter.visited(0);
      if (meter.isSpent) yield;
    }
  }

  /** Undefined if this member does not lead or the lease is unknown. */
  #deadlineOf(id: bigint): Deadline | undefined {
    const known = this.#deadlines?.get(id);
    const start = this.#start;
    if (known !== undefined || start === undefined) return known;
    const lease = this.#deps.leases.get(id);
    if (lease === undefined) return undefined;
    const seconds = secondsAfter(start.previousTerm, lease.remainingSeconds) ?? this.#keptSeconds(lease);
    const expiresAt = start.at + seconds * 1000;
    return this.#set(id, lease, start.spread?.delayed(expiresAt) ?? expiresAt);
  }

  #set(id: bigint, lease: Pick<Lease, "ttlSeconds">, expiresAt: number): Deadline {
    const before = this.#deadlines?.get(id);
    if (before !== undefined) this.#queue.remove(before);
    const ttlMs = this.#keptSeconds(lease) * 1000;
    const deadline: Deadline = { id, ttlMs, expiresAt, retryAt: 0, renewals: 0, checkpoint: 0, at: 0, place: 0 };
    this.#deadlines?.set(id, deadline);
    this.#queue.add(deadline, expiresAt);
    return deadline;
  }

  demote(): void {
    this.#deadlines = undefined;
    this.#queue = new DueQueue();
    this.#start = undefined;
    this.#timer?.cancel();
    this.#timer = undefined;
    for (const id of [...this.#waiters.keys()]) this.#wake(id);
  }

  applied(facts: readonly LeaseFact[]): void {
    const deadlines = this.#deadlines;
    if (deadlines === undefined) return;
    // Checkpoints are only for later leaders. They come from the deadlines of this one, which renewals may have extended (L-10).
    for (const fact of facts) {
      if (fact.kind === "granted") this.#set(fact.id, fact, this.#deps.env.now() + this.#keptSeconds(fact) * 1000);
      if (fact.kind !== "revoked") continue;
      const deadline = deadlines.get(fact.id);
      deadlines.delete(fact.id);
      if (deadline !== undefined) this.#queue.remove(deadline);
      this.#wake(fact.id);
    }
  }

  /**
   * Renews a lease. `waiter` receives the full time-to-live in seconds, or 0 for an unknown lease. An expired lease is not
   * renewed: the renewal waits until it is revoked (L-4). Fails with errors.notLeader if this member
   * does not lead.
   */
  renew(id: bigint, waiter: Waiter<number>): void {
    const held = this.#hold(id);
    const confirmed = this.#deps.confirmLeadership();
    this.#groups.add({ id, waiter, held }, confirmed);
  }

  /** Like `renew`, if a quorum has already confirmed this leader since the client sent the renewal. */
  renewConfirmed(id: bigint, waiter: Waiter<number>): void {
    this.extend(id);
    this.#answer(id, waiter);
  }

  /**
   * The answer to a renewal for which this leader is confirmed and has extended the lease. Undefined if the caller must ask
   * again, because the revoke of the lease or the removal of its checkpoint comes first.
   */
  answerNow(id: bigint): number | undefined {
    const { expiryNow, leases, observer } = this.#deps;
    const deadline = this.#deadlineOf(id);
    const lease = leases.get(id);
    if (lease === undefined || deadline === undefined) return 0;
    if (hasExpired(deadline, expiryNow())) {
      this.#awaited.add(deadline);
      return undefined;
    }
    if (lease.remainingSeconds !== 0 || deadline.checkpoint > 0) {
      if (!this.#removals.has(deadline)) this.#startRemoval(deadline);
      return undefined;
    }
    observer.leasesRenewed++;
    return promisedSeconds(lease);
  }

  /** Keeps the leases from expiring while their renewals wait for `work`. */
  async keptDuring(ids: readonly bigint[], work: Promise<void>): Promise<void> {
    const held = ids.map((id) => this.#hold(id));
    try {
      await work;
    } finally {
      for (const deadline of held) this.#release(deadline);
    }
  }

  /** Returns undefined if the lease can no longer be renewed here. */
  #hold(id: bigint): Deadline | undefined {
    const deadline = this.#deadlineOf(id);
    if (deadline === undefined || hasExpired(deadline, this.#deps.expiryNow())) return undefined;
    deadline.renewals++;
    return deadline;
  }

  /** A client sends its next renewal after the answer, even if that is an error. So the time-to-live counts from now. */
  #release(held: Deadline | undefined): void {
    if (held === undefined) return;
    restart(held, this.#deps.env.now());
    held.renewals--;
  }

  /** Counts the time-to-live anew. Returns false if this member does not lead, or the lease is unknown or has expired. */
  extend(id: bigint): boolean {
    const held = this.#hold(id);
    this.#release(held);
    return held !== undefined;
  }

  /** Called when a quorum has confirmed this leader for the renewal. */
  #answer(id: bigint, waiter: Waiter<number>): void {
    const obstacle = this.#tryAnswer(id, waiter);
    if (obstacle !== undefined) this.#answerLater(id, waiter, obstacle).catch((error: unknown) => waiter.fail(error));
  }

  /** After each wait, a quorum must confirm this leader again. */
  async #answerLater(id: bigint, waiter: Waiter<number>, first: Promise<void>): Promise<void> {
    const lease = this.#deps.leases.get(id);
    for (
      let obstacle: Promise<void> | undefined = first;
      obstacle !== undefined;
      obstacle = this.#tryAnswer(id, waiter, lease)
    ) {
      await obstacle;
      await this.keptDuring([id], this.#deps.confirmLeadership());
    }
  }

  /**
   * Answers the renewal, or returns what it must wait for: the revoke of the lease, or the removal of its checkpoint. After a
   * wait, the renewal is still for the lease `before`, not for a new one with its id.
   */
  #tryAnswer(id: bigint, waiter: Waiter<number>, before?: Lease): Promise<void> | undefined {
    if (this.#deadlines === undefined) {
      waiter.fail(errors.notLeader);
      return undefined;
    }
    const isReplaced = before !== undefined && before !== this.#deps.leases.get(id);
    const ttlSeconds = isReplaced ? 0 : this.answerNow(id);
    if (ttlSeconds === undefined) return this.#removals.get(this.#deadlines.get(id) as Deadline) ?? this.#revoked(id);
    waiter.succeed(ttlSeconds);
    return undefined;
  }

  /** If the removal fails, the renewals that wait for it get its error, and the next renewal starts another. */
  #startRemoval(deadline: Deadline): void {
    const removal = this.#dropCheckpoint(deadline);
    const forget = (): boolean => this.#removals.delete(deadline);
    this.#removals.set(deadline, removal);
    removal.then(forget, forget);
  }

  /** The next leader would otherwise use the remaining time from before the renewal. */
  async #dropCheckpoint(deadline: Deadline): Promise<void> {
    const { id, checkpoint } = deadline;
    await this.keptDuring([id], this.#deps.dropCheckpoint(id, this.#term));
    // A newer checkpoint may follow the entry that removed this one.
    if (deadline.checkpoint === checkpoint) deadline.checkpoint = 0;
  }

  /** Resolves when the lease is revoked, or when this member no longer leads. */
  #revoked(id: bigint): Promise<void> {
    const waiters = this.#waiters.get(id) ?? [];
    this.#waiters.set(id, waiters);
    return new Promise((resolve) => waiters.push(resolve));
  }

  #wake(id: bigint): void {
    const waiters = this.#waiters.get(id) ?? [];
    this.#waiters.delete(id);
    for (const wake of waiters) wake();
  }

  /** The ids of all leases, those that expire first at the start (L-7). Undefined while this member does not lead. */
  *idsByExpiry(meter: Meter): Sliced<readonly bigint[] | undefined> {
    yield* this.#startAll(meter);
    if (this.#deadlines === undefined) return undefined;
    const sorted = yield* sortInSlices([...this.#deadlines.values()], (a, b) => a.expiresAt - b.expiresAt, meter);
    return sorted.map(({ id }) => id);
  }

  /** Remaining whole seconds, at least 0 (L-6). Undefined if this member does not lead or the lease is unknown. */
  remainingSeconds(id: bigint): number | undefined {
    const deadline = this.#deadlineOf(id);
    if (deadline === undefined) return undefined;
    return Math.max(0, Math.trunc((deadline.expiresAt - this.#deps.env.now()) / 1000));
  }

  /**
   * Yields the leases that have lost more than `seconds` since their last renewal or checkpoint. Yields undefined where
   * the meter is spent.
   */
  *withoutCheckpoint(seconds: number, meter: Meter): Generator<bigint | undefined, void, undefined> {
    yield* this.#startAll(meter);
    for (const id of this.#deadlines?.keys() ?? []) {
      meter.visited(0);
      if (meter.isSpent) yield undefined;
      if (this.#lostSeconds(id) >= seconds) yield id;
    }
  }

  /**
   * The remaining time of these leases, for the next leader. The caller proposes it at once. From now on, a renewal is
   * answered only when a later entry of the log has removed the checkpoint.
   */
  createCheckpoints(ids: readonly bigint[], seconds: number): LeaseCheckpoint[] {
    const now = this.#deps.env.now();
    const checkpoints: LeaseCheckpoint[] = [];
    for (const id of ids) {
      const deadline = this.#deadlines?.get(id);
      if (deadline === undefined || this.#lostSeconds(id) < seconds) continue;
      deadline.checkpoint = ++this.#checkpoints;
      checkpoints.push({ ID: id, remainingTTL: Math.ceil((deadline.expiresAt - now) / 1000) });
    }
    return checkpoints;
  }

  /** What a new leader would add to the remaining time of the lease. 0 if it has expired, and infinite if its checkpoint must be replaced. */
  #lostSeconds(id: bigint): number {
    const lease = this.#deps.leases.get(id);
    const deadline = this.#deadlines?.get(id);
    const leftMs = (deadline?.expiresAt ?? 0) - this.#deps.env.now();
    if (lease === undefined || leftMs <= 0) return 0;
    // Another leader has marked it. Terms start anew after a restore, so the mark could become valid again, and shorten the lease.
    if (lease.remainingSeconds < 0 && deadline?.checkpoint === 0) return Number.POSITIVE_INFINITY;
    return (secondsAfter(this.#term, lease.remainingSeconds) ?? this.#keptSeconds(lease)) - leftMs / 1000;
  }

  /** Revokes expired leases now instead of at the next scan. Resolves when each is revoked, or its revoke has failed. */
  async expire(): Promise<void> {
    const isDue = (): boolean => (this.#queue.first?.at ?? Number.POSITIVE_INFINITY) <= this.#deps.expiryNow();
    // A scan that waits for its confirmation has already moved its leases back in the queue.
    while (this.#scanning || this.#revoking > 0 || isDue()) {
      await this.#scan();
      await this.#deps.env.scheduler.lanes.leases.next();
    }
  }

  #scheduleScan(): void {
    if (this.#timer !== undefined) return;
    this.#timer = this.#deps.scope.after(this.#deps.limits.leaseScanMs, () => {
      this.#timer = undefined;
      if (this.#deadlines === undefined) return;
      this.#scheduleScan();
      void this.#scan();
    });
  }

  async #scan(): Promise<void> {
    if (this.#scanning) return;
    this.#scanning = true;
    const { leaseRevokesInFlight } = this.#deps.limits;
    try {
      const seen = this.#deadlines;
      const due: bigint[] = [];
      const now = this.#deps.expiryNow();
      const job = new Job(this.#deps.env.scheduler.lanes.leases);
      while (!this.#findDue(now, due, job)) await job.nextSlice();
      if (due.length === 0 || seen === undefined) return;
      // Without a confirmation, the leases stay, and the next scan tries again.
      if (!(await this.#isConfirmed())) return;
      for (const id of due) {
        while (this.#revoking >= leaseRevokesInFlight) {
          await new Promise<void>((resolve) => this.#slotWaiters.push(resolve));
        }
        // The lease was not renewed meanwhile, because it has expired. But this member may have lost and regained the lead.
        if (this.#deadlines !== seen) return;
        const deadline = seen.get(id);
        if (deadline !== undefined) void this.#revoke(deadline);
      }
    } finally {
      this.#scanning = false;
    }
  }

  /**
   * Adds leases to `due` that have expired at `now`. Returns false if the search must continue in the next slice, because
   * many leases were renewed since they were queued.
   */
  #findDue(now: number, due: bigint[], meter: Meter): boolean {
    while (!meter.isSpent) {
      meter.visited(0);
      const first = this.#queue.first;
      if (first === undefined || first.at > now || due.length >= this.#deps.limits.leaseExpiriesPerScan) return true;
      const at = Math.max(first.expiresAt, first.retryAt);
      if (at <= now && first.renewals === 0) due.push(first.id);
      // A due lease stays in the queue for the next scan, because its revoke may fail.
      this.#queue.move(first, at <= now ? now + 1 : at);
    }
    return false;
  }

  #isConfirmed(): Promise<boolean> {
    return this.#deps.confirmLeadership().then(
      () => true,
      () => false,
    );
  }

  /** Does nothing if the deadline belongs to an earlier lease or term, or if a revoke is already in flight. */
  async #revoke(deadline: Deadline): Promise<void> {
    const { id } = deadline;
    const now = this.#deps.expiryNow();
    if (this.#deadlines?.get(id) !== deadline || !hasExpired(deadline, now) || now < deadline.retryAt) return;
    deadline.retryAt = now + this.#deps.limits.leaseRevokeRetryMs;
    this.#revoking++;
    await this.#deps
      .revoke(id, this.#term)
      .then(() => {
        this.#deps.observer.leasesExpired++;
      })
      .catch((error: unknown) => {
        // Not found: another revoke has come first. Not leader: the next leader revokes it. Otherwise `retryAt` is set (L-8).
        if (error !== errors.leaseNotFound && error !== errors.notLeader) this.#deps.onRevokeFailed(id, error);
      })
      .finally(() => {
        this.#revoking--;
        this.#slotWaiters.shift()?.();
      });
  }
}
