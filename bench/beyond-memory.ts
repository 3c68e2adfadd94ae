import { once } from "node:events";
import { rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { rpcs } from "../proto/generated/services.ts";
import { verified } from "../src/tools/cli/backup/verified-snapshot.ts";
import { type Cluster, createCluster, type MemberProcess } from "../test/support/cluster.ts";
import { ControlGroup } from "../test/support/control-group.ts";
import { exitCodeOf, runProgram, wholeNumber } from "../test/support/harness.ts";
import { fill, OBJECT_BYTES, useObjects } from "./beyond-memory/objects.ts";
import { machine } from "./machine.ts";

const USAGE = `usage: node --import tsx bench/beyond-memory.ts [--gb 30] [--mib 2048] [--minutes 20]

Gives each of three members --gb of objects of 15 KB, half of it history, in a control group with --mib of memory. Clients of the
leader then update, list, watch and compact, while a follower is killed, then loses its disk, and then serves a backup. Exits
with 1 after an election or a failed request, or if the hashes differ. Needs \`npm run build\`, and as much disk as --gb.`;

const PATIENCE_MS = 3_600_000;
const COMPACTIONS = 4;
/** Such a timer does not keep an interrupted program running. */
const UNREFERENCED = { ref: false };

const show = (what: string, figure: number): void =>
  console.log(`| ${what} | ${figure.toLocaleString("en", { maximumSignificantDigits: 3 })} |`);

async function timed(what: string, work: () => Promise<unknown>): Promise<void> {
  const startedAt = performance.now();
  await work();
  show(`${what}, s`, (performance.now() - startedAt) / 1_000);
}

async function disturb(cluster: Cluster, follower: MemberProcess, group: ControlGroup): Promise<void> {
  const start = (): Promise<void> => {
    follower.start();
    return follower.ready(PATIENCE_MS);
  };
  await follower.kill();
  await timed("a start after kill -9", start);
  show("memory after it, without file cache, MiB", group.anonymousBytes / 2 ** 20);
  await follower.kill();
  await rm(follower.dataDir, { recursive: true });
  await timed("a healing of an empty disk", start);
  await timed("a backup", async () => {
    let bytes = 0;
    for await (const { blob } of verified(cluster.client(follower).stream(rpcs.MaintenanceSnapshot, {}))) {
      bytes += blob.length;
    }
    show("its size, GB", bytes / 1e9);
  });
}

/** Each compaction drops an eighth of the first history. */
async function compact(cluster: Cluster, leader: MemberProcess, filled: number, minutes: number): Promise<void> {
  for (let round = 1; round <= COMPACTIONS; round++) {
    await sleep((60_000 * minutes) / (COMPACTIONS + 1), undefined, UNREFERENCED);
    await cluster.client(leader).unary(rpcs.KVCompact, { revision: Math.floor(filled * (0.5 + round / 16)) });
  }
}

/** Returns what has gone wrong. */
async function run(cluster: Cluster, groups: readonly ControlGroup[], gb: number, minutes: number): Promise<string[]> {
  const objects = Math.round((gb * 1e9) / 2 / OBJECT_BYTES);
  const leader = await cluster.leader();
  const client = cluster.client(leader);
  let shown = 0;
  await timed("writing the objects", () =>
    fill(client, objects, (share) => share >= (shown + 1) / 10 && console.error(`written: ${++shown}0 %`)),
  );
  const { raftTerm, dbSize, header } = await client.status();
  show("the store on disk, GB", dbSize / 1e9);
  const [follower] = cluster.others(leader) as [MemberProcess];
  const ending = new AbortController();
  const using = useObjects(client, objects, ending.signal);
  await Promise.all([
    disturb(cluster, follower, groups[cluster.members.indexOf(follower)] as ControlGroup),
    compact(cluster, leader, header?.revision ?? 0, minutes),
    sleep(60_000 * minutes, undefined, UNREFERENCED),
  ]).finally(() => ending.abort());
  const { updateMs, pages, events, failures } = await using;
  updateMs.sort((a, b) => a - b);
  for (const share of [0.5, 0.99, 1])
    show(`update, p${100 * share}, ms`, updateMs[Math.ceil(share * updateMs.length) - 1] ?? 0);
  for (const [what, count] of Object.entries({ updates: updateMs.length, events, pages })) show(what, count);
  const revision = (await client.put("end", "")).header?.revision ?? 0;
  const hashes = new Set<number>();
  await timed("the hashes of all members", async () => {
    for (const each of cluster.clients) {
      await each.range({ key: "end" }, PATIENCE_MS);
      hashes.add((await each.unary(rpcs.MaintenanceHashKV, { revision }, { timeoutMs: PATIENCE_MS })).hash);
    }
  });
  if (hashes.size > 1) failures.push("the hashes differ");
  if ((await client.status()).raftTerm !== raftTerm) failures.push("there was an election");
  return failures;
}

await runProgram(USAGE, async (interrupted) => {
  const option = (usual: string) => ({ type: "string", default: usual }) as const;
  const { values } = parseArgs({ options: { gb: option("30"), mib: option("2048"), minutes: option("20") } });
  const [gb, minutes] = [wholeNumber("gb", values.gb), wholeNumber("minutes", values.minutes)];
  const mib = wholeNumber("mib", values.mib, 256);
  const { cpu, cores, node } = machine(tmpdir());
  console.log(`${cpu}, ${cores} cores, Node ${node}\n\n| ${gb} GB in ${mib} MiB, ${minutes} minutes | |\n|---|---|`);
  const groups = [0, 1, 2].map(() => new ControlGroup(mib * 2 ** 20));
  const cluster = await createCluster(3, [`--quota-backend-bytes=${gb * 1e9}`, "--heal"]);
  let peakBytes = 0;
  const sampler = setInterval(() => {
    for (const group of groups) peakBytes = Math.max(peakBytes, group.anonymousBytes);
  }, 100);
  try {
    for (const [i, member] of cluster.members.entries())
      cluster.replace(member, (groups[i] as ControlGroup).confine(member));
    await cluster.start();
    const stopped = once(interrupted, "abort").then(() => ["interrupted"]);
    const failures = await Promise.race([run(cluster, groups, gb, minutes), stopped]);
    show("peak memory without file cache, MiB", peakBytes / 2 ** 20);
    console.log(`\n${failures.length} failures\n${[...new Set(failures)].join("\n")}`);
    return exitCodeOf(interrupted) ?? Number(failures.length > 0);
  } finally {
    clearInterval(sampler);
    await cluster.destroy();
    for (const group of groups) group.remove();
  }
});
