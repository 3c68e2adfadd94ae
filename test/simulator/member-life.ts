import type { AnyHandler } from "../../src/api/rpc.ts";
import type { Env } from "../../src/platform/env.ts";
import type { Logger } from "../../src/platform/logging/log.ts";
import { Observer as Measurements } from "../../src/platform/metrics/observer.ts";
import { ITEM_WORK } from "../../src/platform/scheduling/meter.ts";
import type { Archive } from "../../src/server/archive/archive.ts";
import { type Config, requestTimeoutMs } from "../../src/server/config/config.ts";
import type { MemberData } from "../../src/server/datadir/start/member-data.ts";
import { minLeaseTtlSeconds } from "../../src/server/datadir/start/restored-machine.ts";
import type { Member } from "../../src/server/member/member.ts";
import type { Server } from "../../src/server/member/server.ts";
import type { WalBatch } from "../../storage/wal/wal.ts";
import { fakePasswords } from "../server/member/auth/fake-passwords.ts";
import type { Counter } from "./collections.ts";
import { DiskDelays } from "./disk-delays.ts";
import type { Machine } from "./machine.ts";
import { lookAt, type Observer, observeMachine, observeWal, tellMembers } from "./probes.ts";
import type { MemberLife } from "./program.ts";
import { drawReplayBudget } from "./sim-archive.ts";
import { driveDisk, tear } from "./sim-disk.ts";
import { createSimEnv } from "./sim-env.ts";
import { turnWorkOf } from "./sim-limits.ts";
import type { Endpoint } from "./sim-rpc.ts";
import { SimStores, type StoreActivity } from "./sim-store.ts";
import type { Simulation } from "./simulation.ts";
import { countOf, type Interruption, observeSlices } from "./sliced-entries.ts";
import { logEntryOf } from "./wire.ts";
import type { Owner } from "./world.ts";

export type Ending =
  /** The power failed. Unsynced data is lost or incomplete. */
  | { readonly kind: "powerLoss" }
  /** The process was killed. The operating system still has its unsynced data. */
  | { readonly kind: "kill" }
  /** It was removed from the cluster, and exited with code 0. */
  | { readonly kind: "removed" }
  /** The member ended itself. */
  | { readonly kind: "fatal"; readonly error: unknown }
  /** A snapshot replaced its log and state. It restarts at once. */
  | { readonly kind: "replaced" }
  /** It was stopped. */
  | { readonly kind: "stop" };

export interface LifeDeps extends Simulation {
  /** Counts what the state stores have been through. */
  readonly storeCounts: Counter;
  readonly storeSnapshots: Set<string>;
  /** Reports every line of the members' logs. */
  readonly verbose: boolean;
  /** Called when the member has read its disk and is about to take part. An exception ends this life. */
  readonly onOpened: (life: Life, booted: MemberData) => void;
  readonly onStore: (life: Life, activity: StoreActivity) => void;
  readonly onSlice?: (life: Life) => void;
  readonly archiveOf: (life: Life) => Archive | undefined;
  readonly onLogged?: (life: Life, message: string) => void;
  readonly onEnded: (life: Life, ending: Ending) => void;
}

/** The time from the request to stop until the process has ended, if its clients disconnect at once. */
const STOP_GRACE_MS = 20;

/**
 * One life of a member: its process from start to end, with the same parts as in main.ts. After its end, none of its
 * code runs, and its promises stay pending.
 */
export class Life implements Owner {
  readonly name: string;
  readonly machine: Machine;
  readonly number: number;
  readonly config: Config;
  dead = false;
  heldUntil = 0;
  member: Member | undefined;
  booted: MemberData | undefined;
  readonly endpoint: Endpoint;
  readonly observer: Observer;
  readonly diskDelays = new DiskDelays();
  readonly #deps: LifeDeps;
  readonly #env: Env;
  #life: MemberLife | undefined;
  readonly #stores: SimStores;
  /** It has been asked to stop, by an operator or because of its removal. */
  isStopping = false;
  hasSeenLeader = false;

  constructor(machine: Machine, config: Config, deps: LifeDeps) {
    this.machine = machine;
    this.config = config;
    this.#deps = deps;
    this.number = ++machine.lives;
    this.name = `m${machine.number}.${this.number}`;
    const random = machine.random.split(`life ${this.number}`);
    this.#env = createSimEnv(deps.world, this, machine.clock, random.split("env"), turnWorkOf(deps.plan));
    this.observer = { history: deps.history, member: machine.number, life: this.number, roster: deps.cluster.roster };
    this.endpoint = {
      owner: this,
      host: machine.number,
      now: () => this.#env.now(),
      handlers: new Map(),
      calls: new Set(),
    };
    const stores = new SimStores({
      machine,
      snapshots: deps.storeSnapshots,
      plan: deps.plan.store,
      random: random.split("store"),
      now: () => deps.world.now,
      count: (what, count) => deps.storeCounts.add(`store: ${what}`, count),
      report: (message) => deps.history.report("store", `${this.name}: ${message}`),
      onBegin: (activity) => deps.onStore(this, activity),
      isInEntry: () => this.#isInEntry,
      met: (interruption) => this.#met(interruption),
    });
    this.#stores = stores;
    machine.life = this;
    const onNewLog = (): void => {
      machine.hasNewLog = true;
    };
    driveDisk(machine.disk, {
      ...deps,
      onNewLog,
      onDelay: (milliseconds) => this.diskDelays.add(deps.world.now, milliseconds),
      owner: this,
      state: machine.diskState,
      random: random.split("disk"),
      stores,
    });
    this.#begin("start", () => this.#run());
  }

  /** Starts work in an event of its own. An error ends the life. */
  #begin(event: string, work: () => Promise<void>): void {
    this.#deps.world.schedule(this, 0, event, () => {
      work().catch((error: unknown) => this.end({ kind: "fatal", error }));
    });
  }

  get #isInEntry(): boolean {
    return this.booted?.machine.isInEntry === true;
  }

  /** Counts an event if it happens between two slices of an entry. */
  #met(interruption: Interruption): void {
    if (this.#isInEntry) this.#deps.storeCounts.add(countOf(interruption));
  }

  /** Whether it serves clients. */
  get isServing(): boolean {
    return this.endpoint.handlers.size > 0;
  }

  /** Stops the member like SIGTERM, or like main.ts after a removal. */
  stop(ending: Ending = { kind: "stop" }): void {
    const life = this.#life;
    if (this.dead || life === undefined || this.isStopping) return;
    this.isStopping = true;
    this.#begin("stop", async () => {
      await life.member.handOver();
      await life.end(STOP_GRACE_MS);
      this.end(ending);
    });
  }

  /** Restarts the member within its process, like main.ts. */
  #replace(): void {
    const life = this.#life;
    if (this.dead || life === undefined || this.isStopping) return;
    this.isStopping = true;
    this.#begin("replace", () => life.end(0).then(() => this.end({ kind: "replaced" })));
  }

  /** Nothing of this life happens after this. */
  end(ending: Ending): void {
    if (this.dead) return;
    const { machine } = this;
    const { history, network, port } = this.#deps;
    this.dead = true;
    machine.life = undefined;
    const { random, diskState } = machine;
    const isCrash = ending.kind === "powerLoss" || ending.kind === "kill";
    // After a failed sync, any part of the written data may be on disk.
    const isTorn = ending.kind === "powerLoss" || (ending.kind === "fatal" && diskState.unknown);
    machine.disk = isTorn ? machine.disk.crash((n) => tear(n, random)) : machine.disk.restart();
    diskState.unknown = false;
    diskState.crashAt = undefined;
    diskState.storeTrap = undefined;
    if (isCrash) this.#stores.met("crashes");
    if (isCrash) this.#met("crashes");
    if (ending.kind === "stop") this.#met("stops");
    if (ending.kind === "replaced") this.#met("snapshots received");
    machine.clock.isInLongEntry = false;
    network.leave(machine.number, ending.kind !== "powerLoss");
    port.close(this.endpoint);
    history.probe({ member: machine.number, life: this.number, kind: "ended" });
    this.#deps.onEnded(this, ending);
  }

  /** Records the whole state of a running member. */
  look(): void {
    if (!this.dead && this.booted !== undefined) lookAt(this.booted.machine, this.observer);
  }

  async #run(): Promise<void> {
    const { machine, config, observer } = this;
    const { network, port, world } = this.#deps;
    const env = this.#env;
    const log = this.#logger();
    const { disk } = machine;
    const life = await machine.program.openLife(
      config,
      {
        env,
        log,
        disk,
        passwords: fakePasswords,
        archive: this.#deps.archiveOf(this),
        replayBudget: drawReplayBudget(machine.random.split(this.name)),
        observer: new Measurements(),
        openBackend: (path, onFailure, isForRepair) => this.#stores.open(path, onFailure, isForRepair),
        freeBytes: async () => (machine.diskState.full || machine.diskState.fullForStore ? 0 : 2 ** 30),
        askPeer: (...request) => network.ask(machine.number, this, ...request),
        answerPeers: (handle) => network.listen(machine.number, this, handle),
        resolveHost: async (host) => host,
        createTransport: async (identity, callbacks) => {
          const transport = network.open(machine.number, this, env, identity, callbacks);
          const { sendSnapshot } = transport;
          transport.sendSnapshot = (...words) => {
            this.#met("snapshots sent");
            return sendSnapshot.apply(transport, words);
          };
          return transport;
        },
        onOpened: async (booted) => {
          this.#deps.onOpened(this, booted);
          this.booted = booted;
          await this.#tellStarted(booted);
          observeWal(booted.wal, observer, (batch) => this.#durable(batch));
          observeMachine(booted.machine, observer);
          if (this.#deps.plan.sliceWork !== undefined)
            observeSlices(booted.machine, this, () => this.#deps.onSlice?.(this));
          return booted;
        },
        attachPorts: async ({ server }, stopping) => {
          let isServing = false;
          return {
            ready: () => {
              isServing = true;
              this.endpoint.handlers = this.#handlers(server, stopping);
              port.open(this.endpoint);
              this.#deps.onChange();
            },
            close: async (graceMs) => {
              if (graceMs > 0 && isServing) await world.delay(this, graceMs, "grace");
              // Like the real port, which ends all calls before the store is closed.
              port.close(this.endpoint);
            },
          };
        },
      },
      {
        onReplaced: () => this.#replace(),
        onFatal: (error) => this.end({ kind: "fatal", error }),
        onRemoved: () => this.stop({ kind: "removed" }),
      },
    );
    if (this.dead) return;
    this.#life = life;
    this.member = life.member;
    this.#deps.onChange();
    this.#watchLeadership(life.member);
    await life.serve();
  }

  #watchLeadership({ server }: Member): void {
    const { history, world } = this.#deps;
    const base = { member: this.machine.number, life: this.number };
    let led = 0;
    server.onLeaderChange(({ role, term }) => {
      const leads = role === "leader" ? term : 0;
      if (leads === led) return;
      if (led !== 0) history.probe({ ...base, kind: "deposed", term: led });
      if (leads !== 0) history.probe({ ...base, kind: "leader", term });
      world.note(this.name, leads === 0 ? "leads no longer" : "leads", `term ${term}`);
      this.#met(leads === 0 ? "leaderships lost" : "leaderships won");
      led = leads;
      this.#deps.onChange();
    });
  }

  #durable({ entries, hardState }: WalBatch): void {
    const { machine } = this;
    const { lastIndex, term, vote } = machine.durable;
    machine.durable = {
      lastIndex: entries.at(-1)?.index ?? lastIndex,
      term: hardState?.term ?? term,
      vote: hardState?.vote ?? vote,
    };
  }

  async #tellStarted({ wal, restored, machine }: MemberData): Promise<void> {
    const { firstIndex, lastIndex } = wal;
    const log = [];
    for (let from = firstIndex; from <= lastIndex; ) {
      const found = await wal.read(from, lastIndex, 1 << 20);
      if (found === undefined) break;
      for (const entry of found.entries) log.push(logEntryOf(entry));
      from += found.entries.length;
    }
    const { history, member, life, roster } = this.observer;
    const state = { ...restored.hardState, vote: roster.numberOf(restored.hardState.vote) };
    history.probe({ member, life, kind: "started", ...state, appliedIndex: restored.applied, firstIndex, log });
    tellMembers(machine, this.observer);
  }

  #handlers(server: Server, stopping: AbortSignal): ReadonlyMap<string, AnyHandler> {
    const { config } = this;
    const { limits } = config;
    const handlers = this.machine.program.clientServices(server, {
      env: this.#env,
      stopping,
      heartbeatMs: config.heartbeatMs,
      electionMs: config.electionMs,
      requestTimeoutMs: requestTimeoutMs(config),
      maxTxnOps: config.maxTxnOps,
      progressNotifyMs: config.progressNotifyMs,
      minTtlSeconds: minLeaseTtlSeconds(config),
      slowestClient: { bytes: limits.databasePaceBytes, waitMs: limits.databasePaceMs },
      sliceWork: this.#deps.plan.readSliceKeys * ITEM_WORK,
    });
    return new Map(handlers.map((handler) => [handler.rpc.path, handler]));
  }

  #logger(): Logger {
    const { world, verbose } = this.#deps;
    const say =
      (level: string) =>
      (fields: object, message: string): void => {
        this.hasSeenLeader ||= message.includes("elected leader");
        this.#deps.onLogged?.(this, message);
        if (verbose) world.trace.say(world.now, this.name, level, `${message} ${JSON.stringify(fields)}`);
      };
    return { debug: say("debug"), info: say("info"), warn: say("warn"), error: say("error") };
  }
}
