/** Follows the steps of docs/sites.md by which an operator gives up a promoted cluster. */
import { expect, test } from "vitest";
import { reconnecting } from "../../support/agreement.ts";
import { withSites } from "../../support/sites/sites.ts";

const PATIENT = { timeout: 60_000, interval: 250 };
const SETTINGS = "--config-file /etc/quorate.yaml";

test("the old site continues with its own data and a higher revision, and the promoted member is a replica again", () =>
  withSites({ voters: ["a1"], replicas: ["b1"] }, async (sites) => {
    const { cluster, member } = sites;
    const put = (name: string, value: string) => reconnecting(() => sites.client(name).put("key", value));
    await put("b1", "shared");
    sites.cutLinks();
    await expect.poll(async () => (await sites.client("b1").status()).leader, PATIENT).toBe(0n);
    await sites.command("b1", `quorate force-new-cluster --confirm-lost ${SETTINGS}`);
    await put("a1", "of site A");
    const { header } = await put("b1", "of site B");
    sites.repairLinks();
    const errors = async () => (await sites.client("a1").status()).errors.join();
    await expect.poll(errors, PATIENT).toContain("continued without this member");

    for (const name of ["a1", "b1"]) await member(name).kill("SIGTERM");
    await sites.command("a1", `quorate restore --confirm-lost --discard-own-data --yes ${SETTINGS}`);
    await cluster.start([member("a1")]);
    await sites.command("b1", `quorate heal --discard-own-data ${SETTINGS}`);
    await cluster.start([member("b1")]);

    expect(await reconnecting(() => sites.client("b1").text("key"))).toBe("of site A");
    expect((await sites.client("b1").status()).isLearner).toBe(true);
    expect((await put("b1", "later")).header?.revision).toBeGreaterThan(header?.revision ?? Number.NaN);
  }));
