/** Two teams share a cluster whose users and quotas come from files. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import { Code } from "../../../src/api/errors.ts";
import type { ApiClient } from "../../support/client.ts";
import { Cluster, freePlaces, MemberProcess, quorate, startAll } from "../../support/cluster.ts";
import { patient, run } from "../../support/etcdctl.ts";
import { directoryForTest, forTest, startForTest } from "../../support/fixtures.ts";
import { until } from "../../support/until.ts";

const STORE_BYTES = 16e6;
const SHOP_BYTES = 2e6;
const VALUE = "x".repeat(10_000);
const WRITERS = 8;

const ACCESS = `roles:
  shop:
    - { allow: readwrite, prefix: /shop/ }
  billing:
    - { allow: readwrite, prefix: /billing/ }
users:
  root: { roles: [root], password-file: password }
  shop: { roles: [shop], password-file: password }
  billing: { roles: [billing], password-file: password }
`;

async function startFromFiles(): Promise<Cluster> {
  const [directory, places] = [directoryForTest(), await freePlaces(3)];
  const members = places.map(({ name, client, peer }) => {
    const file = join(directory, `${name}.yml`);
    writeFileSync(
      file,
      `name: ${name}
data-dir: ${join(directory, name)}
listen-client-urls: http://127.0.0.1:${client}
advertise-client-urls: http://127.0.0.1:${client}
listen-peer-urls: http://127.0.0.1:${peer}
initial-advertise-peer-urls: http://127.0.0.1:${peer}
initial-cluster: ${places.map((each) => `${each.name}=http://127.0.0.1:${each.peer}`)}
quota-backend-bytes: ${STORE_BYTES}
auto-compaction-before-quota: true
prefix-quota:
  - /shop/=2MB
  - /billing/=2MB
  - /billing/=100keys
`,
    );
    return new MemberProcess(name, join(directory, name), client, peer, [`--config-file=${file}`]);
  });
  const cluster = await startAll(forTest(new Cluster(members, directory)));
  writeFileSync(join(directory, "access.yaml"), ACCESS);
  writeFileSync(join(directory, "password"), "secret\n");
  await command(cluster, "auth", "apply", join(directory, "access.yaml"), "--yes");
  await command(cluster, "auth", "enable");
  return cluster;
}

async function command({ endpoints }: Pick<Cluster, "endpoints">, ...words: string[]): Promise<string> {
  const { stdout, stderr } = await run(quorate, [`--endpoints=${endpoints}`, ...patient, ...words]);
  return stdout + stderr;
}

async function metric({ endpoint }: MemberProcess, series: string): Promise<number> {
  const lines = (await (await fetch(`http://${endpoint}/metrics`)).text()).split("\n");
  return Number(lines.find((line) => line.startsWith(`${series} `))?.slice(series.length));
}

const tokenOf = async (client: ApiClient, name: string) => ({
  timeoutMs: 60_000,
  metadata: { token: (await client.unary(rpcs.AuthAuthenticate, { name, password: "secret" })).token },
});

test("a team that writes without end fills only its own prefix", { timeout: 300_000 }, async () => {
  const cluster = await startFromFiles();
  const { clients } = cluster;
  const [shop, billing] = [await tokenOf(cluster.client(), "shop"), await tokenOf(cluster.client(), "billing")];
  const put = (client: ApiClient, key: string, as: typeof shop) =>
    client.unary(rpcs.KVPut, { key, value: Buffer.from(VALUE) }, as);
  let [written, refused, keys] = [0, 0, 0];
  const isOver = () => written * VALUE.length > 3 * STORE_BYTES && refused > 1_000;

  // Every other write overwrites a key, which a full prefix allows, and which fills the history.
  const flood = async (client: ApiClient, own: string) => {
    for (let n = 0; !isOver(); n++) {
      await put(client, n % 2 === 0 ? own : `/shop/${keys++}`, shop).then(
        () => written++,
        (error) => {
          expect(error).toMatchObject({ code: Code.ResourceExhausted, details: expect.stringContaining('"/shop/"') });
          refused++;
        },
      );
    }
  };
  const work = async (client: ApiClient, at: number) => {
    for (let n = 0; !isOver(); n++) {
      const key = `/billing/${at}/${n % 20}`;
      await put(client, key, billing);
      expect((await client.unary(rpcs.KVRange, { key }, billing)).count).toBe(1);
      const status = await client.unary(rpcs.MaintenanceStatus, {}, billing);
      expect(status.errors).toEqual([]);
      expect(status.dbSizeInUse).toBeLessThan(STORE_BYTES);
    }
  };
  await Promise.all([
    ...clients.flatMap((client, at) =>
      Array.from({ length: WRITERS }, (_, n) => flood(client, `/shop/own/${at}/${n}`)),
    ),
    ...clients.map(work),
  ]);

  const used = await metric(cluster.member(0), 'quorate_prefix_use{prefix="/shop/",unit="bytes"}');
  expect(used).toBeGreaterThan(SHOP_BYTES - 2 * VALUE.length);
  expect(used).toBeLessThan(SHOP_BYTES + 4 * 3 * WRITERS * VALUE.length);
  await expect(put(cluster.client(), "/shop/new", billing)).rejects.toMatchObject({ code: Code.PermissionDenied });
  expect(await command(cluster, "space", "/shop/", "--user=shop:secret")).toMatch(
    /Quota of \/shop\/\*: 2\.\d MB of 2\.0 MB\n$/,
  );
  expect(await command(cluster, "doctor", "--user=root:secret")).toMatch(
    /The prefix \/shop\/\* takes \d+ % of its limit/,
  );

  await cluster.client().unary(rpcs.KVDeleteRange, { key: "/shop/", rangeEnd: "/shop0" }, shop);
  for (const client of clients) await put(client, "/shop/new", shop);
});

test("the use is right after a restart, a snapshot and a restore, and the doctor reports another limit", async () => {
  const flags = [
    "--prefix-quota=/a/=500keys",
    "--snapshot-catchup-entries=1",
    "--wal-segment-bytes=4096",
    "--max-wals=1",
  ];
  const cluster = await startForTest(3, [...flags, "--backend-batch-interval=10ms"]);
  const expectKeys = (member: MemberProcess, keys: number) =>
    until(
      "the keys are counted",
      async () => (await metric(member, 'quorate_prefix_use{prefix="/a/",unit="keys"}')) === keys,
    );
  const [client, away] = [cluster.client(await cluster.leader()), await cluster.follower()];
  await client.put("/a/first", "v");
  await away.kill();
  for (let n = 0; n < 300; n++) await client.put(`/a/${n}`, "x".repeat(1_000));
  await cluster.start([cluster.replace(away, away.variant(["--prefix-quota=/b/=1MB"]))]);
  const back = cluster.member(2);
  await expectKeys(back, 301);
  expect(back.log).toMatch(/snapshot/);
  await cluster.restart([back]);
  await expectKeys(back, 301);
  await until("the doctor names it", async () =>
    (await command(cluster, "doctor")).includes("--prefix-quota differs on"),
  );

  const [file, other] = [join(cluster.directory, "backup"), await startForTest(1, flags)];
  await command({ endpoints: [back.endpoint] }, "snapshot", "save", file);
  const restored = other.member(0);
  await restored.kill();
  const own = restored.flags.filter((flag) => /^--(name|initial-)/.test(flag));
  const dataDir = `--data-dir=${join(other.directory, "restored")}`;
  const { code, stderr } = await run(quorate, ["restore", file, dataDir, ...own]);
  expect(code, stderr).toBe(0);
  await other.start([other.replace(restored, restored.variant([dataDir]))]);
  await expectKeys(other.member(0), 301);
});
