import type { Message } from "../../../raft/types.ts";
import type { Probe } from "../history.ts";
import { NO_FAULTS } from "../sim-disk.ts";
import { calmWeather } from "../sim-network.ts";
import type { Simulation } from "../simulation.ts";
import type { FaultClass } from "../swarm.ts";
import { Crashes } from "./crashes.ts";
import { damageFaults, rotLog } from "./damage.ts";
import { cut, linkFaults } from "./links.ts";
import { LongEntries } from "./long-entries.ts";
import { machineFaults } from "./machines.ts";
import { RepairTraps } from "./repair-traps.ts";
import type { Fault, FaultDeps, FaultKind, Scene, Undo } from "./scene.ts";
import { defragmentSome, StoreTraps } from "./store.ts";
import { Succession } from "./succession.ts";

/** Starts and ends the faults of the plan. */
export class Faults {
  isOver = false;
  /** The number of starts and ends of faults. */
  changes = 0;
  readonly crashes: Crashes;
  readonly storeTraps = new StoreTraps();
  readonly repairTraps = new RepairTraps();
  readonly longEntries = new LongEntries();
  readonly #deps: FaultDeps;
  readonly #undos = new Set<() => void>();
  #succession: Succession | undefined;
  /** Called when a leader is about to send MsgTimeoutNow to its successor. */
  #onTimeoutNow: ((host: number) => void) | undefined;

  /** The faults that happen again and again. */
  readonly #repeated: Record<Exclude<FaultClass, "lastVoter" | "lastTransfer" | "secondFault">, Fault> = {
    ...linkFaults,
    ...machineFaults,
    ...damageFaults,
    logRot: (scene) => rotLog(scene, this.crashes),
    farBehind: (scene) => this.crashes.fallBehind(scene),
    crashLoop: (scene) => this.crashes.startLoop(scene),
    crashAfterPromise: (scene) => this.crashes.setTrap(scene),
    storeTrap: (scene) => this.storeTraps.set(scene),
    defragment: defragmentSome,
    transfer: (scene) => this.#transfer(scene, scene.random.chance(0.5)),
    succession: (scene) => this.#startSuccession(scene),
  };

  constructor(simulation: Simulation) {
    this.#deps = {
      ...simulation,
      isOver: () => this.isOver,
      lasts: (undo, milliseconds) => this.#lasts(undo, milliseconds),
      noteFault: (kind, detail) => {
        simulation.counts.add(kind);
        simulation.world.note("fault", kind, detail);
      },
      onChange: () => {
        this.changes++;
        simulation.onChange();
      },
    };
    this.crashes = new Crashes(this.#deps);
  }

  start(): void {
    const { faults, faultEveryMs, electionMs, safetyMs, sliceWork } = this.#deps.plan;
    if (sliceWork !== undefined)
      this.#repeat((scene) => this.longEntries.set(scene), this.#sceneOf("longEntry"), faultEveryMs);
    for (const kind of faults) {
      const scene = this.#sceneOf(kind);
      const { random } = scene;
      if (kind === "lastVoter") this.crashes.lastVoter = scene;
      else if (kind === "secondFault") this.repairTraps.scene = scene;
      else if (kind === "lastTransfer") this.#failLastTransfer(scene);
      else {
        // A succession needs time for several elections. The number of successions per run is about the same.
        const everyMs =
          kind === "succession"
            ? electionMs * random.real(1, 12) * Math.max(1, safetyMs / 120_000)
            : faultEveryMs * random.logReal(0.3, 5);
        this.#repeat(this.#repeated[kind], scene, everyMs);
      }
    }
  }

  /** Ends all faults. The caller must restart the stopped members. */
  stop(): void {
    const { plan, world, network, port, cluster, onChange } = this.#deps;
    this.isOver = true;
    this.#succession?.stop();
    this.storeTraps.stop();
    this.crashes.stop();
    for (const undo of [...this.#undos]) undo();
    Object.assign(network.weather, calmWeather(plan));
    port.loss = 0;
    for (const { diskState, clock, life } of cluster.machines) {
      Object.assign(diskState, NO_FAULTS);
      clock.starvedMs = 0;
      if (life !== undefined) world.release(life);
    }
    onChange();
  }

  /** Called when a member sends a message. */
  sent(host: number, message: Message): void {
    this.#succession?.sent(message);
    if (message.type === "MsgTimeoutNow") this.#onTimeoutNow?.(host);
    this.crashes.sent(host, message);
  }

  /** Called when a member has received a message, before it processes it. */
  heard(host: number, message: Message): void {
    this.#succession?.heard(host, message);
    this.crashes.heard(host, message);
  }

  /** Called for each probe of a member. */
  seen(probe: Probe): void {
    this.#succession?.seen(probe);
    this.crashes.seen(probe);
  }

  #sceneOf(kind: FaultKind): Scene {
    return {
      ...this.#deps,
      random: this.#deps.random.split(kind),
      note: (detail) => this.#deps.noteFault(kind, detail),
    };
  }

  #repeat(fault: Fault, scene: Scene, everyMs: number): void {
    scene.world.schedule(undefined, scene.random.exponential(everyMs), "fault", () => {
      if (this.isOver) return;
      const undo = fault(scene);
      if (undo !== undefined) this.#lasts(undo, drawDuration(scene));
      scene.onChange();
      this.#repeat(fault, scene, everyMs);
    });
  }

  #lasts(undo: () => void, milliseconds: number): void {
    const { world, onChange } = this.#deps;
    const onEnd = world.trace.observer?.faultLasts();
    const once = (): void => {
      if (!this.#undos.delete(once)) return;
      onEnd?.();
      undo();
      onChange();
    };
    this.#undos.add(once);
    world.schedule(undefined, milliseconds, "fault ends", once);
  }

  /** Transfers the leadership. If `isLost`, the last message to the successor is lost. */
  #transfer(scene: Scene, isLost: boolean): Undo {
    const { network, cluster, random, note } = scene;
    const leader = cluster.leader()?.number;
    const others = cluster.machines.filter(({ life, number }) => life !== undefined && number !== leader);
    if (leader === undefined || others.length === 0) return undefined;
    const { number } = random.pick(others);
    note(`from ${leader} to ${number}`);
    network.askForTransfer(number, leader);
    if (!isLost) return undefined;
    // The message is sent only when the successor has the whole log. If the link were cut earlier, the transfer would
    // only be delayed.
    let mend: Undo;
    const cutLink = (host: number): void => {
      if (host === leader) mend ??= cut(scene, [leader], "-x>", [number]);
    };
    this.#onTimeoutNow = cutLink;
    return () => {
      if (this.#onTimeoutNow === cutLink) this.#onTimeoutNow = undefined;
      mend?.();
    };
  }

  /**
   * Makes a transfer fail shortly before the faults end. Afterwards, nothing but its own timeout ends it, because the
   * leader has no other reason to step down.
   */
  #failLastTransfer(scene: Scene): void {
    const { plan, world, random, onChange } = scene;
    world.schedule(undefined, plan.safetyMs - plan.electionMs * random.real(0.2, 2), "fault", () => {
      if (this.isOver) return;
      const undo = this.#transfer(scene, true);
      if (undo !== undefined) this.#undos.add(undo);
      onChange();
    });
  }

  /** There is only one succession at a time. It ends by itself. */
  #startSuccession(scene: Scene): undefined {
    if (this.#succession?.isOver === false) return;
    const succession = new Succession(scene);
    if (!succession.start()) return;
    this.#succession = succession;
    scene.note("begins");
  }
}

/** Any duration, or often about the time in which a lost leader is replaced, because most errors happen then. */
function drawDuration({ plan, random }: Scene): number {
  if (random.chance(0.5)) return random.logReal(50, plan.faultLastsMs);
  return plan.electionMs * random.real(1, random.chance(0.25) ? 12 : 4);
}
