/** The console does what the user has named, and shows nothing outdated as current. */
import { beforeAll, expect, onTestFinished, test } from "vitest";
import { type Client, connect } from "../../../src/client/exports.ts";
import { put } from "../../../src/client/operations.ts";
import { startCluster } from "../../support/cluster.ts";
import { axe, describeConsole, picture } from "./harness.ts";
import { button, click, eventually, goTo, PATIENT, region, shows, texts, textsIn } from "./pages.ts";
import { startConsole } from "./running-console.ts";
import { addUsers } from "./servers.ts";

describeConsole("safe defaults", (stage) => {
  let client: Client;
  const keysOf = async (prefix: string) => (await client.getAll({ prefix })).pairs.map(({ key }) => key);
  const putAll = (...keys: string[]) =>
    client
      .transaction()
      .do(...keys.map((key) => put(key, "1")))
      .commit();
  beforeAll(async () => {
    client = await stage.client();
  });

  stage.testOnce("deleting a prefix spares its neighbours, unless they are chosen by name", async () => {
    await putAll("/shop", "/shop/a", "/shop/cart/b", "/shop2/a", "/shop2/b");
    const page = await stage.open("keys?prefix=/shop");
    const dialog = page.getByRole("dialog");
    await click(page, "Delete prefix");
    await click(dialog, /^Delete \d/);
    await dialog.waitFor({ state: "detached" });
    expect(await keysOf("/shop")).toEqual(["/shop", "/shop2/a", "/shop2/b"]);

    await click(page, "Delete prefix");
    await dialog.getByLabel("All keys and folders").check();
    await texts(dialog, "li").toEqual(["/shop ", "/shop2/ 2 keys"]);
    await axe(page);
    await picture(page, "delete-prefix");
    await click(dialog, "Delete 3 keys");
    await eventually(() => keysOf("/shop")).toEqual([]);

    await goTo(page, "keys?prefix=");
    await page.getByRole("heading", { name: "All keys" }).waitFor();
    expect(await button(page, "Delete prefix").count()).toBe(0);
  });

  stage.testOnce("the back button closes a dialog, and never points it at another folder", async () => {
    await putAll("/live/a", "/staging/a");
    const page = await stage.open("keys?prefix=/live/");
    for (const name of ["Delete prefix", "Import", "Export", "New key"]) {
      await goTo(page, "keys?prefix=/staging/");
      await page.getByRole("heading", { name: "/staging/" }).waitFor();
      await click(page, name);
      await page.getByRole("dialog").waitFor();
      await page.goBack();
      await texts(page, ".key-title").toEqual(["/live/"]);
      expect(await page.getByRole("dialog").count(), name).toBe(0);
    }
  });

  test("the deleted keys and the recent changes follow other clients", async () => {
    await putAll("/d/a", "/d/b");
    const page = await stage.open("keys?prefix=/d/");
    const deleted = region(page, "Deleted keys");
    await shows(deleted, "No deleted key was found.");
    const { revision } = await client.delete("/d/a");
    await texts(deleted, "li a").toEqual(["/d/a"]);
    await button(page, `Undo revision ${revision}`).waitFor();
    await client.put("/d/a", "again");
    await shows(deleted, "No deleted key was found.");
  });

  stage.testOnce("a lock whose lease has ended since it was listed is not restored unasked", async () => {
    const lease = await client.lease({ ttlSeconds: 600 });
    await client.put("/l/lock", "", { lease: lease.id });
    await client.delete("/l/lock");
    const page = await stage.open("keys?prefix=/l/");
    await button(page, "Restore /l/lock").waitFor();
    await lease.revoke();
    await click(page, "Restore /l/lock");
    await shows(page, "Nothing was written, because the lease of this value has ended");
    expect(await keysOf("/l/")).toEqual([]);
    await click(page, "Restore without lease /l/lock");
    await eventually(() => keysOf("/l/")).toEqual(["/l/lock"]);
  });

  stage.testOnce("the preview of an undo does not count keys that it will skip", async () => {
    await putAll("/u/a", "/u/b", "/u/c");
    const { revision } = await client.delete({ prefix: "/u/" });
    await client.put("/u/b", "later");
    const page = await stage.open("keys?prefix=/u/");
    const dialog = page.getByRole("dialog");
    await click(page, `Undo revision ${revision}`);
    await texts(dialog, "li").toEqual(["to restore /u/a", "changed since /u/b", "to restore /u/c"]);
    await picture(page, "undo-changed");
    await click(dialog, "Undo for 2 keys");
    await shows(page, "The undo has written 2 keys");
  });

  stage.testOnce("reading the permissions again also answers the question again", async () => {
    await addUsers(client, "app");
    await client.access.allow("app", { level: "read", range: "/p" });
    const page = await stage.open("permissions?user=app&key=/p");
    await shows(page, "app may read the key /p");
    await client.access.takeRole("app", "app");
    await click(page, "Read again");
    await shows(page, "app may not read the key /p");
  });

  stage.testOnce("the page Live keeps its list while the user looks at a key", async () => {
    const page = await stage.open("live");
    await page.locator(".status .badge.ok").waitFor();
    await client.put("/w/first", "");
    await page.getByRole("link", { name: "/w/first" }).click();
    await region(page, "Key").waitFor();
    await client.put("/w/meanwhile", "");
    await page.goBack();
    await texts(page, ".changes tbody a").toEqual(["/w/meanwhile", "/w/first"]);
  });

  stage.testOnce("times have one zone, and a backup without a quorum must be chosen", async () => {
    const cluster = await startCluster(2, ["--bcrypt-cost=4"]);
    onTestFinished(() => cluster.destroy());
    const at = await startConsole([`--endpoints=${cluster.endpoints}`, "demo"], { TZ: "Asia/Tokyo" });
    onTestFinished(at.stop);
    const page = await stage.open("health", { at, timezoneId: "America/New_York" });
    await shows(page, "Checked at");
    await cluster.member(1).kill();
    await shows(page, /since \d\d:\d\d/);
    const [title] = await textsIn(page, ".health-problem h3");
    const [checked] = await textsIn(page, ".health-summary p");
    const minutesIn = (text = ""): number => {
      const [, hours, minutes] = /(\d\d):(\d\d)/.exec(text) ?? [];
      return 60 * Number(hours) + Number(minutes);
    };
    expect((minutesIn(checked) - minutesIn(title) + 1_440) % 1_440).toBeLessThan(10);
    await shows(page, "Times in Asia/Tokyo");
    await picture(page, "health-zone");

    await goTo(page, "cluster");
    await shows(page, "0 of 2 voters work");
    await click(page, "Back up…");
    const dialog = page.getByRole("dialog");
    await shows(dialog, "m1 cannot confirm that it has the latest writes");
    expect(await button(dialog, "Download the backup").isDisabled()).toBe(true);
    await picture(page, "backup-refused");
    await dialog.getByLabel("Accept an outdated state").check();
    const [file] = await Promise.all([page.waitForEvent("download"), click(dialog, "Download the backup")]);
    expect(file.suggestedFilename()).toMatch(/^demo-\w+-unconfirmed\.db$/);
    await shows(dialog, "its checksum is right");
  });

  stage.testOnce("a member that has not noticed the loss of quorum gives no backup", async () => {
    // m1 wins the first election soon. m2 then takes over, and leads long after it has lost m1.
    const cluster = await startCluster(2, ({ name }) => (name === "m2" ? ["--election-timeout=50000"] : []));
    onTestFinished(() => cluster.destroy());
    const own = connect({ endpoints: cluster.endpoints, timeoutMs: PATIENT.timeout });
    onTestFinished(() => own.close());
    const patient = (await own.cluster.members()).find(({ name }) => name === "m2");
    await eventually(async () => {
      await own.cluster.moveLeader(patient?.id ?? 0n);
      return (await cluster.leader()).name;
    }).toBe("m2");
    const page = await stage.open("cluster", { at: await stage.console(["--command-timeout=2s"], cluster.endpoints) });
    await shows(page, "2 of 2 voters work");
    await cluster.member(0).kill();
    await shows(page, "1 of 2 voters work");
    await click(page, "Back up…");
    await click(page, "Download the backup");
    await shows(page.getByRole("alert"), "cannot confirm that it has the latest writes");
  });

  stage.testOnce("without a quorum, no backup is promised to a user with a password", async () => {
    const cluster = await startCluster(2, ["--bcrypt-cost=4"]);
    onTestFinished(() => cluster.destroy());
    const own = connect({ endpoints: cluster.endpoints, timeoutMs: PATIENT.timeout });
    onTestFinished(() => own.close());
    await addUsers(own, "root");
    await own.access.enable();
    const page = await stage.open("cluster", { at: await stage.console(["--user=root:pw"], cluster.endpoints) });
    await shows(page, "2 of 2 voters work");
    await cluster.member(1).kill();
    await shows(page, "0 of 2 voters work");
    expect(await page.getByText("still back up").count()).toBe(0);
    await click(page, "Back up…");
    const dialog = page.getByRole("dialog");
    await shows(dialog, "no login with a password works");
    expect(await button(dialog, "Download the backup").isDisabled()).toBe(true);
    await picture(page, "backup-no-login");
  });
});
