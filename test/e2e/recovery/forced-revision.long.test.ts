/** Forced clusters next to members of other programs. */
import { expect, test } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import { type MemberProcess, memberAt, type Place, quorate } from "../../support/cluster.ts";
import { etcdBinary, run } from "../../support/etcdctl.ts";
import { createForTest } from "../../support/fixtures.ts";
import { LAST_RELEASE, releasedCommand } from "../../support/released-version.ts";
import { PATIENCE } from "../../support/requests.ts";
import { until } from "../../support/until.ts";
import { succeed } from "../backup/data-moves.ts";
import { joinCluster, loseDisk, peerUrlOf, readiness } from "../membership/join-cluster.ts";

const FLAGS = ["--etcd-version=3.5"];

test("a member of the last release and an etcd get the raised revision", async () => {
  const { cluster, places, joinFlags, start, expectKey } = await joinCluster(2);
  const [survivor, lost] = [start(1, FLAGS), start(2, FLAGS, "m2", releasedCommand(LAST_RELEASE))];
  await cluster.ready();
  await cluster.client(survivor).put("key", "value");
  await loseDisk(lost);
  lost.start();
  await readiness(lost, /has no leader/);
  const { stdout } = await run(quorate, ["force-new-cluster", ...joinFlags]);
  const raised = Number(/The revision is now (\d+)/.exec(stdout)?.[1]);
  expect(raised).toBeGreaterThan(2 ** 32);
  await expectKey(survivor, lost);

  const file = `${cluster.directory}/snapshot.db`;
  await run(quorate, ["snapshot", "save", file, `--endpoints=${survivor.endpoint}`]);
  expect((await run(quorate, ["status", file])).stdout).toContain(`, ${raised}, `);

  const client = cluster.client(survivor);
  const place = { ...(places[2] as Place), name: "m3" };
  const add = () => client.unary(rpcs.ClusterMemberAdd, { peerURLs: [peerUrlOf(place)] });
  await until("the addition", () => add().then(Boolean, () => false));
  const all = places.slice(0, 3).map((each, at) => `m${at + 1}=${peerUrlOf(each)}`);
  const etcd = memberAt(cluster.directory, place, all.join()).variant(["--initial-cluster-state=existing"], etcdBinary);
  cluster.include(etcd);
  await cluster.start([etcd]);

  expect((await cluster.client(etcd).put("later", "value")).header?.revision).toBe(raised + 1);
  const hashAt = async (member: MemberProcess) => {
    expect(await cluster.client(member).text("later")).toBe("value");
    await expect(cluster.client(member).range({ key: "key", revision: 2 })).rejects.toThrow("compacted");
    await cluster.client(member).unary(rpcs.MaintenanceDefragment, {}, PATIENCE);
    return (await cluster.client(member).unary(rpcs.MaintenanceHashKV, {}, PATIENCE)).hash;
  };
  expect(new Set(await Promise.all([survivor, lost, etcd].map(hashAt))).size).toBe(1);
});

/** Returns the only member that is left of two, which have run `program`. It is stopped. */
async function survivorOf(program: string) {
  const cluster = await createForTest(2);
  const [survivor, lost] = [...cluster.members].map((each) => cluster.replace(each, each.variant([], program))) as [
    MemberProcess,
    MemberProcess,
  ];
  await cluster.start();
  await cluster.client(survivor).put("key", "value");
  await Promise.all([survivor.kill(), lost.kill()]);
  cluster.exclude(lost);
  let current = survivor;
  /** Returns the revision of a write. */
  const runWith = async (flags: string[], command: string): Promise<number> => {
    current = cluster.replace(current, survivor.variant(flags, command));
    await cluster.start([current]);
    expect(await cluster.client(current).text("key")).toBe("value");
    const { header } = await cluster.client(current).put("later", "value");
    await current.kill("SIGTERM");
    return header?.revision ?? 0;
  };
  return { dataDir: survivor.dataDir, runWith };
}

test("the flag raises the revision of an adopted etcd, which keeps it after the return", async () => {
  const { dataDir, runWith } = await survivorOf(etcdBinary);
  const raised = await runWith(["--adopt-etcd", "--force-new-cluster"], quorate);
  expect(raised).toBeGreaterThan(2 ** 32);
  await succeed(quorate, "adopt", "--back", dataDir);
  expect(await runWith([], etcdBinary)).toBe(raised + 1);
});

test("a cluster that the last release has forced opens with its revision, also with the flag", async () => {
  const released = releasedCommand(LAST_RELEASE);
  const { runWith } = await survivorOf(released);
  const raised = await runWith(["--force-new-cluster"], released);
  expect(await runWith(["--force-new-cluster"], quorate)).toBe(raised + 1);
});
