/**
 * Measures what eight writers notice of graceful restarts, next to etcd, with etcd's Go client and with Quorate's library.
 * The gap of a restart is the longest time between two acknowledged puts of one writer. Exits with 1 if Quorate fails a
 * request or has a longer gap than etcd. Needs Go.
 *
 * usage: node --import tsx bench/restarts.ts [--restarts 30] [--secure]   after `npm run build`
 */
import { tmpdir } from "node:os";
import { parseArgs } from "node:util";
import { quorate } from "../test/support/cluster.ts";
import { etcdBinary } from "../test/support/etcdctl.ts";
import { median } from "./judge.ts";
import { machine } from "./machine.ts";
import { type Rolling, roll } from "./restarts/rolling.ts";

/** The Go client dials a member again after 1 s and 2.6 s. Faster restarts would measure that. */
const PAUSE_MS = 2_000;

const { values } = parseArgs({
  options: { restarts: { type: "string", default: "30" }, secure: { type: "boolean", default: false } },
});
const restarts = Number(values.restarts);
if (!Number.isSafeInteger(restarts) || restarts < 2)
  throw new Error(`--restarts must be a whole number of at least 2, not ${values.restarts}`);

const notes: string[] = [];

async function measure(program: string, binary: string, client: Rolling["client"]) {
  const rolling = { binary, client, restarts, isSecure: values.secure, pauseMs: PAUSE_MS };
  const { gapsMs, puts, applied, events, failures } = await roll(rolling);
  const gaps = [gapsMs.leader, gapsMs.follower].flatMap((each) => [Math.round(median(each) ?? 0), Math.max(...each)]);
  console.log(`| ${[client, program, puts, applied, failures.length, ...gaps].join(" | ")} |`);
  for (const text of new Set(failures))
    notes.push(`${program}, ${client}: ${failures.filter((each) => each === text).length} ${text}`);
  return { longestMs: Math.max(...gaps), isFlawless: failures.length === 0 && applied === puts && events === puts };
}

const { cpu, cores, node, etcd, load } = machine(tmpdir());
console.log(
  `${cpu}, ${cores} cores, load ${load.toFixed(1)}, Node ${node}, etcd ${etcd}, ${restarts} restarts, in ms\n`,
);
console.log(
  "| Client | Program | Puts | Applied | Failed | Leader: median gap | longest | Follower: median gap | longest |",
);
console.log(`|${"---|".repeat(9)}`);
for (const client of ["go", "library"] as const) {
  const [ours, theirs] = [await measure("quorate", quorate, client), await measure("etcd", etcdBinary, client)];
  if (!ours.isFlawless || ours.longestMs > theirs.longestMs) process.exitCode = 1;
}
console.log(`\n${notes.join("\n")}`);
