/** A cluster ships under load and faults, loses all members, and is restored to many revisions. */
import { randomBytes } from "node:crypto";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, onTestFinished, vi } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import { connect } from "../../../src/client/exports.ts";
import { basesOf } from "../../../src/server/archive/objects.ts";
import { ThreadedArchive } from "../../../src/server/archive/thread/threaded-archive.ts";
import { parseArchiveUrl } from "../../../src/server/config/archive.ts";
import { type Cluster, quorate, startCluster } from "../../support/cluster.ts";
import { run } from "../../support/etcdctl.ts";
import { metricsOf, sumOf } from "../../support/metrics.ts";
import { until } from "../../support/until.ts";
import { type Place, scratch } from "./places.ts";

const INTERVAL_MS = 1_000;

export async function archived(cluster: Cluster): Promise<void> {
  const lagOf = async () => (await metricsOf(await cluster.leader())).get("quorate_archive_lag_seconds")?.[0]?.value;
  await until("the archive has all writes", async () => (await lagOf()) === 0);
}

/** Writes with leases and compactions, and notes the hash that the cluster has at some revisions. */
function startLoad(cluster: Cluster) {
  const client = connect(cluster.endpoints.map((endpoint) => `http://${endpoint}`));
  const seen: { revision: number; hash: number; compactRevision: number }[] = [];
  const acknowledged: { revision: number; at: number }[] = [];
  let isRunning = true;
  const repeat = async (step: (round: number) => Promise<unknown>) => {
    // Calls fail while a leader is killed.
    for (let round = 0; isRunning; round++) await step(round).catch(() => sleep(20));
  };
  const write = (writer: number) => async (round: number) => {
    const key = `/w${writer}/${round % 200}`;
    const { revision } = await (round % 7 === 0
      ? client.delete(key)
      : client.put(key, randomBytes(225).toString("base64")));
    acknowledged.push({ revision, at: performance.now() });
    await sleep(2);
  };
  const loops = [
    ...[0, 1, 2, 3].map((writer) => repeat(write(writer))),
    repeat(async (round) => {
      const { ID: lease } = await cluster.client(cluster.member(round % 3)).unary(rpcs.LeaseLeaseGrant, { TTL: 2 });
      await client.put(`/leased/${round}`, "x", { lease });
      await sleep(50);
    }),
    repeat(async (round) => {
      const member = cluster.client(cluster.member(round % 3));
      const { hash, compactRevision, hashRevision: revision } = await member.hashKv();
      seen.push({ revision, hash, compactRevision });
      await sleep(100);
      if (round % 10 === 9) await member.unary(rpcs.KVCompact, { revision: revision - 20 });
      await sleep(100);
    }),
  ];
  const stop = async () => {
    isRunning = false;
    await client.close();
    await Promise.all(loops);
  };
  onTestFinished(stop);
  return { seen, acknowledged, stop };
}

export async function surviveDisaster(place: Place, { awayMs, restores }: { awayMs: number; restores: number }) {
  const directory = scratch();
  const identity = join(directory, "key");
  await run("age-keygen", ["-o", identity]);
  const recipient = /age1\w+/.exec(readFileSync(identity, "utf8"))?.[0];
  const flags = [`--archive=${place.url}`, `--archive-interval=${INTERVAL_MS}ms`, `--archive-recipient=${recipient}`];
  const cluster = await startCluster(3, flags, quorate, place.env);
  onTestFinished(() => cluster.destroy());
  await archived(cluster);
  const load = startLoad(cluster);
  const loaded = (samples: number, before = load.seen.length) =>
    until("more load", () => load.seen.length >= before + samples);
  await loaded(5);
  await cluster.restart([await cluster.leader()]);
  await loaded(5);

  const comeBack = place.goAway();
  const backAt = Date.now() + awayMs;
  await (await cluster.leader()).logged("could not archive");
  // An object of several parts.
  for (let big = 0; big < 10; big++) await cluster.client().put(`/big/${big}`, randomBytes(750_000).toString("base64"));
  await cluster.restart([await cluster.leader()]);
  await loaded(5);
  await until("the end of the outage", () => Date.now() > backAt, awayMs + 60_000);
  expect(sumOf(await metricsOf(await cluster.leader()), "quorate_archive_lag_seconds")).toBeGreaterThan(0);
  expect(sumOf(await metricsOf(await cluster.leader()), "quorate_archive_interval_seconds")).toBe(1);
  comeBack();
  const lag = async () => sumOf(await metricsOf(await cluster.leader()), "quorate_archive_lag_seconds");
  await until("the archive catches up", async () => (await lag()) < INTERVAL_MS / 1_000);
  await loaded(8);
  const killedAt = performance.now();
  await Promise.all(cluster.members.map((member) => member.kill()));
  await load.stop();

  const command = async (...words: string[]) => {
    const { code, stdout, stderr } = await run(quorate, words, { env: place.env });
    expect(code, stderr).toBe(0);
    return stdout;
  };
  const [{ history, spans, last }] = JSON.parse(await command("archive", "list", place.url, "--json"));
  expect(spans).toMatchObject([{ from: { revision: 1 }, to: last }]);
  const lostMs = killedAt - (load.acknowledged.find(({ revision }) => revision > last.revision)?.at ?? killedAt);
  console.log(`${place.url}: ${last.revision} revisions; the writes of the last ${Math.round(lostMs)} ms are missing`);

  const samples = load.seen.filter(({ revision }) => revision <= last.revision);
  const withKey = `--archive-identity-file=${identity}`;
  for (let count = 0; count < restores; count++) {
    const at = Math.floor(((count + 0.5) * samples.length) / restores);
    const { revision, hash, compactRevision } = samples[at] as (typeof samples)[number];
    const dataDir = join(directory, `restored-${count}`);
    await command(
      "restore",
      place.url,
      withKey,
      `--to-revision=${revision}`,
      "--bump-revision=0",
      `--data-dir=${dataDir}`,
    );
    const found = JSON.parse(await command("hashkv", dataDir, "--write-out=json"));
    // A compaction may have followed the revision before the next write.
    if (found.compactRevision !== compactRevision) samples.splice(at, 1) && count--;
    else expect(found).toMatchObject({ hash, hashRevision: revision });
    rmSync(dataDir, { recursive: true });
  }
  expect(await command("archive", "verify", place.url, withKey)).toContain("its newest state");

  const archive = new ThreadedArchive({ place: parseArchiveUrl(place.url), recipients: [], identities: [] });
  for (const [name, value] of Object.entries(place.env)) vi.stubEnv(name, value);
  const [base] = await basesOf(archive, history).finally(() => archive.close());
  vi.unstubAllEnvs();
  writeFileSync(join(directory, "base.db.gz.age"), await place.read(base?.path ?? ""));
  const unpack = "age -d -i key base.db.gz.age | gunzip >base.db && etcdutl snapshot restore base.db --data-dir etcd";
  expect(await run("sh", ["-c", unpack], { cwd: directory })).toMatchObject({ code: 0 });
}
