/** Keeps the faults of a minority until the sound members have shown that they serve without a repair. */
import { calls } from "../calls.ts";
import type { Counter } from "../collections.ts";
import type { Machine } from "../machine.ts";
import type { Simulation } from "../simulation.ts";
import type { ScriptedClient } from "../workload.ts";
import { type Lasting, lastingFaults, WRONG_MTU } from "./faults.ts";
import type { Episode } from "./plan.ts";

type Deps = Simulation & { readonly client: ScriptedClient; readonly checked: Counter };
type Victim = Lasting & { readonly machine: Machine };

/** In a round, each member gets a write and a linearizable read. Rounds begin at this interval, and may overlap. */
const ROUND_MS = 1_000;
const DEADLINE_MS = 5_000;
/** An episode ends when the sound members have served this many rounds in a row. */
const STEADY_ROUNDS = 30;
/** For each faulty member, because one may succeed the other as leader. */
const ALLOWED = { failedRounds: 8, unawareRounds: 5, terms: 3 };
/** The time for the recovery from earlier faults. */
const RECOVERY_ROUNDS = 40;

interface Round {
  /** The reason for each member that has failed a request, or says that it cannot serve. */
  readonly failures: ReadonlyMap<Machine, string>;
  /** The members that have failed a request, and seemed ready before and after it. */
  readonly unaware: readonly Machine[];
  readonly leader: Machine | undefined;
}

export async function playLastingFaults(deps: Deps, episodes: readonly Episode[]): Promise<void> {
  for (const [position, episode] of episodes.entries()) {
    await new LastingEpisode(deps, episode).play(position === 0 && deps.plan.faults.length > 0);
  }
}

class LastingEpisode {
  readonly #deps: Deps;
  readonly #episode: Episode;
  readonly #victims: Victim[] = [];
  /** The probability that a write is too large for a link with a wrong MTU. */
  readonly #largeShare: number;
  readonly #unawareRounds = new Map<Machine, number>();
  #name = "no fault";

  constructor(deps: Deps, episode: Episode) {
    this.#deps = deps;
    this.#episode = episode;
    this.#largeShare = deps.random.pick([0.1, 0.5]);
  }

  /** If `isAbrupt`, the faults begin before the members have recovered from earlier ones. */
  async play(isAbrupt: boolean): Promise<void> {
    const { world, onChange } = this.#deps;
    if (!isAbrupt) await this.#recover();
    this.#strike();
    const onEnd = world.trace.observer?.faultLasts();
    if (isAbrupt) await this.#recover();
    await this.#demandService();
    world.note("fault", "repaired", this.#name);
    for (const { repair } of this.#victims) repair();
    onEnd?.();
    onChange();
  }

  #strike(): void {
    const { cluster, random, world, counts, onChange } = this.#deps;
    const leader = cluster.leader() ?? random.pick(cluster.machines);
    const followers = random.shuffled(cluster.machines.filter((machine) => machine !== leader));
    const names: string[] = [];
    for (const [role, fault] of this.#episode) {
      const machine = role === "leader" ? leader : (followers.pop() as Machine);
      this.#victims.push({ machine, ...lastingFaults[fault](this.#deps, machine) });
      counts.add(`lasting: ${fault}`);
      names.push(`${role} ${machine.number}: ${fault}`);
    }
    this.#name = names.join(", ");
    world.note("fault", "lasting", this.#name);
    onChange();
  }

  async #recover(): Promise<void> {
    let rounds = 0;
    await this.#roundsUntil((round) => {
      const failure = this.#failureOfSound(round);
      if (failure !== undefined && ++rounds > RECOVERY_ROUNDS)
        this.#fail(`no recovery from earlier faults: ${failure}`);
      return failure === undefined;
    });
  }

  /** Failed rounds need not be the first ones, because a full disk or a wrong MTU can stay harmless for a while. */
  async #demandService(): Promise<void> {
    const lastTerm = this.#term() + ALLOWED.terms * this.#victims.length;
    let failed = 0;
    let steady = 0;
    await this.#roundsUntil((round) => {
      const failure = this.#failureOfSound(round);
      steady = failure === undefined ? steady + 1 : 0;
      if (failure !== undefined && ++failed > ALLOWED.failedRounds * this.#victims.length) {
        this.#fail(`the sound members have failed in ${failed} rounds: ${failure}`);
      }
      this.#checkAwareness(round);
      this.#checkTerm(lastTerm);
      return steady >= STEADY_ROUNDS;
    });
    this.#deps.world.note("world", "served", `${failed} failed rounds`);
    this.#deps.checked.add("lasting faults: majorities that serve");
  }

  /** A faulty member need not serve, but then it must say so. */
  #checkAwareness({ failures, unaware }: Round): void {
    this.#deps.checked.add("lasting faults: members that are not ready", failures.size - unaware.length);
    for (const machine of unaware) {
      const rounds = (this.#unawareRounds.get(machine) ?? 0) + 1;
      this.#unawareRounds.set(machine, rounds);
      if (rounds > ALLOWED.unawareRounds * this.#victims.length) {
        this.#fail(`a member has seemed ready in ${rounds} rounds that it failed: ${failures.get(machine)}`);
      }
    }
  }

  #checkTerm(lastTerm: number): void {
    if (this.#term() > lastTerm) this.#fail(`too many elections: term ${this.#term()}, and ${lastTerm} is allowed`);
  }

  #term(): number {
    return Math.max(...this.#deps.cluster.machines.map(({ durable }) => durable.term));
  }

  #failureOfSound({ failures, leader }: Round): string | undefined {
    // Either end of a single faulty link can count as the minority. A leader that reaches a majority may stay.
    const minority = this.#victims.map(({ machine, peer }) => (machine === leader ? (peer ?? machine) : machine));
    return [...failures].find(([machine]) => !minority.includes(machine))?.[1];
  }

  /** Passes the rounds to `isDone` in the order in which they began. */
  async #roundsUntil(isDone: (round: Round) => boolean): Promise<void> {
    const open: Promise<Round>[] = [];
    for (;;) {
      open.push(this.#round());
      await this.#deps.world.delay(undefined, ROUND_MS, "round");
      const oldest = open.length > DEADLINE_MS / ROUND_MS ? await open.shift() : undefined;
      if (oldest !== undefined && isDone(oldest)) return;
    }
  }

  async #round(): Promise<Round> {
    const { cluster, world, random } = this.#deps;
    const leader = cluster.leader();
    const unaware: Machine[] = [];
    const failures = new Map<Machine, string>();
    await Promise.all(
      cluster.machines.map(async (machine) => {
        await world.delay(undefined, random.real(0, ROUND_MS), "think");
        const before = this.#whyStalled(machine);
        const error = await this.#ask(machine);
        const stalled = before ?? this.#whyStalled(machine);
        const failure = stalled ?? error;
        if (failure !== undefined) failures.set(machine, `member ${machine.number} ${failure}`);
        if (error !== undefined && stalled === undefined) unaware.push(machine);
      }),
    );
    return { failures, unaware, leader };
  }

  /** What a balancer would learn from its probe. */
  #whyStalled({ life }: Machine): string | undefined {
    if (!life?.isServing || life.isStopping || life.heldUntil > this.#deps.world.now) return "does not answer";
    const stall = life.member?.server.readiness.stall;
    return stall && `says that it cannot serve: ${stall.cause}`;
  }

  /** Returns why the write or the read has failed. */
  async #ask({ number }: Machine): Promise<string | undefined> {
    const { client, random } = this.#deps;
    const key = client.requests.key();
    const bytes = random.chance(this.#largeShare) ? WRONG_MTU.largestBytes : 0;
    const value = Buffer.from(client.requests.value().padEnd(bytes, "."), "latin1");
    const reading = random.chance(0.25) ? calls.txn(client.requests.conditions()) : calls.range({ key });
    const [write, read] = await Promise.all([
      client.send(number, calls.put({ key, value }), DEADLINE_MS),
      client.send(number, reading, DEADLINE_MS),
    ]);
    if (write.kind !== "ok") return `fails a write: ${write.reason}`;
    return read.kind === "ok" ? undefined : `fails a read: ${read.reason}`;
  }

  #fail(message: string): void {
    this.#deps.fail("lasting faults", `${this.#name}: ${message}`);
  }
}
