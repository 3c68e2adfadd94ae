import { SUPERSEDED } from "../../../src/api/data-lost.ts";
import { ASK_MS } from "../../../src/server/lifecycle/survey.ts";
import type { DiskOperation } from "../../../storage/disk/memory-disk.ts";
import { NOWHERE } from "../sim-network.ts";
import type { Fleet, Pod } from "./fleet.ts";
import type { Process } from "./process.ts";
import type { Fault, Scene } from "./scene.ts";

const CHANGES: readonly DiskOperation["kind"][] = [
  "create",
  "write",
  "sync",
  "syncDirectory",
  "rename",
  "remove",
  "removeTree",
  "makeDirectory",
];

/** The log lines that precede work on the data directory, and about how many changes that work makes. */
const DELICATE = [
  { work: "founding", line: "all initial members are empty", changes: 30 },
  { work: "joining", line: "the cluster has a seat", changes: 80 },
  { work: "healing", line: "healing this member", changes: 60 },
  { work: "forcing", line: "forcing a new cluster", changes: 50 },
  { work: "following", line: "this replica follows", changes: 100 },
  { work: "retiring", line: SUPERSEDED.message.replace("etcdserver: ", ""), changes: 3 },
];

const HIDDEN_MS = 15_000;
const AIMED_CRASH_MS = 5_000;

/** For the machines `askers`, the name of `pod` leads to `host`. */
interface WrongName {
  readonly askers: readonly Pod[];
  readonly pod: Pod;
  readonly host: number;
}

function linksBetween(side: readonly Pod[], among: readonly Pod[], isMutual: boolean) {
  const others = among.filter((other) => !side.includes(other));
  const links = side.flatMap((a) => others.map((b) => [a.number, b.number] as const));
  return isMutual ? [...links, ...links.map(([a, b]) => [b, a] as const)] : links;
}

/** The faults that accompany an episode. None of them destroys synced data. */
export class Faults {
  totalMs = 0;
  readonly #scene: Scene;
  readonly #fleet: Fleet;
  readonly #names = new Set<WrongName>();
  readonly #crashed = new Set<Process["machine"]>();
  #endsAt = 0;

  constructor(scene: Scene, fleet: Fleet) {
    this.#scene = scene;
    this.#fleet = fleet;
  }

  get leftMs(): number {
    return Math.max(0, this.#endsAt - this.#scene.world.now);
  }

  /** No fault has affected a survey that ends now. */
  get isCalm(): boolean {
    return this.#scene.world.now > this.#endsAt + 2 * ASK_MS.other;
  }

  /** Injects faults for some seconds. */
  begin(): void {
    const { world, random, setup } = this.#scene;
    if (setup.faults.length === 0) return;
    this.#lastFor(random.real(3_000, 25_000));
    for (let at = 0; at < this.leftMs; at += random.exponential(setup.faultEveryMs)) {
      world.schedule(undefined, at, "fault", () =>
        this.#inject(random.pick(setup.faults), random.pick(this.#fleet.members)),
      );
    }
  }

  /** Partitions a pod for longer than a bootstrap takes. With `heir`, its name leads to that pod meanwhile. */
  hide(pod: Pod, heir?: Pod): void {
    this.hideAll([pod]);
    if (heir !== undefined) this.#mislead({ askers: this.#fleet.all, pod, host: heir.number }, HIDDEN_MS);
  }

  /** The pods still reach each other. */
  hideAll(side: readonly Pod[]): void {
    this.#lastFor(HIDDEN_MS);
    this.#cut(side, this.#fleet.all, true, HIDDEN_MS);
  }

  /** Partitions these pods from all others, until the returned function is called. */
  separate(side: readonly Pod[]): () => void {
    const { network, world } = this.#scene;
    const links = linksBetween(side, this.#fleet.all, true);
    world.note("world", "fault", `separates ${side.map(({ name }) => name)}`);
    for (const link of links) network.cut(...link);
    return () => {
      world.note("world", "reconnects", `${side.map(({ name }) => name)}`);
      for (const link of links) network.mend(...link);
    };
  }

  /** Undefined if no pod has the URL. */
  resolve(from: number, url: string): number | undefined {
    for (const { askers, pod, host } of this.#names) {
      if (pod.url === url && askers.some(({ number }) => number === from)) return host;
    }
    const isThere = (pod: Pod): boolean => pod.url === url;
    return (this.#fleet.all.find(isThere) ?? this.#fleet.strangers.find(isThere))?.number;
  }

  logged(process: Process, message: string): void {
    const { setup, random } = this.#scene;
    const delicate = DELICATE.find(({ line }) => message.startsWith(line));
    if (delicate && this.leftMs > 0 && setup.faults.includes("crash at a disk operation") && random.chance(0.5)) {
      this.#trap(process, random.between(1, delicate.changes), delicate.work);
    }
    if (delicate && delicate.work === setup.crash?.work && !this.#crashed.has(process.machine)) {
      this.#crashed.add(process.machine);
      this.#lastFor(AIMED_CRASH_MS);
      this.#trap(process, setup.crash.change, delicate.work);
    }
  }

  #lastFor(milliseconds: number): void {
    if (milliseconds <= this.leftMs) return;
    this.totalMs += milliseconds - this.leftMs;
    this.#endsAt = this.#scene.world.now + milliseconds;
  }

  #inject(fault: Fault, pod: Pod): void {
    const { world, network, random, counts } = this.#scene;
    const { all: pods, members } = this.#fleet;
    const some = random.chance(0.6) ? pods : pods.filter(() => random.chance(0.5));
    const lastsMs = Math.min(this.leftMs, random.logReal(500, 20_000));
    counts.add(fault);
    world.note(pod.name, "fault", fault);
    switch (fault) {
      case "partition":
        this.#cut([pod, ...pods.filter(() => random.chance(0.2))], some, random.chance(0.8), lastsMs);
        break;
      case "lossy links":
        Object.assign(network.weather, { drop: random.real(0, 0.2), delay: random.real(0, 0.2), delayMs: 1_500 });
        this.#undoIn(lastsMs, fault, () => Object.assign(network.weather, { drop: 0, delay: 0 }));
        break;
      case "crash":
        if (random.chance(0.25)) pod.process?.stop();
        else pod.process?.end(random.pick(["kill", "power loss"] as const));
        break;
      case "crash at a disk operation":
        if (pod.process) this.#trap(pod.process, random.between(1, 10), "running");
        break;
      case "late name":
      case "wrong name":
        this.#mislead(
          { askers: some, pod, host: fault === "late name" ? NOWHERE : random.pick(members).number },
          lastsMs,
        );
    }
  }

  #cut(side: readonly Pod[], among: readonly Pod[], isMutual: boolean, lastsMs: number): void {
    const { network } = this.#scene;
    const links = linksBetween(side, among, isMutual);
    for (const link of links) network.cut(...link);
    this.#undoIn(lastsMs, `cuts ${links.join(" ")}`, () => {
      for (const link of links) network.mend(...link);
    });
  }

  #mislead(name: WrongName, lastsMs: number): void {
    const { network } = this.#scene;
    this.#names.add(name);
    network.namesChanged();
    this.#undoIn(
      lastsMs,
      `${name.pod.name} leads to host ${name.host} for ${name.askers.map((pod) => pod.name)}`,
      () => {
        this.#names.delete(name);
        network.namesChanged();
      },
    );
  }

  #undoIn(milliseconds: number, what: string, undo: () => void): void {
    const { world } = this.#scene;
    world.note("world", "fault", `${what} until ${Math.round(world.now + milliseconds)}`);
    world.schedule(undefined, milliseconds, "fault ends", undo);
  }

  #trap(process: Process, left: number, work: string): void {
    const { world, random, checked } = this.#scene;
    const { diskState } = process.machine;
    const crash = (): void => {
      checked.add(`crashes while ${work}`);
      process.end(random.chance(0.7) ? "power loss" : "kill");
    };
    diskState.crashAt = { kinds: CHANGES, left, crash };
    world.schedule(process, this.leftMs, "fault ends", () => {
      diskState.crashAt = undefined;
    });
  }
}
