/** The import dialog has the checks of `quorate apply`, and shows what it would overwrite. */
import { readFile } from "node:fs/promises";
import type { Page } from "playwright-core";
import { expect, onTestFinished, test } from "vitest";
import { connect } from "../../../src/client/exports.ts";
import { startCluster } from "../../support/cluster.ts";
import { axe, describeConsole, picture } from "./harness.ts";
import { LossyRelay } from "./lossy-relay.ts";
import { button, click, PATIENT, press, shows, texts } from "./pages.ts";
import { addUsers } from "./servers.ts";

const NAMES = ["color", "db/host", "db/port", "limit", "mode", "owner", "region"];

const choose = (page: Page, content: string | Buffer) =>
  page.locator("[type=file]").setInputFiles({ name: "keys", mimeType: "text/plain", buffer: Buffer.from(content) });

async function exported(page: Page, format: RegExp): Promise<string> {
  await click(page, "Export");
  await page.getByRole("radio", { name: format }).check();
  const [download] = await Promise.all([page.waitForEvent("download"), page.keyboard.press("Enter")]);
  await page.getByRole("dialog").waitFor({ state: "detached" });
  return await readFile(await download.path(), "utf8");
}

describeConsole("the import of keys", (stage) => {
  stage.testOnce("an export of /live/ is written only below the prefix in the field", async () => {
    const client = await stage.client();
    const valuesOf = (prefix: string) =>
      Promise.all(NAMES.map(async (name) => (await client.get(prefix + name))?.value));
    const putAll = (prefix: string, value: string) =>
      Promise.all(NAMES.map((name) => client.put(prefix + name, value)));
    await putAll("/live/", "1.10");
    const live = await stage.open("keys?prefix=/live/");
    const [json, yaml] = [await exported(live, /JSON/), await exported(live, /YAML/)];
    expect(yaml).toBe(NAMES.map((name) => `${name}: "1.10"\n`).join(""));
    await Promise.all([putAll("/live/", "newer"), putAll("/staging/", "draft")]);

    const page = await stage.open("keys?prefix=/staging/");
    await click(page, "Import");
    const field = page.getByRole("dialog").getByLabel("Prefix", { exact: true });
    expect(await field.inputValue()).toBe("/staging/");
    await choose(page, json);
    await shows(page, 'The file is an export of the prefix "/live/", not of "/staging/".');
    await choose(page, JSON.stringify({ ...JSON.parse(json), prefix: undefined }));
    await shows(page, 'The key "/live/color" in line 1 does not begin with "/staging/".');
    expect(await button(page, /^Write/).count()).toBe(0);

    await field.fill("/live/");
    await click(page, "Check the file");
    await texts(page, ".import-list li:visible").toEqual(NAMES.map((name) => `/live/${name} from newer to 1.10`));
    await choose(page, yaml);
    await button(page, "Write 7 keys").waitFor();
    await field.fill("/staging/");
    await button(page, "Write 7 keys").waitFor({ state: "detached" });
    await field.press("Enter");
    await texts(page, ".import-list li:visible").toEqual(NAMES.map((name) => `/staging/${name} from draft to 1.10`));
    await click(page, "Write 7 keys");
    await shows(page, "Imported 7 of 7 keys.");
    expect(await valuesOf("/staging/")).toEqual(NAMES.map(() => "1.10"));
    expect(await valuesOf("/live/")).toEqual(NAMES.map(() => "newer"));
  });

  stage.testOnce("the preview can list every key, and shows where a long value differs", async () => {
    const client = await stage.client();
    await client.put("/big/motto", `${"é".repeat(500)}-old`);
    await client.put("/big/none", "");
    const page = await stage.open("keys?prefix=/big/");
    await click(page, "Import");
    const added = Array.from({ length: 150 }, (_, at) => `jobs/${at}: waiting\n`).join("");
    await choose(page, `motto: ${"é".repeat(500)}-new\nnone: some\n${added}`);
    await texts(page, "[aria-label^=overwrite] li").toEqual([
      `/big/motto from …${"é".repeat(19)}-old to …${"é".repeat(19)}-new`,
      "/big/none from an empty value to some",
    ]);
    await picture(page, "import-many");
    await axe(page);
    await click(page, "Show more keys");
    await shows(page, "/big/jobs/149 = waiting");
  });

  stage.testOnce("the preview hides no difference of a long value", async () => {
    const client = await stage.client();
    const config = (level: string, host: string) => `level=${level};${"x".repeat(900)};host=${host}`;
    await client.put("/long/config", config("info", "db1"));
    await client.put("/long/text", `${"a".repeat(400)} old end`);
    const page = await stage.open("keys?prefix=/long/");
    await click(page, "Import");
    await choose(page, `config: ${config("debug", "db2")}\ntext: ${"b".repeat(400)} new end\n`);
    await shows(page, /from level=info;x+… to level=debug;x+…/);
    await shows(page, /and from …x+;host=db1 to …x+;host=db2/);
    await shows(page, "more differs");
    await picture(page, "import-differences");
    await click(page, "Compare the whole values");
    await shows(page.getByRole("region", { name: "Differences" }), "new end");
    await axe(page);
  });

  stage.testOnce("after two Escapes, the partial result is visible and the dialog opens again", async () => {
    const relay = await LossyRelay.start(
      (await stage.cluster()).endpoints.map((each) => Number(each.split(":").at(-1))),
    );
    const page = await stage.open("keys?prefix=/esc/", {
      at: await stage.console(["--command-timeout=30s"], relay.endpoints),
    });
    await click(page, "Import");
    await choose(page, Array.from({ length: 300 }, (_, at) => `key${at}: value${at}.\n`).join(""));
    await button(page, "Write 300 keys").waitFor();
    await Promise.all([relay.lose("answer", "value130."), click(page, "Write 300 keys")]);
    await press(page, "Escape", "Escape", "Escape");
    await page.getByRole("dialog").waitFor();
    relay.cut();
    await shows(page.getByRole("dialog"), "Imported 256 of 300 keys.");
    await picture(page, "import-canceled");
    await press(page, "Escape");
    await page.locator("dialog").waitFor({ state: "detached" });
    await shows(page, "Imported 256 of 300 keys.");
    await click(page, "Import");
    await page.getByRole("dialog").waitFor();
  });

  stage.testOnce("a user needs the permission to write only the keys that differ", async () => {
    const cluster = await startCluster(1, ["--bcrypt-cost=4"]);
    onTestFinished(() => cluster.destroy());
    const own = connect({ endpoints: cluster.endpoints, timeoutMs: PATIENT.timeout });
    onTestFinished(() => own.close());
    for (const key of ["/app/fixed", "/app/own/color"]) await own.put(key, "blue");
    await addUsers(own, "root", "ann");
    await own.access.allow("ann", { level: "read", range: { prefix: "/app/" } });
    await own.access.allow("ann", { level: "readwrite", range: { prefix: "/app/own/" } });
    await own.access.enable();
    const page = await stage.open("keys?prefix=/app/", {
      at: await stage.console(["--user=ann:pw"], cluster.endpoints),
    });
    const yaml = await exported(page, /YAML/);
    await click(page, "Import");
    await choose(page, yaml.replaceAll("blue", "red"));
    await shows(page, 'the key "/app/fixed" is refused');
    await choose(page, yaml.replace("color: blue", "color: red"));
    await click(page, "Write 1 key");
    await shows(page, "Imported 1 of 1 key.");
  });

  test("it refuses the files that apply refuses", async () => {
    const page = await stage.open("keys?prefix=/live/");
    await click(page, "Import");
    for (const [content, message] of [
      ["title: Issue #42\n", "Line 1 has a # that may belong to the value."],
      ["a: 1\nhosts: db1\n  - db2\n", "Line 2 has a value that continues in the next line."],
      [JSON.stringify({ kvs: [{ key: btoa("/live/color") }] }), "The file has no values."],
    ] as const) {
      await choose(page, content);
      await shows(page, message);
      expect(await button(page, /^Write/).count()).toBe(0);
    }
  });

  stage.testOnce("an export of the readable part of a prefix does not look complete", async () => {
    const client = await stage.client();
    await addUsers(client, "root", "ann");
    await client.access.allow("ann", { level: "read", range: { prefix: "/live/db/" } });
    await client.access.enable();
    const at = await stage.console(["--user=ann:pw", "--command-timeout=30s"]);
    const page = await stage.open("keys?prefix=/live/", { at });
    expect(JSON.parse(await exported(page, /JSON/))).toMatchObject({ more: true });
    await click(page, "Export");
    await click(page.getByRole("dialog"), "Export");
    await shows(page, "You may read only a part of this prefix.");
  });
});
