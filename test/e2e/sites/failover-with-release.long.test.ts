/** 0.6.0 stops a promoted site if the old one has served all the time. Its members must not do so beside those of this version. */
import { expect, test } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import { reconnecting } from "../../support/agreement.ts";
import { releasedCommand } from "../../support/released-version.ts";
import { type Sites, withSites } from "../../support/sites/sites.ts";

const PATIENT = { timeout: 60_000, interval: 250 };

const RELEASED = releasedCommand("34bf4af3");
const ONE_AT_EACH_SITE = { voters: ["a1"], replicas: ["b1"] };

async function promoteBehindBrokenLink(sites: Sites, command: string): Promise<void> {
  sites.cutLinks();
  await expect.poll(async () => (await sites.client("b1").status()).leader, PATIENT).toBe(0n);
  await sites.command("b1", `${command} force-new-cluster --confirm-lost --config-file /etc/quorate.yaml`);
}

async function expectSuperseded(sites: Sites, name: string): Promise<void> {
  const errors = async () => (await sites.client(name).status()).errors.join();
  await expect.poll(errors, PATIENT).toContain("continued without this member");
}

test.for([
  { who: "both members run", released: { a1: RELEASED, b1: RELEASED }, command: "quorate" },
  { who: "the old site runs", released: { a1: RELEASED }, command: "quorate" },
  { who: "the replica and the command run", released: { b1: RELEASED }, command: RELEASED },
])("a promotion stands if $who 0.6.0", ({ released, command }) =>
  withSites({ ...ONE_AT_EACH_SITE, released }, async (sites) => {
    await sites.client("b1").put("key", "shared");
    await promoteBehindBrokenLink(sites, command);
    for (const name of ["a1", "b1"]) await reconnecting(() => sites.client(name).put("key", name));
    sites.repairLinks();
    await expectSuperseded(sites, "a1");
    await sites.client("b1").put("later", "b1");
    expect(await sites.client("b1").text("key")).toBe("b1");
  }),
);

test("recover takes the writes of a promoted site that 0.6.0 has stopped, and keeps those of production", () =>
  withSites({ ...ONE_AT_EACH_SITE, released: { a1: RELEASED, b1: RELEASED } }, async (sites) => {
    async function change(name: string, puts: readonly string[], deletes: readonly string[] = []): Promise<void> {
      for (const key of puts) await reconnecting(() => sites.client(name).put(key, name));
      for (const key of deletes) await sites.client(name).unary(rpcs.KVDeleteRange, { key });
    }
    for (const key of ["a-changes", "a-deletes", "b-changes", "b-deletes", "both-change"])
      await sites.client("b1").put(key, "shared");
    await promoteBehindBrokenLink(sites, RELEASED);
    await change(
      "a1",
      ["a-changes", "a-adds", "both-change", "both-add-a-deletes"],
      ["a-deletes", "both-add-a-deletes"],
    );
    await change("b1", ["b-changes", "b-adds", "both-change", "both-add-a-deletes"], ["b-deletes"]);

    sites.repairLinks();
    await expectSuperseded(sites, "b1");
    await sites.command("b1", "quorate snapshot save b1.db --endpoints https://b1:2379", "certificate");
    const output = await sites.command("a1", "quorate recover b1.db --prefix= --endpoints https://a1:2379 --yes");

    expect(output).toContain("1 key to add, 1 to change, 1 to delete.");
    expect(output).toContain("Left out: 2 keys with a conflict");
    expect(output).not.toContain("has also changed users");
    const expected = {
      "a-adds": "a1",
      "a-changes": "a1",
      "a-deletes": undefined,
      "b-adds": "b1",
      "b-changes": "b1",
      "b-deletes": undefined,
      "both-add-a-deletes": undefined,
      "both-change": "a1",
    };
    for (const [key, value] of Object.entries(expected)) expect(await sites.client("a1").text(key), key).toBe(value);
  }));
