import { rmSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { PermissionType } from "../../../proto/generated/authpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import type { ServiceError } from "../../support/client.ts";
import { type MemberProcess, quorate } from "../../support/cluster.ts";
import { patient, run } from "../../support/etcdctl.ts";
import { startForTest } from "../../support/fixtures.ts";
import { enableAuth } from "../../support/requests.ts";

test("root can heal a member from a chosen one", async () => {
  const cluster = await startForTest(3, ["--bcrypt-cost=4"]);
  const [member, other] = cluster.members as [MemberProcess, MemberProcess];
  const root = cluster.client(other);
  await enableAuth(root, "se:cret");
  await member.kill("SIGTERM");
  rmSync(join(member.dataDir, "member", "state"), { recursive: true });
  const words = ["heal", ...member.flags, `--endpoints=http://${other.endpoint}`];
  expect((await run(quorate, words)).stderr).toContain("add --user NAME:PASSWORD");
  expect(await run(quorate, words, { env: { ETCDCTL_USER: "root:se:cret" } })).toMatchObject({ code: 0 });
  rmSync(join(member.dataDir, "member", "state"), { recursive: true, force: true });
  const env = { ETCDCTL_USER: "ann", ETCDCTL_PASSWORD: "wrong" };
  expect(await run(quorate, [...words, "--user=root:se:cret"], { env })).toMatchObject({ code: 0 });
  await cluster.start([member]);
});

test("only root can save a snapshot", async () => {
  const cluster = await startForTest(1, ["--bcrypt-cost=4"]);
  await enableAuth(cluster.client(), "secret", ["ann"]);
  const file = join(cluster.member(0).dataDir, "backup.db");
  const save = (user: string) =>
    run(quorate, [...patient, `--endpoints=${cluster.endpoints}`, `--user=${user}:secret`, "snapshot", "save", file]);
  // The refusal can arrive before the command reads the stream.
  for (let i = 0; i < 8; i++) {
    expect(await save("ann")).toMatchObject({ code: 5, stderr: expect.stringContaining("permission denied") });
  }
  expect(await save("root")).toMatchObject({ code: 0 });
});

test("a user who loses the permission to read an election no longer observes it", async () => {
  const cluster = await startForTest(1, ["--bcrypt-cost=4"]);
  const root = cluster.client();
  for (const name of ["root", "ann"]) {
    await root.unary(rpcs.AuthUserAdd, { name, password: "secret" });
    await root.unary(rpcs.AuthRoleAdd, { name });
    await root.unary(rpcs.AuthUserGrantRole, { user: name, role: name });
  }
  const perm = { permType: PermissionType.READ, key: "seat/", rangeEnd: "seat0" };
  await root.unary(rpcs.AuthRoleGrantPermission, { name: "ann", perm });
  await root.unary(rpcs.AuthAuthEnable, {});
  const token = await root.login("ann", "secret");
  await root.login("root", "secret");
  const { leader } = await root.unary(rpcs.ElectionCampaign, { name: "seat", value: Buffer.from("one") });

  const seen: string[] = [];
  const observer = root.stream(rpcs.ElectionObserve, { name: "seat" }, { token });
  const ended = new Promise<ServiceError>((resolve) => observer.on("error", resolve));
  observer.on("data", ({ kv }) => seen.push(Buffer.from(kv.value).toString()));
  await expect.poll(() => seen, { timeout: 30_000 }).toEqual(["one"]);
  await root.unary(rpcs.AuthUserRevokeRole, { name: "ann", role: "ann" });
  await root.unary(rpcs.ElectionProclaim, { ...(leader && { leader }), value: Buffer.from("two") });
  expect((await ended).details).toContain("permission denied");
  expect(seen).toEqual(["one"]);

  // Without a lease, the member would grant one.
  const { length } = (await root.unary(rpcs.LeaseLeaseLeases, {})).leases;
  root.logout();
  const anonymous = root.unary(rpcs.ElectionProclaim, { leader: { name: "seat", key: "seat/1", rev: 0, lease: 0n } });
  await expect(anonymous).rejects.toThrow("etcdserver: user name is empty");
  await root.login("root", "secret");
  expect((await root.unary(rpcs.LeaseLeaseLeases, {})).leases).toHaveLength(length);
});
