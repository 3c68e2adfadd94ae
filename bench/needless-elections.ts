/**
 * Runs three members without a fault, and fails if they elect another leader or a put fails. Needs Linux.
 *
 * usage: node --import tsx bench/needless-elections.ts [--minutes 120] [SITUATION...]   after `npm run build`
 */
import { spawn } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { rpcs } from "../proto/generated/services.ts";
import { type Cluster, quorate, startCluster } from "../test/support/cluster.ts";
import { closeAll } from "./begin-load.ts";
import { startLoop, told } from "./closed-loop.ts";
import { openRaw } from "./lane.ts";
import { questionsOf } from "./questions.ts";

interface Situation {
  /** Clients that write without a pause, at each member. */
  readonly writers: number;
  readonly busyProcesses?: number;
  /** Of the members. */
  readonly env?: Readonly<Record<string, string>>;
}

const SITUATIONS: Readonly<Record<string, Situation>> = {
  idle: { writers: 0 },
  "full-load": { writers: 200 },
  "busy-cores": { writers: 1, busyProcesses: 10 },
  "slow-syncs": { writers: 10, env: { NODE_OPTIONS: `--import=${new URL("slow-syncs.mjs", import.meta.url)}` } },
};

const { values, positionals } = parseArgs({
  options: { minutes: { type: "string", default: "120" } },
  allowPositionals: true,
});
const minutes = Number(values.minutes);
if (!(minutes > 0)) throw new Error(`--minutes must be a positive number, not ${values.minutes}`);

/** Returns the number of puts. With grpc-js, this process would be at its limit while the members are nearly idle. */
async function write({ members }: Cluster, writers: number, ms: number): Promise<number> {
  const lanes = await Promise.all(members.map(({ endpoint }) => openRaw(endpoint)));
  const ask = questionsOf({ kind: "put", keys: 10_000, valueBytes: 256 }, 0);
  const loop = startLoop({ lanes, clientsPerLane: writers, ask });
  await sleep(ms);
  await loop.stop();
  closeAll(lanes);
  if (loop.meter.faultCount > 0) {
    console.log(`puts have failed: ${told(loop.meter)}`);
    process.exitCode = 1;
  }
  return loop.answered();
}

async function elections(name: string, { writers, busyProcesses = 0, env }: Situation): Promise<number> {
  const flags = ["--auto-compaction-mode=periodic", "--auto-compaction-retention=30s"];
  const cluster = await startCluster(3, flags, quorate, env);
  const term = async (): Promise<number> =>
    (await cluster.client(await cluster.leader()).unary(rpcs.MaintenanceStatus, {})).raftTerm;
  // They end with their parent, however that ends.
  const busy = Array.from({ length: busyProcesses }, () =>
    spawn("sh", ["-c", "while kill -0 $PPID; do :; done"], { stdio: "ignore" }),
  );
  try {
    const first = await term();
    const end = performance.now() + minutes * 60_000;
    let puts = 0;
    while (performance.now() < end) {
      puts += await write(cluster, writers, Math.min(end - performance.now(), 60_000));
      if (process.stderr.isTTY)
        process.stderr.write(`${name}: ${Math.ceil((end - performance.now()) / 60_000)} minutes left \r`);
    }
    const count = (await term()) - first;
    console.log(`${name}: ${count} elections in ${minutes} minutes, ${puts} puts`);
    return count;
  } finally {
    for (const child of busy) child.kill();
    await cluster.destroy();
  }
}

for (const name of positionals.length > 0 ? positionals : Object.keys(SITUATIONS)) {
  const situation = Object.hasOwn(SITUATIONS, name) ? SITUATIONS[name] : undefined;
  if (situation === undefined) throw new Error(`${name} is not one of ${Object.keys(SITUATIONS).join(", ")}`);
  if ((await elections(name, situation)) > 0) process.exitCode = 1;
}
