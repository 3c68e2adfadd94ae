import type { Restored } from "../../raft/types.ts";
import { ConfigError } from "../../src/config/flag-values.ts";
import { isDamage } from "../../src/datadir/damaged-data.ts";
import { DEFAULT_SLICE } from "../../src/services/read-pace.ts";
import { WalDamagedError } from "../../storage/wal/wal.ts";
import { checkAnswers, Permissions } from "./checkers/permissions.ts";
import { type Cluster, createCluster, foundersOf, type Prepared } from "./cluster.ts";
import { FaultCounts } from "./fault-counts.ts";
import { Faults } from "./faults.ts";
import { History, type Operation, type Violation } from "./history.ts";
import { attachProbeCheckers, type Checked, checkHistory } from "./judge.ts";
import { copiesOn, type Machine } from "./machine.ts";
import type { Life, LifeDeps } from "./member-life.ts";
import { Operator } from "./operator.ts";
import { originalPuts, prepareFounders } from "./origin.ts";
import { observeMessage } from "./probes.ts";
import type { ReleasedProgram } from "./program.ts";
import { QuorumWatch } from "./quorum-watch.ts";
import { Random } from "./random.ts";
import type { Recorder } from "./recorder.ts";
import { Roster } from "./roster.ts";
import { expiriesPerSecond, limitsOfPlan } from "./sim-limits.ts";
import { Network } from "./sim-network.ts";
import { ClientPort } from "./sim-rpc.ts";
import { SlowLeaders } from "./slow-leader.ts";
import { describePlan, distanceMsOf, type Plan } from "./swarm.ts";
import { UserAdmin } from "./user-admin.ts";
import { userOfClient, Workload } from "./workload.ts";
import { World } from "./world.ts";

export interface RunOptions {
  /** Gets every event, fault, log line and response as it happens. */
  readonly onLine?: (line: string) => void;
  /** Some members run this version. */
  readonly released?: ReleasedProgram;
  readonly recorder?: Recorder;
}

export interface RunResult {
  readonly seed: string;
  readonly traceHash: string;
  readonly simulatedMs: number;
  /** The part of this time in which faults could happen. 0 if the plan has none. */
  readonly faultyMs: number;
  /** The CPU time of this process. */
  readonly cpuMs: number;
  readonly events: number;
  /** The number of successful operations, by kind. */
  readonly operations: Readonly<Record<string, number>>;
  /** The number of checks, by kind. */
  readonly checked: Readonly<Record<string, number>>;
  readonly faults: Readonly<Record<string, number>>;
  readonly failure: Violation | undefined;
  readonly plan: string;
  readonly lastLines: readonly string[];
}

/** Faults begin when the cluster has had time to start. */
const FAULTS_FROM_MS = 2_000;
/** After the faults, every running member must serve requests within this time plus the necessary election timeouts. */
const RECOVERY_MS = 30_000;
/** The turns of the event loop between two entries that a follower with tiny limits receives. */
const TURNS_AN_ENTRY = 10;
const POLL_MS = 50;
/** The time between two lives in the same process. */
const REPLACE_MS = 5;
/** The time that the lease checker allows for an expiry, in addition to the longest time-to-live. */
const LEASE_SLACK_MS = 20_000;
/** The time until the machine of an added member is started. */
const START_MS = { from: 5, to: 8_000 };
const TICK_MS = 1_000;

/** All keys that clients use. */
function keysOf({ workload }: Plan): string[] {
  return Array.from({ length: workload.keys }, (_, i) => `k${i}`);
}

/** Runs one seed, from the first start to the last check. */
export async function runPlan(drawn: Plan, options: RunOptions = {}): Promise<RunResult> {
  // The released version does not know the flag.
  const plan = options.released === undefined ? drawn : { ...drawn, heals: false };
  const before = process.cpuUsage();
  options.released?.setLimits(limitsOfPlan(plan));
  const run = new Run(plan, await prepareFounders(plan), options);
  await run.world.run();
  const checked = run.judge();
  if (options.recorder !== undefined) options.recorder.result = { history: run.history, checked };
  const { user, system } = process.cpuUsage(before);
  return {
    seed: plan.seed,
    traceHash: run.world.trace.hash,
    simulatedMs: run.world.now,
    faultyMs: run.faultyMs,
    cpuMs: (user + system) / 1_000,
    events: run.world.events,
    operations: countOperations(run.history),
    checked: { ...checked.counts, ...run.storeCounts.toRecord() },
    faults: run.counts.toRecord(),
    failure: checked.violations[0],
    plan: describePlan(plan),
    lastLines: run.world.trace.last(80),
  };
}

class Run {
  readonly world: World;
  readonly history: History;
  readonly counts = new FaultCounts();
  readonly storeCounts = new FaultCounts();
  readonly #plan: Plan;
  readonly #cluster: Cluster;
  readonly #workload: Workload;
  readonly #faults: Faults;
  readonly #quorum: QuorumWatch;
  readonly #network: Network;
  #faultsFrom: number | undefined;
  #faultsUntil: number | undefined;
  readonly #roster: Roster;
  readonly #operator: Operator | undefined;
  readonly #userAdmin: UserAdmin | undefined;
  readonly #permissions: Permissions | undefined;
  /** Machines that will be started soon for a member that was added. */
  readonly #called = new Set<Machine>();
  /** The machines that lost their disk and have started since. */
  readonly #restartedEmpty = new Set<Machine>();
  /** For each life with a lost disk: the members that could have reported that at its start. */
  readonly #witnesses = new Map<Life, { readonly lives: readonly Life[]; readonly faultChanges: number }>();
  /** The number of starts and ends of faults. */
  #faultChanges = 0;
  /** The peer URLs of the newest membership. */
  #addresses = "";

  constructor(plan: Plan, prepared: readonly Prepared[], options: RunOptions) {
    this.#plan = plan;
    const { counts } = this;
    const random = new Random(plan.seed);
    const world = new World({
      onUncaught: (owner, error) => this.#report("uncaught", `${owner?.name ?? "world"}: ${textOf(error)}`),
    });
    this.world = world;
    world.trace.onLine = options.onLine;
    const history = new History(
      {
        electionMs: plan.electionMs,
        heartbeatMs: plan.heartbeatMs,
        maxDrift: plan.drift,
        distanceMs: distanceMsOf(plan),
        expiriesPerSecond: expiriesPerSecond(plan),
        originalPuts: originalPuts(plan),
      },
      () => world.now,
    );
    this.history = history;
    attachProbeCheckers(history);
    options.recorder?.attach(world, history);
    if (plan.users !== undefined) {
      this.#permissions = new Permissions(history, keysOf(plan));
      history.attach(this.#permissions);
    }

    const machines: Machine[] = [];
    this.#roster = new Roster(foundersOf(plan), () => machines);
    const network = new Network({
      world,
      random: random.split("network"),
      counts,
      distanceMs: distanceMsOf(plan),
      onSend: (host, message) => {
        const life = this.#cluster.machines[host - 1]?.life;
        if (life !== undefined) observeMessage(message, life.observer);
        this.#faults.sent(host, message);
      },
      onTaken: (host, message) => this.#faults.heard(host, message),
      onReceives: (host) => {
        const machine = this.#cluster.machines[host - 1];
        if (machine !== undefined) this.#faults.receives(machine);
      },
    });
    this.#network = network;
    network.weather.meanMs = plan.meanLatencyMs;
    network.weather.tellsLoss = plan.tellsLoss;
    const port = new ClientPort(world, network, random.split("client port"));
    port.onLoss = () => counts.add("client connection broken");
    const lifeDeps: LifeDeps = {
      world,
      network,
      port,
      history,
      counts,
      storeCounts: this.storeCounts,
      store: plan.store,
      roster: this.#roster,
      verbose: options.onLine !== undefined || options.recorder !== undefined,
      readSlice: { keys: plan.readSliceKeys, bytes: DEFAULT_SLICE.bytes },
      onOpened: (life, { memberId, restored, wal }) => {
        this.#roster.learn(memberId, life.machine.number);
        if (plan.heals) this.#noteHealing(life, restored);
        this.#inspect(life, wal.lastIndex, restored.hardState);
        life.machine.hasJoined = true;
        this.#faults.booted(life.machine);
      },
      onChange: () => this.#changed(),
      onStore: (life, activity) => this.#faults.store.began(life, activity),
      onEnded: (life, ending) => {
        world.trace.note(world.now, life.name, "ends", ending.kind === "fatal" ? firstLine(ending.error) : ending.kind);
        if (ending.kind === "fatal") this.#judgeEnd(life, ending.error);
        if (ending.kind === "removed") this.#judgeRemoval(life);
        if (ending.kind === "replaced") this.#restartIn(life.machine, REPLACE_MS);
        else this.#restartLater(life);
        this.#changed();
      },
    };
    this.#cluster = createCluster(plan, random, machines, lifeDeps, prepared, options.released?.program);
    this.#quorum = new QuorumWatch(world, this.#cluster, network, history, plan);
    network.onChange = () => this.#quorum.update();
    this.#workload = new Workload(plan, {
      world,
      port,
      history,
      random: random.split("workload"),
      members: () => this.#known(),
      report: (checker, message) => this.#report(checker, message),
    });
    this.#faults = new Faults(plan, {
      world,
      random: random.split("faults"),
      cluster: this.#cluster,
      network,
      port,
      counts,
      history,
      clients: this.#workload.clients,
      onChange: () => {
        this.#faultChanges++;
        this.#changed();
      },
    });
    this.#operator =
      plan.membership &&
      new Operator(plan.membership, {
        world,
        random: random.split("operator"),
        cluster: this.#cluster,
        port,
        history,
        counts,
      });
    this.#userAdmin =
      plan.users &&
      new UserAdmin({
        world,
        port,
        random: random.split("user admin"),
        members: () => this.#known(),
        keys: plan.workload.keys,
        everyMs: plan.users.everyMs,
      });
    const calls = random.split("joining");
    this.#roster.onChange = () => {
      this.#callJoiners(() => (this.#faults.isOver ? 1 : calls.logReal(START_MS.from, START_MS.to)));
      if (plan.heals) world.schedule(undefined, 0, "new list", () => this.#restartHealers());
      this.#changed();
    };
    history.onProbe = (probe) => this.#faults.seen(probe);
    const founding = random.split("founding");
    for (const machine of this.#cluster.machines) {
      // Some of the first members start much later than the others.
      const afterMs = founding.chance(0.1) ? founding.logReal(100, 20_000) : random.real(0, 50);
      world.schedule(undefined, afterMs, "power on", () => {
        // The member was removed before its first start, which is then canceled.
        if (this.#roster.isMember(machine.number)) this.#cluster.start(machine);
      });
    }
    world.schedule(undefined, 0, "begin", () => void this.#phases());
  }

  /** The time so far in which faults could happen. */
  get faultyMs(): number {
    const { faults } = this.#plan;
    const from = this.#faultsFrom;
    if (faults.length === 0 || from === undefined) return 0;
    return (this.#faultsUntil ?? this.world.now) - from;
  }

  /** Called at the end. Checks the whole history. */
  judge(): Checked {
    const permissions = this.#permissions;
    if (permissions === undefined) return checkHistory(this.history);
    const userOf = ({ client }: Operation): string => userOfClient(this.#plan, client);
    const answers = checkAnswers(this.history, permissions, userOf, keysOf(this.#plan));
    return checkHistory(this.history, [["answers-permitted", answers]]);
  }

  async #phases(): Promise<void> {
    const { world, history } = this;
    this.#workload.start();
    this.#userAdmin?.start();
    this.#tick();
    await this.#sleep(FAULTS_FROM_MS);
    this.#faultsFrom = world.now;
    this.#faults.start();
    this.#operator?.start();
    await this.#endureFaults();

    this.#operator?.stop();
    this.#userAdmin?.stop();
    this.#faults.stop();
    this.#faultsUntil = world.now;
    for (const machine of this.#cluster.machines) {
      if (machine.lives > 0 || this.#roster.isMember(machine.number)) this.#cluster.start(machine);
    }
    world.trace.note(world.now, "world", "healed", "");
    history.world({ kind: "healed" });
    await this.#until(
      RECOVERY_MS,
      () => (this.#operator?.busy ?? 0) === 0 && this.#cluster.machines.every(({ life }) => life?.isStopping !== true),
      "changes of the membership never come back, or who was asked to stop never ends",
    );
    await this.#demandProgress();
    history.world({ kind: "recovered" });
    await this.#sleep(this.#plan.calmMs);

    this.#workload.stop();
    await this.#until(RECOVERY_MS, () => this.#workload.busy === 0, "requests never come back");
    await this.#settle();
    world.finish();
  }

  #endureFaults(): Promise<void> {
    const { slowLeaders, safetyMs, seed } = this.#plan;
    if (slowLeaders === undefined) return this.#sleep(safetyMs);
    return new SlowLeaders(this.#plan, {
      world: this.world,
      random: new Random(seed).split("slow leaders"),
      cluster: this.#cluster,
      network: this.#network,
      counts: this.counts,
      client: this.#workload.scripted(),
      onChange: () => this.#changed(),
      report: (checker, message) => this.#report(checker, message),
    }).run(slowLeaders);
  }

  /** After the faults, every working member must catch up and serve writes and reads. */
  async #demandProgress(): Promise<void> {
    const goal = this.#roster.appliedIndex;
    await Promise.all(
      this.#running().map(async (number) => {
        // The member may find its damaged disk only now.
        const isOut = (): boolean => !this.#running().includes(number);
        const patienceMs = RECOVERY_MS + this.#catchUpMs(number, goal);
        await this.#until(
          patienceMs,
          () => isOut() || this.#appliedBy(number) >= goal,
          () => `healed, and member ${number} is at ${this.#appliedBy(number)} of ${goal} after ${patienceMs} ms`,
        );
        const wrote = await this.#workload.writeOne(number, RECOVERY_MS);
        const read = wrote && (await this.#workload.readAll(number, RECOVERY_MS));
        if (isOut()) return;
        if (!wrote) this.#report("liveness", `healed, and member ${number} takes no write for ${RECOVERY_MS} ms`);
        else if (!read) this.#report("liveness", `healed, and member ${number} answers no read for ${RECOVERY_MS} ms`);
      }),
    );
  }

  #appliedBy(number: number): number {
    return this.#cluster.machines[number - 1]?.life?.booted?.machine.appliedIndex ?? 0;
  }

  /**
   * The additional time that a member may need to catch up to the goal. With tiny limits, an entry is sent when the
   * previous one is acknowledged. That takes a round trip and two disk writes per entry. The result is twice that.
   */
  #catchUpMs(number: number, goal: number): number {
    const { tinyLimits, meanLatencyMs, syncMs, turnMs } = this.#plan;
    if (!tinyLimits) return 0;
    const lacks = Math.max(0, goal - (this.#cluster.machines[number - 1]?.durable.lastIndex ?? 0));
    return Math.ceil(2 * lacks * (2 * meanLatencyMs + 2 * syncMs + TURNS_AN_ENTRY * turnMs));
  }

  /**
   * Nothing is written any more. All members must reach the same state, and all watchers must receive the same events.
   */
  async #settle(): Promise<void> {
    const { history, world } = this;
    const machines = this.#cluster.machines;
    const applied = (): number[] => this.#sound().map(({ number }) => this.#appliedBy(number));
    const goal = this.#roster.appliedIndex;
    await this.#until(
      RECOVERY_MS + Math.max(0, ...this.#sound().map(({ number }) => this.#catchUpMs(number, goal))),
      () => new Set(applied()).size === 1,
      () => `members stay apart: ${applied().join()}`,
    );
    await this.#until(
      RECOVERY_MS,
      () => this.#leavers().length === 0,
      () => `removed, and running on: members ${this.#leavers().join()}`,
    );
    for (const { life } of machines) life?.look();
    await this.#outliveLeases();
    // A watcher that has not caught up gets no response. It must get one to its second request, after it has had the
    // time to catch up.
    for (let round = 0; round < 2; round++) {
      this.#workload.askProgress();
      await this.#sleep(1_000 + 40 * this.#plan.meanLatencyMs);
    }
    for (const { life } of machines) life?.look();
    // Two reads at a time, without others. The second one may arrive during the round of the first.
    const apartMs = 4 * this.#plan.meanLatencyMs;
    await Promise.all(this.#running().map((number) => this.#workload.readTwice(number, RECOVERY_MS, apartMs)));
    world.trace.note(world.now, "world", "settled", "");
    history.world({ kind: "settled" });
    history.tick();
  }

  /** Leases are no longer renewed. Waits until all have expired, or should have. */
  async #outliveLeases(): Promise<void> {
    const left = (): number =>
      Math.max(...this.#cluster.machines.map(({ life }) => life?.booted?.machine.leases.size ?? 0));
    const end = this.world.now + this.#plan.workload.leaseSeconds * 1_000 + LEASE_SLACK_MS;
    while (left() > 0 && this.world.now < end) await this.#sleep(TICK_MS);
  }

  /** The voters that can serve requests. */
  #running(): number[] {
    const { voters } = this.#roster.newest;
    return voters.filter((number) => this.#cluster.machines[number - 1]?.retired === false);
  }

  /** The machines of all members, including learners, that still take part in the run. */
  #sound(): readonly Machine[] {
    return this.#cluster.machines.filter(({ number, retired }) => !retired && this.#roster.isMember(number));
  }

  /** The members that clients know: the current ones, and removed ones that still run. */
  #known(): readonly number[] {
    const known = this.#cluster.machines.filter(
      ({ number, life }) => life?.booted !== undefined || this.#roster.isMember(number),
    );
    return known.map(({ number }) => number);
  }

  /**
   * Removed members that still run. A member may know no current member, because it never got that far or because all
   * members that it knew have left. It cannot learn of its removal, so it is switched off.
   */
  #leavers(): readonly number[] {
    const leavers = this.#cluster.machines.filter(
      ({ number, life, retired }) => life !== undefined && !retired && !this.#roster.isMember(number),
    );
    for (const { life } of leavers) {
      const known = life?.booted?.machine.cluster.members() ?? [];
      if (life === undefined || known.some(({ id }) => this.#roster.isMember(this.#roster.numberOf(id)))) continue;
      this.counts.add("removed, and knew nobody");
      life.machine.retired = true;
      life.end({ kind: "kill" });
    }
    return leavers.filter(({ life }) => life !== undefined).map(({ number }) => number);
  }

  /** Starts the machines of members that were added. */
  #callJoiners(afterMs: () => number): void {
    for (const machine of this.#sound()) {
      if (machine.hasJoined || machine.life !== undefined || this.#called.has(machine)) continue;
      this.#called.add(machine);
      this.world.schedule(undefined, afterMs(), "power on", () => {
        this.#called.delete(machine);
        if (this.#roster.isMember(machine.number)) this.#cluster.start(machine);
      });
    }
  }

  async #until(patienceMs: number, isDone: () => boolean, complaint: string | (() => string)): Promise<void> {
    const end = this.world.now + patienceMs;
    while (!isDone()) {
      if (this.world.now >= end) {
        this.#report("liveness", typeof complaint === "string" ? complaint : complaint());
        return;
      }
      await this.#sleep(POLL_MS);
    }
  }

  #sleep(milliseconds: number): Promise<void> {
    return this.world.delay(undefined, milliseconds, "phase");
  }

  #tick(): void {
    this.world.schedule(undefined, TICK_MS, "tick", () => {
      this.history.tick();
      this.#changed();
      this.#tick();
    });
  }

  #changed(): void {
    this.#quorum.update();
    this.#stopWhenRefuted();
  }

  #stopWhenRefuted(): void {
    if (this.history.violations.length > 0) this.world.finish();
  }

  #report(checker: string, message: string): void {
    this.history.report(checker, message);
    this.world.finish();
  }

  #restartLater({ machine }: Life): void {
    if (machine.retired) return;
    this.#restartIn(machine, this.#faults.downtime(machine));
  }

  #restartIn(machine: Machine, milliseconds: number): void {
    this.world.schedule(undefined, milliseconds, "restart", () => {
      if (machine.life !== undefined || machine.retired) return;
      // The member was added and removed, and never took part, so it is not started any more.
      if (!machine.hasJoined && !this.#roster.isMember(machine.number)) return;
      if (this.#faults.keepsDown(machine)) {
        this.#restartIn(machine, POLL_MS);
        return;
      }
      this.#cluster.start(machine);
      this.#faults.started(machine);
      if (machine.damage === "lost" && machine.life !== undefined) {
        // Only the first life on the empty disk certainly asks. It may have created a log before the power failed.
        const lives = this.#restartedEmpty.has(machine) ? [] : this.#whoKnows(machine.number);
        this.#restartedEmpty.add(machine);
        this.#witnesses.set(machine.life, { lives, faultChanges: this.#faultChanges });
      }
    });
  }

  /** The members that serve requests, are not paused, and can exchange messages with this machine. */
  #whoKnows(number: number): readonly Life[] {
    const { drop, delay } = this.#network.weather;
    if (drop > 0 || delay > 0 || this.#network.isLagging) return [];
    return this.#cluster.machines.flatMap(({ life, number: other }) => {
      // A restarting first member asks the other first members.
      if (other > this.#plan.members || !this.#roster.isMember(other)) return [];
      if (life === undefined || other === number || !life.isServing || life.heldUntil > this.world.now) return [];
      return this.#network.isConnected(other, number) ? [life] : [];
    });
  }

  /** A member may only end itself because of a fault of its disk. */
  #judgeEnd(life: Life, error: unknown): void {
    const { machine } = life;
    if (error instanceof Retired) {
      machine.retired = true;
      return;
    }
    const text = textOf(error);
    if (
      machine.damage !== "none" &&
      this.#plan.heals &&
      this.#roster.isMember(machine.number) &&
      !/does not heal again/.test(text)
    ) {
      // It found the damage while it ran, or no member has answered. Its next start heals.
      if (isDamage(error) || error instanceof ConfigError) return;
    } else if (
      machine.damage !== "none" &&
      (machine.damage !== "state" || isDamage(error) || error instanceof ConfigError)
    ) {
      machine.retired = true;
      this.counts.add(error instanceof WalDamagedError ? "damaged log refused" : `${machine.damage} disk refused`);
      return;
    }
    if (/\(simulated\)/.test(text)) return;
    // The members that it was told are outdated, or none responded. It gets a new list and tries again.
    if (error instanceof Error && error.name === ConfigError.name && !machine.hasJoined && !machine.isFounder) {
      this.counts.add("joined in vain");
      return;
    }
    this.#report("member", `${life.name} ended itself: ${text}`);
  }

  /**
   * A removed member ended with exit code 0. Until a running voter has applied the removal, the others may need its
   * responses to learn of it (raft/README.md). In that case, a supervisor restarts it, as in docker-compose.yml. A
   * learner that knows the removal does not help, because it is not asked for its vote.
   */
  #judgeRemoval({ machine, name, booted }: Life): void {
    const id = booted?.memberId ?? 0n;
    if (!this.#roster.wasRemoved(id)) this.#report("member", `${name} ended as one that was removed, and is a member`);
    const voters = this.#running().map((number) => this.#cluster.machines[number - 1]);
    if (!voters.some((voter) => voter?.life?.booted?.machine.cluster.isRemoved(id))) return;
    machine.retired = true;
    this.counts.add("removed member ended");
  }

  /** A member that has healed is sound again. Its disk may then be damaged anew. */
  #noteHealing({ machine, number }: Life, { before, hardState }: Restored): void {
    const copies = copiesOn(machine);
    if (copies === machine.copies && !(machine.damage === "lost" && before.index > 0)) return;
    const where = { member: machine.number, life: number };
    if (machine.damage === "none") this.#report("member", `member ${machine.number} has healed without damage`);
    this.history.probe({ ...where, kind: "healed", ...before });
    this.history.probe({ ...where, kind: "damaged", what: "lost" });
    this.counts.add(`${machine.damage} disk healed`);
    machine.copies = copies;
    machine.damage = "none";
    machine.durable = { lastIndex: before.index, term: hardState.term, vote: hardState.vote };
  }

  /** A member that waits to heal may have outdated addresses in its flags. */
  #restartHealers(): void {
    const addresses = this.#roster.newest.records.flatMap(({ peerURLs }) => peerURLs).join();
    if (addresses === this.#addresses) return;
    this.#addresses = addresses;
    for (const { life, damage } of this.#cluster.machines) {
      if (damage !== "none" && life?.booted === undefined) life?.end({ kind: "kill" });
    }
  }

  /** After damage to a disk, a start must find everything that was promised from it, or fail. */
  #inspect(life: Life, lastIndex: number, hardState: { readonly term: number; readonly vote: bigint }): void {
    const { machine } = life;
    switch (machine.damage) {
      case "none":
        return;
      case "state":
        // A start checks all blocks. The bit was behind the last one, or its file has been replaced.
        machine.damage = "none";
        this.counts.add("damage that met nothing");
        return;
      case "lost": {
        // It asked the first member that responded, which may not know it, or no member knows it any more.
        if (!machine.isFounder || !this.#roster.isMember(machine.number)) throw new Retired("a lost disk comes back");
        const { lives, faultChanges } = this.#witnesses.get(life) ?? { lives: [], faultChanges: 0 };
        // A fault in between may have delayed the response.
        const witnesses = faultChanges === this.#faultChanges ? lives : [];
        const now = this.#whoKnows(machine.number);
        if (witnesses.some((witness) => now.includes(witness))) {
          this.#report("second life", `${life.name} lost its disk and starts as new, though members know that it ran`);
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
          this.counts.add("damage that met nothing");
          return;
        }
        if (!machine.damagedTail) {
          this.#report(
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

function countOperations(history: History): Record<string, number> {
  const counts: Record<string, number> = {};
  for (const { request, outcome } of history.operations) {
    if (outcome.kind === "ok") counts[request.kind] = (counts[request.kind] ?? 0) + 1;
  }
  return counts;
}

function firstLine(error: unknown): string {
  return String(error).split("\n", 1)[0] ?? "";
}

function textOf(error: unknown): string {
  return error instanceof Error ? (error.stack ?? error.message) : String(error);
}
