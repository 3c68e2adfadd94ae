import { spawn } from "node:child_process";
import { once } from "node:events";
import { cp, rename, rm } from "node:fs/promises";
import type { Page } from "playwright-core";
import { expect, onTestFinished, test } from "vitest";
import { pause } from "../../../src/platform/abortable.ts";
import { type MemberProcess, startCluster } from "../../support/cluster.ts";
import { metricsOf, sumOf } from "../../support/metrics.ts";
import { until } from "../../support/until.ts";
import { axe, describeConsole, PHONE, picture } from "./harness.ts";
import { click, eventually, shows, texts } from "./pages.ts";

const MARKUP = '<img src=x onerror="window.ran=1">';
/** Markup, control characters, an override of the direction, and right-to-left text. */
const ODD = `${MARKUP}\x1b[2J\r\n\u202eשלום`;
const ODD_SHOWN = `${MARKUP}\\x1b[2J\\r\\n\\u{202e}שלום`;

const rowsOf = (page: Page): Promise<string[][]> =>
  page.evaluate(
    `[...document.querySelectorAll("tbody tr")].map((row) => [...row.cells].map((cell) => cell.textContent.trim()))`,
  );
const rows = (page: Page) => eventually(() => rowsOf(page));
const isLive = (page: Page) => page.locator(".status .badge.ok").waitFor();
const high = (height: number) => ({ viewport: { width: 1_200, height } });
const containing = (text: string): unknown => expect.stringContaining(text);

async function expectOnlyText(page: Page): Promise<void> {
  expect(await page.evaluate("[window.ran, document.images.length]")).toEqual([undefined, 0]);
  await axe(page);
}

describeConsole("live and permissions", (stage) => {
  stage.testOnce("changes appear as they happen, as text, and the filter applies to those already seen", async () => {
    const client = await stage.client();
    const page = await stage.open("live", high(560));
    await isLive(page);
    await client.put("/config/api/limits", '{"requestsPerSecond": 200, "burst": 50}');
    await client.put("/services/api/node-1", "10.0.0.11:8080");
    await client.put("/services/api/node-2", "10.0.0.12:8080");
    await client.put("/config/api/limits", '{"requestsPerSecond": 500, "burst": 50}');
    await client.delete("/services/api/node-1");
    await client.put("/config/web/bundle", "0123456789abcdef".repeat(62_500));
    await client.put("/config/web/banner", "Maintenance at 22:00\nשלום");
    await rows(page).toHaveLength(7);
    await picture(page, "live");
    const { revision } = await client.put(ODD, ODD);
    await rows(page).toHaveLength(8);
    const all = await rowsOf(page);
    const clock = expect.stringMatching(/^\d\d:\d\d:\d\d$/);
    expect(all[0]).toEqual([String(revision), clock, "create", ODD_SHOWN, ODD_SHOWN]);
    expect(all.map(([, , kind]) => kind).join()).toBe("create,create,create,delete,put,create,create,create");
    expect(all[2]?.[4]).toMatch(/^[0-9a-f]{120}… 1.0 MB$/);
    await expectOnlyText(page);
    const query = new URLSearchParams(
      (await page.locator("tbody a").first().getAttribute("href"))?.replace("#/keys?", ""),
    );
    expect([...query]).toEqual([["key", Buffer.from(ODD).toString("latin1")]]);

    await page.getByLabel("Key or value contains").fill("שלום");
    await rows(page).toMatchObject([{ 3: ODD_SHOWN }, { 3: "/config/web/banner" }]);
    await page.getByLabel("Key or value contains").fill("");
    await page.getByLabel("Prefix").fill("/services/");
    await rows(page).toHaveLength(3);
    await page.getByRole("combobox").selectOption("delete");
    await rows(page).toMatchObject([{ 2: "delete", 3: "/services/api/node-1" }]);
  });

  test("a pause loses nothing, and the page says what a flood or a compaction hides", async () => {
    const client = await stage.client();
    const page = await stage.open("live?prefix=pause/", { ...PHONE, colorScheme: "dark" });
    await isLive(page);
    await client.put("pause/before", "");
    await rows(page).toHaveLength(1);
    await click(page, "Pause");
    const written = await Promise.all(Array.from({ length: 250 }, (_, at) => client.put(`pause/${at}`, "")));
    const revisions = written
      .map(({ revision }) => revision)
      .sort((a, b) => b - a)
      .map((revision) => ({ 0: String(revision) }));
    expect(await rowsOf(page)).toHaveLength(1);
    await click(page, "Resume");
    await shows(page, "Only the newest 200 are shown. Left out: 51.");
    await rows(page).toMatchObject(revisions.slice(0, 200));
    await click(page, "Read from the pause");
    await rows(page).toMatchObject(revisions.slice(50));
    await shows(page, "Resume continues from there.");
    await click(page, "Next 200");
    await rows(page).toMatchObject(revisions.slice(0, 50));
    await shows(page, "Resume continues from there.");

    await click(page, "Clear");
    const lost = await client.put("pause/lost", "");
    const kept = await client.put("pause/kept", "");
    await client.cluster.compact(kept.revision);
    await click(page, "Resume");
    await shows(page, `a compaction has removed the revisions ${lost.revision} to ${lost.revision}`);
    await rows(page).toMatchObject([{ 3: "pause/kept" }]);
    await axe(page);
  });

  test("no change is lost or doubled when the leader is killed, whether or not it sends the changes", async () => {
    const [client, cluster] = [await stage.client(), await stage.cluster()];
    const start = await client.put("other", "");
    const page = await stage.open("live?prefix=kill/");
    for (const killsWatched of [true, false]) {
      await isLive(page);
      const watched = await page.locator(".status .user-text").textContent();
      const victim = (await client.cluster.members()).find(({ name }) => (name === watched) === killsWatched);
      await until("the victim leads", async () => {
        await client.cluster.moveLeader(victim?.id ?? 0n);
        return (await cluster.leader()).name === victim?.name;
      });
      const leader = cluster.members.find(({ name }) => name === victim?.name) as MemberProcess;
      for (let at = 0; at < 10; at++) await client.put(`kill/${at}`, "");
      // A write that the old leader has taken may get no answer. The history decides which writes there were.
      const write = (at: number) => pause(5 * at).then(() => client.put(`kill/${at}`, "", { timeoutMs: 1_000 }));
      const writing = Promise.allSettled(Array.from({ length: 60 }, (_, at) => write(at)));
      await pause(50);
      await leader.kill();
      await writing;
      const next = await cluster.leader();
      await client.put("kill/after", "", { repeat: true });
      await texts(page, ".notices p").toContainEqual(containing(`elected a leader: ${next.name}. No change is lost`));
      if (killsWatched) await shows(page, new RegExp(`The member ${watched} stopped sending changes.*without a gap`));
      leader.start();
      await cluster.ready();
    }
    const { revision } = await client.put("kill/last", "");
    const history: object[] = [];
    for await (const { key, modRevision } of await client.watch({ prefix: "kill/" }, { after: start.revision })) {
      history.unshift({ 0: String(modRevision), 3: key });
      if (modRevision === revision) break;
    }
    await rows(page).toMatchObject(history);
    await shows(page, `${history.length} changes after revision ${start.revision}`);
  });

  test("forgets the former keys and changes when the cluster is restored from a backup", async () => {
    const cluster = await startCluster(1, [], stage.binary);
    onTestFinished(() => cluster.destroy());
    const member = cluster.member(0);
    const put = (key: string) => cluster.client(member).put(key, "", {}, 60_000);
    const at = await stage.console([], cluster.endpoints);
    await put("kept");
    // An older copy of the directory keeps the id of the cluster, like a restore of etcd.
    await member.kill("SIGTERM");
    await cp(member.dataDir, `${member.dataDir}.copy`, { recursive: true });
    member.start();
    await member.ready();
    for (const key of ["lost1", "lost2", "lost3"]) await put(key);
    // A prefix without keys adds no reads of values to the requests that are counted below.
    const [keys, live] = [await stage.open("keys?prefix=none/", { at }), await stage.open("live", { at })];
    await shows(keys, "4 keys in all");
    const checks = async () =>
      sumOf(await metricsOf(member), "grpc_server_handled_total", { grpc_method: "Range", grpc_code: "OK" });
    const before = await checks();
    await until("the console has read the revision", async () => (await checks()) > before + 12);

    await member.kill("SIGTERM");
    await rm(member.dataDir, { recursive: true });
    await rename(`${member.dataDir}.copy`, member.dataDir);
    member.start();
    await member.ready();
    for (const page of [keys, live]) await shows(page, "as after a restore");
    await shows(keys, "1 key in all");
    await shows(live, "after revision 2");
    await put("new");
    await live.getByRole("link", { name: "new", exact: true }).waitFor();
    await shows(keys, "2 keys in all");
  });

  test("shows who holds and who waits, and leases with their keys", async () => {
    const [client, cluster] = [await stage.client(), await stage.cluster()];
    const rival = await stage.client();
    const leading = await client.election("scheduler").campaign("node-1");
    const waiting = rival.election("scheduler").campaign("node-2");
    const patroni = await client.lease({ ttlSeconds: 30 });
    await client.put("/service/db/leader", "postgres-1", { lease: patroni.id });
    const page = await stage.open("live?view=locks", high(420));
    await rows(page).toMatchObject([["scheduler election", containing("node-1"), containing("node-2")]]);

    const locker = spawn("etcdctl", ["lock", `--endpoints=${cluster.endpoints}`, "jobs/backup"]);
    onTestFinished(() => void locker.kill("SIGKILL"));
    const lease = /[0-9a-f]+$/m.exec(String(await once(locker.stdout, "data")))?.[0] ?? "none";
    // All keys of jobs/backup are also under the name jobs, so clients of that lock wait for them.
    const outer = client.lock("jobs");
    await rows(page).toMatchObject([
      { 0: "jobs lock", 1: `nobody An older key is in the way: jobs/backup/${lease}` },
      ["jobs/backup lock", expect.stringMatching(new RegExp(`^lease 0*${lease}\\d+ s of 10 s$`)), "nobody"],
      {},
    ]);
    await picture(page, "live-locks");
    locker.kill("SIGINT");
    await leading.release();
    const [held, elected, odd] = await Promise.all([outer, waiting, client.election(ODD).campaign(ODD)]);
    await rows(page).toMatchObject([
      [`${ODD_SHOWN} election`, containing(ODD_SHOWN), "nobody"],
      ["jobs lock", containing(held.key.slice("jobs/".length)), "nobody"],
      ["scheduler election", containing("node-2"), "nobody"],
    ]);
    await expectOnlyText(page);
    await odd.release();

    await page.getByRole("link", { name: "Leases" }).click();
    await shows(page, "postgres-1");
    await axe(page);
    await page.getByLabel("Key or lease contains").fill("db/leader");
    const row = [containing(patroni.id.toString(16)), containing(" s of 30 s"), "/service/db/leader = postgres-1"];
    await rows(page).toEqual([row]);
    const first = await page.locator(".countdown").textContent();
    await eventually(() => page.locator(".countdown").textContent()).not.toBe(first);
    await Promise.all([patroni.revoke(), held.release(), elected.release()]);
    await shows(page, "No lease matches.");
  });

  stage.testOnce(
    "lists permissions and gives reasons, and shows another user than root what that user may see",
    async () => {
      const client = await stage.client();
      const { access } = client;
      const roles = {
        config: [
          { level: "read", range: { prefix: "/config/" } },
          { level: "write", range: { prefix: "/logs/" } },
        ],
        "shards-a": [{ level: "readwrite", range: { from: "/shards/", to: "/shards/m" } }],
        "shards-m": [{ level: "read", range: { from: "/shards/m", to: "/shards0" } }],
        unused: [{ level: "read", range: "/version" }],
      } as const;
      for (const [role, permissions] of Object.entries(roles)) {
        await access.addRole(role);
        for (const permission of permissions) await access.allow(role, permission);
      }
      for (const [user, own] of Object.entries({
        root: ["root"],
        app: ["config", "shards-a", "shards-m"],
        intern: [],
      })) {
        await access.addUser(user, "p");
        for (const role of own) await access.giveRole(user, role);
      }
      const lease = await client.lease({ ttlSeconds: 600 });
      for (const key of ["/shards/owner", "/secret/owner"]) await client.put(key, "", { lease: lease.id });
      const ask = async (page: Page, user: string, action: string, scope: string, key: string, answer: string) => {
        await page.getByRole("combobox", { name: "User" }).selectOption(user);
        await page.getByLabel("Action").selectOption(action);
        await page.getByLabel("What").selectOption(scope);
        await page.getByLabel("Key or prefix").fill(key);
        await page.keyboard.press("Enter");
        await eventually(() => page.getByRole("status", { name: "Answer" }).textContent()).toContain(answer);
      };
      const open = await stage.open("permissions");
      const whileOff =
        "Yes. Authentication is disabled, so every client may. Once it is enabled, intern may not read the key /a.";
      await ask(open, "intern", "read", "key", "/a", `${whileOff}The user has no role`);
      await access.enable();
      await click(open, "Read again");
      await shows(open, "Authentication is enabled.");

      const page = await stage.open("permissions", {
        ...high(830),
        at: await stage.console(["demo", "--user=root:p"]),
      });
      await rows(page).toEqual([
        ["app", "config", "read the prefix /config/write the prefix /logs/"],
        ["app", "shards-a", "read, write from /shards/ to before /shards/m"],
        ["app", "shards-m", "read from /shards/m to before /shards0"],
        ["intern", "no role", "nothing"],
        ["root you", "root", "read, write all keys"],
        ["no user", "unused", "read the key /version"],
      ]);
      await ask(page, "root", "write", "prefix", "", "Yes. root may write all keys.The user has the role root");
      await ask(page, "app", "read", "key", "/config/a", "Granted by:The role config may read the prefix /config/");
      await ask(
        page,
        "app",
        "read",
        "prefix",
        "/shards/",
        "together cover it:The role shards-a may read and write from",
      );
      await ask(page, "app", "write", "prefix", "/shards/", "Not covered:from /shards/m to before /shards0Covered:");
      await picture(page, "permissions");
      const root = await stage.client({ user: { name: "root", password: "p" } });
      await root.access.addUser(ODD);
      await root.access.addRole(ODD);
      await root.access.allow(ODD, { level: "read", range: ODD });
      await root.access.giveRole(ODD, ODD);
      await click(page, "Read again");
      await page.getByLabel("User, role or range contains").fill("<img");
      await rows(page).toEqual([[ODD_SHOWN, ODD_SHOWN, `read the key ${ODD_SHOWN}`]]);
      await ask(
        page,
        ODD,
        "read",
        "key",
        "x",
        `No. ${ODD_SHOWN} may not read the key x.No role of the user grants it.`,
      );
      await page.setViewportSize(PHONE.viewport);
      await expectOnlyText(page);

      const own = await stage.open("permissions?user=intern&key=a", { at: await stage.console(["--user=app:p"]) });
      await shows(own, "The cluster tells the user app only about its own roles.");
      await shows(own, "The cluster tells only intern and users with the role root");
      await rows(own).toHaveLength(3);
      const onlyWrites = "Not a permission to read:The role config may write the prefix /logs/";
      await ask(own, "app", "read", "key", "/logs/a", onlyWrites);
      await own.getByRole("link", { name: "Live" }).click();
      await shows(own, "may read only some of these keys");
      await own.getByRole("link", { name: "Show", exact: true }).click();
      for (const key of ["/config/new", "/shards/new"]) await root.put(key, "");
      await rows(own).toMatchObject([{ 3: "/shards/new" }]);
      await axe(own);
      await own.getByRole("link", { name: "Leases" }).click();
      await rows(own).toMatchObject([{ 2: "/shards/owner" }]);
      await shows(own, "Other keys and their leases are not shown");
    },
  );
});
