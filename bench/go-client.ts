import { execFile } from "node:child_process";
import { tmpdir } from "node:os";
import { parseArgs, promisify } from "node:util";
import { exitCodeOf, runProgram, wholeNumber, withFolder } from "../test/support/harness.ts";
import { buildGoProgram } from "./go-program.ts";
import { median } from "./judge.ts";
import { machine } from "./machine.ts";
import { cpuMicroseconds } from "./process-costs.ts";
import { startServers } from "./servers.ts";

const USAGE = `usage: node --import tsx bench/go-client.ts [--rounds 3] [--seconds 5]

Loads the leader of three new members with etcd's Go client: Quorate and etcd in turn. Prints medians, with the CPU time of all
members. Needs Go and \`npm run build\`.`;

const LOADS = [
  { about: "lists of 10,000 objects of 2 KiB", request: "list", clients: 1, warmUpSeconds: 3 },
  { about: "puts, 100 clients", request: "put", clients: 100, warmUpSeconds: 10 },
  { about: "puts, 300 clients", request: "put", clients: 300, warmUpSeconds: 10 },
] as const;
const MAKERS = ["quorate", "etcd"] as const;
const [FILL_CLIENTS, FILL_SECONDS] = [50, 120];

/** Returns the rate, the p99 and the CPU time of a request, both in milliseconds. */
async function measure(program: string, maker: (typeof MAKERS)[number], load: (typeof LOADS)[number], seconds: number) {
  const servers = await startServers(maker, { members: 3, flags: [], dataDirectory: tmpdir(), cpuProfile: undefined });
  try {
    const { endpoint } = await servers.leader();
    const run = async (request: string, clients: number, seconds: number): Promise<number[]> => {
      const words = [`-endpoint=${endpoint}`, `-request=${request}`, `-clients=${clients}`, `-duration=${seconds}s`];
      const options = { maxBuffer: 256 << 20, timeout: 1_000 * (seconds + FILL_SECONDS) };
      return JSON.parse((await promisify(execFile)(program, words, options)).stdout) as number[];
    };
    const cpuMs = (): number =>
      servers.members.reduce((sum, { pid }) => sum + (cpuMicroseconds(pid ?? 0) ?? 0), 0) / 1e3;
    if (load.request === "list") await run("fill", FILL_CLIENTS, FILL_SECONDS);
    await run(load.request, load.clients, load.warmUpSeconds);
    const cpuBefore = cpuMs();
    const timesMs = (await run(load.request, load.clients, seconds)).sort((a, b) => a - b);
    const { length } = timesMs;
    const busySeconds = timesMs.reduce((sum, ms) => sum + ms, 0) / 1_000 / load.clients;
    return [length / busySeconds, timesMs[Math.ceil(0.99 * length) - 1] ?? 0, (cpuMs() - cpuBefore) / length];
  } finally {
    await servers.end();
  }
}

await runProgram(USAGE, async (interrupted) => {
  const { values } = parseArgs({
    options: { rounds: { type: "string", default: "3" }, seconds: { type: "string", default: "5" } },
  });
  const [rounds, seconds] = [wholeNumber("rounds", values.rounds), wholeNumber("seconds", values.seconds)];
  const { cpu, cores, node, etcd, load } = machine(tmpdir());
  console.log(`${cpu}, ${cores} cores, load ${load.toFixed(1)}, Node ${node}, etcd ${etcd}, ${rounds} rounds\n`);
  console.log(`| Load | Program | Per second | p99, ms | CPU time of one, ms |\n|${"---|".repeat(5)}`);
  await withFolder(async (folder) => {
    const program = await buildGoProgram("steady", folder);
    for (const load of LOADS) {
      const runs = { quorate: [] as number[][], etcd: [] as number[][] };
      for (let round = 0; round < rounds; round++) {
        for (const maker of MAKERS) {
          // Ctrl-C also ends the client.
          const figures = await measure(program, maker, load, seconds).catch((error: unknown) =>
            interrupted.aborted ? [] : Promise.reject(error),
          );
          if (interrupted.aborted) return;
          runs[maker].push(figures);
        }
      }
      for (const maker of MAKERS) {
        const medians = [0, 1, 2].map((column) => median(runs[maker].map((figures) => figures[column] ?? 0)) ?? 0);
        const cells = medians.map((figure) => figure.toLocaleString("en", { maximumSignificantDigits: 3 }));
        console.log(`| ${[load.about, maker, ...cells].join(" | ")} |`);
      }
    }
  });
  return exitCodeOf(interrupted) ?? 0;
});
