import type { Message } from "../../../raft/types.ts";
import type { Probe } from "../history.ts";
import type { Machine } from "../machine.ts";
import type { Random } from "../random.ts";
import { stallsApply } from "../sim-limits.ts";
import type { FaultDeps } from "./scene.ts";

/**
 * How a member is disabled.
 * - `cut`: its links lose all messages.
 * - `held`: its links hold all messages until they are repaired, like connections that stall without breaking.
 * - `lag`: the messages that it receives are older and older, and later its own messages are lost.
 * - `deaf`: it can send messages and receives none.
 * - `pause`: its process is paused.
 * - `crash`: its links are cut, and then its process is killed or its power fails.
 */
const WAYS = ["cut", "cut", "cut", "held", "held", "lag", "lag", "deaf", "pause", "pause", "crash"] as const;
type Way = (typeof WAYS)[number];

/**
 * The probability that its successor still leads when it returns. The pending actions of a paused member matter only
 * then.
 */
const STAYS: Readonly<Partial<Record<Way, number>>> = { pause: 0.8 };

/**
 * The moment at which a leader is disabled. `confirms`: it is paused when it receives a confirmation that it leads,
 * before it uses it. `changes`: it has applied a membership change, and the others know it but cannot apply it, because
 * their stores hang.
 */
interface Strike {
  readonly moment: "elected" | "acknowledged" | "commits" | "confirms" | "changes";
  /** 1 means the first entry of the term, which is empty. Higher numbers mean entries of clients. */
  left: number;
  /** The delay after this moment. Not used for `confirms`. */
  readonly delayMs: number;
  /** The moment does not count before this simulated time. */
  readonly from: number;
}

interface Out {
  readonly machine: Machine;
  readonly way: Way;
  readonly comeBack: () => void;
}

/** The succession ends if this many election timeouts pass without a new leader, or without the moment. */
const PATIENCE_ELECTIONS = 12;
/** Longer than any member can be disabled. */
const LONG_MS = 1_000_000;

/**
 * Replaces one leader after the other. A leader is disabled at a critical moment. When another member was elected and
 * has reached its own critical moment, that one is disabled, and the first one returns, and so on. The entries that
 * each of them left in its log, and its belief that it still leads, then meet the newer state of the others. Raft's
 * rules for older terms exist for these sequences.
 *
 * Only a minority is disabled at a time. A member that has returned may receive nothing for a little longer.
 */
export class Succession {
  readonly #deps: FaultDeps;
  readonly #random: Random;
  /** The member that has been disabled the longest is the first. */
  readonly #outs: Out[] = [];
  readonly #room: number;
  #roundsLeft: number;
  /** The leader of the newest term since the last leader was disabled. */
  #leader: { readonly number: number; readonly term: number } | undefined;
  #strike: Strike = { moment: "elected", left: 0, delayMs: 0, from: 0 };
  #patience = 0;
  /** Lets the stores continue that hang to keep a change unapplied. */
  #unhang: (() => void) | undefined;
  isOver = false;

  constructor(deps: FaultDeps) {
    const { plan, random } = deps;
    this.#deps = deps;
    this.#random = random;
    this.#room = Math.floor((plan.members - 1) / 2);
    this.#roundsLeft = random.between(2, 5);
  }

  /** Starts with the current leader. Returns false if no member may be disabled. */
  start(): boolean {
    const leader = this.#deps.cluster.leader();
    const status = leader?.life?.member?.server.status();
    if (this.#room === 0 || leader === undefined || status === undefined) return false;
    this.#leader = { number: leader.number, term: status.raftTerm };
    this.#aim();
    return true;
  }

  /** Lets all members return. */
  stop(): void {
    if (this.isOver) return;
    this.isOver = true;
    for (const { comeBack } of this.#outs.splice(0)) comeBack();
    this.#unhang?.();
    this.#deps.onChange();
  }

  seen(probe: Probe): void {
    if (this.isOver) return;
    if (probe.kind === "leader") this.#elected(probe.member, probe.term);
    else if (probe.kind === "committed" && probe.member === this.#leader?.number) {
      if (probe.entry.term === this.#leader.term) this.#reached(probe.entry.isChange === true ? "changes" : "commits");
    }
  }

  /** Called when a member has received a message, before it processes it. */
  heard(host: number, message: Message): void {
    if (this.isOver || message.type !== "MsgHeartbeatResp" || message.context.length === 0) return;
    if (host === this.#leader?.number) this.#reached("confirms");
  }

  sent(message: Message): void {
    if (this.isOver || message.type !== "MsgAppResp" || message.reject || message.index === 0) return;
    const leader = this.#leader;
    if (message.term !== leader?.term) return;
    if (this.#deps.cluster.roster.numberOf(message.to) === leader.number) this.#reached("acknowledged");
  }

  /** For a leader that is already elected. */
  #aim(): void {
    this.#prepare(false);
    if (this.#strike.moment === "elected") this.#strikeLater(this.#strike.delayMs);
  }

  #elected(number: number, term: number): void {
    if (this.#leader !== undefined && this.#leader.term >= term) return;
    // The previous leader was not disabled, and its followers' stores still hang.
    if (this.#leader !== undefined) this.#unhang?.();
    this.#leader = { number, term };
    this.#prepare(true);
    this.#reached("elected");
  }

  #prepare(isNew: boolean): void {
    this.#strike = this.#drawStrike(isNew);
    if (this.#strike.moment === "changes") this.#hangStores();
    this.#waitPatiently();
  }

  #drawStrike(isNew: boolean): Strike {
    const random = this.#random;
    const { electionMs, meanLatencyMs, membership } = this.#deps.plan;
    const mayStall = membership !== undefined && stallsApply(this.#deps.plan);
    const { now } = this.#deps.world;
    const last = mayStall ? "changes" : "confirms";
    const moment = random.pick(["elected", "acknowledged", "commits", "commits", "confirms", last] as const);
    const dueMs = isNew && moment === "confirms" ? this.#leaseIsDueIn() : undefined;
    if (dueMs !== undefined) return { moment, left: 1, delayMs: 0, from: now + dueMs };
    const [longest] = this.#outs;
    const delayMs = random.pick([
      0,
      0,
      random.real(0, 4 * meanLatencyMs),
      random.real(0, electionMs),
      random.real(0, 8 * electionMs),
      ...this.#delaysFor(longest?.way),
    ]);
    const left = random.pick([1, 1, 2, random.between(2, 20)]);
    return { moment, left, delayMs: moment === "confirms" ? 0 : delayMs, from: now };
  }

  /** A new leader restarts the time of every lease. Its confirmation at the end of that time is for an expiry. */
  #leaseIsDueIn(): number | undefined {
    const machine = this.#deps.cluster.machines[(this.#leader?.number ?? 0) - 1];
    const leases = machine?.life?.booted?.machine.leases;
    const ids = leases?.ids() ?? [];
    if (machine === undefined || ids.length === 0) return undefined;
    const seconds = leases?.get(this.#random.pick(ids))?.ttlSeconds ?? 0;
    return (seconds * 1000 + this.#deps.plan.electionMs) / machine.clock.rate - 1;
  }

  /** Delays after which the outdated knowledge of the longest disabled member is interesting. */
  #delaysFor(way: Way | undefined): readonly number[] {
    const random = this.#random;
    const { electionMs, meanLatencyMs } = this.#deps.plan;
    switch (way) {
      case "held":
        // It still believes that it leads, and its clients have already seen writes of its successor.
        return [random.real(0, 8 * meanLatencyMs), random.real(0, 8 * meanLatencyMs), random.real(0, electionMs / 3)];
      case "pause":
        // By its clock, a lease has expired.
        return [random.real(0, 10_000), random.real(0, 10_000), random.real(0, 10_000)];
      default:
        return [];
    }
  }

  #reached(moment: Strike["moment"]): void {
    const strike = this.#strike;
    if (strike.moment !== moment || strike.left <= 0 || this.#deps.world.now < strike.from) return;
    strike.left = moment === "elected" || moment === "changes" ? 0 : strike.left - 1;
    if (strike.left > 0) return;
    if (moment === "confirms" && this.#leader !== undefined) this.#strikeNow(this.#leader.number);
    else this.#strikeLater(strike.delayMs);
  }

  /** Asynchronously, so that the member finishes its turn and sends its messages. */
  #strikeLater(delayMs: number): void {
    const target = this.#leader;
    this.#deps.world.schedule(undefined, delayMs, "succession", () => {
      if (!this.isOver && target !== undefined && this.#leader === target) this.#strikeNow(target.number);
    });
  }

  #strikeNow(number: number): void {
    const { cluster, onChange } = this.#deps;
    const machine = cluster.machines[number - 1];
    if (machine?.life === undefined || this.#outs.some((out) => out.machine === machine)) return;
    if (this.#roundsLeft-- <= 0) {
      this.stop();
      return;
    }
    const [longest] = this.#outs;
    if (longest !== undefined && this.#random.chance(STAYS[longest.way] ?? 0.3)) {
      // The longest disabled member returns, and the current leader stays, for now or until the end.
      this.#outs.shift()?.comeBack();
      this.#unhang?.();
      if (this.#random.chance(longest.way === "pause" ? 0.35 : 0)) this.stop();
      else this.#aim();
      onChange();
      return;
    }
    this.#leader = undefined;
    while (this.#outs.length >= this.#room) this.#outs.shift()?.comeBack();
    const { moment } = this.#strike;
    const way = moment === "confirms" ? "pause" : this.#random.pick(WAYS);
    this.#outs.push({ machine, way, comeBack: this.#disable(machine, way) });
    const unhang = this.#unhang;
    if (unhang !== undefined) this.#deps.lasts(unhang, this.#deps.plan.electionMs * this.#random.real(2, 6));
    this.#waitPatiently();
    onChange();
  }

  #disable(machine: Machine, way: Way): () => void {
    const { world, counts } = this.#deps;
    const random = this.#random;
    const { life } = machine;
    counts.add(`succession: ${way}`);
    world.note("fault", "succession", `member ${machine.number} ${way}`);
    const goOn = random.chance(0.3) ? this.#stall(machine) : undefined;
    const mend = way === "pause" ? this.#hearLate(machine.number) : this.#cut(machine.number, way);
    if (way === "crash") life?.end({ kind: random.pick(["powerLoss", "kill"]) });
    if (way === "pause" && life !== undefined) world.hold(life, LONG_MS);
    return () => {
      world.note("fault", "succession", `member ${machine.number} comes back`);
      mend?.();
      goOn?.();
      if (way === "pause" && life !== undefined && !life.dead) world.release(life);
    };
  }

  /** The disabled members may still reach each other, so that one can pass entries to another. */
  #cut(number: number, way: Exclude<Way, "pause">): () => void {
    const { world, network, cluster } = this.#deps;
    const isAlone = this.#random.chance(0.5);
    const others = cluster.machines
      .filter((other) => other.number !== number && (isAlone || !this.#outs.some(({ machine }) => machine === other)))
      .map((other) => other.number);
    const holds = way === "held";
    const { electionMs, heartbeatMs } = this.#deps.plan;
    const random = this.#random;
    const lagMs = way === "lag" ? electionMs * random.real(1.5, 4) : 0;
    for (const other of others) {
      if (way === "lag") network.lag(other, number, lagMs);
      else network.cut(other, number, holds);
    }
    let isSilent = false;
    let isBack = false;
    const silence = (): void => {
      if (isBack) return;
      isSilent = true;
      for (const other of others) network.cut(number, other, holds);
    };
    // Either both directions fail at once, or its own messages still arrive for some time, and it gets the responses
    // late or when it returns.
    const silentAfterMs = holds ? random.pick([0, random.real(0, 2 * heartbeatMs)]) : lagMs * random.real(1, 2);
    if (silentAfterMs > 0) world.schedule(undefined, silentAfterMs, "succession", silence);
    else if (way !== "deaf") silence();
    return () => {
      isBack = true;
      for (const other of others) {
        if (way === "lag") network.unlag(other, number);
        else network.mend(other, number, holds);
        if (isSilent) network.mend(number, other, holds);
      }
    };
  }

  /** Sometimes a paused machine receives messages of clients at once, and those of its peers some time later. */
  #hearLate(number: number): (() => void) | undefined {
    if (this.#strike.moment === "confirms" || this.#random.chance(0.5)) return undefined;
    const { network, cluster, lasts } = this.#deps;
    const others = cluster.machines.filter((other) => other.number !== number).map((other) => other.number);
    const lateMs = this.#random.real(0, 1.2 * this.#deps.plan.electionMs);
    for (const other of others) network.cut(other, number, true);
    return () => {
      const mend = (): void => {
        for (const other of others) network.mend(other, number, true);
      };
      lasts(mend, lateMs);
    };
  }

  /** Lets the stores of all members except the leader hang, until it was disabled and another could be elected. */
  #hangStores(): void {
    this.#unhang?.();
    const { cluster, onChange } = this.#deps;
    const hanging = cluster.machines.filter(({ number }) => number !== this.#leader?.number);
    for (const { diskState } of hanging) diskState.storeHangs = true;
    const unhang = (): void => {
      if (this.#unhang !== unhang) return;
      this.#unhang = undefined;
      for (const { diskState } of hanging) diskState.storeHangs = false;
      onChange();
    };
    this.#unhang = unhang;
    onChange();
  }

  /** The data that it writes meanwhile is on disk only some time after its return. */
  #stall({ diskState }: Machine): () => void {
    const { world, onChange } = this.#deps;
    const lateMs = this.#random.real(0, this.#deps.plan.electionMs * this.#random.pick([0.2, 1, 4]));
    diskState.stalledUntil = world.now + LONG_MS;
    return () => {
      diskState.stalledUntil = world.now + lateMs;
      world.schedule(undefined, lateMs, "disk goes on", onChange);
    };
  }

  #waitPatiently(): void {
    const { world } = this.#deps;
    const mine = ++this.#patience;
    const { electionMs, drift } = this.#deps.plan;
    const { delayMs, from } = this.#strike;
    const patienceMs = (PATIENCE_ELECTIONS * electionMs) / (1 - drift) + delayMs + Math.max(0, from - world.now);
    world.schedule(undefined, patienceMs, "succession", () => {
      if (this.#patience === mine) this.stop();
    });
  }
}
