/** Faults that end a member at a chosen moment, or keep it down. */
import type { Message, MessageType } from "../../../raft/types.ts";
import type { DiskOperation } from "../../../storage/disk/memory-disk.ts";
import type { Probe } from "../history.ts";
import type { Machine } from "../machine.ts";
import type { Life } from "../member-life.ts";
import type { Random } from "../random.ts";
import { type FaultDeps, pickRunning, type Scene, type Undo } from "./scene.ts";

/** Disk operations at which a machine may crash: during writes of the log, during a start, and at any time. */
const WRITE_BOUNDARIES: readonly (readonly DiskOperation["kind"][])[] = [["write"], ["sync"], ["sync"]];
const START_BOUNDARIES: typeof WRITE_BOUNDARIES = [...WRITE_BOUNDARIES, ["syncDirectory"]];
const ALL_BOUNDARIES: typeof WRITE_BOUNDARIES = [
  ["write"],
  ["sync"],
  ["rename"],
  ["syncDirectory"],
  ["allocate", "create"],
];

/** The longest time for which a member stays down to fall behind, unless other faults last longer. */
const LAG_MS = 15_000;

/**
 * The power of a member fails after every `left`th message of this type, or after every `left`th apply of a membership
 * change, with this delay. If `hangs`, its disk hangs meanwhile, so that unwritten data is lost.
 */
interface Trap {
  readonly type: MessageType | "change";
  readonly every: number;
  left: number;
  readonly delayMs: number;
  readonly hangs: boolean;
}

/** Each life of the machine ends soon after its start. */
interface CrashLoop {
  readonly random: Random;
  /** The power fails after this number of further promises. 0 if this life ends in another way. */
  promisesLeft: number;
}

/** A member that stays down until the leader can serve it only from its disk. */
interface Laggard {
  readonly until: number;
  readonly behind: number;
  /** Called just before the member returns. May damage the disk of the leader. */
  readonly then: (leader: Machine, laggard: Machine) => void;
}

export class Crashes {
  /** The scene of the fault `lastVoter`, which waits for its situation. */
  lastVoter: Scene | undefined;
  /** The last change that `lastVoter` has used. */
  #lastVoterMet = 0;
  readonly #deps: FaultDeps;
  /** Machines in a crash loop. */
  readonly #loops = new Map<Machine, CrashLoop>();
  /** Machines that stay down until the others are far ahead. */
  readonly #laggards = new Map<Machine, Laggard>();
  #trap: Trap | undefined;

  constructor(deps: FaultDeps) {
    this.#deps = deps;
  }

  stop(): void {
    this.#laggards.clear();
  }

  setTrap({ plan, random, note }: Scene): Undo {
    // Elections are rare, and a promise is broken only if the crash comes before the end of one write.
    const promises = ["MsgVoteResp", "MsgVoteResp", "MsgVote", "MsgAppResp", "MsgApp"] as const;
    const hasChanges = plan.membership !== undefined;
    const type = hasChanges && random.chance(0.4) ? "change" : random.pick(promises);
    const hangs = random.chance(0.3);
    const soonMs = random.pick([0, random.real(0, 2), random.real(0, 20)]);
    const delayMs = hangs ? plan.electionMs * random.real(0.5, 8) : soonMs;
    const every = type === "MsgApp" || type === "MsgAppResp" ? random.between(1, 100) : random.between(1, 4);
    this.#trap = { type, every, left: every, delayMs, hangs };
    note(`${type} and ${delayMs.toFixed(2)} ms${hangs ? " of a hanging disk" : ""}`);
    return () => {
      this.#trap = undefined;
    };
  }

  /**
   * Lets a member end repeatedly, soon after each start. The data that a start found and repaired must be as safe as
   * that of a long life.
   */
  startLoop(scene: Scene): undefined {
    const { random, note, lasts } = scene;
    const machine = pickRunning(scene);
    // The other members need time to write the data that this member will read.
    if (machine === undefined || this.#loops.size > 0) return;
    note(`member ${machine.number}`);
    this.#loops.set(machine, { random: random.split(`loop ${machine.lives}`), promisesLeft: 0 });
    crashAt(machine, random, 5, WRITE_BOUNDARIES);
    const undo = (): void => {
      this.#loops.delete(machine);
      machine.diskState.crashAt = undefined;
    };
    lasts(undo, random.logReal(1_000, 10_000));
  }

  /** Keeps a follower down until the memory of the others no longer contains its next entries. */
  fallBehind({ cluster, world, random, note }: Scene, then: Laggard["then"] = () => undefined): undefined {
    const leader = cluster.leader();
    const living = cluster.machines.filter((machine) => machine.life !== undefined && machine !== leader);
    if (leader === undefined || living.length === 0 || this.#laggards.size > 0) return;
    const machine = random.pick(living);
    const { windowEntries, faultLastsMs } = this.#deps.plan;
    const behind = windowEntries + random.between(1, 50);
    note(`member ${machine.number} until it is ${behind} entries behind`);
    this.#laggards.set(machine, { until: world.now + Math.max(faultLastsMs, LAG_MS), behind, then });
    machine.life?.end({ kind: "kill" });
  }

  /** Called when a member sends a message. */
  sent(host: number, { type }: Message): void {
    this.#promised(host, type);
    this.#spring(host, type);
  }

  #spring(host: number, type: Trap["type"]): void {
    const trap = this.#trap;
    if (trap?.type !== type || --trap.left > 0) return;
    trap.left = trap.every;
    const { cluster, counts } = this.#deps;
    const life = cluster.machines[host - 1]?.life;
    if (life === undefined) return;
    counts.add(`crash after ${type}`);
    if (trap.hangs) this.#hangAndCrash(life, trap.delayMs);
    else this.#crashLater(life, trap.delayMs);
  }

  /**
   * Called when a member has received a message, before it processes it. Leaves one of two voters alone with a lost commit:
   * 1. The leader is about to learn that the other voter has its own removal on disk, which commits the removal.
   * 2. The disk of the leader hangs from now on.
   * 3. When the other voter has ended, the power of the leader fails. The commit is lost, and no member can repeat it.
   */
  heard(host: number, message: Message): void {
    if (this.lastVoter === undefined || message.type !== "MsgAppResp" || message.reject) return;
    const { random, note } = this.lastVoter;
    const { roster, machines } = this.#deps.cluster;
    const { voters } = roster.newest;
    const change = roster.unappliedChange;
    if (this.#deps.isOver() || voters.length !== 2 || message.index < change || change <= this.#lastVoterMet) return;
    const other = roster.numberOf(message.from);
    if (!voters.includes(host) || !voters.includes(other)) return;
    if (!roster.openChanges.some(({ kind, number }) => kind === "remove" && number === other)) return;
    const machine = machines[host - 1];
    const life = machine?.life;
    if (life === undefined || machine === undefined || machine.durable.lastIndex < change) return;
    this.#lastVoterMet = change;
    if (random.chance(0.3)) return;
    const milliseconds = this.#deps.plan.electionMs * random.real(3.2, 10);
    note(`member ${host} for ${milliseconds.toFixed()} ms, ${other} being removed`);
    this.#hangAndCrash(life, milliseconds);
  }

  #hangAndCrash(life: Life, milliseconds: number): void {
    const { world, onChange } = this.#deps;
    const { diskState } = life.machine;
    diskState.stalledUntil = Math.max(diskState.stalledUntil, world.now + milliseconds);
    world.schedule(undefined, milliseconds, "disk goes on", onChange);
    this.#crashLater(life, milliseconds);
    onChange();
  }

  #crashLater(life: Life, milliseconds: number): void {
    this.#deps.world.schedule(undefined, milliseconds, "crash later", () => {
      if (!this.#deps.isOver()) life.end({ kind: "powerLoss" });
    });
  }

  /** Called for each probe of a member. */
  seen(probe: Probe): void {
    if (probe.kind === "committed" && probe.entry.isChange === true) this.#spring(probe.member, "change");
  }

  #promised(host: number, type: MessageType): void {
    if (this.#loops.size === 0 || (type !== "MsgAppResp" && type !== "MsgVoteResp")) return;
    const machine = this.#deps.cluster.machines[host - 1];
    const loop = machine && this.#loops.get(machine);
    const life = machine?.life;
    if (loop === undefined || life === undefined || loop.promisesLeft === 0 || --loop.promisesLeft > 0) return;
    this.#deps.world.schedule(life, loop.random.real(0, 1), "crash loop", () => life.end({ kind: "powerLoss" }));
  }

  /** The time for which a machine stays down. */
  downtime(machine: Machine): number {
    // A member whose disk stays full would start hundreds of times a second.
    if (this.#deps.isOver()) return machine.diskState.full ? this.#deps.plan.electionMs : 1;
    const random = this.#loops.get(machine)?.random;
    if (random !== undefined) {
      return random.chance(0.85) ? random.real(1, 50) : this.#deps.plan.electionMs * random.real(0.5, 3);
    }
    return machine.random.logReal(5, this.#deps.plan.faultLastsMs);
  }

  /** Whether the machine stays down for longer than planned. */
  keepsDown(machine: Machine): boolean {
    const laggard = this.#laggards.get(machine);
    if (laggard === undefined) return false;
    const { world, cluster } = this.#deps;
    const leader = cluster.leader();
    const isBehind = leader !== undefined && leader.durable.lastIndex - machine.durable.lastIndex > laggard.behind;
    if (!isBehind && world.now < laggard.until) return true;
    this.#laggards.delete(machine);
    if (isBehind) laggard.then(leader, machine);
    return false;
  }

  /**
   * Called when a snapshot begins to arrive. The member may crash at any point until it has started from the snapshot.
   */
  receives(machine: Machine): void {
    const { random, diskState, number } = machine;
    const isInPlan = this.#deps.plan.faults.includes("crashAtBoundary");
    if (this.#deps.isOver() || !isInPlan || diskState.crashAt !== undefined || !random.chance(0.5)) return;
    this.#deps.noteFault("crashAtBoundary", `member ${number} while it takes a snapshot`);
    crashAt(machine, random, 16);
  }

  /** Called at the start of a life. In a crash loop, it may end during the start. */
  started(machine: Machine): void {
    const loop = this.#loops.get(machine);
    if (loop?.random.chance(0.4) === true) crashAt(machine, loop.random, 4, START_BOUNDARIES);
  }

  /**
   * Called when a member has read its disk. In a crash loop, it ends soon: after a short time, at a disk operation, or
   * after a promise.
   */
  booted(machine: Machine): void {
    const loop = this.#loops.get(machine);
    const { life, diskState } = machine;
    if (loop === undefined || life === undefined || diskState.crashAt !== undefined) return;
    const { random } = loop;
    loop.promisesLeft = 0;
    switch (random.below(4)) {
      case 0: {
        const how = random.pick(["powerLoss", "kill"] as const);
        this.#deps.world.schedule(life, random.logReal(0.1, 1_000), "crash loop", () => {
          if (this.#loops.has(machine)) life.end({ kind: how });
        });
        break;
      }
      case 1:
        loop.promisesLeft = random.between(1, 3);
        break;
      default:
        crashAt(machine, random, 3, WRITE_BOUNDARIES);
    }
  }
}

/** The machine crashes, or its process is killed, at one of its next disk operations. */
export function crashAt({ diskState, life }: Machine, random: Random, most: number, boundaries = ALL_BOUNDARIES): void {
  const kinds = random.pick(boundaries);
  const left = random.between(1, kinds[0] === "write" || kinds[0] === "sync" ? most : 2);
  const how = random.pick(["powerLoss", "kill"] as const);
  diskState.crashAt = { kinds, left, crash: () => life?.end({ kind: how }) };
}
