import { ConfigError } from "../../src/server/config/flag-values.ts";
import { isDamage } from "../../src/server/datadir/files/damaged-data.ts";
import type { MemberData } from "../../src/server/datadir/start/member-data.ts";
import { WalDamagedError } from "../../storage/wal/wal.ts";
import type { Faults } from "./faults/faults.ts";
import type { Machine } from "./machine.ts";
import type { Ending, Life } from "./member-life.ts";
import type { Simulation } from "./simulation.ts";

/** The time between two lives in the same process. */
const REPLACE_MS = 5;
const POLL_MS = 50;
/** The time until the machine of an added member is started. */
const START_MS = { from: 5, to: 8_000 };

/** Starts and restarts members, and judges whether each start and end is allowed. */
export class Supervisor {
  readonly #deps: Simulation;
  readonly #faults: Faults;
  /** Machines that will be started soon for a member that was added. */
  readonly #called = new Set<Machine>();
  /** The machines that lost their disk and have started since. */
  readonly #restartedEmpty = new Set<Machine>();
  /** For each life with a lost disk: the members that could have reported that at its start. */
  readonly #witnesses = new Map<Life, { readonly lives: readonly Life[]; readonly faultChanges: number }>();
  /** The peer URLs of the newest membership. */
  #addresses = "";

  constructor(deps: Simulation, faults: Faults) {
    this.#deps = deps;
    this.#faults = faults;
  }

  /** Starts the member later, unless it was removed before. */
  powerOn(machine: Machine, afterMs: number): void {
    const { world, cluster } = this.#deps;
    world.schedule(undefined, afterMs, "power on", () => {
      this.#called.delete(machine);
      if (cluster.roster.isMember(machine.number)) cluster.start(machine);
    });
  }

  /** Starts the machines of members that were added. */
  membershipChanged(): void {
    const { plan, world, cluster, random, onChange } = this.#deps;
    for (const machine of cluster.activeMembers()) {
      if (machine.hasJoined || machine.life !== undefined || this.#called.has(machine)) continue;
      this.#called.add(machine);
      this.powerOn(machine, this.#faults.isOver ? 1 : random.logReal(START_MS.from, START_MS.to));
    }
    if (plan.heals) world.schedule(undefined, 0, "new list", () => this.#restartHealers());
    onChange();
  }

  opened(life: Life, data: MemberData): void {
    const { memberId, restored, wal } = data;
    this.#deps.cluster.roster.learn(memberId, life.machine.number);
    if (this.#deps.plan.heals) this.#noteHealing(life, data);
    this.#inspect(life, wal.lastIndex, restored.hardState);
    life.machine.hasJoined = true;
    this.#faults.crashes.booted(life.machine);
  }

  ended(life: Life, ending: Ending): void {
    const { machine } = life;
    this.#deps.world.note(
      life.name,
      "ends",
      ending.kind === "fatal" ? String(ending.error).split("\n")[0] : ending.kind,
    );
    if (ending.kind === "fatal") this.#judgeEnd(life, ending.error);
    if (ending.kind === "removed") this.#judgeRemoval(life);
    if (ending.kind === "replaced") this.#restartIn(machine, REPLACE_MS);
    else if (!machine.retired) this.#restartIn(machine, this.#faults.crashes.downtime(machine));
    this.#deps.onChange();
  }

  /**
   * Removed members that still run. A member may know no current member, because it never got that far or because all
   * members that it knew have left. It cannot learn of its removal, so it is switched off.
   */
  leavers(): readonly number[] {
    const { cluster, counts } = this.#deps;
    const leavers = cluster.machines.filter(
      ({ number, life, retired }) => life !== undefined && !retired && !cluster.roster.isMember(number),
    );
    for (const { life } of leavers) {
      const known = life?.booted?.machine.cluster.members() ?? [];
      if (life === undefined || known.some(({ id }) => cluster.roster.isMember(cluster.roster.numberOf(id)))) continue;
      counts.add("removed, and knew nobody");
      life.machine.retired = true;
      life.end({ kind: "kill" });
    }
    return leavers.filter(({ life }) => life !== undefined).map(({ number }) => number);
  }

  #restartIn(machine: Machine, milliseconds: number): void {
    const { world, cluster } = this.#deps;
    world.schedule(undefined, milliseconds, "restart", () => {
      if (machine.life !== undefined || machine.retired) return;
      // The member was added and removed, and never took part, so it is not started any more.
      if (!machine.hasJoined && !cluster.roster.isMember(machine.number)) return;
      if (this.#faults.crashes.keepsDown(machine)) {
        this.#restartIn(machine, POLL_MS);
        return;
      }
      cluster.start(machine);
      this.#faults.crashes.started(machine);
      if (machine.damage === "lost" && machine.life !== undefined) {
        // Only the first life on the empty disk certainly asks. It may have created a log before the power failed.
        const lives = this.#restartedEmpty.has(machine) ? [] : this.#whoKnows(machine.number);
        this.#restartedEmpty.add(machine);
        this.#witnesses.set(machine.life, { lives, faultChanges: this.#faults.changes });
      }
    });
  }

  /** The members that serve requests, are not paused, and can exchange messages with this machine. */
  #whoKnows(number: number): readonly Life[] {
    const { plan, world, cluster, network } = this.#deps;
    if (!network.isCalm) return [];
    return cluster.machines.flatMap(({ life, number: other }) => {
      // A restarting first member asks the other first members.
      if (other > plan.members || !cluster.roster.isMember(other)) return [];
      if (life === undefined || other === number || !life.isServing || life.heldUntil > world.now) return [];
      return network.isConnected(other, number) ? [life] : [];
    });
  }

  /** A member may only end itself because of a fault of its disk. */
  #judgeEnd(life: Life, error: unknown): void {
    const { plan, world, cluster, counts, fail } = this.#deps;
    const { machine } = life;
    if (error instanceof Retired) {
      machine.retired = true;
      return;
    }
    const text = textOf(error);
    const isDamaged = machine.damage !== "none";
    const isRefusal = isDamage(error) || error instanceof ConfigError;
    if (isDamaged && plan.heals && cluster.roster.isMember(machine.number) && !/does not heal again/.test(text)) {
      // It found the damage while it ran, or no member has answered. Its next start heals.
      if (isRefusal) return;
    } else if (isDamaged && (machine.damage !== "state" || isRefusal)) {
      machine.retired = true;
      counts.add(error instanceof WalDamagedError ? "damaged log refused" : `${machine.damage} disk refused`);
      return;
    }
    if (/\(simulated\)/.test(text)) return;
    // A stop has a time limit, which a lasting fault of the disk can exceed.
    const isSlow = machine.diskState.slowFactor > 1 || machine.diskState.stalledUntil === Infinity;
    const isStopLate = text.includes("the disk did not finish its work");
    if (isStopLate && plan.lasting !== undefined && isSlow) return;
    // Short faults that overlap can exceed the limit too.
    if (isStopLate && life.diskDelays.explainTimeoutAt(world.now)) {
      counts.add("the disk outlasted a stop");
      return;
    }
    // The members that it was told are outdated, or none responded. It gets a new list and tries again.
    if (error instanceof Error && error.name === ConfigError.name && !machine.hasJoined && !machine.isInitialMember) {
      counts.add("joined in vain");
      return;
    }
    // It was removed before it ever took part, and the cluster turns it away.
    if (error instanceof ConfigError && !machine.hasJoined && !cluster.roster.isMember(machine.number)) {
      machine.retired = true;
      return;
    }
    fail("member", `${life.name} ended itself: ${text}`);
  }

  /**
   * A removed member ended with exit code 0. Until a running voter has applied the removal, the others may need its
   * responses to learn of it (raft/README.md). In that case, a supervisor restarts it, as in docker-compose.yml. A
   * learner that knows the removal does not help, because it is not asked for its vote.
   */
  #judgeRemoval({ machine, name, booted }: Life): void {
    const { cluster, counts, fail } = this.#deps;
    const id = booted?.memberId ?? 0n;
    if (!cluster.roster.removed.has(id)) fail("member", `${name} ended as one that was removed, and is a member`);
    if (!cluster.activeVoters().some((voter) => voter.life?.booted?.machine.cluster.isRemoved(id))) return;
    machine.retired = true;
    counts.add("removed member ended");
  }

  /** A member that has healed is sound again. Its disk may then be damaged anew. */
  #noteHealing(life: Life, { restored: { before, hardState }, wal }: MemberData): void {
    const { history, counts, fail } = this.#deps;
    const { machine } = life;
    // A healing moves the files that it replaces into a directory of their own.
    const copies = new Set(machine.disk.paths().flatMap((path) => /^\/data\/damaged-\d+\//.exec(path) ?? [])).size;
    if (copies === machine.copies && !machine.hasNewLog) return;
    const where = { member: machine.number, life: life.number };
    if (machine.damage === "none") fail("member", `member ${machine.number} has healed without damage`);
    if (machine.hasNewLog) {
      history.probe({ ...where, kind: "healed", ...before });
      history.probe({ ...where, kind: "damaged", what: "lost" });
    } else if (machine.damage === "log") this.#inspect(life, wal.lastIndex, hardState);
    else if (wal.firstIndex > wal.lastIndex) {
      // The log restarts after the new store, as after a snapshot.
      for (const kind of ["installing", "installed"] as const) history.probe({ ...where, kind, ...before });
    }
    counts.add(`${machine.damage} disk healed${machine.hasNewLog ? "" : " without a leader"}`);
    machine.copies = copies;
    machine.hasNewLog = false;
    machine.damage = "none";
    machine.durable = { lastIndex: wal.lastIndex, term: hardState.term, vote: hardState.vote };
  }

  /** A member that waits to heal may have outdated addresses in its flags. */
  #restartHealers(): void {
    const { cluster } = this.#deps;
    const addresses = cluster.roster.newest.records.flatMap(({ peerURLs }) => peerURLs).join();
    if (addresses === this.#addresses) return;
    this.#addresses = addresses;
    for (const { life, damage } of cluster.machines) {
      if (damage !== "none" && life?.booted === undefined) life?.end({ kind: "kill" });
    }
  }

  /** After damage to a disk, a start must find everything that was promised from it, or fail. */
  #inspect(life: Life, lastIndex: number, hardState: { readonly term: number; readonly vote: bigint }): void {
    const { cluster, counts, fail } = this.#deps;
    const { machine } = life;
    switch (machine.damage) {
      case "none":
        return;
      case "state":
        // A start checks all blocks. The damage was repaired, or is in none that the store needs.
        machine.damage = "none";
        counts.add("damaged store opened");
        return;
      case "lost": {
        // It asked the first member that responded, which may not know it, or no member knows it any more.
        if (!machine.isInitialMember || !cluster.roster.isMember(machine.number))
          throw new Retired("a lost disk comes back");
        const { lives, faultChanges } = this.#witnesses.get(life) ?? { lives: [], faultChanges: 0 };
        // A fault in between may have delayed the response.
        const witnesses = faultChanges === this.#faults.changes ? lives : [];
        const now = this.#whoKnows(machine.number);
        if (witnesses.some((witness) => now.includes(witness))) {
          fail("second life", `${life.name} lost its disk and starts as new, though members know that it ran`);
        }
        // No member could report it. An operator must not do this, because the member would be a danger from here on,
        // as in etcd.
        throw new Retired("a lost disk comes back with nobody there who knows");
      }
      case "log": {
        const { durable } = machine;
        // There may be more entries: the power may fail after a write is on disk, and before the log reports that.
        const hasVote = durable.vote === 0n || hardState.vote === durable.vote;
        const hasState = hardState.term > durable.term || (hardState.term === durable.term && hasVote);
        const isWhole = lastIndex >= durable.lastIndex && hasState;
        if (isWhole) {
          counts.add("damage that met nothing");
          return;
        }
        if (!machine.damagedTail) {
          fail(
            "damaged log",
            `${life.name} starts with entries to ${lastIndex} in term ${hardState.term} from a damaged log that had ` +
              `${durable.lastIndex} in term ${durable.term}`,
          );
        }
        // A damaged last write looks like an incomplete one, even if it was synced. No log can distinguish them, so the
        // member does not continue here.
        throw new Retired("a damaged end of the log was taken for a torn one");
      }
    }
  }
}

/** Ends a life because the plan takes its machine out of the run. */
class Retired extends Error {
  override readonly name = "Retired";
}

export function textOf(error: unknown): string {
  return error instanceof Error ? (error.stack ?? error.message) : String(error);
}
