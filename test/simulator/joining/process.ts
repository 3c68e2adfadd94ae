import { must } from "../../../raft/assert.ts";
import { hexId } from "../../../src/api/ids.ts";
import { CurrentState } from "../../../src/platform/member-state.ts";
import { Observer } from "../../../src/platform/metrics/observer.ts";
import type { Config } from "../../../src/server/config/config.ts";
import { FullDisk } from "../../../src/server/datadir/files/full-disk.ts";
import type { Host } from "../../../src/server/lifecycle/host.ts";
import { MemberRunner } from "../../../src/server/lifecycle/runner.ts";
import type { Server } from "../../../src/server/member/server.ts";
import type { PeerIdentity } from "../../../src/server/peer/transport.ts";
import type { Source } from "../../../src/server/recovery/source.ts";
import { HealCommand } from "../../../src/tools/cli/repair/heal/heal-command.ts";
import type { HealOperator } from "../../../src/tools/cli/repair/heal/operator.ts";
import { openMemoryStore } from "../../../storage/store/memory-store.ts";
import { fakePasswords } from "../../server/member/auth/fake-passwords.ts";
import type { Machine } from "../machine.ts";
import { PendingTimers } from "../pending-timers.ts";
import { ARCHIVE_URL, drawReplayBudget } from "../sim-archive.ts";
import { driveDisk, tear } from "../sim-disk.ts";
import { createSimEnv } from "../sim-env.ts";
import type { Owner } from "../world.ts";
import type { Scene } from "./scene.ts";

export const JOIN_TOKEN = "the token of the simulator";
/** As in Kubernetes, a process is killed this long after it was told to stop. */
const GRACE_MS = 30_000;

/** These healings must need no answer, and no client API. */
const ABSENT_OPERATOR: HealOperator = {
  discardsOwnData: false,
  say: () => undefined,
  ask: async ([loss]) => {
    if (loss !== undefined) throw new Error(`it asks: ${loss.text}`);
  },
  addLearner: () => Promise.reject(new Error("a member with --join needs no client API")),
};

/** A command that runs with the settings and the disk of a member, instead of that member. */
export type Task = (config: Config, host: Host) => Promise<void>;

export const HEAL: Task = (config, host) => new HealCommand(config, host, ABSENT_OPERATOR).run();

export interface ProcessEvents {
  readonly onLogged?: (process: Process, message: string, fields: object) => void;
  readonly onReady?: (process: Process) => void;
  readonly onFatal: (error: unknown) => void;
  readonly onEnded?: () => void;
}

/** A process with the real MemberRunner, which may go through many incarnations. After its end, none of its code runs. */
export class Process implements Owner {
  readonly name: string;
  readonly machine: Machine;
  readonly config: Config;
  /** The state of its latest incarnation, also before and after it serves. */
  applied: Server["state"] | undefined;
  dead = false;
  heldUntil = 0;
  isStopping = false;
  /** Set while it serves clients. */
  server: Server | undefined;
  lastLogged = "";
  readonly #scene: Scene;
  readonly #events: ProcessEvents;
  readonly #runner: MemberRunner;
  readonly #state = new CurrentState();
  readonly #timers = new PendingTimers();
  #identity: PeerIdentity | undefined;
  #describe: (() => Source) | undefined;

  constructor(scene: Scene, machine: Machine, config: Config, events: ProcessEvents, task?: Task) {
    this.name = `${scene.label}m${machine.number}.${++machine.lives}`;
    this.machine = machine;
    this.config = config;
    this.#scene = scene;
    this.#events = events;
    const onRemoved = (): void => this.#fatal(new Error("a member with --join exits after its removal"));
    const host = this.#host();
    this.#runner = new MemberRunner(config, host, { onFatal: this.#fatal, onRemoved });
    scene.world.note(this.name, "starts", `${config.advertisePeerUrls} ${JSON.stringify(config.join)}`);
    const run = () => (task ? task(config, host).then(() => this.end("stop")) : this.#runner.start());
    scene.world.schedule(this, 0, "start", () => void run().catch(this.#fatal));
  }

  get state() {
    return this.#state.name;
  }

  get timeline(): string {
    return `${hexId(this.#identity?.clusterId ?? 0n)}/${this.#identity?.timeline?.claim}`;
  }

  describe(): Source {
    return must(this.#describe, "the process answers the doctor")();
  }

  /** Like SIGTERM. */
  stop(): void {
    const { world } = this.#scene;
    if (this.isStopping) return;
    this.isStopping = true;
    world.note(this.name, "is told to stop");
    world.schedule(this, 0, "stop", () => void this.#stop().catch(this.#fatal));
    world.schedule(this, GRACE_MS, "grace", () => this.#fatal(new Error(`it does not stop within ${GRACE_MS} ms`)));
  }

  async #stop(): Promise<void> {
    // A stop does not wait for an action between two incarnations, such as a read of the archive.
    const hasMember = this.#runner.member !== undefined;
    await this.#runner.stop();
    if (hasMember) this.#timers.expectNone();
    this.end("stop");
  }

  end(how: "stop" | "kill" | "power loss" | "fatal"): void {
    if (this.dead) return;
    const { machine } = this;
    this.dead = true;
    this.server = undefined;
    machine.disk = how === "power loss" ? machine.disk.crash((n) => tear(n, machine.random)) : machine.disk.restart();
    machine.diskState.crashAt = undefined;
    this.#scene.world.note(this.name, "ends", how);
    this.#scene.network.leave(machine.number, how !== "power loss");
    this.#events.onEnded?.();
  }

  readonly #fatal = (error: unknown): void => {
    if (!this.dead) this.#events.onFatal(error);
    this.end("fatal");
  };

  #archive(): Host["archive"] {
    const { archive, elsewhere, witness } = this.#scene;
    if (this.config.archive === undefined) return undefined;
    const { place, recipients } = this.config.archive;
    const encrypts = recipients.length > 0;
    return place.url === ARCHIVE_URL
      ? archive.seenBy(this, witness.eventsOf(this), encrypts)
      : elsewhere.seenBy(this, {}, encrypts);
  }

  #host(): Host {
    const { world, network, counts, hardware } = this.#scene;
    const { disk, diskState: state, number, clock, volume } = this.machine;
    const measured = volume && { freeBytes: async () => volume.freeBytes };
    const random = this.machine.random.split(this.name);
    const env = this.#timers.watch(createSimEnv(world, this, clock, random.split("env")));
    const ignore = (): void => undefined;
    const stores = { operated: ignore, met: ignore };
    driveDisk(disk, { world, counts, owner: this, state, random, stores, onNewLog: ignore });
    const say = (fields: object, message: string): void => {
      this.lastLogged = `${message} ${JSON.stringify(fields)}`;
      world.trace.say(world.now, this.name, "logs", this.lastLogged);
      this.#events.onLogged?.(this, message, fields);
    };
    const log = { debug: ignore, info: say, warn: say, error: say };
    const fullDisk = volume && new FullDisk(log);
    const storeOptions = { ...hardware.store, ...measured, ...(fullDisk && { repeatWrite: fullDisk.repeatWrite }) };
    return {
      env,
      disk: Object.assign(disk, measured),
      ...measured,
      ...(fullDisk && { fullDisk }),
      log,
      passwords: fakePasswords,
      state: this.#state,
      observer: new Observer(),
      archive: this.#archive(),
      onOpened: async (booted) => {
        this.applied = booted.machine;
        return booted;
      },
      replayBudget: drawReplayBudget(random),
      joinToken: JOIN_TOKEN,
      openBackend: (directory, onFailure = ignore, isForRepair = false) =>
        openMemoryStore({ ...storeOptions, disk, directory, now: env.now, onFailure, isForRepair }),
      askPeer: (...request) => network.ask(number, this, ...request),
      answerPeers: (handle) => network.listen(number, this, handle),
      answerDoctor: (describe) => {
        this.#describe = describe;
      },
      resolveHost: async (host) => host,
      createTransport: async (identity, callbacks) => {
        this.#identity = identity;
        return network.open(number, this, env, identity, callbacks);
      },
      attachPorts: async ({ server }) => ({
        ready: () => {
          this.server = server;
          world.note(this.name, "is ready", this.timeline);
          this.#events.onReady?.(this);
        },
        close: async () => {
          this.server = undefined;
        },
      }),
    };
  }
}
