import { CLOCK_TOLERANCE_MS } from "../marks.ts";
import type { Context } from "./context.ts";

/** The time that most members have, without the replicas. So one wrong clock, even the leader's, does not give the archive wrong times. */
export class ClusterClock {
  readonly #context: Context;
  #correctionMs = 0;
  /** The wall clock minus the monotonic one. It changes when the wall clock is set. */
  #offsetMs: number;
  #setAt = Number.NEGATIVE_INFINITY;
  /** Whether most clocks have agreed since the wall clock was set. Until then, each comparison asks afresh. */
  #isSettled = false;

  constructor(context: Context) {
    const { env } = context.replicator;
    this.#context = context;
    this.#offsetMs = env.wallClock() - env.now();
  }

  time(now = this.#context.replicator.env.now()): number {
    const time = this.#context.replicator.env.wallClock();
    if (Math.abs(time - now - this.#offsetMs) > CLOCK_TOLERANCE_MS) {
      this.#correctionMs = 0;
      this.#setAt = now;
      this.#isSettled = false;
    }
    this.#offsetMs = time - now;
    return Math.floor(time + this.#correctionMs);
  }

  /** Compares the clocks. `onShift` learns by how much the times since a moment (env.now()) were wrong. */
  async compare(isUrgent: boolean, onShift: (since: number, ms: number) => void): Promise<void> {
    const { replicator, peers, problems } = this.#context;
    this.time();
    const askedAt = replicator.env.now();
    const isFresh = isUrgent || !this.#isSettled;
    const told = isFresh ? await peers.askAfresh() : peers.all();
    const usable = told.filter(
      (facts) =>
        facts.askedAt >= this.#setAt &&
        facts.errorMs < CLOCK_TOLERANCE_MS / 3 &&
        replicator.machine.cluster.member(facts.id)?.role !== "replica",
    );
    this.time();
    if (this.#setAt > askedAt) return;
    const clocks = [0, ...usable.map(({ aheadMs }) => Math.round(aheadMs))];
    const isCommon = (clock: number): boolean =>
      clocks.filter((other) => Math.abs(other - clock) <= CLOCK_TOLERANCE_MS).length > clocks.length / 2;
    const common = clocks.find(isCommon);
    this.#isSettled = common !== undefined;
    const hasPeers = replicator.machine.cluster
      .members()
      .some(({ id, role }) => id !== replicator.memberId && role !== "replica");
    if (clocks.length === 1 && hasPeers) return;
    // Polled answers are of different ages. They can confirm the correction, but not change it.
    if (!isFresh && common !== this.#correctionMs) return await this.compare(true, onShift);
    const aheadMs = common ?? clocks.find((clock) => Math.abs(clock) > CLOCK_TOLERANCE_MS) ?? 0;
    const text =
      `the clock of this member is ${Math.round(Math.abs(aheadMs) / 1_000)} s ${aheadMs > 0 ? "behind" : "ahead of"} ` +
      (common === undefined
        ? "that of another, so the times in the archive may be wrong"
        : "the others, whose time the archive gets");
    problems.set("clock", aheadMs === 0 ? undefined : `${text}: synchronize the clocks`);
    if (common === undefined || common === this.#correctionMs) return;
    onShift(this.#setAt, common - this.#correctionMs);
    this.#correctionMs = common;
  }
}
