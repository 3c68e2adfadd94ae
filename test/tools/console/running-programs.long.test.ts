/** The console leaves the keys of running programs alone, and shows only what it knows. */
import { beforeAll, expect, onTestFinished, test } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import { type Client, connect } from "../../../src/client/exports.ts";
import { put } from "../../../src/client/operations.ts";
import { startCluster } from "../../support/cluster.ts";
import { newestEtcdBinary } from "../../support/etcdctl.ts";
import { axe, describeConsole, picture } from "./harness.ts";
import { button, click, eventually, goTo, PATIENT, press, region, shows, texts } from "./pages.ts";
import { addUsers } from "./servers.ts";

async function ownCluster(size: number, binary?: string) {
  const cluster = await startCluster(size, ["--bcrypt-cost=4"], binary);
  onTestFinished(() => cluster.destroy());
  const own = connect({ endpoints: cluster.endpoints, timeoutMs: PATIENT.timeout });
  onTestFinished(() => own.close());
  return { cluster, own };
}

describeConsole("beside running programs", (stage) => {
  let client: Client;
  const keysOf = async (prefix: string) => (await client.getAll({ prefix })).pairs.map(({ key }) => key);
  async function putMany(prefix: string, count: number): Promise<void> {
    const puts = Array.from({ length: count }, (_, at) => put(`${prefix}${String(at).padStart(5, "0")}`, ""));
    while (puts.length > 0)
      await client
        .transaction()
        .do(...puts.splice(0, 128))
        .commit();
  }
  beforeAll(async () => {
    client = await stage.client();
  });

  stage.testOnce("an undo neither deletes, changes nor revives a key with a living lease", async () => {
    const { id: lease } = await client.lease({ ttlSeconds: 600 });
    await client.put("/u/released", "", { lease });
    await client.put("/u/service", "old", { lease });
    await client.put("/u/setting", "good");
    const { revision } = await client.put("/u/setting", "bad");
    await client.delete("/u/released");
    await client.put("/u/service", "new", { lease });
    const lock = await client.lock("/u/lock");
    const before = await keysOf("/u/");
    const page = await stage.open("keys?prefix=/u/");
    const dialog = page.getByRole("dialog");
    await click(page, `Undo revision ${revision}`);
    await dialog.getByLabel("This and all later changes").check();
    await shows(dialog, "1 to roll back, 3 with a living lease");
    await picture(page, "undo-leases");
    await click(dialog, "Undo for 1 key");
    await shows(page, "The undo has written 1 key");
    expect(await keysOf("/u/")).toEqual(before);
    expect([(await client.get("/u/service"))?.value, (await client.get("/u/setting"))?.value]).toEqual(["new", "good"]);

    await goTo(page, `keys?key=${before[0]}`);
    await region(page, "Key").getByText("History", { exact: true }).click();
    await click(page, "Undo this change…");
    await shows(dialog, "a lease holds it now");
    await click(dialog, "Delete");
    await shows(dialog, "Nothing was written");
    expect(await keysOf("/u/")).toEqual(before);
    await lock.release();
  });

  test("deleting a prefix keeps the keys that came after the count", async () => {
    await putMany("/jobs/", 450);
    const page = await stage.open("keys?prefix=/jobs/");
    await click(page, "Delete prefix");
    await button(page, "Delete 450 keys").waitFor();
    await picture(page, "delete-counted");
    const late = ["/jobs/", "/jobs/00200a", "/jobs/00300", "/jobs/z"];
    await client.delete("/jobs/00300");
    for (const key of late) await client.put(key, "late");
    await client.put("/jobs/00007", "counted, and changed since");
    await click(page, "Delete 450 keys");
    await shows(page, "Deleted 449 keys. Kept 4 keys");
    expect(await keysOf("/jobs/")).toEqual(late);
  });

  stage.testOnce("a key that is deleted again is no longer shown as restored", async () => {
    await client.put("/d/token", "first");
    await client.delete("/d/token");
    const page = await stage.open("keys?prefix=/d/");
    const deleted = region(page, "Deleted keys");
    await client.put("/d/other", "");
    await client.delete("/d/other");
    await texts(deleted, "li a").toEqual(["/d/other", "/d/token"]);
    // The result of a search does not follow changes.
    await deleted.getByRole("searchbox").fill("token");
    await texts(deleted, "li a").toEqual(["/d/token"]);
    await click(deleted, "Restore /d/token");
    await button(deleted, "Restored /d/token").waitFor();
    await client.put("/d/token", "second");
    const { revision } = await client.delete("/d/token");
    await shows(deleted, `revision ${revision}`);
    await picture(page, "deleted-again");
    await click(deleted, "Restore /d/token");
    await eventually(async () => (await client.get("/d/token"))?.value).toBe("second");
  });

  stage.testOnce("the leases of etcd 3.7 are seen, although a keys-only range lacks them", async () => {
    const { cluster, own } = await ownCluster(1, newestEtcdBinary);
    const member = cluster.client();
    await Promise.all(Array.from({ length: 201 }, () => member.unary(rpcs.LeaseLeaseGrant, { TTL: 600 })));
    const { ID } = await member.unary(rpcs.LeaseLeaseGrant, { TTL: 600 });
    await own.put(`/app/nightly/${ID.toString(16)}`, "", { lease: ID });
    const ended = await own.lease({ ttlSeconds: 600 });
    await own.put("/app/gone", "", { lease: ended.id });
    await ended.revoke();
    const page = await stage.open("live?view=locks", { at: await stage.console([], cluster.endpoints) });
    await shows(page, "/app/nightly");
    await picture(page, "locks-newest-etcd");
    await goTo(page, "keys?prefix=/app/");
    await button(page, "Restore without lease /app/gone").waitFor();

    await addUsers(own, "root", "ann");
    await own.access.allow("ann", { level: "read", range: { prefix: "/app/" } });
    await own.access.enable();
    const at = await stage.console(["--user=ann:pw"], cluster.endpoints);
    await shows(await stage.open("live?view=locks", { at }), "/app/nightly");
  });

  stage.testOnce("without a leader, the lag and the permissions are unknown until it is back", async () => {
    const { cluster, own } = await ownCluster(2);
    await addUsers(own, "app");
    const at = await stage.console(["--command-timeout=2s"], cluster.endpoints);
    const [page, asking] = [await stage.open("permissions", { at }), await stage.open("permissions", { at })];
    for (const each of [page, asking]) await shows(each, "Authentication is disabled.");
    await cluster.member(1).kill();
    await click(page, "Read again");
    await asking.getByLabel("Key or prefix").fill("/a");
    await press(asking, "Enter");
    for (const each of [page, asking]) {
      await each.getByText("Authentication is disabled.").waitFor({ state: "detached" });
      await each.getByRole("alert").waitFor();
      expect(await each.getByRole("table").count()).toBe(0);
    }
    await picture(page, "permissions-no-leader");

    const rescue = await stage.open("cluster", { at });
    await shows(rescue, "0 of 2 voters work");
    await click(rescue, "Back up…");
    await rescue.getByLabel("Accept an outdated state").check();
    await shows(rescue, "It is not known how far m1 is behind.");
    expect(await rescue.getByText(/\b0 entries/).count()).toBe(0);
    await axe(rescue);
    await picture(rescue, "backup-unknown-lag");

    cluster.member(1).start();
    await shows(page, "Authentication is disabled.");
    await shows(asking, "Yes.");
    for (const each of [page, asking]) expect(await each.getByRole("alert").count()).toBe(0);
  });
});
