/** A member is rolled back while another one is down, so that a term is used twice. */
import { cp, readFile, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { expect, type TestContext, test } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import { OTHER_BRANCH } from "../../../src/api/data-lost.ts";
import { createCluster, type MemberProcess, quorate } from "../../support/cluster.ts";
import { etcdBinary, patient, run } from "../../support/etcdctl.ts";
import { start } from "../../tools/doctor/visit.ts";

/** Starts a member whose log has another branch than those of its two peers, which run the program `peer`. */
async function startOnOtherBranch(context: TestContext, peer: string) {
  const cluster = await start(context, await createCluster(3, ["--backend-batch-interval=1h"], [quorate, peer, peer]));
  const [odd, former, rollBack] = cluster.members as [MemberProcess, MemberProcess, MemberProcess];
  const targetID = (await cluster.client(former).status()).header?.memberId ?? 0n;
  await cluster.client(await cluster.leader()).unary(rpcs.MaintenanceMoveLeader, { targetID });
  const copy = join(cluster.directory, "copy");
  await Promise.all([former.kill(), rollBack.kill()]);
  await cp(rollBack.dataDir, copy, { recursive: true });
  await cluster.start([rollBack]);
  await cluster.client(odd).put("first-branch", "1");
  await cluster.killSynced(odd);
  await rollBack.kill();
  await rm(rollBack.dataDir, { recursive: true });
  await rename(copy, rollBack.dataDir);
  await cluster.start([former, rollBack]);
  for (let i = 0; i < 6; i++) await cluster.client(former).put("second-branch", "1");
  odd.start();

  const command = (...words: string[]) => run(quorate, [...words, `--endpoints=${odd.endpoint}`, ...patient]);
  const rescuedKeys = async () => {
    const file = join(cluster.directory, "branch.db");
    expect(await command("snapshot", "save", file, "--consistency=s")).toMatchObject({ code: 0 });
    return [...new Set((await readFile(file, "latin1")).match(/(first|second)-branch/g))];
  };
  return { odd, peers: [former, rollBack], command, rescuedKeys };
}

test("a member that starts with another branch than its peers withdraws, and saves writes that were only in its log", async (context) => {
  const { odd, command, rescuedKeys } = await startOnOtherBranch(context, quorate);
  await odd.logged("this member withdraws");
  expect((await command("get", "first-branch")).stderr).toContain(OTHER_BRANCH.message);
  expect(await rescuedKeys()).toEqual(["first-branch"]);
  expect(await (await fetch(`http://${odd.endpoint}/metrics`)).text()).toContain("quorate_data_directory_lost 0");
});

// etcd sends no digests. It does not show its entries either, so the member has no proof for a withdrawal.
test("among members of etcd, such a member takes no entry of the other branch, and keeps its own", async (context) => {
  const { odd, peers, command, rescuedKeys } = await startOnOtherBranch(context, etcdBinary);
  await odd.logged("a message of a peer contradicts the log of this member");
  expect((await fetch(`http://${odd.endpoint}/readyz`)).status).toBe(503);
  // A starting member gives its own state only when it has had no quorum for some seconds.
  await Promise.all(peers.map((peer) => peer.kill()));
  await expect.poll(async () => (await command("get", "first-branch", "--consistency=s")).code).toBe(0);
  expect(await rescuedKeys()).toEqual(["first-branch"]);
});
