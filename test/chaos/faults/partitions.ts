/** Faults that drop or reject packets. Each has its own table of nftables in the router, with counters. */

import { output } from "../network.ts";
import type { SupervisedMember } from "../supervised-member.ts";
import { effectOn, type Fault, type Faults, type Scene } from "./fault.ts";

/** Packets between members pass `forward`. Those to clients pass `input`, and those from clients `output`. */
export type Match = readonly [hook: "forward" | "input" | "output", condition: string];

interface Filter {
  readonly members: readonly SupervisedMember[];
  readonly detail: string;
  readonly matches: readonly Match[];
  /** Default: drop. */
  readonly action?: string;
}

const hosts = (members: readonly SupervisedMember[]): string =>
  `{ ${members.map(({ place }) => place.host).join(", ")} }`;
const names = (members: readonly SupervisedMember[]): string => members.map(({ name }) => name).join(" ");

export function oneWay(from: readonly SupervisedMember[], to: readonly SupervisedMember[]): Match {
  return ["forward", `ip saddr ${hosts(from)} ip daddr ${hosts(to)}`];
}

export function between(some: readonly SupervisedMember[], others: readonly SupervisedMember[]): Match[] {
  return [oneWay(some, others), oneWay(others, some)];
}

function peersOf({ cluster, spare, victim }: Scene): Match[] {
  return between([victim], [...cluster.others(victim), spare]);
}

function clientsOf({ victim }: Scene): Match[] {
  return [
    ["input", `ip saddr ${victim.place.host}`],
    ["output", `ip daddr ${victim.place.host}`],
  ];
}

let tables = 0;

/** Returns the number of packets that the rules have hit. */
export async function applyFilter(
  { matches, action = "drop" }: Pick<Filter, "matches" | "action">,
  during: () => Promise<void>,
): Promise<number> {
  const table = `ip fault${++tables}`;
  const rules = matches.flatMap(([hook, condition]) => [
    `add chain ${table} on_${hook} { type filter hook ${hook} priority 0; }`,
    `add rule ${table} on_${hook} ${condition} counter ${action}`,
  ]);
  await output("nft", [`add table ${table}`, ...rules].join("\n"));
  await during();
  const listed = await output("nft", `list table ${table}`);
  await output("nft", `delete table ${table}`);
  return [...listed.matchAll(/packets (\d+)/g)].reduce((sum, [, packets]) => sum + Number(packets), 0);
}

function filtering(
  choose: (scene: Scene) => Filter,
  apply = (filter: Filter, { last }: Scene) => applyFilter(filter, last),
): Fault {
  return {
    needs: ["filter"],
    async run(scene) {
      const filter = choose(scene);
      const packets = await apply(filter, scene);
      return effectOn(packets > 0 ? filter.members : [], `${filter.detail}; ${packets} packets`);
    },
  };
}

const fromPeers = (scene: Scene): Filter => ({
  members: [scene.victim],
  detail: "from its peers",
  matches: peersOf(scene),
});

const fromAll = (scene: Scene): Filter => ({
  members: [scene.victim],
  detail: "from peers and clients",
  matches: [...peersOf(scene), ...clientsOf(scene)],
});

const resets = filtering((scene) => {
  const { members, matches } = fromAll(scene);
  const some = matches.map(([hook, condition]): Match => [hook, `${condition} ip protocol tcp numgen random mod 50 0`]);
  return { members, detail: "one packet in 50 resets its connection", matches: some, action: "reject with tcp reset" };
});

export const partitionFaults: Faults = {
  "partition-complete": filtering(fromAll),
  "partition-peers": filtering(fromPeers),
  "partition-clients": filtering((scene) => ({
    members: [scene.victim],
    detail: "from its clients",
    matches: clientsOf(scene),
  })),
  "partition-halves": filtering(({ cluster, random }) => {
    const majority = random.shuffled(cluster.members);
    const members = majority.splice(0, majority.length >> 1);
    return { members, detail: `from ${names(majority)}`, matches: between(members, majority) };
  }),
  "partition-one-way": filtering(({ cluster, random, victim }) => {
    const others = cluster.others(victim);
    return random.chance(0.5)
      ? { members: [victim], detail: "cannot send to peers", matches: [oneWay([victim], others)] }
      : { members: [victim], detail: "cannot receive from peers", matches: [oneWay(others, [victim])] };
  }),
  "partition-partial": filtering(({ cluster, random, victim }) => {
    const others = random.shuffled(cluster.others(victim));
    const lost = others.slice(random.between(1, others.length - 1));
    return {
      members: [victim, ...lost],
      detail: `${victim.name} from ${names(lost)}`,
      matches: between([victim], lost),
    };
  }),
  "partition-flapping": filtering(fromPeers, async (filter, { random, wait }) => {
    let packets = 0;
    for (let flaps = random.between(3, 6); flaps > 0; flaps--) {
      packets += await applyFilter(filter, () => wait(random.between(200, 1_200)));
      await wait(random.between(100, 600));
    }
    return packets;
  }),
  "packet-loss": filtering((scene) => {
    const percent = scene.random.between(2, 40);
    const { members, matches } = fromAll(scene);
    const some = matches.map(([hook, condition]): Match => [hook, `${condition} numgen random mod 100 < ${percent}`]);
    return { members, detail: `${percent} %`, matches: some };
  }),
  "connection-resets": resets,
};
