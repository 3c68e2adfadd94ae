import type { MemoryDisk } from "../../storage/disk/memory-disk.ts";
import { ArchiveChecker } from "./checkers/archive.ts";
import { isAboutBranches } from "./checkers/branches.ts";
import { checkAnswers, createPermissions } from "./checkers/permissions.ts";
import { Cluster } from "./cluster.ts";
import { Counter } from "./collections.ts";
import { Faults } from "./faults/faults.ts";
import { History, type Operation, type RunFacts, type Violation } from "./history.ts";
import { attachProbeCheckers, type Checked, checkHistory } from "./judge.ts";
import { playLastingFaults } from "./lasting/episodes.ts";
import type { Machine } from "./machine.ts";
import type { Life, LifeDeps } from "./member-life.ts";
import { Operator } from "./operator.ts";
import { originalPuts, prepareInitialMembers } from "./origin.ts";
import { observeMessage } from "./probes.ts";
import type { ReleasedProgram } from "./program.ts";
import { loseQuorum } from "./quorum-loss.ts";
import { QuorumWatch } from "./quorum-watch.ts";
import { Random } from "./random.ts";
import { keepDisarming, startRareRequests } from "./rare-requests.ts";
import type { Recorder } from "./recorder.ts";
import type { Clock } from "./sim-env.ts";
import { expiriesPerSecond } from "./sim-limits.ts";
import { Network } from "./sim-network.ts";
import { ClientPort } from "./sim-rpc.ts";
import type { Simulation } from "./simulation.ts";
import { SlowLeaders } from "./slow-leader.ts";
import { strandLeaders } from "./stranded-leader.ts";
import { Supervisor, textOf } from "./supervisor.ts";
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
  /** Of a disaster: the steps that the operator has needed. */
  readonly steps?: number | undefined;
}

/** Faults begin when the cluster has had time to start. */
const FAULTS_FROM_MS = 2_000;
/** After the faults, every running member must serve requests within this time plus the necessary election timeouts. */
const RECOVERY_MS = 30_000;
/** The majority may need a new member, which asks for the members and the timeline, and gets a snapshot. */
const JOINING_ROUND_TRIPS = 20;
/** The turns of the event loop between two entries that a follower with tiny limits receives. */
const TURNS_AN_ENTRY = 10;
const POLL_MS = 50;
/** The time that the lease checker allows for an expiry, in addition to the longest time-to-live. */
const LEASE_SLACK_MS = 20_000;
const TICK_MS = 1_000;

/** Runs one seed, from the first start to the last check. */
export async function runPlan(drawn: Plan, options: RunOptions = {}): Promise<RunResult> {
  // The checks of repairs require more than releases can do.
  const plan =
    options.released === undefined ? drawn : { ...drawn, heals: false, losesMajority: false, archive: undefined };
  const before = process.cpuUsage();
  const run = new Run(plan, await prepareInitialMembers(plan), options);
  const { world, history, counts } = run.simulation;
  await world.run();
  if (history.violations.length === 0) await run.restoreArchive();
  if (plan.losesMajority && history.violations.length === 0) await loseQuorum(run.simulation, factsOf(plan));
  const checked = run.judge();
  if (options.recorder !== undefined) options.recorder.result = { history, checked };
  const operations = new Counter();
  for (const { request, outcome } of history.operations) if (outcome.kind === "ok") operations.add(request.kind);
  const { user, system } = process.cpuUsage(before);
  return {
    seed: plan.seed,
    traceHash: world.trace.hash,
    simulatedMs: world.now,
    faultyMs: plan.faults.length === 0 ? 0 : Math.max(0, (history.phases.healed?.at ?? world.now) - FAULTS_FROM_MS),
    cpuMs: (user + system) / 1_000,
    events: world.events,
    operations: operations.counts,
    checked: { ...checked.counts, ...run.storeCounts.counts },
    faults: counts.counts,
    failure: checked.violations[0],
    plan: describePlan(plan),
    lastLines: world.trace.lastLines,
  };
}

/** Connects the parts of a run, and leads it through its phases. */
class Run {
  readonly simulation: Simulation;
  readonly storeCounts = new Counter();
  /** Called at the end. Checks the whole history. */
  readonly judge: () => Checked;
  readonly #workload: Workload;
  readonly #faults: Faults;
  readonly #supervisor: Supervisor;
  readonly #archive: ArchiveChecker | undefined;
  /** A member that has reported that all its entries are in the archive. */
  #archived: Life | undefined;

  constructor(plan: Plan, disks: readonly MemoryDisk[], { onLine, recorder, released }: RunOptions) {
    const counts = new Counter();
    const random = new Random(plan.seed);
    const world = new World((owner, error) => fail("uncaught", `${owner?.name ?? "world"}: ${textOf(error)}`));
    world.trace.onLine = onLine;
    const history = new History(factsOf(plan), () => world.now);
    attachProbeCheckers(history);
    recorder?.attach(world, history);
    const keys = Array.from({ length: plan.workload.keys }, (_, i) => `k${i}`);
    const permissions = plan.users && history.attach("permissions", (report) => createPermissions(report, keys));
    const userOf = ({ client }: Operation): string => userOfClient(plan, client);
    this.judge = () =>
      checkHistory(history, permissions ? [checkAnswers(history, permissions.eras, userOf, keys)] : []);

    const fail = (checker: string, message: string): void => {
      history.report(checker, message);
      world.finish();
    };
    const onChange = (): void => {
      quorum.update();
      if (history.violations.length > 0) world.finish();
    };
    const network = new Network({
      plan,
      world,
      counts,
      random: random.split("network"),
      onSend: (host, message) => {
        const life = cluster.machines[host - 1]?.life;
        if (life !== undefined) observeMessage(message, life.observer);
        this.#faults.sent(host, message);
      },
      onReceived: (host, message) => this.#faults.heard(host, message),
      onSnapshot: (host) => this.#faults.crashes.receives(cluster.machines[host - 1] as Machine),
    });
    const port = new ClientPort(world, network, random.split("client port"));
    port.onLoss = () => counts.add("client connection broken");
    const parts = { plan, world, history, network, port, counts, random, onChange, fail };
    const clocks = (): Clock[] => cluster.machines.map(({ clock }) => clock);
    this.#archive =
      plan.archive && new ArchiveChecker({ ...parts, clocks, random: random.split("restores") }, this.storeCounts);
    const lifeDeps: Omit<LifeDeps, "cluster"> = {
      ...parts,
      storeCounts: this.storeCounts,
      storeSnapshots: new Set(),
      verbose: onLine !== undefined || recorder !== undefined,
      onOpened: (life, data) => this.#supervisor.opened(life, data),
      onLogged: (life, message) => {
        if (isAboutBranches(message)) fail("branches", `${life.name} logs: ${message}`);
        if (message.endsWith("with a higher priority")) this.storeCounts.add("priorities: handovers");
        this.#faults.repairTraps.logged(life, message);
      },
      archiveOf: (life) => this.#archive?.archive.seenBy(life, this.#archive.eventsOf(life)),
      onStore: (life, activity) => this.#faults.storeTraps.began(life, activity),
      onSlice: (life) => this.#faults.longEntries.sliced(life),
      onEnded: (life, ending) => this.#supervisor.ended(life, ending),
    };
    const cluster: Cluster = new Cluster(lifeDeps, disks, released?.program);
    this.simulation = { ...parts, cluster };
    const quorum = new QuorumWatch(this.simulation);
    this.#workload = new Workload(this.#withStream("workload"));
    this.#faults = new Faults(this.#withStream("faults"));
    this.#supervisor = new Supervisor(this.#withStream("joining"), this.#faults);
    network.onChange = () => quorum.update();
    cluster.roster.onChange = () => this.#supervisor.membershipChanged();
    history.onProbe = (probe) => this.#faults.seen(probe);

    const bootstrapping = random.split("founding");
    for (const machine of cluster.machines) {
      // Some of the first members start much later than the others.
      this.#supervisor.powerOn(
        machine,
        bootstrapping.chance(0.1) ? bootstrapping.logReal(100, 20_000) : random.real(0, 50),
      );
    }
    world.schedule(undefined, 0, "begin", () => void this.#phases());
  }

  #withStream(name: string): Simulation {
    return { ...this.simulation, random: this.simulation.random.split(name) };
  }

  async #phases(): Promise<void> {
    const { plan, world, history, cluster } = this.simulation;
    const operator = plan.membership && new Operator(plan.membership, this.#withStream("operator"));
    const userAdmin = new UserAdmin(this.#withStream("user admin"));
    this.#workload.start();
    if (plan.users !== undefined) userAdmin.start(plan.users.everyMs);
    this.#tick();
    await this.#sleep(FAULTS_FROM_MS);
    this.#faults.start();
    if (this.#archive !== undefined) this.#archive.archive.faultShare = plan.archive?.faultShare ?? 0;
    operator?.start();
    if (plan.rareRequests) startRareRequests(this.#withStream("rare requests"), this.#workload);
    await this.#play();

    operator?.stop();
    userAdmin.stop();
    this.#faults.stop();
    if (this.#archive !== undefined) this.#archive.archive.faultShare = 0;
    for (const machine of cluster.machines) {
      if (machine.lives > 0 || cluster.roster.isMember(machine.number)) cluster.start(machine);
    }
    if (plan.lasting !== undefined) {
      const script = { client: this.#workload.scripted(), checked: this.storeCounts };
      await playLastingFaults({ ...this.#withStream("episodes"), ...script }, plan.lasting);
    }
    world.note("world", "healed");
    history.world({ kind: "healed" });
    if (plan.rareRequests) void keepDisarming(this.#withStream("disarming"), this.#workload);
    await this.#until(
      RECOVERY_MS,
      () => !operator?.busy && cluster.machines.every(({ life }) => life?.isStopping !== true),
      () => "a membership change gets no response, or a member that was asked to stop does not end",
    );
    await this.#demandProgress();
    history.world({ kind: "recovered" });
    await this.#sleep(plan.calmMs);

    this.#workload.stop();
    await this.#until(
      RECOVERY_MS,
      () => this.#workload.busy === 0,
      () => "requests get no response",
    );
    await this.#settle();
    if (this.#archive !== undefined) await this.#awaitArchive();
    world.finish();
  }

  /** Plays the scenario of the plan, or else gives its faults their time. */
  #play(): Promise<void> {
    const { slowLeaders, strandedLeaders, safetyMs } = this.simulation.plan;
    const script = { client: this.#workload.scripted(), checked: this.storeCounts };
    if (slowLeaders) return new SlowLeaders({ ...this.#withStream("slow leaders"), ...script }).run(slowLeaders);
    if (strandedLeaders) return strandLeaders({ ...this.#withStream("stranded leaders"), ...script }, strandedLeaders);
    return this.#sleep(safetyMs);
  }

  /** A cluster that began without a timeline id gets none while one of its members is down for good. */
  async #awaitArchive(): Promise<void> {
    const { cluster } = this.simulation;
    const measured = () => cluster.leader()?.life?.member?.server.measure();
    if (measured()?.histories[0]?.history === undefined) return;
    await this.#until(
      3 * RECOVERY_MS,
      () => measured()?.archive?.lagMs === 0,
      () => "the archive stays behind",
    );
    this.#archived = cluster.leader()?.life;
  }

  async restoreArchive(): Promise<void> {
    const life = this.#archived;
    if (life?.booted !== undefined) await this.#archive?.restore(life.booted.machine, life.config);
  }

  /** After the faults, every working member must catch up and serve writes and reads. */
  async #demandProgress(): Promise<void> {
    const { cluster, fail } = this.simulation;
    const goal = cluster.roster.appliedIndex;
    await Promise.all(
      cluster.activeServers().map(async (machine) => {
        const { number } = machine;
        // The member may find its damaged disk only now.
        const isOut = (): boolean => !cluster.activeServers().includes(machine);
        const patienceMs = RECOVERY_MS + this.#catchUpMs(machine, goal);
        await this.#until(
          patienceMs,
          () => isOut() || appliedBy(machine) >= goal,
          () => `healed, and member ${number} is at ${appliedBy(machine)} of ${goal} after ${patienceMs} ms`,
        );
        const servingMs = RECOVERY_MS + JOINING_ROUND_TRIPS * 2 * distanceMsOf(this.simulation.plan);
        const wrote = await this.#workload.writeOne(number, servingMs);
        const read = wrote && (await this.#workload.readAll(number, servingMs));
        if (read && cluster.roster.isReplica(number)) this.storeCounts.add("replicas: serving after the faults");
        if (read || isOut()) return;
        fail("liveness", `healed, and member ${number} serves no ${wrote ? "read" : "write"} for ${servingMs} ms`);
      }),
    );
  }

  /**
   * The additional time that a member may need to catch up to the goal. With tiny limits, an entry is sent when the
   * previous one is acknowledged. That takes a round trip and two disk writes per entry. The result is twice that.
   */
  #catchUpMs({ durable }: Machine, goal: number): number {
    const { tinyLimits, meanLatencyMs, syncMs, turnMs } = this.simulation.plan;
    if (!tinyLimits) return 0;
    const lacks = Math.max(0, goal - durable.lastIndex);
    return Math.ceil(2 * lacks * (2 * meanLatencyMs + 2 * syncMs + TURNS_AN_ENTRY * turnMs));
  }

  /**
   * Nothing is written any more. All members must reach the same state, and all watchers must receive the same events.
   */
  async #settle(): Promise<void> {
    const { plan, history, world, cluster } = this.simulation;
    const { machines } = cluster;
    const applied = (): number[] => cluster.activeMembers().map(appliedBy);
    const goal = cluster.roster.appliedIndex;
    await this.#until(
      RECOVERY_MS + Math.max(0, ...cluster.activeMembers().map((machine) => this.#catchUpMs(machine, goal))),
      () => new Set(applied()).size === 1,
      () => `members stay apart: ${applied().join()}`,
    );
    await this.#until(
      RECOVERY_MS,
      () => this.#supervisor.leavers().length === 0,
      () => `removed, and running on: members ${this.#supervisor.leavers().join()}`,
    );
    for (const { life } of machines) life?.look();
    await this.#outliveLeases();
    // A watcher that has not caught up gets no response. It must get one to its second request, after it has had the
    // time to catch up.
    for (let round = 0; round < 2; round++) {
      this.#workload.askProgress();
      await this.#sleep(1_000 + 40 * plan.meanLatencyMs);
    }
    for (const { life } of machines) life?.look();
    // Two reads at a time, without others. The second one may arrive during the round of the first.
    const apartMs = 4 * plan.meanLatencyMs;
    await Promise.all(
      cluster.activeServers().map(({ number }) => this.#workload.readTwice(number, RECOVERY_MS, apartMs)),
    );
    world.note("world", "settled");
    history.world({ kind: "settled" });
    history.tick();
  }

  /** Leases are no longer renewed. Waits until all have expired, or should have. */
  async #outliveLeases(): Promise<void> {
    const { plan, world, cluster } = this.simulation;
    const left = (): number => Math.max(...cluster.machines.map(({ life }) => life?.booted?.machine.leases.size ?? 0));
    const end = world.now + plan.workload.leaseSeconds * 1_000 + LEASE_SLACK_MS;
    while (left() > 0 && world.now < end) await this.#sleep(TICK_MS);
  }

  async #until(patienceMs: number, isDone: () => boolean, complaint: () => string): Promise<void> {
    const { world, fail } = this.simulation;
    const end = world.now + patienceMs;
    while (!isDone()) {
      if (world.now >= end) return fail("liveness", complaint());
      await this.#sleep(POLL_MS);
    }
  }

  #sleep(milliseconds: number): Promise<void> {
    return this.simulation.world.delay(undefined, milliseconds, "phase");
  }

  #tick(): void {
    const { world, history, onChange } = this.simulation;
    world.schedule(undefined, TICK_MS, "tick", () => {
      history.tick();
      onChange();
      this.#tick();
    });
  }
}

function factsOf(plan: Plan): RunFacts {
  return {
    electionMs: plan.electionMs,
    heartbeatMs: plan.heartbeatMs,
    maxDrift: plan.drift,
    distanceMs: distanceMsOf(plan),
    expiriesPerSecond: expiriesPerSecond(plan),
    originalPuts: originalPuts(plan),
  };
}

function appliedBy({ life }: Machine): number {
  return life?.booted?.machine.appliedIndex ?? 0;
}
