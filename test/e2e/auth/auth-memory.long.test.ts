import { expect, test } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import { startForTest } from "../../support/fixtures.ts";

test("permissions cannot exhaust the heap, and deleting them makes room again", { timeout: 180_000 }, async () => {
  const cluster = await startForTest(1, ["--memory-limit=256MiB", "--bcrypt-cost=4"]);
  const client = cluster.client();
  await client.unary(rpcs.AuthUserAdd, { name: "ann", password: "one" });
  await client.unary(rpcs.AuthRoleAdd, { name: "large" });
  const fill = async (): Promise<void> => {
    for (let i = 0; i < 200; i++) {
      const perm = { permType: 0, key: `${i}`.padEnd(1 << 20), rangeEnd: "" };
      await client.unary(rpcs.AuthRoleGrantPermission, { name: "large", perm });
    }
  };
  await expect(fill()).rejects.toThrow(/users and roles.* take \d+ MiB and cannot grow/);
  await cluster.member(0).kill();
  await cluster.start();
  await expect(client.unary(rpcs.AuthRoleAdd, { name: "other" })).rejects.toThrow("cannot grow");
  await client.unary(rpcs.AuthUserChangePassword, { name: "ann", password: "two" });
  await client.unary(rpcs.AuthRoleDelete, { role: "large" });
  await client.unary(rpcs.AuthRoleAdd, { name: "other" });
  await expect.poll(() => client.put("k", "v"), { timeout: 60_000 }).toBeDefined();
});
