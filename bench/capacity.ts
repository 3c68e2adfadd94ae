import { join } from "node:path";
import { parseArgs } from "node:util";
import { rpcs } from "../proto/generated/services.ts";
import { provide } from "../scripts/install/tools.ts";
import { runProgram, wholeNumber } from "../test/support/harness.ts";
import { h2load, type RepeatedCall, repeatedCall } from "./h2load.ts";
import { machine } from "./machine.ts";
import { meanMemoryMiB } from "./peers/costs.ts";
import { type Running, withClusters } from "./peers/stores.ts";
import { less, more, Table } from "./peers/table.ts";
import { chosenStores, STORE_OPTIONS, STORE_USAGE } from "./production/cluster.ts";
import { untilIdle } from "./requests/turns.ts";

const USAGE = `usage: node --import tsx bench/capacity.ts [options]

Saturates one and three members with h2load, which leaves nearly all CPU time to them. Takes about three minutes.
${STORE_USAGE}
  --turns N          turns of each store in each row (3)`;

const [WARM_UP_SECONDS, TURN_SECONDS] = [5, 2];
const KEY = "/capacity/key";

/** The connections and the callers on each connection are those of one member. */
const LOADS = [
  { members: 1, connections: 4, callers: 64 },
  { members: 3, connections: 2, callers: 40 },
  { members: 3, connections: 1, callers: 6 },
];

const CALLS: Readonly<Record<string, (file: string) => RepeatedCall>> = {
  puts: (file) => repeatedCall(rpcs.KVPut, { key: KEY, value: Buffer.alloc(200, "v") }, file),
  gets: (file) => repeatedCall(rpcs.KVRange, { key: KEY }, file, KEY.length + 200),
};

async function rateOf(
  store: Running,
  call: RepeatedCall,
  load: (typeof LOADS)[number],
  seconds: number,
): Promise<number> {
  const counts = await Promise.all(
    store.cluster.endpoints.map((endpoint) => h2load(endpoint, call, { ...load, seconds })),
  );
  await untilIdle(store);
  return counts.reduce((sum, count) => sum + count) / seconds;
}

await runProgram(USAGE, async (signal) => {
  const { values } = parseArgs({ options: { ...STORE_OPTIONS, turns: { type: "string", default: "3" } } });
  const turns = wholeNumber("turns", values.turns);
  provide(["h2load"]);
  const table = new Table(chosenStores(values));
  for (const members of [1, 3]) {
    await withClusters(chosenStores(values, undefined, members), async (stores) => {
      for (const [name, callOf] of Object.entries(CALLS)) {
        const call = callOf(join((stores[0] as Running).cluster.directory, name));
        for (const [at, load] of LOADS.filter((each) => each.members === members).entries()) {
          const row = more(
            `${name} a second: cluster of ${members}, ${members * load.connections * load.callers} callers`,
          );
          console.error(row.about);
          for (const store of stores) await rateOf(store, call, load, at === 0 ? WARM_UP_SECONDS : TURN_SECONDS);
          for (let turn = 0; turn < turns; turn++) {
            signal.throwIfAborted();
            for (const store of stores) table.add(row, store, await rateOf(store, call, load, TURN_SECONDS));
          }
        }
      }
      for (const store of stores)
        table.add(
          less(`MiB of a member with the history of its puts: cluster of ${members}`),
          store,
          meanMemoryMiB(store),
        );
    });
  }
  const { cpu, cores } = machine();
  console.log(
    `${cpu}, ${cores} cores. Each store runs each kind for ${WARM_UP_SECONDS} s, and then has ${turns} turns of ${TURN_SECONDS} s.\n\n${table.markdown()}`,
  );
  return 0;
});
