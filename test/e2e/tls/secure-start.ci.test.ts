import { existsSync, rmSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { type Cluster, createCluster, type MemberProcess, quorate } from "../../support/cluster.ts";
import { etcdBinary, etcdctl, run } from "../../support/etcdctl.ts";
import { until } from "../../support/until.ts";

const PASSWORD = "open-sesame";
const ENV = { ETCD_ROOT_PASSWORD: PASSWORD };
const SLOW = { timeout: 180_000 };

async function create(...settings: Parameters<typeof createCluster>): Promise<Cluster> {
  const cluster = await createCluster(...settings);
  onTestFinished(() => cluster.destroy());
  return cluster;
}

/** Returns the status and the body, or why there is no response. */
const ask = ({ endpoint }: MemberProcess, path: string, body?: string): Promise<string> =>
  fetch(`http://${endpoint}${path}`, body === undefined ? {} : { method: "POST", body }).then(
    async (response) => `${response.status} ${await response.text()}`,
    String,
  );

test("no initial member answers a stranger at any time, but probes work", SLOW, async () => {
  const cluster = await create(3, [], quorate, ENV);
  const tryRoutes = async (member: MemberProcess): Promise<boolean> => {
    const paths = ["kv/put", "kv/range", "maintenance/status", "cluster/member/list"];
    const answers = await Promise.all(paths.map((path) => ask(member, `/v3/${path}`, '{"key":"aw=="}')));
    expect(answers.filter((answer) => answer.startsWith("200"))).toEqual([]);
    return answers.every((answer) => answer.includes("user name is empty"));
  };
  const first = cluster.member(0);
  first.start();
  await until("the log is replayed", async () => (await ask(first, "/metrics")).includes("has_leader 0"), 60_000);
  await tryRoutes(first);
  for (const member of cluster.others(first)) member.start();
  await Promise.all(cluster.members.map((member) => until("it asks for a user", () => tryRoutes(member), 60_000)));
  for (const member of cluster.members) {
    expect(await etcdctl([member.endpoint], `--user=root:${PASSWORD}`, "put", "k", "v")).toBe("OK\n");
    for (const path of ["/livez", "/readyz", "/health", "/debug/vars"]) {
      expect(await ask(member, path)).toMatch(new RegExp(`^200 (?!.*${PASSWORD})`, "s"));
    }
    expect(member.log).not.toMatch(
      new RegExp(`${PASSWORD}|another password|authentication is off|asks for protection`),
    );
  }
  expect(await run(quorate, ["endpoint", "health", "--local", `${first.pid}`])).toMatchObject({ code: 0 });
});

test("a restored cluster stays open, and a bad password stops only a member without data", SLOW, async () => {
  const cluster = await create(1);
  const open = cluster.member(0);
  const [file, backup] = [`${cluster.directory}/root-password`, `${cluster.directory}/backup.db`];
  const member = open.variant([`--root-password-file=${file}`]);
  cluster.include(member);
  expect(await member.failToStart()).toContain("cannot read the file (ENOENT)");
  expect(existsSync(member.dataDir)).toBe(false);
  await cluster.start([open]);
  await etcdctl([open.endpoint], "put", "k", "v");
  await etcdctl([open.endpoint], "snapshot", "save", backup);
  await open.kill();
  rmSync(open.dataDir, { recursive: true });
  const place = open.flags.filter((flag) => /^--(name|data-dir|initial-)/.test(flag));
  expect(await run(quorate, ["restore", backup, ...place])).toMatchObject({ code: 0 });
  await cluster.start([member]);
  expect(await etcdctl([member.endpoint], "get", "k")).toBe("k\nv\n");
  expect(member.log).toMatch(/the root password cannot be used.*authentication is off/s);
});

test(
  "an empty password bootstraps no cluster, and an existing one reports it until authentication is on",
  SLOW,
  async () => {
    const env: Record<string, string> = { ETCD_ROOT_PASSWORD: "" };
    const cluster = await create(1, ["--etcd-version=3.7"], quorate, env);
    const member = cluster.member(0);
    // A supervisor starts it again, so the refusal must leave no cluster behind.
    for (const _ of [1, 2])
      expect(await member.failToStart()).toMatch(/would lack protection.*ETCD_ROOT_PASSWORD is empty/);
    env["ALLOW_NONE_AUTHENTICATION"] = "yes";
    await cluster.start();
    await member.kill();
    expect(member.log).not.toContain("asks for protection");
    delete env["ALLOW_NONE_AUTHENTICATION"];
    await cluster.start();
    expect(member.log).toMatch(/"level":"error".*ETCD_ROOT_PASSWORD is empty/);
    const { stdout } = await run(quorate, ["doctor", `--endpoints=${member.endpoint}`, "-w", "json"]);
    expect(JSON.parse(stdout).problems).toContainEqual(
      expect.objectContaining({ kind: "missing-protection", severity: "warning" }),
    );
    for (const command of ["user add root:pw", "user grant-role root root", "auth enable"]) {
      await etcdctl([member.endpoint], ...command.split(" "));
    }
    expect(await ask(member, "/metrics")).toMatch(/^200 (?!.*quorate_missing_protection_info\{)/s);
    // From version 3.7 on, this needs no login.
    expect(await etcdctl([member.endpoint], "auth", "status")).toContain("Status: true");
  },
);

test(
  "etcd works with the files of `quorate certs`, and one late initial member enables authentication",
  SLOW,
  async () => {
    const cluster = await create(
      3,
      ({ client, peer }, all, directory) => [
        ...["listen", "advertise"].map((kind) => `--${kind}-client-urls=https://127.0.0.1:${client}`),
        ...["listen", "initial-advertise"].map((kind) => `--${kind}-peer-urls=https://127.0.0.1:${peer}`),
        `--initial-cluster=${all.map((each) => `${each.name}=https://127.0.0.1:${each.peer}`)}`,
        ...["--", "--peer-"].flatMap((prefix) => [
          `${prefix}cert-file=${directory}/all/tls.crt`,
          `${prefix}key-file=${directory}/all/tls.key`,
          `${prefix}client-cert-auth`,
        ]),
        `--trusted-ca-file=${directory}/all/trusted-ca.crt`,
        `--peer-trusted-ca-file=${directory}/all/ca.crt`,
      ],
      [etcdBinary, etcdBinary, quorate],
      ENV,
    );
    const { directory } = cluster;
    const made = await run(quorate, ["certs", "--dir", directory, "all=*.db.invalid", "--client=root,app"]);
    expect(made).toMatchObject({ code: 0 });
    const as = (name: string): string[] =>
      Object.entries({ cacert: "ca.crt", cert: "tls.crt", key: "tls.key" }).flatMap(([flag, file]) => [
        `--${flag}`,
        `${directory}/${name}/${file}`,
      ]);
    for (const group of [cluster.members.slice(0, 2), cluster.members.slice(2)]) {
      for (const member of group) member.start();
      await Promise.all(group.map((member) => member.ready()));
    }
    const { endpoint, peerUrl } = cluster.member(0);
    await expect(etcdctl([endpoint], ...as("app"), "put", "k", "v")).rejects.toThrow(/permission denied|name is empty/);
    expect(await etcdctl([endpoint], ...as("root"), "put", "k", "v")).toBe("OK\n");
    expect(await etcdctl([endpoint], ...as("app"), `--user=root:${PASSWORD}`, "get", "k")).toBe("k\nv\n");
    const askPeerPort = (name: string) =>
      run("curl", ["--http1.1", "--noproxy", "*", ...as(name), `${peerUrl}/members`]);
    expect((await askPeerPort("all")).stdout).toContain('"name":"m3"');
    expect((await askPeerPort("root")).stdout).toBe("");
  },
);
