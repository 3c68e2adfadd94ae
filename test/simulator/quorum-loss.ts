/**
 * The end of some runs: a majority loses its disks, and starts with its usual settings. It bootstraps a second timeline, with
 * crashes of its first leaders. The other members return with their data. The checkers know only one timeline, so this has a
 * world and checks of its own.
 */
import { majority } from "../../raft/quorum.ts";
import { TIMELINE_FILE } from "../../src/server/datadir/timeline/timeline-file.ts";
import { isTimelineId } from "../../src/server/peer/timeline-claim.ts";
import { Cluster } from "./cluster.ts";
import { Counter } from "./collections.ts";
import { History, type RunFacts } from "./history.ts";
import type { Machine } from "./machine.ts";
import type { Ending, Life } from "./member-life.ts";
import { Network } from "./sim-network.ts";
import { ClientPort } from "./sim-rpc.ts";
import type { Simulation } from "./simulation.ts";
import { textOf } from "./supervisor.ts";
import { World } from "./world.ts";

const PATIENCE_MS = 300_000;
const POLL_MS = 100;
const MEETING_ELECTIONS = 8;

/** Does nothing unless all first members still serve. Reports to the finished run. */
export async function loseQuorum(before: Simulation, facts: RunFacts): Promise<void> {
  const { machines } = before.cluster;
  const isWhole = machines.every(({ life, damage }) => life?.isServing === true && damage === "none");
  if (!isWhole || machines.length < 3 || before.plan.membership !== undefined) return;
  await new SecondBootstrap(before, facts).run();
}

class SecondBootstrap {
  readonly #before: Simulation;
  readonly #now: Simulation;
  readonly #emptied: Machine[] = [];
  readonly #survivors: Machine[];
  /** The end of each survivor's log when it returned. */
  readonly #lastIndexes = new Map<Machine, number>();
  /** The survivors return during the bootstrap, and may then prevent it. */
  readonly #isEarly: boolean;
  #crashesLeft: number;

  constructor(before: Simulation, facts: RunFacts) {
    const { plan, counts } = before;
    const random = before.random.split("lost majority");
    const world = new World((_, error) => this.#fail(textOf(error)));
    world.trace.onLine = before.world.trace.onLine;
    const nothing = (): void => undefined;
    const network = new Network({
      ...{ plan, world, counts, random: random.split("network"), onReceived: nothing, onSnapshot: nothing },
      onSend: (host, { type }) => {
        if (type === "MsgApp" && this.#crashesLeft > 0 && random.chance(0.15)) this.#crashSoon(host);
      },
    });
    const history = new History(facts, () => world.now);
    const port = new ClientPort(world, network, random.split("client port"));
    const parts = { ...before, world, history, network, port, random, onChange: nothing };
    const cluster = new Cluster(
      {
        ...parts,
        storeCounts: new Counter(),
        storeSnapshots: new Set(),
        verbose: world.trace.onLine !== undefined,
        onOpened: ({ machine }, { wal }) => this.#lastIndexes.set(machine, wal.lastIndex),
        onStore: nothing,
        archiveOf: () => undefined,
        onEnded: (life, ending) => this.#ended(life, ending),
      },
      [],
      undefined,
    );
    this.#before = before;
    this.#now = { ...parts, cluster };
    this.#survivors = [...cluster.machines];
    while (this.#emptied.length < majority(plan.members)) {
      this.#emptied.push(...this.#survivors.splice(random.below(this.#survivors.length), 1));
    }
    this.#isEarly = random.chance(0.3);
    this.#crashesLeft = random.below(4);
  }

  async run(): Promise<void> {
    const { world, random, counts } = this.#now;
    counts.add("lost disks of a majority");
    const isBeforeIds = random.chance(0.4);
    for (const machine of this.#survivors) {
      machine.disk = (this.#before.cluster.machines[machine.number - 1] as Machine).disk.restart();
      for (const folder of isBeforeIds ? ["member", "member/wal"] : [])
        await machine.disk.remove(`/data/${folder}/${TIMELINE_FILE}`);
    }
    world.note("fault", "lost disks of a majority", this.#emptied.map(({ number }) => `m${number}`).join());
    world.schedule(undefined, 0, "begin", () => void this.#phases().then(() => world.finish()));
    await world.run();
  }

  async #phases(): Promise<void> {
    const { plan, world, random } = this.#now;
    for (const machine of this.#emptied) this.#start(machine, random.real(0, 50));
    if (!this.#isEarly) await this.#demandOneTimeline();
    for (const machine of this.#survivors) this.#start(machine, random.real(0, 3 * plan.electionMs));
    await this.#until(
      () => this.#survivors.every(({ life }) => life?.member !== undefined),
      "a survivor does not start",
    );
    await world.delay(undefined, MEETING_ELECTIONS * plan.electionMs, "phase");
    if (!this.#isEarly) await this.#demandOneTimeline();
    for (const machine of this.#survivors) {
      const { life, number } = machine;
      if (
        life?.member?.server.status().leader !== 0n ||
        life.booted?.wal.lastIndex !== this.#lastIndexes.get(machine)
      ) {
        this.#fail(`member ${number} has a leader or new entries, although a majority of its timeline is gone`);
      }
    }
  }

  async #demandOneTimeline(): Promise<void> {
    await this.#until(() => {
      const claims = new Set(this.#emptied.map(({ life }) => life?.member?.server.measure().histories[0]?.claim));
      const isServing = this.#emptied.every(
        ({ life }) => life?.isServing && life.member?.server.status().leader !== 0n,
      );
      return isServing && claims.size === 1 && isTimelineId([...claims][0]);
    }, "the new initial members do not serve with one timeline id");
    this.#crashesLeft = 0;
  }

  #crashSoon(host: number): void {
    const { plan, world, random, cluster } = this.#now;
    const machines = random.chance(0.3)
      ? this.#emptied
      : this.#emptied.filter((each) => each === cluster.machines[host - 1]);
    const left = this.#crashesLeft;
    world.schedule(undefined, random.real(0, 4 * (plan.syncMs + plan.meanLatencyMs)), "crash", () => {
      if (this.#crashesLeft !== left) return;
      this.#crashesLeft--;
      for (const { life } of machines) life?.end({ kind: "powerLoss" });
    });
  }

  #ended({ machine, name }: Life, ending: Ending): void {
    const { plan, random } = this.#now;
    const why = ending.kind === "fatal" ? textOf(ending.error) : ending.kind;
    const isEmptied = this.#emptied.includes(machine);
    if (isEmptied && (why === "powerLoss" || why === "replaced")) this.#start(machine, random.real(1, plan.electionMs));
    else if (!(isEmptied && this.#isEarly && why.includes("already been bootstrapped")))
      this.#fail(`${name} has ended: ${why}`);
  }

  #start(machine: Machine, afterMs: number): void {
    this.#now.world.schedule(undefined, afterMs, "power on", () => this.#now.cluster.start(machine));
  }

  async #until(isDone: () => boolean, complaint: string): Promise<void> {
    const { world } = this.#now;
    const end = world.now + PATIENCE_MS;
    while (!isDone()) {
      if (world.now >= end) return this.#fail(complaint);
      await world.delay(undefined, POLL_MS, "phase");
    }
  }

  #fail(message: string): void {
    this.#before.history.report("timelines", `after a majority has lost its disks: ${message}`);
    this.#now.world.finish();
  }
}
