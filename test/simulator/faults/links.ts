/** Faults of messages and links. */
import { calmWeather, type LinkWeather } from "../sim-network.ts";
import type { Fault, Scene, Undo } from "./scene.ts";

function storm({ plan, world, network: { weather }, note, onChange }: Scene, change: Partial<LinkWeather>): Undo {
  note(JSON.stringify(change));
  Object.assign(weather, change);
  return () => {
    for (const name of Object.keys(change) as (keyof LinkWeather)[]) weather[name] = calmWeather(plan)[name];
    // The last delayed message has arrived by then.
    if (change.delayMs !== undefined) world.schedule(undefined, change.delayMs, "storm is over", onChange);
  };
}

type Link = readonly [from: number, to: number];

/** Cuts the links between two groups: in both directions for "|". */
export function cut(
  { network, note }: Pick<Scene, "network" | "note">,
  from: readonly number[],
  how: "|" | "-x>",
  to: readonly number[],
): Undo {
  const links = from.flatMap((a) => to.flatMap((b) => linksOf(a, b, how === "|")));
  if (links.length === 0) return undefined;
  note(`${from.join()} ${how} ${to.join()}`);
  for (const link of links) network.cut(...link);
  return () => {
    for (const link of links) network.mend(...link);
  };
}

function linksOf(a: number, b: number, bothWays: boolean): Link[] {
  const there: Link = [a, b];
  return bothWays ? [there, [b, a]] : [there];
}

type Members = readonly [number, number, ...number[]];

/** A fault that needs at least two members. It gets them in a random order. */
function among(fault: (scene: Scene, members: Members) => Undo): Fault {
  return (scene) => {
    const [a, b, ...others] = scene.random.shuffled(scene.cluster.machines.map(({ number }) => number));
    return a === undefined || b === undefined ? undefined : fault(scene, [a, b, ...others]);
  };
}

/** Separates the leader or the first member from the others. */
function singleOut({ cluster, random }: Scene, members: Members): [one: number[], others: number[]] {
  const leader = cluster.leader()?.number;
  const one = leader !== undefined && random.chance(0.5) ? leader : members[0];
  return [[one], members.filter((member) => member !== one)];
}

function split(scene: Scene, members: readonly number[]): Undo {
  const at = scene.random.between(1, Math.max(1, members.length - 1));
  return cut(scene, members.slice(0, at), "|", members.slice(at));
}

export const linkFaults = {
  drop: (scene) => storm(scene, { drop: scene.random.logReal(0.01, 0.6) }),
  duplicate: (scene) => storm(scene, { duplicate: scene.random.logReal(0.01, 0.5) }),
  reorder: (scene) => storm(scene, { reorder: scene.random.logReal(0.05, 1) }),
  delay: (scene) => storm(scene, { delay: scene.random.logReal(0.02, 1), delayMs: scene.random.logReal(10, 3_000) }),
  isolate: among((scene, members) => {
    const [one, others] = singleOut(scene, members);
    return cut(scene, one, "|", others);
  }),
  oneWay: among((scene, members) => {
    const [one, others] = singleOut(scene, members);
    const some = scene.random.chance(0.5) ? others.slice(0, 1) : others;
    return scene.random.chance(0.5) ? cut(scene, one, "-x>", some) : cut(scene, some, "-x>", one);
  }),
  split: among(split),
  partial: among((scene, [a, b]) => cut(scene, [a], "|", [b])),
  // The last member reaches all others. They reach only members on their own side.
  bridge: among((scene, members) => split(scene, members.slice(0, -1))),

  flapping: among(({ world, network, random, note }, [a, b]) => {
    const links = linksOf(a, b, random.chance(0.6));
    const periodMs = random.logReal(10, 1_500);
    let isCut = false;
    let isOver = false;
    note(`${a}-${b} every ${periodMs.toFixed()} ms`);
    const turn = (): void => {
      if (isOver) return;
      isCut = !isCut;
      for (const link of links) isCut ? network.cut(...link) : network.mend(...link);
      world.schedule(undefined, periodMs * random.real(0.5, 1.5), "flap", turn);
    };
    turn();
    return () => {
      isOver = true;
      if (isCut) for (const link of links) network.mend(...link);
    };
  }),

  clientLinks({ plan, network, port, cluster, random, note }) {
    if (random.chance(0.5)) {
      note("connections break");
      port.loss = random.logReal(0.01, 0.3);
      return () => {
        port.loss = 0;
      };
    }
    const { clients, watchers, keepAlives } = plan.workload;
    const member = random.pick(cluster.machines).number;
    const client = random.between(1, clients + watchers + (keepAlives ? 1 : 0));
    const links = random.pick([
      linksOf(-client, member, false),
      linksOf(member, -client, false),
      linksOf(-client, member, true),
    ]);
    note(`client ${client} and member ${member}`);
    for (const link of links) network.cut(...link);
    return () => {
      for (const link of links) network.mend(...link);
    };
  },
} satisfies Record<string, Fault>;
