/**
 * Runs three members without a fault, and fails if they elect another leader. Needs Linux.
 *
 * usage: node --import tsx bench/needless-elections.ts [--minutes 120] [SITUATION...]   after `npm run build`
 */
import { spawn } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { rpcs } from "../proto/generated/services.ts";
import { type Cluster, quorate, startCluster } from "../test/e2e/cluster.ts";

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

/** Returns the number of puts. */
async function write(cluster: Cluster, writers: number, end: number): Promise<number> {
  let puts = 0;
  const value = "v".repeat(256);
  const writing = cluster.members.flatMap((member) =>
    Array.from({ length: writers }, async (_, key) => {
      for (; performance.now() < end; puts++) {
        // An election fails puts, and shows in the term.
        await cluster
          .client(member)
          .put(`${member.name}/${key}`, value)
          .catch(() => puts--);
      }
    }),
  );
  await Promise.all([...writing, sleep(end - performance.now())]);
  return puts;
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
      puts += await write(cluster, writers, Math.min(end, performance.now() + 60_000));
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
