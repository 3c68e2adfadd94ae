/** A standby together with other programs: etcd, its Go client, and a restore. */
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { freePlaces, MemberProcess, type Place, quorate } from "../../support/cluster.ts";
import { etcdBinary, etcdctl, run } from "../../support/etcdctl.ts";
import { until } from "../../support/until.ts";
import { joinCluster, loseDisk, readiness } from "../membership/join-cluster.ts";

const PATIENT = { timeout: 300_000 };

async function succeed(...args: string[]): Promise<void> {
  const { code, stdout, stderr } = await run(quorate, args);
  expect(code, stdout + stderr).toBe(0);
}

const canPut = async ({ endpoint }: MemberProcess): Promise<boolean> =>
  (await run("etcdctl", [`--endpoints=${endpoint}`, "--command-timeout=1s", "put", "key", "value"])).code === 0;

test("a Go client that reads the member list reaches the promoted site through a shared URL", PATIENT, async () => {
  const { cluster, places, start } = await joinCluster(1);
  const [first, second, shared] = places.map(({ client }) => `http://127.0.0.1:${client}`);
  const voter = start(1, [`--advertise-client-urls=${first},${shared}`]);
  const urls = `${second},${shared}`;
  const replica = start(2, ["--replica", `--advertise-client-urls=${urls}`, `--listen-client-urls=${urls}`]);
  await cluster.ready();
  const [{ client: port }] = (await freePlaces(1)) as [Place];
  // The program is given only the voter, so only the member list can lead it to the other site.
  const flags = [`--endpoints=${first}`, "--endpoints-auto-sync-interval=100ms", `--listen-addr=127.0.0.1:${port}`];
  const own = [`--advertise-client-url=127.0.0.1:${port}`, `--data-dir=${join(cluster.directory, "proxy")}`];
  const program = new MemberProcess("proxy", "", port, 0, ["grpc-proxy", "start", ...flags, ...own], etcdBinary);
  program.start();
  onTestFinished(async () => void (await program.kill()));
  await until("the program uses the shared URL", async () => {
    await canPut(program);
    const metrics = await (await fetch(`${second}/metrics`)).text();
    return /^grpc_server_started_total\{grpc_method="Put".*\} [1-9]/m.test(metrics);
  });
  expect((await run(quorate, ["doctor", `--endpoints=${first}`])).stdout).not.toMatch(/same client URL|unreachable/);

  await voter.kill();
  await succeed("force-new-cluster", "--confirm-lost", ...replica.flags);
  await until("the program writes to the promoted site", () => canPut(program));
});

test("a promoted site returns to etcd in place, one member at a time", PATIENT, async () => {
  const { cluster, start, voters } = await joinCluster(1);
  const [voter, first, second] = [start(1, ["--etcd-version=3.5"]), start(2, ["--replica"]), start(3, ["--replica"])];
  await cluster.ready();
  await etcdctl([first.endpoint], "put", "key", "before");
  await voter.kill("SIGTERM");
  expect((await run(quorate, ["adopt", "--back", voter.dataDir])).stderr).toContain("remove or promote");
  await succeed("force-new-cluster", "--confirm-lost", "--voters=m2,m3", ...first.flags);

  for (const member of [first, second]) {
    const { name, dataDir, clientPort, peerPort, endpoint } = member;
    await etcdctl([endpoint], "put", name, "of Quorate");
    await member.kill("SIGTERM");
    await succeed("adopt", "--back", dataDir);
    const flags = member.flags.filter((flag) => !/^--(join|replica)/.test(flag));
    const etcd = cluster.replace(member, new MemberProcess(name, dataDir, clientPort, peerPort, flags, etcdBinary));
    await cluster.start([etcd]);
    await etcdctl([endpoint], "put", name, "of etcd");
    expect(await etcdctl([endpoint], "get", "key")).toBe("key\nbefore\n");
    expect(await voters(etcd)).toBe("m2,m3");
  }
});

test("the doctor names the replicas that a restore of the voters has left behind", PATIENT, async () => {
  const { cluster, start, expectKey } = await joinCluster(1);
  const [voter, replica] = [start(1), start(2, ["--replica"])];
  await cluster.ready();
  const backup = join(cluster.directory, "backup.db");
  await etcdctl([voter.endpoint], "put", "key", "value");
  await etcdctl([voter.endpoint], "snapshot", "save", backup);
  await replica.kill("SIGTERM");
  await loseDisk(voter);
  const identity = [
    "--name=m1",
    `--initial-cluster=m1=${voter.peerUrl}`,
    `--initial-advertise-peer-urls=${voter.peerUrl}`,
  ];
  await succeed("restore", backup, `--data-dir=${voter.dataDir}`, ...identity);
  await cluster.start([voter]);
  replica.start();
  await readiness(replica, /starting/);
  const reportAt = async ({ endpoint }: MemberProcess) =>
    (await run(quorate, ["doctor", `--endpoints=${endpoint}`])).stdout;
  await until("the doctor names the replica", async () => (await reportAt(voter)).includes("without its replicas: m2"));
  const atReplica = await reportAt(replica);
  expect(atReplica).toContain("without its replicas: m2");
  expect(atReplica).not.toContain("force-new-cluster");

  await loseDisk(replica);
  replica.start();
  await expectKey(replica);
  expect(await reportAt(voter)).not.toContain("without its replicas");
});
