/** Members change between a real etcd and Quorate, back and forth on the same directories. */
import { describe, expect, test, vi } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import type { ApiClient } from "../../support/client.ts";
import { type Cluster, MemberProcess, quorate } from "../../support/cluster.ts";
import { etcdBinary } from "../../support/etcdctl.ts";
import { startForTest } from "../../support/fixtures.ts";
import { addUsers, contentOf, load, succeed, usersOf } from "../backup/data-moves.ts";

vi.setConfig({ testTimeout: 600_000 });

const ADOPT = "--adopt-etcd";

/** Stops the member and starts the other program on its directory. */
async function change(from: Cluster, member: MemberProcess, signal: NodeJS.Signals): Promise<MemberProcess> {
  await member.kill(signal);
  const isEtcd = member.binary !== quorate;
  if (!isEtcd) await succeed(quorate, "adopt", "--back", member.dataDir);
  const { name, dataDir, clientPort, peerPort } = member;
  const flags = member.flags.filter((flag) => flag !== ADOPT);
  const plain = new MemberProcess(name, dataDir, clientPort, peerPort, flags, etcdBinary);
  const next = from.replace(member, isEtcd ? plain.variant([ADOPT], quorate) : plain);
  await from.start([next]);
  return next;
}

async function asRoot(client: ApiClient): Promise<ApiClient> {
  await client.login("root", "secret");
  return client;
}

describe("members that change between etcd and Quorate", () => {
  test("all three, one after the other, there and back, with authentication and writes meanwhile", async () => {
    const three = await startForTest(3, ["--bcrypt-cost=4"], etcdBinary);
    const first = three.client();
    await load(first);
    await addUsers(first);
    await first.unary(rpcs.AuthAuthEnable, {});
    const users = await usersOf(await asRoot(first));
    for (let round = 0; round < 2; round++) {
      for (const [i, member] of three.members.entries()) {
        const next = await change(three, member, i === 1 ? "SIGKILL" : "SIGTERM");
        const client = await asRoot(three.client(next));
        await client.put(`round/${round}/${next.name}`, "1", {}, 60_000);
      }
    }
    expect(three.members.map(({ binary }) => binary)).toEqual([etcdBinary, etcdBinary, etcdBinary]);
    const clients = await Promise.all(three.members.map((member) => asRoot(three.client(member))));
    const known = await contentOf(clients[0] as ApiClient);
    for (const client of clients) {
      expect(await contentOf(client)).toEqual(known);
      expect(await usersOf(client)).toEqual(users);
    }
  });

  test("a cluster of one, there and back after kills, and again after stops", async () => {
    const one = await startForTest(1, [], etcdBinary);
    let member = one.member(0);
    await load(one.client(member));
    for (const [round, signal] of (["SIGKILL", "SIGKILL", "SIGTERM", "SIGTERM"] as const).entries()) {
      const known = await contentOf(one.client(member));
      member = await change(one, member, signal);
      expect(await contentOf(one.client(member))).toEqual(known);
      await one.client(member).put(`round/${round}`, "1");
    }
  });
});
