import { expect, test } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import { reconnecting } from "../../support/agreement.ts";
import { withSites } from "../../support/sites/sites.ts";

const PATIENT = { timeout: 60_000, interval: 250 };

test("recover takes the writes of a promoted site that has given way, and keeps those of production", () =>
  withSites({ voters: ["a1"], replicas: ["b1"] }, async (sites) => {
    async function change(name: string, puts: readonly string[], deletes: readonly string[] = []): Promise<void> {
      for (const key of puts) await reconnecting(() => sites.client(name).put(key, name));
      for (const key of deletes) await sites.client(name).unary(rpcs.KVDeleteRange, { key });
    }
    for (const key of ["a-changes", "a-deletes", "b-changes", "b-deletes", "both-change"])
      await sites.client("b1").put(key, "shared");
    sites.cutLinks();
    const hasLeader = async () => (await sites.client("b1").status()).leader !== 0n;
    await expect.poll(hasLeader, PATIENT).toBe(false);
    await sites.command("b1", "quorate force-new-cluster --confirm-lost --config-file /etc/quorate.yaml");
    await change(
      "a1",
      ["a-changes", "a-adds", "both-change", "both-add-a-deletes"],
      ["a-deletes", "both-add-a-deletes"],
    );
    await change("b1", ["b-changes", "b-adds", "both-change", "both-add-a-deletes"], ["b-deletes"]);

    sites.repairLinks();
    const errors = async () => (await sites.client("b1").status()).errors.join();
    await expect.poll(errors, PATIENT).toContain("continued without this member");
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
