import { tmpdir } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { Compare } from "../proto/generated/etcdserverpb.ts";
import { rpcs } from "../proto/generated/services.ts";
import { Bystander } from "../test/support/bystander.ts";
import type { ApiClient, ServiceError } from "../test/support/client.ts";
import { type Cluster, quorate, startCluster } from "../test/support/cluster.ts";
import { etcdBinary } from "../test/support/etcdctl.ts";
import { inParallel, runProgram, UsageError, wholeNumber } from "../test/support/harness.ts";
import { putOp } from "../test/support/requests.ts";
import { machine } from "./machine.ts";

const LIVEZ_GOAL_MS = 250;
const MAX_TXN_OPS = 128;
/** A lease that has missed its renewals expires within this time, and flushes of the request happen in it. */
const AFTERMATH_MS = 6_000;
const LEASE = 7n;
const KEYS = { key: "/keys/", rangeEnd: "/keys0" };
/** Every key has version 1, so each comparison visits all keys. */
const compare = Array<Compare>(MAX_TXN_OPS).fill(
  Compare.create({ ...KEYS, targetUnion: { kind: "version", value: 1 } }),
);

/** Each resolves with whether the response is correct. */
const REQUESTS: Record<string, (client: ApiClient, keys: number, limit: { timeoutMs: number }) => Promise<boolean>> = {
  delete: async (client, keys, limit) => (await client.unary(rpcs.KVDeleteRange, KEYS, limit)).deleted === keys,
  revoke: async (client, _, limit) => {
    await client.unary(rpcs.LeaseLeaseRevoke, { ID: LEASE }, limit);
    return (await client.get(keyOf(0), { serializable: true })) === undefined;
  },
  "compare-write": async (client, _, limit) =>
    (await client.unary(rpcs.KVTxn, { compare, success: [putOp("/compared")] }, limit)).succeeded,
  "compare-read": async (client, _, limit) => (await client.unary(rpcs.KVTxn, { compare }, limit)).succeeded,
};
const PROGRAMS: Record<string, string> = { quorate, etcd: etcdBinary };

const USAGE = `usage: node --import tsx bench/large-requests.ts [--keys 1000000] [--programs quorate,etcd] [--seconds 120] [REQUEST...]

Fills three members with keys, and sends one small request that touches all or half of them to the leader. Measures what other
clients notice, for at most --seconds. Each request gets a new cluster. Needs Linux and \`npm run build\`. Exits with 1 if Quorate
has an election, loses a lease, does not finish, or takes more than ${LIVEZ_GOAL_MS} ms for /livez.
The requests are: ${Object.keys(REQUESTS).join(", ")}.`;

const keyOf = (number: number): string => `${KEYS.key}${String(number).padStart(10, "0")}`;

async function fill(client: ApiClient, keys: number, interrupted: AbortSignal): Promise<void> {
  await client.unary(rpcs.LeaseLeaseGrant, { ID: LEASE, TTL: 86_400 });
  const value = Buffer.alloc(32, "v");
  let next = 0;
  await inParallel(8, async () => {
    while (next < keys) {
      interrupted.throwIfAborted();
      const numbers = Array.from({ length: Math.min(MAX_TXN_OPS, keys - next) }, () => next++);
      const success = numbers.map((number) => putOp(keyOf(number), { value, lease: number % 2 === 0 ? LEASE : 0n }));
      await client.unary(rpcs.KVTxn, { success }, { timeoutMs: 60_000 });
    }
  });
}

/** Resolves with whether each member has answered a linearizable read, and so has applied all earlier entries. */
async function caughtUp({ clients }: Cluster, deadline: number): Promise<boolean> {
  while (performance.now() < deadline) {
    const reads = await Promise.allSettled(clients.map((client) => client.range({ key: "/" })));
    if (reads.every(({ status }) => status === "fulfilled")) return true;
    await sleep(100);
  }
  return false;
}

async function termOf({ clients }: Cluster): Promise<number> {
  return Math.max(...(await Promise.all(clients.map(async (client) => (await client.status(600_000)).raftTerm))));
}

async function measure(cluster: Cluster, send: (client: ApiClient) => Promise<boolean>, timeoutMs: number) {
  if (!(await caughtUp(cluster, performance.now() + 120_000))) throw new Error("a member has not applied all keys");
  const [leader, term] = [await cluster.leader(), await termOf(cluster)];
  const bystander = await Bystander.start(cluster.members);
  try {
    const startedAt = performance.now();
    const seconds = (): string => ((performance.now() - startedAt) / 1_000).toFixed(1);
    const outcome = await send(cluster.client(leader)).catch((error: ServiceError) => error);
    if (outcome === false) throw new Error("the response is wrong");
    const answered = outcome === true ? seconds() : `${seconds()} (${outcome.details.replace(/( after|,) .*/, "")})`;
    const isFinished = await caughtUp(cluster, startedAt + timeoutMs);
    const finished = isFinished ? seconds() : `over ${timeoutMs / 1_000}`;
    await sleep(AFTERMATH_MS);
    // A member that is still blocked may answer no renewal.
    const { longest, failedProbes, lostLeases } = await bystander.report(isFinished);
    const elections = (await termOf(cluster)) - term;
    const leases = [[leader], cluster.others(leader)].map((members) => {
      if (members.some(({ name }) => lostLeases.includes(name))) return "lost";
      return isFinished ? "kept" : "unknown";
    });
    return {
      cells: [
        answered,
        finished,
        elections,
        ...leases,
        `${longest.ms}${failedProbes.length > 0 ? ", and failed" : ""}`,
      ],
      isHarmless:
        isFinished && elections + lostLeases.length + failedProbes.length === 0 && longest.ms <= LIVEZ_GOAL_MS,
    };
  } finally {
    await bystander.stop();
  }
}

function chosen<T>(all: Record<string, T>, names: readonly string[]): [string, T][] {
  const unknown = names.find((name) => !Object.hasOwn(all, name));
  if (unknown !== undefined) throw new UsageError(`"${unknown}" is not one of ${Object.keys(all).join(", ")}`);
  return Object.entries(all).filter(([name]) => names.length === 0 || names.includes(name));
}

await runProgram(USAGE, async (interrupted) => {
  const { values, positionals } = parseArgs({
    options: {
      keys: { type: "string", default: "1000000" },
      programs: { type: "string", default: "quorate,etcd" },
      seconds: { type: "string", default: "120" },
    },
    allowPositionals: true,
  });
  const [keys, timeoutMs] = [wholeNumber("keys", values.keys), 1_000 * wholeNumber("seconds", values.seconds)];
  const [requests, programs] = [chosen(REQUESTS, positionals), chosen(PROGRAMS, values.programs.split(","))];
  const { cpu, cores, node, etcd, load } = machine(tmpdir());
  console.log(`${cpu}, ${cores} cores, load ${load.toFixed(1)}, Node ${node}, etcd ${etcd}, ${keys} keys\n`);
  console.log(
    "| Request | Program | Answered, s | Finished, s | Elections | Lease at the leader | at followers | Longest /livez, ms |",
  );
  console.log(`|${"---|".repeat(8)}`);
  let exitCode = 0;
  for (const [name, send] of requests) {
    for (const [program, binary] of programs) {
      const cluster = await startCluster(3, [], binary);
      try {
        await fill(cluster.client(await cluster.leader()), keys, interrupted);
        const { cells, isHarmless } = await measure(cluster, (client) => send(client, keys, { timeoutMs }), timeoutMs);
        console.log(`| ${[name, program, ...cells].join(" | ")} |`);
        if (program === "quorate" && !isHarmless) exitCode = 1;
      } finally {
        await cluster.destroy();
      }
    }
  }
  return exitCode;
});
