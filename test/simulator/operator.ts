import { membersCall, outcomeOf } from "./calls.ts";
import type { MembersRequest, Outcome } from "./history.ts";
import { demote } from "./roles.ts";
import type { OpenChange, Roster } from "./roster.ts";
import { peerUrl } from "./sim-network.ts";
import type { Simulation } from "./simulation.ts";
import type { MembershipPlan } from "./swarm.ts";
import type { Owner } from "./world.ts";

/** The maximum of machines in a run. Each added member gets a new one. */
const MAX_MACHINES = 30;
const MAX_VOTERS = 7;
/** The maximum of changes with an unknown outcome. With more of them, the quorum would be uncertain. */
const MAX_OPEN = 3;
const TIMEOUTS_MS = [500, 2_000, 8_000] as const;
const CLIENT = 300;

/** One step of the operator, and the change that may result from it while it is in progress. */
interface Step {
  readonly request: MembersRequest;
  readonly change?: OpenChange;
}

/**
 * Adds, promotes, demotes, moves and removes members. Like a careful operator, it knows the real state of the cluster. It
 * sends requests to any member, but never one that could leave fewer sound voters than a quorum, whatever the outcome of the
 * open requests. At most two requests are in progress at a time.
 */
export class Operator {
  readonly #plan: MembershipPlan;
  readonly #deps: Simulation;
  readonly #roster: Roster;
  readonly #owner: Owner = { name: `c${CLIENT}`, dead: false, heldUntil: 0 };
  #goal = 0;
  #addresses = 0;
  #isStopping = false;
  /** The number of requests in progress. */
  busy = 0;

  constructor(plan: MembershipPlan, deps: Simulation) {
    this.#plan = plan;
    this.#deps = deps;
    this.#roster = deps.cluster.roster;
  }

  start(): void {
    this.#deps.world.schedule(this.#owner, 0, "operator", () => void this.#run());
  }

  stop(): void {
    this.#isStopping = true;
  }

  async #run(): Promise<void> {
    const { world, random } = this.#deps;
    const { everyMs, pairs } = this.#plan;
    for (;;) {
      await world.delay(this.#owner, random.exponential(everyMs), "operator");
      if (this.#isStopping) return;
      if (random.chance(0.03)) await this.#addRemoveAndAddAgain();
      const steps = [this.#begin()];
      if (random.chance(pairs)) steps.push(this.#begin());
      await Promise.all(steps);
    }
  }

  async #begin(): Promise<void> {
    const step = this.#choose();
    if (step !== undefined) await this.#send(step);
  }

  async #send({ request, change }: Step): Promise<Outcome> {
    const { history, random, world, counts } = this.#deps;
    if (change !== undefined) this.#roster.open(change, world.now);
    const asked = this.#whomToAsk();
    const operation = history.invoke(CLIENT, asked, request);
    this.busy++;
    const outcome = await this.#call(asked, request, random.pick(TIMEOUTS_MS));
    this.busy--;
    history.settle(operation, outcome);
    const said = outcome.kind === "ok" ? "done" : outcome.reason;
    world.note("operator", request.change, `${describe(request, this.#roster)} at ${asked}: ${said}`);
    counts.add(`operator: ${request.change} ${outcome.kind}`);
    // A change with an unknown outcome stays open.
    if (change !== undefined && outcome.kind !== "unknown") this.#roster.close(change);
    return outcome;
  }

  async #call(asked: number, request: MembersRequest, timeoutMs: number): Promise<Outcome> {
    if (request.change === "demote") return await demote(this.#deps, asked, request.id, timeoutMs);
    const call = membersCall(request);
    return outcomeOf(call, await this.#deps.port.call(this.#owner, asked, call.rpc, call.message, { timeoutMs }));
  }

  #whomToAsk(): number {
    const { voters, learners } = this.#roster.newest;
    const { random, port } = this.#deps;
    const serving = voters.filter((number) => port.isServing(number));
    return random.pick(random.chance(0.05) ? [...voters, ...learners] : serving.length > 0 ? serving : voters);
  }

  /** Chooses a step towards the next size, or a replacement, a promotion, a new address or a mistake. */
  #choose(): Step | undefined {
    const { random, cluster, world, plan } = this.#deps;
    const { voters, learners } = this.#roster.newest;
    const { sizes, moves, promotes } = this.#plan;
    if (voters.length === sizes[this.#goal % sizes.length] && random.chance(0.5)) this.#goal++;
    const size = Math.min(sizes[this.#goal % sizes.length] as number, MAX_VOTERS);

    const lost = voters.concat(learners).filter((number) => cluster.machines[number - 1]?.retired === true);
    if (lost.length > 0 && random.chance(0.6)) return this.#change("remove", random.pick(lost));
    if (random.chance(moves)) return this.#move(random.pick(voters.concat(learners)));
    this.#roster.forget(world.now);
    if (this.#roster.openChanges.length >= MAX_OPEN) return undefined;
    if (random.chance(0.05)) return this.#mistake();
    if (plan.demotes !== undefined && random.chance(plan.demotes)) {
      const others = voters.concat(learners).filter((number) => !this.#roster.isReplica(number));
      return this.#change("demote", this.#oneOf(others));
    }
    // May happen before the learner has its log. It must then be refused.
    if (learners.length > 0 && random.chance(promotes)) return this.#change("promote", random.pick(learners));
    if (learners.length > 0 && random.chance(promotes / 5)) return this.#change("remove", random.pick(learners));
    if (voters.length < size) return this.#add(random.chance(0.4));
    if (voters.length > size || random.chance(0.3)) return this.#change("remove", this.#oneOf(voters));
    return this.#add(true);
  }

  /** Chooses the leader often. */
  #oneOf(voters: readonly number[]): number {
    const { random, cluster } = this.#deps;
    const leader = cluster.leader()?.number;
    return leader !== undefined && voters.includes(leader) && random.chance(0.4) ? leader : random.pick(voters);
  }

  /** Reuses a machine whose member was never added. */
  #add(isLearner: boolean): Step | undefined {
    const { cluster } = this.#deps;
    const isFree = (number: number): boolean =>
      !this.#roster.isMember(number) && this.#roster.openChanges.every((change) => change.number !== number);
    // A first member that has not started yet would create the cluster, and not join it.
    const unused = cluster.machines.find(
      ({ lives, retired, number, isInitialMember }) => lives === 0 && !isInitialMember && !retired && isFree(number),
    );
    if (unused === undefined && cluster.machines.length >= MAX_MACHINES) return undefined;
    const { number } = unused ?? cluster.add();
    const step = addition(number, isLearner);
    return this.#roster.mayChange(step.change) ? step : undefined;
  }

  #change(kind: "remove" | "promote" | "demote", number: number): Step | undefined {
    const change = { kind, number };
    const id = this.#idOf(number);
    if (id === undefined || !this.#roster.mayChange(change)) return undefined;
    // The roster could not tell which of two requests has taken effect, and the other could reverse a later change.
    const isOpen = this.#roster.openChanges.some((open) => open.number === number);
    if (isOpen && this.#deps.plan.demotes !== undefined) return undefined;
    return { request: { kind: "members", change: kind, id }, change };
  }

  /** Adds an address of the same machine. All its addresses reach it. */
  #move(number: number): Step | undefined {
    const id = this.#idOf(number);
    if (id === undefined) return undefined;
    return { request: { kind: "members", change: "update", id, peerURL: peerUrl(number, ++this.#addresses) } };
  }

  /** Sends a request that must be refused, now and after any earlier change. */
  #mistake(): Step | undefined {
    const { random, plan } = this.#deps;
    const id = this.#idOf(random.pick(this.#roster.newest.voters));
    if (id === undefined) return undefined;
    const mistakes = [
      { change: "remove", id: 77n },
      // A voter may be demoted before the request arrives.
      ...(plan.demotes === undefined ? [{ change: "promote", id } as const] : []),
      { change: "promote", id: 77n },
    ] as const;
    return { request: { kind: "members", ...random.pick(mistakes) } };
  }

  /**
   * Adds, removes and adds the same URL within a second. The second addition gets the id of the removed member and must
   * be refused, because no member would ever talk to it.
   */
  async #addRemoveAndAddAgain(): Promise<void> {
    const added = this.#add(true);
    if (added?.change === undefined) return;
    const { number } = added.change;
    const first = await this.#send(added);
    if (first.kind !== "ok" || first.response.kind !== "members" || first.response.added === undefined) return;
    const id = first.response.added;
    const removal: OpenChange = { kind: "remove", number };
    const second = await this.#send({ request: { kind: "members", change: "remove", id }, change: removal });
    // A machine that was started meanwhile has joined with the first id, or is about to.
    if (second.kind !== "ok" || this.#deps.cluster.machines[number - 1]?.lives !== 0) return;
    await this.#send(addition(number, true));
  }

  #idOf(number: number): bigint | undefined {
    return this.#roster.newest.records.find(({ id }) => this.#roster.numberOf(id) === number)?.id;
  }
}

function addition(number: number, isLearner: boolean): Required<Step> {
  const request = { kind: "members", change: "add", peerURL: peerUrl(number), isLearner } as const;
  return { request, change: { kind: isLearner ? "addLearner" : "addVoter", number } };
}

function describe(request: MembersRequest, roster: Roster): string {
  switch (request.change) {
    case "list":
      return "";
    case "add":
      return `${request.isLearner ? "learner " : ""}${request.peerURL}`;
    case "update":
      return `${request.id.toString(16)} ${request.peerURL}`;
    case "promote":
    case "demote":
    case "remove": {
      const known = roster.newest.records.find(({ id }) => id === request.id);
      return known?.peerURLs.join() ?? request.id.toString(16);
    }
  }
}
