/**
 * Measures the longest time without an acknowledged put and without a renewed lease when the leader fails, next to etcd.
 * Both have their default timings. The clients use the other two members. Needs Linux.
 *
 * usage: node --import tsx bench/outages.ts [--rounds 50] [--only quorate] [FAULT...]   after `npm run build`
 */
import { tmpdir } from "node:os";
import { parseArgs } from "node:util";
import { quorate } from "../test/support/cluster.ts";
import { etcdBinary } from "../test/support/etcdctl.ts";
import { FAULTS, round } from "./leader-faults.ts";
import { machine } from "./machine.ts";
import type { OutageClient } from "./outage-client.ts";

const { values, positionals } = parseArgs({
  options: { rounds: { type: "string", default: "50" }, only: { type: "string" } },
  allowPositionals: true,
});
const rounds = Number(values.rounds);
if (!Number.isSafeInteger(rounds) || rounds < 1)
  throw new Error(`--rounds must be a positive number, not ${values.rounds}`);
const unknown = positionals.find((name) => !Object.hasOwn(FAULTS, name));
if (unknown !== undefined) throw new Error(`${unknown} is not one of the faults ${Object.keys(FAULTS).join(", ")}`);
const programs = Object.entries({ quorate, etcd: etcdBinary }).filter(([name]) => name === (values.only ?? name));

function summary(gaps: readonly number[]): string {
  const sorted = gaps.map(Math.round).sort((a, b) => a - b);
  return `${sorted[Math.floor(sorted.length / 2)]} | ${sorted.at(-1)}`;
}

const { cpu, cores, node, etcd, load } = machine(tmpdir());
console.log(`${cpu}, ${cores} cores, load ${load.toFixed(1)}, Node ${node}, etcd ${etcd}, ${rounds} rounds, in ms\n`);
console.log("| Leader | Program | Puts: median | longest | Renewals: median | longest | Lost leases |");
console.log(`|${"---|".repeat(7)}`);
for (const name of positionals.length > 0 ? positionals : Object.keys(FAULTS)) {
  for (const [program, binary] of programs) {
    // The disk of a static program cannot be made to hang from the outside.
    if (name === "disk-hangs" && program === "etcd") continue;
    const done: OutageClient[] = [];
    await FAULTS[name]?.(binary, async (cluster, strike) => {
      while (done.length < rounds) {
        if (process.stderr.isTTY) process.stderr.write(`${name}, ${program}: round ${done.length + 1}\r`);
        done.push(await round(cluster, strike));
      }
    });
    const gaps = (["puts", "renewals"] as const).map((kind) =>
      summary(done.map((client) => client[kind].longestGapMs)),
    );
    console.log(
      `| ${name} | ${program} | ${gaps.join(" | ")} | ${done.filter((client) => client.isLeaseLost).length} |`,
    );
  }
}
