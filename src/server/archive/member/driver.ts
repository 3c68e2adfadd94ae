import { assert } from "../../../../raft/assert.ts";
import type { Scope } from "../../replication/scope.ts";
import type { Facts } from "./decisions/facts.ts";
import {
  type NextStep,
  nextShippingStep,
  nextStartStep,
  nextUpkeepStep,
  roundMsOf,
  type Step,
} from "./decisions/next-step.ts";
import { type Activity, isShippingStuck, newLeadership } from "./state.ts";
import { attempt, endFailure } from "./steps/attempt.ts";
import { showLife } from "./steps/heartbeat.ts";
import { STEPS } from "./steps/table.ts";
import type { Tools } from "./steps/tools.ts";

const OF_FOLLOWERS: readonly Activity[] = ["following", "confirming"];
const OF_LEADERS: readonly Activity[] = ["claim", "own log", "log", "base", "verifying", "expiry", "pruning"];

/** Runs the steps that decisions/next-step.ts chooses. Shipping and upkeep have a loop each, so neither waits for the other. */
export class Driver {
  readonly #tools: Tools;
  readonly #shipping: Scope;
  readonly #upkeep: Scope;
  readonly #roundMs: number;

  constructor(tools: Tools) {
    this.#tools = tools;
    this.#shipping = tools.replicator.scope.child();
    this.#upkeep = tools.replicator.scope.child();
    this.#roundMs = roundMsOf(tools.settings.intervalMs);
  }

  runStart(): Promise<void> {
    return this.#round(nextStartStep);
  }

  async runShipping(): Promise<void> {
    const { replicator, state } = this.#tools;
    while (!this.#shipping.hasEnded) {
      const endsAt = replicator.env.now() + this.#roundMs;
      const wasStuck = isShippingStuck(state);
      this.#enterRole();
      if (state.leadership !== undefined) state.leadership.roundAt = replicator.env.now();
      await this.#round(nextShippingStep);
      if (wasStuck && !isShippingStuck(state) && replicator.isLeader)
        replicator.log.info({}, "the archive works again");
      const isNewlyElected = replicator.isLeader && state.leadership?.term !== replicator.role.term;
      if (!isNewlyElected) await this.#shipping.sleep(Math.max(0, endsAt - replicator.env.now()));
    }
  }

  async runUpkeep(): Promise<void> {
    // The first round of shipping finds the position, which the upkeep needs.
    await this.#upkeep.sleep(this.#roundMs / 2);
    while (!this.#upkeep.hasEnded) {
      await this.#round(nextUpkeepStep);
      await this.#upkeep.sleep(this.#roundMs);
    }
  }

  /** The heartbeat has its own loop, because a long upload must not look like the end of the cluster. */
  async runHeartbeat(): Promise<void> {
    const scope = this.#tools.replicator.scope.child();
    while (!scope.hasEnded) {
      await attempt(this.#tools, "heartbeat", () => showLife(this.#tools));
      await scope.sleep(this.#roundMs);
    }
  }

  /** Begins the next round of shipping at once. */
  wake(): void {
    this.#shipping.wake();
  }

  async #round(nextStep: NextStep): Promise<void> {
    const tools = this.#tools;
    const tried = new Set<Step>();
    while (!tools.signal.aborted) {
      const step = nextStep(tools.state, this.#facts(), tried);
      if (step === undefined) return;
      assert(!tried.has(step), "a step of the archive runs at most once in a round");
      tried.add(step);
      const { activity, run } = STEPS[step];
      await attempt(tools, activity, () => run(tools));
    }
  }

  /** Brings the state in line with Raft's role. The failures of the other role end, because no step would try them again. */
  #enterRole(): void {
    const { replicator, state } = this.#tools;
    if (!replicator.isLeader) state.leadership = undefined;
    else if (state.leadership?.term !== replicator.role.term) state.leadership = newLeadership(replicator.role.term);
    for (const activity of replicator.isLeader ? OF_FOLLOWERS : OF_LEADERS) endFailure(this.#tools, activity);
    if (!replicator.isLeader && state.hasSurveyed) endFailure(this.#tools, "listing");
  }

  #facts(): Facts {
    const { clock, isCorrupt, keys, replicator, retentions, settings, timeline } = this.#tools;
    return {
      now: replicator.env.now(),
      time: clock.time(),
      leadingTerm: replicator.isLeader ? replicator.role.term : undefined,
      hasTimelineId: timeline() !== undefined,
      appliedIndex: replicator.machine.appliedIndex,
      storeBytes: replicator.backend.inUseBytes,
      isCorrupt: isCorrupt(),
      keys,
      intervalMs: settings.intervalMs,
      retentionMs: retentions.longestKnownMs,
    };
  }
}
