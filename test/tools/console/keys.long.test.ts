import { execFileSync } from "node:child_process";
import { readFile } from "node:fs/promises";
import type { Page } from "playwright-core";
import { beforeAll, expect, test } from "vitest";
import { PutRequest, type RequestOp } from "../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import type { Client } from "../../../src/client/client.ts";
import { quorate } from "../../support/cluster.ts";
import { axe, describeConsole, PHONE, picture } from "./harness.ts";
import { button, click, press, shows, texts } from "./pages.ts";
import { addUsers } from "./servers.ts";

const utf8 = (text: string): string => Buffer.from(text).toString("latin1");
const EVERY_BYTE = String.fromCharCode(...new Array(256).keys());

/** Key, value, and the name in the tree. In the order of the keys. */
const ODD = [
  ["odd/\x01\x1b[2J\n", EVERY_BYTE, "\\x01\\x1b[2J\\n"],
  ["odd/<img src=x onerror=alert(1)>", "<script>alert(1)</script>", "<img src=x onerror=alert(1)>"],
  ["odd/=1+1", '=HYPERLINK("x","y")', "=1+1"],
  [utf8("odd/a\u202egpj.exe"), "", "a\\u{202e}gpj.exe"],
  [utf8("odd/שלום"), utf8("مرحبا\r\n,"), "שלום"],
  ["odd/\xff\xfe", "@x", "\\xff\\xfe"],
] as const;

const DEMO = [
  ...["api/limits", "api/routes", "billing/currency", "billing/tax-rates", "features"].map((name) => `config/${name}`),
  ...Array.from({ length: 250 }, (_, at) => `jobs/${String(at).padStart(3, "0")}`),
  ...["api/eu-1", "api/eu-2", "api/us-1", "search/eu-1"].map((name) => `services/${name}`),
];

const row = (page: Page, name: string | RegExp) => page.getByRole("treeitem", { name, exact: true });
const names = (page: Page) => texts(page, "[role=treeitem] .grow");
const listed = (page: Page) => texts(page, ".key-pairs a");
const values = (page: Page) => texts(page, ".key-pairs [data-title=Value]");
const focused = (page: Page) => texts(page, ":focus .grow");

const fileOf = (pairs: readonly (readonly string[])[]) => {
  const kvs = pairs.map(([key = "", value = ""]) => ({ key: btoa(key), value: btoa(value) }));
  return { name: "keys.json", mimeType: "application/json", buffer: Buffer.from(JSON.stringify({ kvs })) };
};

async function exported(page: Page, format: RegExp, withLeased = false): Promise<Buffer> {
  await click(page, "Export");
  await page.getByLabel("Also export keys with a lease").setChecked(withLeased);
  await page.getByRole("radio", { name: format }).check();
  await picture(page, "export");
  const [download] = await Promise.all([page.waitForEvent("download"), page.keyboard.press("Enter")]);
  await page.getByRole("dialog").waitFor({ state: "detached" });
  return await readFile(await download.path());
}

describeConsole("keys", (stage) => {
  let client: Client;

  async function command(...words: string[]): Promise<Buffer> {
    const { endpoints } = await stage.cluster();
    return execFileSync(quorate, [...words, `--endpoints=${endpoints.join()}`, "--command-timeout=30s"]);
  }

  beforeAll(async () => {
    client = await stage.client();
    const cluster = await stage.cluster();
    await Promise.all(DEMO.map((key) => client.put(key, "{}")));
    const member = cluster.client(await cluster.leader());
    for (const [key, value] of ODD) await member.unary(rpcs.KVPut, { key, value: Buffer.from(value, "latin1") });
  }, 120_000);

  stage.testOnce("the tree has counts and pages, follows changes, and works by keyboard", async () => {
    const page = await stage.open("keys");
    await row(page, "config/ 5 keys").focus();
    await press(page, "ArrowDown", "ArrowRight");
    await row(page, "099").waitFor();
    await row(page, "Next page (2)").press("Enter");
    await row(page, "199").waitFor();
    await focused(page).toEqual(["Previous page (1)"]);
    await page.keyboard.press("ArrowDown");
    await focused(page).toEqual(["100"]);
    await client.delete("jobs/100");
    await row(page, "jobs/ 249 keys").waitFor();
    await focused(page).toEqual(["101"]);
    await press(page, "ArrowLeft", "ArrowLeft");
    await names(page).toEqual(["config/", "jobs/", "odd/", "services/"]);

    for (const name of [/^services/, /^api.* 3/, /^config/, /^billing/]) await row(page, name).click();
    await client.put("config/billing/tax-rates", '{ "de": 19, "fr": 20 }');
    await row(page, "tax-rates").click();
    await shows(page, '"fr"');
    await axe(page);
    await picture(page, "keys");

    await page.getByLabel("Separator").fill("");
    await row(page, "config/api/limits").waitFor();
    await page.getByLabel("Separator").fill("-");
    await row(page, "config/billing/tax- 1 key").waitFor();
  });

  stage.testOnce("the first view lists a limited number of keys and bytes, and follows changes", async () => {
    const page = await stage.open("keys");
    await listed(page).toEqual(DEMO.slice(0, 20));
    await shows(page, "These are the first keys.");
    await picture(page, "keys-first");
    await row(page, /^services/).click();
    await values(page).toEqual(["{}", "{}", "{}", "{}"]);
    expect(await page.getByText("These are the first keys.").count()).toBe(0);
    await client.put("services/api/eu-2", "");
    await client.put("services/api/us-1", "x".repeat(600_000));
    await values(page).toEqual(["{}", "empty", `${"x".repeat(120)}… 600 kB`, "Select the key to load its value."]);
    await picture(page, "keys-large");
    await client.cluster.compact((await client.put("services/api/us-1", "{}")).revision);
  });

  stage.testOnce("a search finds keys that no page has shown, and a phone shows them as text", async () => {
    const page = await stage.open("keys", { ...PHONE, colorScheme: "dark" });
    await page.getByLabel("Search all keys").fill("S/24");
    await shows(page, "10 keys found.");
    await client.put("tasks/24", "");
    await shows(page, "11 keys found.");
    await client.delete("tasks/24");
    await page.getByLabel("Search all keys").fill("");
    await row(page, /^odd/).click();
    await names(page).toEqual(["config/", "jobs/", "odd/", ...ODD.map(([, , name]) => name), "services/"]);
    await values(page).toContain("<script>alert(1)</script>");
    expect(await page.locator("main img, main script").count()).toBe(0);
    await picture(page, "keys-odd");
    await axe(page);
    await row(page, "\\xff\\xfe").click();
    await shows(page, "@x");
    await page.getByRole("link", { name: "Back to the keys" }).click();
    await row(page, "=1+1").waitFor();
  });

  test("an export has every byte, and restores a deleted prefix", async () => {
    const page = await stage.open("keys?prefix=odd/");
    const buffer = await exported(page, /JSON/);
    const pairsOf = (json: Buffer) =>
      JSON.parse(String(json)).kvs.map(({ key, value = "" }: Record<string, string>) =>
        [key, value].map(String).map(atob),
      );
    const expected = ODD.map(([key, value]) => [key, value]);
    expect(pairsOf(buffer)).toEqual(expected);
    const yaml = await exported(page, /YAML/);
    const csv = String(await exported(page, /CSV/));
    expect(csv).toContain('\r\n"odd/=1+1","\'=HYPERLINK(""x"",""y"")",');
    expect(csv).toContain('\r\n"odd/שלום","مرحبا\r\n,",');
    expect(csv).toContain(`\r\n"base64:${btoa("odd/\xff\xfe")}","'@x",`);
    expect(csv).not.toMatch(/[^\P{Cc}\r\n]|\u202e/u);

    await click(page, "Delete prefix");
    await button(page, "Delete 6 keys").waitFor();
    await client.put("odd/late", "");
    await click(page, "Delete 6 keys");
    await shows(page, "Deleted 6 keys. Kept 1 key");
    await client.delete("odd/late");
    await names(page).toEqual(["config/", "jobs/", "services/"]);

    await click(page, "Import");
    await page.locator("[type=file]").setInputFiles({ ...fileOf([]), buffer });
    await click(page, "Write 6 keys");
    await shows(page, "Imported 6 of 6 keys.");
    expect(pairsOf(await command("get", "odd/", "--prefix", "-w", "json"))).toEqual(expected);

    const other = await stage.open("keys?prefix=copy/");
    await click(other, "Import");
    await other.locator("[type=file]").setInputFiles({ ...fileOf([]), buffer: yaml });
    await button(other, "Write 6 keys").waitFor();
    await picture(other, "import-yaml");
    await click(other, "Write 6 keys");
    await shows(other, "Imported 6 of 6 keys.");
    const copied = pairsOf(await command("get", "copy/", "--prefix", "-w", "json"));
    expect(copied).toEqual(ODD.map(([key, value]) => [key.replace("odd/", "copy/"), value]));
    await command("del", "copy/", "--prefix");
  });

  stage.testOnce("an import says what it will do, changes nothing before, and can be canceled", async () => {
    const buffer = await command("get", "config/", "--prefix", "-w", "json");
    await Promise.all([client.delete("config/features"), client.put("config/api/limits", "new")]);
    const page = await stage.open("keys");
    await click(page, "Import");
    const input = page.locator("[type=file]");
    await input.setInputFiles(fileOf([["fine", "1"]]));
    await shows(page, "The prefix is empty, so it matches all keys.");
    await page.getByLabel("Allow an empty prefix").check();
    await click(page, "Check the file");
    await button(page, "Write 1 key").waitFor();
    await input.setInputFiles(fileOf([["fine", "1"], [""]]));
    await shows(page, 'Entry 2 of "kvs" (line 1) has no key.');
    const kvs = [{ key: btoa("port"), value: "8080" }];
    await input.setInputFiles({ ...fileOf([]), buffer: Buffer.from(JSON.stringify({ kvs })) });
    await shows(page, 'For the text 8080, write "ODA4MA=="');
    await input.setInputFiles({
      ...fileOf([]),
      buffer: Buffer.from(`port: 8080\nmotto: ${"long".repeat(99)}\nnone: ""`),
    });
    for (const text of ["port = 8080", "motto = long"]) await shows(page, text);
    await picture(page, "import");
    await input.setInputFiles({ ...fileOf([]), buffer });
    for (const text of ["add 1 key", "overwrite 1 key", "as in the file: 3 keys"]) await shows(page, text);
    expect([await client.get("fine"), await client.get("config/features")]).toEqual([undefined, undefined]);
    await axe(page);
    await client.put("config/api/limits", "newer");
    await click(page, "Write 2 keys");
    await shows(page, "others changed them meanwhile: 1 key");
    expect((await client.get("config/api/limits"))?.value).toBe("newer");

    await input.setInputFiles(fileOf(Array.from({ length: 1_000 }, (_, at) => [`bulk/${at}`, "1"])));
    await button(page, "Write 1,000 keys").waitFor();
    // The first batch waits for the members, so the import is still running at the click.
    const { members } = await stage.cluster();
    for (const member of members) member.signal("SIGSTOP");
    try {
      await click(page, "Write 1,000 keys");
      await page.locator(".progress").getByRole("button", { name: "Cancel" }).click();
      await input.setInputFiles(fileOf([["dropped", "1"]]));
      expect(await input.inputValue()).toBe("");
    } finally {
      for (const member of members) member.signal("SIGCONT");
    }
    await shows(page, "Imported 128 of 1,000 keys.");
    await click(page, "Close");
    await row(page, "bulk/ 128 keys").waitFor();
  });

  stage.testOnce("export and import skip keys with a lease, unless the user asks for them", async () => {
    const lease = String(await command("lease", "grant", "600")).split(" ")[1] ?? "";
    await command("put", "mixed/leader", "ann", `--lease=${lease}`);
    await client.put("mixed/plain", "1");
    const page = await stage.open("keys?prefix=mixed/");
    expect(JSON.parse(String(await exported(page, /JSON/))).count).toBe(1);
    await shows(page, "Skipped 1 key with a lease.");
    await picture(page, "exported");
    expect(JSON.parse(String(await exported(page, /JSON/, true))).count).toBe(2);

    await click(page, "Import");
    await page.locator("[type=file]").setInputFiles(fileOf(["mixed/leader", "mixed/plain"].map((key) => [key, "2"])));
    await shows(page, "Skipped: 1 key with a lease.");
    await picture(page, "import-leased");
    await page.getByLabel("Also import keys with a lease").check();
    await shows(page, "1 key will lose the lease");
    await button(page, "Write 2 keys").waitFor();
    await page.getByLabel("Also import keys with a lease").uncheck();
    await click(page, "Write 1 key");
    await shows(page, "Imported 1 of 1 key.");
    expect((await client.get("mixed/leader"))?.value).toBe("ann");
  });

  stage.testOnce("a new key overwrites nothing", async () => {
    const page = await stage.open("keys?prefix=config/");
    await click(page, "New key");
    await page.keyboard.type("features");
    await page.getByRole("dialog").getByLabel("Value").fill("größer");
    await click(page, "Create");
    await shows(page, "This key exists already");
    await page.getByRole("dialog").getByLabel("Key").fill("config/größe");
    await click(page, "Create");
    await page.getByRole("treeitem", { name: "größe", selected: true }).waitFor();
    expect((await client.get("config/größe"))?.value).toBe("größer");
  });

  stage.testOnce("the Cluster page names the key whose history uses the space", async () => {
    for (let at = 0; at < 5; at++) await client.put("services/search/eu-1", "x".repeat(10_000));
    const rows = (await stage.open("cluster")).getByRole("table", { name: "Largest prefixes" }).getByRole("row");
    await rows.filter({ hasText: /services\/search\/eu-1.*50 kB.*40 kB/ }).waitFor();
  });

  stage.testOnce("with many keys, the history is read only on request", async () => {
    const cluster = await stage.cluster();
    const member = cluster.client(await cluster.leader());
    const putOf = (key: string): RequestOp => ({ request: { kind: "requestPut", value: PutRequest.create({ key }) } });
    for (let first = 0; first < 10_000; first += 125) {
      await member.unary(rpcs.KVTxn, { success: Array.from({ length: 125 }, (_, at) => putOf(`flat${first + at}`)) });
    }
    const page = await stage.open("keys?search=LAT9999", { at: await stage.console() });
    await shows(page, "1 key found.");
    expect(await page.getByRole("heading", { name: "Recent changes" }).count()).toBe(0);
    await click(page, "Show deleted keys and recent changes");
    await page.getByRole("heading", { name: "Recent changes" }).waitFor();
    await member.unary(rpcs.KVDeleteRange, { key: "flat", rangeEnd: "flau" });
    await shows(page, "No key contains this text.");
  });

  stage.testOnce("the tree says when it may be out of date, and continues after the loss of the leader", async () => {
    const cluster = await stage.cluster();
    const page = await stage.open("keys");
    await row(page, /^config/).waitFor();
    const [leader, [follower]] = await Promise.all([cluster.leader(), cluster.followers()]);
    await Promise.all([leader.kill(), follower?.kill()]);
    await shows(page, "The list may be out of date");
    follower?.start();
    await client.put("after", "").catch(() => client.put("after", ""));
    await row(page, "after").waitFor();
    await page.getByText("The list may be out of date").waitFor({ state: "detached" });
  });

  stage.testOnce("a user sees the prefixes that the role allows", async () => {
    const { access } = client;
    await addUsers(client, "root", "ann");
    for (const prefix of ["config/api/", "services/"]) await access.allow("ann", { level: "read", range: { prefix } });
    await access.enable();
    const page = await stage.open("keys", { at: await stage.console(["--user=ann:pw", "--command-timeout=30s"]) });
    await shows(page, "only those that you may read");
    // A tree as small as this one starts expanded, and a folder that the user closes stays closed.
    const config = ["config/", "api/", "limits", "routes"];
    await names(page).toEqual([...config, "services/", "api/", "eu-1", "eu-2", "us-1", "search/", "eu-1"]);
    await listed(page).toEqual(DEMO.filter((key) => /^(config\/api|services)/.test(key)));
    await shows(page, "select a folder in which you may read all keys");
    expect(await page.locator("main .note.critical").count()).toBe(0);
    await picture(page, "keys-small");
    await row(page, /^services/).press("ArrowLeft");
    await names(page).toEqual([...config, "services/"]);
    await row(page, "config/ 2 keys").waitFor();
    expect(JSON.parse(String(await exported(page, /JSON/))).count).toBe(6);
    await row(page, /^services/).click();
    await shows(page, "up to revision");
    await page.evaluate("location.hash = '#/keys?prefix=jobs/'");
    await shows(page, "There are no keys here that you may read.");
    await shows(page, "select a folder in which you may read all keys");
    expect(await page.locator("main .note.critical").count()).toBe(0);

    const anonymous = await stage.open("keys", { at: await stage.console(["--command-timeout=30s"]) });
    await shows(anonymous, "Start the console again with --user NAME.");
    await picture(anonymous, "keys-anonymous");
    expect(await anonymous.locator("main .note.critical, main .loading").count()).toBe(1);
  });
});
