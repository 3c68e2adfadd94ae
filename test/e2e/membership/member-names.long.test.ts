import { expect, test } from "vitest";
import { connect } from "../../../src/client/client.ts";
import { quorate } from "../../support/cluster.ts";
import { etcdBinary, patient } from "../../support/etcdctl.ts";
import { startForTest } from "../../support/fixtures.ts";
import { NOT_STRICT } from "../../support/reconfigure.ts";
import { typed } from "../../tools/cli/terminal.ts";

test.each([
  ["Quorate", quorate],
  ["etcd", etcdBinary],
])(
  "commands and the library find the members of %s by name",
  async (_, program) => {
    const cluster = await startForTest(3, [NOT_STRICT].flat(), program);
    let { endpoints } = cluster;
    const type = (...words: string[]) => typed([...words, `--endpoints=${endpoints.join()}`, ...patient]);
    await using db = connect(endpoints);
    for (const [name, move] of [
      ["m2", () => db.cluster.moveLeader("m2")],
      ["m1", () => type("move-leader", "m1")],
    ] as const) {
      await move();
      await expect.poll(async () => (await cluster.leader()).name, { timeout: 30_000 }).toBe(name);
    }
    endpoints = endpoints.slice(0, 1);

    const { id = 0n, peerUrls = [] } = (await db.cluster.members()).find(({ name }) => name === "m3") ?? {};
    const hex = id.toString(16);
    for (const member of ["m3", id, String(id)]) await db.cluster.update(member, peerUrls);
    await expect(db.cluster.promote("m3")).rejects.toThrow("can only promote a learner");
    await expect(db.cluster.remove("m5")).rejects.toMatchObject({ code: "NotFound" });
    expect((await type("member", "promote", "m3")).err).toContain("can only promote a learner");
    expect((await type("member", "update", "m3", `--peer-urls=${peerUrls}`)).out).toContain(`${hex} updated`);
    expect((await type("member", "remove", "m3")).out).toContain(`${hex} removed`);

    for (const [member, code, error] of [
      [hex.padStart(16, "0"), 1, /^Error: etcdserver: member not found\n$/],
      ["m3", 128, /^Error: no member is named "m3"\nThe members are:\n(.* m[12] .*\n){2}$/],
      ["db", 1, /^Error: etcdserver: member not found\nThe members are:\n(.* m[12] .*\n){2}$/],
    ] as const) {
      expect(await type("member", "remove", member)).toEqual({ code, out: "", err: expect.stringMatching(error) });
    }
  },
  120_000,
);
