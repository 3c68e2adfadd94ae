/** Authentication in a cluster with members of etcd and of Quorate. */
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import type { ServiceError } from "../../support/client.ts";
import { type Cluster, type MemberProcess, startCluster } from "../../support/cluster.ts";
import { etcdBinary } from "../../support/etcdctl.ts";
import { addMember, idOf, NOT_STRICT } from "../../support/reconfigure.ts";
import { outcomeOf } from "../../support/requests.ts";
import { until } from "../../support/until.ts";
import { addUsers, expectChecked, usersOf } from "../backup/data-moves.ts";

/** A member that joins gets a snapshot, because the log no longer has its first entries. */
const SHORT_LOG = ["--snapshot-count=50", "--experimental-snapshot-catchup-entries=5"];

/** False while the member has not applied a login or its own promotion yet. */
async function isAccepted(call: Promise<unknown>): Promise<boolean> {
  try {
    await call;
    return true;
  } catch (error) {
    if (/invalid auth token|not supported for learner/.test((error as ServiceError).details)) return false;
    throw error;
  }
}

describe("authentication in a cluster of etcd 3.5 and Quorate", () => {
  let cluster: Cluster;
  let ours: MemberProcess;

  /** Logs in at each member, and checks that all members accept each token. */
  async function loginEverywhere(): Promise<void> {
    for (const client of cluster.clients) {
      const token = await client.login("root", "secret");
      for (const other of cluster.clients) {
        await until(`${token} is accepted`, () =>
          isAccepted(other.unary(rpcs.KVRange, { key: "key/1" }, { metadata: { token } })),
        );
      }
    }
  }

  async function lead(member: MemberProcess): Promise<void> {
    const leader = await cluster.leader();
    if (leader === member) return;
    const targetID = BigInt(`0x${await idOf(cluster, member)}`);
    await cluster.client(leader).unary(rpcs.MaintenanceMoveLeader, { targetID });
    expect(await cluster.leader()).toBe(member);
  }

  /** All members have applied the same, when each has answered a linearizable read. */
  async function expectAgreement(): Promise<void> {
    const states = [];
    for (const client of cluster.clients) {
      await client.get("a linearizable read");
      const { hash } = await client.hashKv();
      states.push({ hash, users: await usersOf(client) });
    }
    for (const state of states) expect(state).toEqual(states[0]);
  }

  beforeAll(async () => {
    cluster = await startCluster(1, [NOT_STRICT, ...SHORT_LOG, "--bcrypt-cost=4"], etcdBinary);
    const client = cluster.client();
    await addUsers(client);
    await client.unary(rpcs.AuthAuthEnable, {});
    await client.login("root", "secret");
    for (let i = 0; i < 120; i++) await client.put(`key/${i}`, "1");
    vi.stubEnv("ETCDCTL_USER", "root:secret");
    ours = await addMember(cluster, "ours");
    await cluster.ready([ours]);
    await cluster.ready([await addMember(cluster, "second", { binary: etcdBinary })]);
    await loginEverywhere();
  });
  afterAll(() => cluster?.destroy());

  test("a member that joins by snapshot has all users, roles and passwords", async () => {
    await ours.logged("snapshot");
    await expectAgreement();
    await expectChecked(cluster.client(ours));
    await cluster.client(ours).login("root", "secret");
  });

  test("whoever leads: changes through any member, tokens of any member, and the same refusals", async () => {
    for (const leader of [ours, ...cluster.others(ours)]) {
      await lead(leader);
      await loginEverywhere();
      for (const [i, member] of cluster.members.entries()) {
        const client = cluster.client(member);
        const name = `${leader.name}-${member.name}`;
        await client.unary(rpcs.AuthRoleAdd, { name });
        const perm = { permType: i % 3, key: `${name}/`, rangeEnd: `${name}0` };
        await client.unary(rpcs.AuthRoleGrantPermission, { name, perm });
        await client.unary(rpcs.AuthUserAdd, { name, password: name });
        await client.unary(rpcs.AuthUserGrantRole, { user: name, role: name });
        const { token } = await client.unary(rpcs.AuthAuthenticate, { name, password: name });
        const outcomes = [];
        for (const other of cluster.clients) {
          // A member of etcd that has not applied the login yet refuses the token.
          await other.get("a linearizable read");
          const options = { metadata: { token } };
          outcomes.push([
            await outcomeOf(other.unary(rpcs.KVPut, { key: `${name}/1` }, options)),
            await outcomeOf(other.unary(rpcs.KVRange, { key: `${name}/1` }, options)),
            await outcomeOf(other.unary(rpcs.KVPut, { key: "key/1" }, options)),
            await outcomeOf(other.unary(rpcs.AuthUserGet, { name }, options)),
            await outcomeOf(other.unary(rpcs.AuthUserList, {}, options)),
          ]);
        }
        const denied = "7 etcdserver: permission denied";
        const [canRead, canWrite] = [i % 3 !== 1, i % 3 !== 0];
        const expected = [canWrite ? "OK" : denied, canRead ? "OK" : denied, denied, "OK", denied];
        expect(outcomes).toEqual(outcomes.map(() => expected));
      }
      await expectAgreement();
    }
  });

  test("a promotion through a follower, in both directions, only by root", async () => {
    const [etcd] = cluster.others(ours) as [MemberProcess];
    for (const [leader, follower] of [
      [etcd, ours],
      [ours, etcd],
    ] as const) {
      await lead(leader);
      const learner = await addMember(cluster, `learner-${leader.name}`, { learner: true });
      await learner.ready();
      const ID = BigInt(`0x${await idOf(cluster, learner)}`);
      const client = cluster.client(follower);
      const { token } = await client.unary(rpcs.AuthAuthenticate, { name: "ann", password: "secret" });
      const asAnn = client.unary(rpcs.ClusterMemberPromote, { ID }, { metadata: { token } });
      await expect(asAnn).rejects.toThrow("permission denied");
      await until("the learner is promoted", async () => {
        try {
          const { members } = await client.unary(rpcs.ClusterMemberPromote, { ID });
          return members.some((member) => member.ID === ID && !member.isLearner);
        } catch (error) {
          // The learner is still loading, or strict checks wait for its connections.
          if (/in sync with leader|unhealthy|not enough started/.test((error as ServiceError).details)) return false;
          throw error;
        }
      });
      await until("the new voter serves", async () => isAccepted(cluster.client(learner).login("root", "secret")));
    }
    await expectAgreement();
  });
});
