/** Faults of one member that do not end by themselves. */
import type { Machine } from "../machine.ts";
import type { LinkLimits } from "../narrow-link.ts";
import { type DiskState, NO_FAULTS } from "../sim-disk.ts";
import type { Simulation } from "../simulation.ts";

export interface Lasting {
  readonly repair: () => void;
  /** The other end of the only faulty link. */
  readonly peer?: Machine;
}

type Fault = (deps: Simulation, victim: Machine) => Lasting;
type Link = readonly [from: number, to: number];
type Way = "out" | "in";

export const WRONG_MTU = { largestBytes: 1_400 };
const BOTH: readonly Way[] = ["out", "in"];

export const lastingFaults = {
  down({ cluster, random }, victim) {
    victim.isSwitchedOff = true;
    victim.life?.end({ kind: random.pick(["kill", "powerLoss"] as const) });
    const repair = (): void => {
      victim.isSwitchedOff = false;
      cluster.start(victim);
    };
    return { repair };
  },
  paused({ world }, { life }) {
    if (life === undefined) throw new Error("the member to pause does not run");
    world.hold(life, Infinity);
    return { repair: () => world.release(life) };
  },
  "cut off": (deps, victim) => cut(deps, linksOf(deps, victim, BOTH)),
  "cannot send": (deps, victim) => cut(deps, linksOf(deps, victim, ["out"])),
  "cannot receive": (deps, victim) => cut(deps, linksOf(deps, victim, ["in"])),
  "cut from one peer"(deps, victim) {
    const { cluster, random } = deps;
    const peer = random.pick(cluster.machines.filter((machine) => machine !== victim));
    const links = linksOf(deps, victim, random.pick<readonly Way[]>([BOTH, BOTH, ["out"], ["in"]]));
    const toPeer = links.filter((link) => link.includes(peer.number));
    return { ...cut(deps, toPeer), peer };
  },
  "drops large messages": (deps, victim) => narrow(deps, linksOf(deps, victim, BOTH), WRONG_MTU),
  "cannot send large messages": (deps, victim) => narrow(deps, linksOf(deps, victim, ["out"]), WRONG_MTU),
  "cannot receive large messages": (deps, victim) => narrow(deps, linksOf(deps, victim, ["in"]), WRONG_MTU),
  // A cluster supports links down to 1 Mbit/s. Simulated clients write little, so their links may be slower.
  "slow link": (deps, victim) =>
    narrow(deps, linksOf(deps, victim, BOTH), { bitsPerSecond: Math.round(deps.random.logReal(100_000, 1_000_000)) }),
  "disk hangs": (deps, victim) => impair(deps, victim, { stalledUntil: Infinity }),
  "slow disk": (deps, victim) =>
    impair(deps, victim, { slowFactor: deps.random.logReal(50, 5_000) / deps.plan.syncMs }),
  "full disk": (deps, victim) => impair(deps, victim, { full: true, fullForStore: deps.random.chance(0.5) }),
} satisfies Record<string, Fault>;

export type LastingFault = keyof typeof lastingFaults;
export const LASTING_FAULTS = Object.keys(lastingFaults) as readonly LastingFault[];

function linksOf({ cluster }: Simulation, victim: Machine, ways: readonly Way[]): Link[] {
  const others = cluster.machines.filter((machine) => machine !== victim);
  return others.flatMap(({ number }) =>
    ways.map((way): Link => (way === "out" ? [victim.number, number] : [number, victim.number])),
  );
}

function cut({ network, world }: Simulation, links: readonly Link[]): Lasting {
  world.note("fault", "cut", links.map((link) => link.join(" -x> ")).join(", "));
  for (const link of links) network.cut(...link);
  const repair = (): void => {
    for (const link of links) network.mend(...link);
  };
  return { repair };
}

function narrow({ network, world }: Simulation, links: readonly Link[], limits: LinkLimits): Lasting {
  world.note("fault", "narrow links", JSON.stringify(limits));
  for (const link of links) network.narrow(...link, limits);
  const repair = (): void => {
    for (const link of links) network.widen(...link);
  };
  return { repair };
}

function impair({ world }: Simulation, { diskState }: Machine, change: Partial<DiskState>): Lasting {
  world.note("fault", "disk", JSON.stringify(change));
  Object.assign(diskState, change);
  return { repair: () => Object.assign(diskState, NO_FAULTS) };
}
