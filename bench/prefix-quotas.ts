import { cpSync } from "node:fs";
import { join } from "node:path";
import { PutRequest } from "../proto/generated/etcdserverpb.ts";
import { rpcs } from "../proto/generated/services.ts";
import { provide } from "../scripts/install/tools.ts";
import { Code } from "../src/api/errors.ts";
import type { ApiClient } from "../test/support/client.ts";
import { type Cluster, createCluster, type MemberProcess, startCluster } from "../test/support/cluster.ts";
import { runProgram } from "../test/support/harness.ts";
import { h2load, repeatedCall } from "./h2load.ts";
import { machine } from "./machine.ts";
import { median } from "./median.ts";
import { cpuMicroseconds } from "./process-costs.ts";

const USAGE = `usage: node --import tsx bench/prefix-quotas.ts

Measures how far concurrent writers exceed --prefix-quota, and what 100 quotas cost a member with a million keys. Takes about four minutes.`;

const PREFIXES = Array.from({ length: 100 }, (_, n) => `/team-${n}/`);
const KEYS = 1_000_000;
const VALUE = Buffer.alloc(100, "v");
const LIMIT = 1_000;

async function using<Result>(cluster: Cluster, work: (cluster: Cluster) => Promise<Result>): Promise<Result> {
  return await work(cluster).finally(() => cluster.destroy());
}

async function fillUntilRefused(client: ApiClient, prefix: string): Promise<void> {
  try {
    for (let n = 0; ; n++) await client.put(`${prefix}/${n}`, "v");
  } catch (error) {
    if ((error as { code?: number }).code !== Code.ResourceExhausted) throw error;
  }
}

/** Returns the most keys above the limit in five rounds. */
async function overshoot({ clients }: Cluster, members: number, writers: number): Promise<number> {
  const [first] = clients as [ApiClient];
  const all = { key: "/a/", rangeEnd: "/a0" };
  let most = 0;
  for (let round = 0; round < 5; round++) {
    await first.unary(rpcs.KVDeleteRange, all);
    const fill = (client: ApiClient, at: number) =>
      Array.from({ length: writers }, (_, n) => fillUntilRefused(client, `/a/${at}/${n}`));
    await Promise.all(clients.slice(0, members).flatMap(fill));
    most = Math.max(most, (await first.range({ ...all, countOnly: true })).count - LIMIT);
  }
  return most;
}

async function fill(client: ApiClient): Promise<void> {
  let next = 0;
  const put = (prefix: string, n: number) => ({
    request: { kind: "requestPut" as const, value: PutRequest.create({ key: `${prefix}${n}`, value: VALUE }) },
  });
  const writer = async (): Promise<void> => {
    for (let n = next++; n < KEYS / PREFIXES.length; n = next++) {
      await client.unary(rpcs.KVTxn, { success: PREFIXES.map((prefix) => put(prefix, n)) }, { timeoutMs: 60_000 });
    }
  };
  await Promise.all(Array.from({ length: 8 }, writer));
}

/** From the start of the process to the response to a put. */
async function startMs(member: MemberProcess): Promise<number> {
  const since = performance.now();
  member.start();
  await member.ready();
  const response = await fetch(`http://${member.endpoint}/v3/kv/put`, {
    method: "POST",
    body: JSON.stringify({ key: btoa(`${PREFIXES.at(-1)}new`) }),
  });
  if (!response.ok) throw new Error(`the put has failed: ${await response.text()}`);
  const ms = performance.now() - since;
  await member.kill("SIGTERM");
  return ms;
}

async function cpuUsOfPut({ directory, members }: Cluster, turn: number): Promise<number> {
  const [{ pid, endpoint }] = members as [MemberProcess];
  const key = `${PREFIXES[(37 * turn) % PREFIXES.length]}${turn}`;
  const call = repeatedCall(rpcs.KVPut, { key, value: VALUE }, join(directory, "put"));
  const before = cpuMicroseconds(pid) ?? Number.NaN;
  const count = await h2load(endpoint, call, { connections: 4, callers: 16, seconds: 1 });
  return ((cpuMicroseconds(pid) ?? Number.NaN) - before) / count;
}

/** Lets both clusters take turns, and prints the medians of their figures and of the ratios. */
async function compare(
  what: string,
  both: readonly Cluster[],
  turns: number,
  measure: typeof cpuUsOfPut,
): Promise<void> {
  const figures = both.map((): number[] => []);
  for (let turn = 0; turn < turns; turn++) {
    for (const at of turn % 2 === 0 ? [0, 1] : [1, 0]) figures[at]?.push(await measure(both[at] as Cluster, turn));
  }
  const [without = [], limited = []] = figures;
  const ratio = median(limited.map((figure, turn) => figure / (without[turn] as number)));
  console.log(
    `- With 100 prefixes and a million keys, ${what}: ${median(without)?.toFixed(1)} without quotas, ${median(limited)?.toFixed(1)} with them, ratio ${ratio?.toFixed(2)}`,
  );
}

async function costs(plain: Cluster, limited: Cluster): Promise<void> {
  const both = [plain, limited];
  await plain.start();
  await fill(plain.client());
  await plain.member(0).kill("SIGTERM");
  cpSync(plain.member(0).dataDir, limited.member(0).dataDir, { recursive: true });
  await compare("ms from the start to the first put", both, 7, (cluster) => startMs(cluster.member(0)));
  for (const cluster of both) await cluster.start();
  await compare("µs of CPU time for a put", both, 25, cpuUsOfPut);
}

await runProgram(USAGE, async () => {
  provide(["h2load"]);
  const { cpu, cores } = machine();
  console.log(`${cpu}, ${cores} cores.\n`);
  await using(await startCluster(3, [`--prefix-quota=/a/=${LIMIT}keys`]), async (cluster) => {
    for (const [members, writers] of [
      [1, 64],
      [3, 1],
      [3, 64],
    ] as const) {
      const keys = await overshoot(cluster, members, writers);
      console.log(
        `- With ${members} × ${writers} writers at ${members} of 3 members: at most ${keys} keys above the limit`,
      );
    }
  });
  const quotas = PREFIXES.map((prefix) => `--prefix-quota=${prefix}=1GB`);
  await using(await createCluster(1), async (plain) =>
    using(await createCluster(1, quotas), (limited) => costs(plain, limited)),
  );
  return 0;
});
