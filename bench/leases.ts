import { execFile } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs, promisify } from "node:util";
import { type Cluster, quorate, startCluster } from "../test/support/cluster.ts";
import { withDistantCluster } from "../test/support/distant-cluster.ts";
import { etcdBinary } from "../test/support/etcdctl.ts";
import { runProgram, wholeNumber } from "../test/support/harness.ts";
import { LAST_RELEASE, releasedCommand } from "../test/support/released-version.ts";
import { buildGoProgram } from "./go-program.ts";
import { machine } from "./machine.ts";
import { chosenParts } from "./peers/parts.ts";

const USAGE = `usage: node --import tsx bench/leases.ts [OPTION...] [near] [distant]

One Go client of etcd keeps many leases of 10 s alive, and writes on the same connection. Each row has a new cluster of three.
Distant members have a round trip of 80 ms. Exits with 1 if this checkout loses a lease. Needs Go and \`npm run build\`.

  --leases 20000
  --writers 500
  --seconds 60
  --at leader,follower      the member of the client
  --programs quorate,etcd   also: released. ETCD_BIN chooses the etcd`;

const PROGRAMS = { quorate: () => quorate, released: () => releasedCommand(LAST_RELEASE), etcd: () => etcdBinary };
const ROUND_TRIP_MS = { near: 0, distant: 80 };

interface Outcome {
  /** Leases that the cluster has revoked. */
  readonly expired: number;
  /** Leases that the client has given up, because they had expired or got no response for their time-to-live. */
  readonly abandoned: number;
  readonly renewals: number;
  readonly puts: number;
  readonly failedPuts: number;
}

async function withCluster<T>(roundTripMs: number, binary: string, use: (cluster: Cluster) => Promise<T>): Promise<T> {
  if (roundTripMs > 0) return await withDistantCluster(roundTripMs / 2, [], binary, use);
  const cluster = await startCluster(3, [], binary);
  try {
    return await use(cluster);
  } finally {
    await cluster.destroy();
  }
}

function readOptions() {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      leases: { type: "string", default: "20000" },
      writers: { type: "string", default: "500" },
      seconds: { type: "string", default: "60" },
      at: { type: "string", default: "leader,follower" },
      programs: { type: "string", default: "quorate,etcd" },
    },
  });
  const places = [...chosenParts(values.at.split(","), ["leader", "follower"])];
  const programs = [...chosenParts(values.programs.split(","), ["quorate", "released", "etcd"])];
  const rows = [...chosenParts(positionals, ["near", "distant"])].flatMap((distance) =>
    places.flatMap((at) => programs.map((program) => ({ roundTripMs: ROUND_TRIP_MS[distance], at, program }))),
  );
  const job = {
    leases: wholeNumber("leases", values.leases),
    writers: wholeNumber("writers", values.writers),
    seconds: wholeNumber("seconds", values.seconds),
    ttlSeconds: 10,
  };
  return { rows, job };
}

await runProgram(USAGE, async (signal) => {
  const { rows, job } = readOptions();
  const directory = await mkdtemp(join(tmpdir(), "quorate-leases-"));
  let hasLost = false;
  try {
    const load = await buildGoProgram("leases", directory);
    const here = machine(directory);
    console.log(
      `${here.cpu}, ${here.cores} cores, load ${here.load.toFixed(1)}, Node ${here.node}, etcd ${here.etcd}\n`,
    );
    console.log("| round trip in ms | at | program | expired | given up | renewals per s | puts per s | failed puts |");
    console.log(`${"|---".repeat(8)}|`);
    for (const { roundTripMs, at, program } of rows) {
      const { stdout } = await withCluster(roundTripMs, PROGRAMS[program](), async (cluster) => {
        const { endpoint } = await cluster[at]();
        return await promisify(execFile)(load, [JSON.stringify({ ...job, endpoint })], { signal });
      });
      const { expired, abandoned, renewals, puts, failedPuts } = JSON.parse(stdout) as Outcome;
      const rates = [renewals, puts].map((count) => Math.round(count / job.seconds));
      console.log(`| ${[roundTripMs, at, program, expired, abandoned, ...rates, failedPuts].join(" | ")} |`);
      hasLost ||= program === "quorate" && expired + abandoned > 0;
    }
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
  return Number(hasLost);
});
