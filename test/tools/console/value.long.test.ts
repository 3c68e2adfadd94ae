import { pack } from "msgpackr";
import type { Locator, Page } from "playwright-core";
import { beforeAll, expect, onTestFinished, test } from "vitest";
import { type Client, connect } from "../../../src/client/exports.ts";
import { put } from "../../../src/client/operations.ts";
import { bytes } from "../../../src/client/value-codec.ts";
import { startCluster } from "../../support/cluster.ts";
import { axe, describeConsole, picture } from "./harness.ts";
import { LossyRelay } from "./lossy-relay.ts";
import { button, click, eventually, goTo, press, region, shows, texts, textsIn } from "./pages.ts";
import { addUsers } from "./servers.ts";
import { CONFIG_MAP } from "./value-samples.ts";

const editor = (page: Page) => page.getByRole("textbox", { name: "New value" });

async function showKey(page: Page, key: string): Promise<Locator> {
  await goTo(page, `keys?key=${encodeURIComponent(key)}`);
  await region(page, "Key").getByRole("heading", { name: key, exact: true }).waitFor();
  return region(page, "Key");
}

/** Types at the end of a line of the editor, after deleting some characters there. */
async function typeIn(page: Page, line: number, deleted: number, text: string): Promise<void> {
  await editor(page).focus();
  await press(page, "Control+Home", ...Array(line - 1).fill("ArrowDown"), "End", ...Array(deleted).fill("Backspace"));
  await page.keyboard.type(text);
}

describeConsole("one key", (stage) => {
  let client: Client;
  const stored = async (key: string) => (await client.get(key))?.value;
  const under = async (prefix: string) =>
    Object.fromEntries(
      (await client.getAll({ prefix })).pairs.map(({ key, value }) => [key.slice(prefix.length), value]),
    );
  const relayedConsole = async () => {
    const relay = await LossyRelay.start((await stage.cluster()).members.map(({ clientPort }) => clientPort));
    // The test decides when the console gives up its connection.
    return { relay, at: await stage.console(["--command-timeout=100s", "--keepalive-time=100s"], relay.endpoints) };
  };
  /** In one transaction. Each key gets its name as its value. */
  const putAll = (prefix: string, names: readonly string[]) =>
    client
      .transaction()
      .do(...names.map((name) => put(prefix + name, name)))
      .commit();
  beforeAll(async () => {
    client = await stage.client();
  });

  stage.testOnce("formats are recognized, and an edit changes only its own bytes", async () => {
    const page = await stage.open("keys");
    const edits = [
      ["json", '{"id":12345678901234567890,"n":1}', 3, '{"id":12345678901234567890,"n":7}'],
      ["yaml", "\ufeffa: 1\r\nb: 2\r\n", 1, "\ufeffa: 7\r\nb: 2\r\n"],
      ["text", "one\r\ntwo 2\n\0\r", 2, "one\r\ntwo 7\n\0\r"],
      ["hex", Buffer.from([0xff, 0x41]), 1, Buffer.from([0xff, 0x47])],
      ["messagePack", pack([1, 2]), 1, pack([1, 7])],
    ] as const;
    for (const [format, before, line, after] of edits) {
      await client.as(bytes).put(`/f/${format}`, Buffer.from(before));
      const view = await showKey(page, `/f/${format}`);
      expect(await view.getByLabel("Format").inputValue()).toBe(format);
      await click(view, typeof before === "string" ? "Edit" : "Edit as hex");
      await typeIn(page, line, 1, "7");
      await page.keyboard.press("Control+s");
      await shows(view, "Saved in revision");
      expect(Buffer.from((await client.as(bytes).get(`/f/${format}`))?.value ?? [])).toEqual(Buffer.from(after));
    }
    const view = region(page, "Key");
    await texts(view, ".cm-line").toEqual(["[", "  1,", "  7", "]"]);
    await view.getByLabel("Format").selectOption("Text");
    await shows(view, "\\x92\\x01\\x07");

    await client.as(bytes).put("/f/map", CONFIG_MAP);
    await shows(await showKey(page, "/f/map"), 'namespace: "default"');
    await axe(page);
    await client.put("/f/map", "k8s:enc:aescbc:v1:key1:secret");
    await shows(view, "it is encrypted (provider aescbc, key key1)");

    await click(await showKey(page, "/f/json"), "Edit");
    await typeIn(page, 3, 0, ",");
    // Tab leaves the editor.
    await press(page, "Tab", "Tab", "Tab", "Enter");
    await shows(view, "This is not valid JSON");
    expect((await client.get("/f/json"))?.version).toBe(2);
  });

  stage.testOnce("values stay text", async () => {
    const markup = '<img src=x onerror="window.ran=1"><script>window.ran=1</script>';
    await client.put("/t/a", `${markup}\n=cmd|' /C calc'!A0\n\x1b[31m\x07\u202eabc\nשלום עולם`);
    const page = await stage.open("keys?key=/t/a");
    const view = region(page, "Key");
    const lines = [markup, "=cmd|' /C calc'!A0", "\\x1b[31m\\x07\\u{202e}abc", "שלום עולם"];
    await texts(view, ".cm-line").toEqual(lines);
    await view.getByRole("textbox").press("Enter");
    expect(await textsIn(view, ".cm-line")).toEqual(lines);
    await click(view, "History");
    await texts(view, ".added bdi").toEqual(lines);
    expect([await page.evaluate("window.ran"), await view.locator("img, script").count()]).toEqual([undefined, 0]);

    const long = "<b>x".repeat(250_000);
    await client.put("/t/long", long);
    await click(await showKey(page, "/t/long"), "Edit");
    await editor(page).press("Control+End");
    await page.keyboard.type("!");
    await click(view, "Save");
    await shows(view, "Saved in revision");
    expect((await stored("/t/long")) === `${long}!`).toBe(true);
    await click(view, "History");
    await texts(view, ".added bdi").toEqual([`…${"<b>x".repeat(20)}!`]);
    await axe(page);
  });

  stage.testOnce("a draft survives navigation, is merged with other changes, and keeps the lease", async () => {
    const key = "/shop/config";
    const config = (replicas: number, timeout: number, mode: string) =>
      `replicas: ${replicas}\ntimeout: ${timeout}\nmode: ${mode}\nregions:\n  - eu-west\n  - us-east\n`;
    const lease = await client.lease({ ttlSeconds: 600 });
    await client.put(key, config(2, 30, "fast"), { lease: lease.id });
    const page = await stage.open(`keys?key=${key}`);
    page.on("dialog", (question) => void question.accept());
    const [view, dialog] = [region(page, "Key"), page.getByRole("dialog")];
    await shows(view, /\d:\d\d of 10:00 left/);
    await client.put(key, config(3, 30, "fast"), { keepLease: true });
    await shows(view, "replicas: 3");
    await click(view, "Edit");
    await typeIn(page, 1, 1, "5");
    await typeIn(page, 2, 2, "45");
    await goTo(page, "keys");
    await shows(page.locator("main"), "are not saved yet");
    await showKey(page, key);
    await page.reload();
    await shows(view, "timeout: 45");
    await picture(page, "value");

    await client.put(key, config(3, 60, "safe"), { keepLease: true });
    await editor(page).press("Control+s");
    await shows(view, "Another client has changed this key");
    if (!(await dialog.isVisible())) await click(view, "Merge…");
    expect(await textsIn(dialog, "fieldset bdi")).toEqual(["timeout: 45", "timeout: 60"]);
    expect(await button(dialog, "Continue with this text").isDisabled()).toBe(true);
    await dialog.getByLabel(/^Yours/).check();
    await axe(page);
    await picture(page, "merge");
    await click(dialog, "Continue with this text");
    expect(await stored(key)).toBe(config(3, 60, "safe"));
    await click(view, "Save");
    await shows(view, "Saved in revision");
    expect(await client.get(key)).toMatchObject({ value: config(5, 45, "safe"), lease: lease.id });

    await click(view, "Edit");
    await typeIn(page, 1, 1, "6");
    await lease.revoke();
    await click(view, "Continue as a new key");
    await axe(page);
    await click(view, "Create");
    await eventually(() => stored(key)).toBe(config(6, 45, "safe"));
  });

  test("a save whose leader is killed is written once", async () => {
    const cluster = await stage.cluster();
    const { relay, at } = await relayedConsole();
    await client.put("/k", "start");
    const page = await stage.open("keys?key=/k", { at });
    page.on("dialog", (question) => void question.accept());
    const view = region(page, "Key");
    const saveAndLose = async (loses: "request" | "answer", text: string): Promise<void> => {
      await click(view, "Edit");
      await editor(page).press("Control+a");
      await page.keyboard.insertText(text);
      await Promise.all([relay.lose(loses, text), click(view, "Save")]);
      if (loses === "answer") await eventually(() => stored("/k")).toBe(text);
    };
    for (const [loses, version] of [
      ["answer", 2],
      ["request", 3],
    ] as const) {
      const leader = await cluster.leader();
      await saveAndLose(loses, `lost ${loses}`);
      await leader.kill();
      relay.cut();
      const created = (await client.get("/k"))?.createRevision as number;
      await shows(view, `Saved in revision ${created + version - 1}. The answer of the cluster was lost`);
      expect(await client.get("/k")).toMatchObject({ value: `lost ${loses}`, version });
      leader.start();
      await leader.ready();
    }

    // The page is reloaded during the save, and another client writes after it.
    await saveAndLose("answer", "before a reload");
    const { revision } = await client.put("/k", "of another client");
    await page.reload();
    await shows(view, "It is not known whether your text was saved");
    relay.cut();
    await shows(view, new RegExp(`Saved in revision ${revision - 1}.*The key has changed again since`));
    expect(await client.get("/k")).toMatchObject({ value: "of another client", version: 5 });
  });

  test("a deleted key is found by a part of its name, and restored with one action", async () => {
    const lease = await client.lease({ ttlSeconds: 600 });
    await client.put("/shop/locks/import", "worker 3", { lease: lease.id });
    await lease.revoke();
    for (const key of ["/shop/payments/Stripe-Token", "/shop/banner", "/shop/back"]) {
      await client.put(key, `value of ${key}`);
      await client.delete(key);
    }
    await client.put("/shop/back", "again");
    const page = await stage.open("keys");
    const deleted = region(page, "Deleted keys");
    await texts(deleted, "li a").toEqual(["/shop/banner", "/shop/payments/Stripe-Token", "/shop/locks/import"]);
    await button(deleted, "Restore without lease /shop/locks/import").waitFor();
    await axe(page);
    await picture(page, "deleted");
    await deleted.getByRole("searchbox").fill("stripe");
    await texts(deleted, "li a").toEqual(["/shop/payments/Stripe-Token"]);
    await click(deleted, /^Restore /);
    await button(deleted, /^Restored /).waitFor();
    expect(await stored("/shop/payments/Stripe-Token")).toBe("value of /shop/payments/Stripe-Token");

    const view = await showKey(page, "/shop/banner");
    await shows(view, "value of /shop/banner");
    await click(view, "Restore");
    await click(view, "Delete…");
    await client.put("/shop/banner", "unseen");
    await click(page.getByRole("dialog"), "Delete");
    await shows(view, "Nothing was written");
    expect(await client.get("/shop/banner")).toMatchObject({ value: "unseen", version: 2 });
    await click(page.getByRole("dialog"), "Close");
    await click(await showKey(page, "/shop/new"), "Create it");
    await editor(page).press("Control+Enter");
    await eventually(() => stored("/shop/new")).toBe("");
  });

  test("changes of a prefix are undone after a preview, except for keys that have changed since", async () => {
    const names = Array.from({ length: 300 }, (_, number) => `key-${String(number).padStart(3, "0")}`);
    for (const from of [0, 100, 200]) await putAll("/u/", names.slice(from, from + 100));
    const large = "x".repeat(900_000);
    for (const name of ["large-1", "large-2"]) await client.put(`/u/${name}`, large);
    const lease = await client.lease({ ttlSeconds: 600 });
    await client.put("/u/lock", "held", { lease: lease.id });
    const { revision } = await client.delete({ prefix: "/u/" });
    await lease.revoke();
    await client.put("/u/later", "1");
    const page = await stage.open("keys?prefix=/u/");
    const [changes, dialog] = [region(page, "Recent changes"), page.getByRole("dialog")];
    await click(page, "restore all of them…");
    await shows(dialog, "302 to restore, 1 lease ended");
    await axe(page);
    await picture(page, "undo");
    await client.put("/u/key-007", "of another client");
    await click(dialog, "Undo for 302 keys");
    await shows(changes, "The undo has written 301 keys");
    expect(await textsIn(changes, "details a")).toEqual(["/u/key-007"]);
    const all = { ...Object.fromEntries(names.map((name) => [name, name])), "large-1": large, "large-2": large };
    expect(await under("/u/")).toEqual({ ...all, later: "1", "key-007": "of another client" });

    await click(changes, `Undo revision ${revision}`);
    await dialog.getByLabel("This and all later changes").check();
    await shows(dialog, "1 to roll back, 1 to delete, 1 lease ended");
    await dialog.getByLabel("Also restore 1 key whose lease has ended").check();
    await click(dialog, "Undo for 3 keys");
    await shows(changes, "The undo has written 3 keys in 1 transaction.");
    expect(await under("/u/")).toEqual({ ...all, lock: "held" });
  });

  stage.testOnce("no undo gives a leader's key the value of its former owner", async () => {
    const [dead, live] = [await client.lease({ ttlSeconds: 600 }), await client.lease({ ttlSeconds: 600 })];
    await client.put("/o/leader", "dead", { lease: dead.id });
    const { revision } = await client.put("/o/leader", "live", { lease: live.id });
    await dead.revoke();
    const page = await stage.open("keys?prefix=/o/");
    const dialog = page.getByRole("dialog");
    await click(region(page, "Recent changes"), `Undo revision ${revision}`);
    await shows(dialog, "1 with a living lease");
    await press(page, "Escape");
    const view = await showKey(page, "/o/leader");
    await view.getByText("History", { exact: true }).click();
    await click(view, "Undo this change…");
    await shows(dialog, "another lease holds the key now");
    await click(dialog, "Restore");
    await shows(dialog, "Nothing was written");
    expect(await client.get("/o/leader")).toMatchObject({ value: "live", lease: live.id });
  });

  stage.testOnce("an undo shows its progress, and can be canceled", async () => {
    const { relay, at } = await relayedConsole();
    const numbers = Array.from({ length: 128 }, (_, at) => String(at));
    for (const group of "abc") await putAll(`/c/${group}`, numbers);
    const { revision } = await client.put("/c/first", "x");
    await client.delete({ prefix: "/c/" });
    const page = await stage.open("health", { at });
    await goTo(page, "keys?prefix=/c/");
    const dialog = page.getByRole("dialog");
    await click(page, `Undo revision ${revision + 1}`);
    await button(dialog, "Undo for 385 keys").waitFor();
    // The undo stops while it reads the keys of its second transaction.
    await Promise.all([relay.lose("request", "/c/b50"), click(dialog, "Undo for 385 keys")]);
    await shows(dialog, "128 of 385 keys");
    // The back button cancels the work, and stays to show how far it has come.
    await page.goBack();
    await shows(dialog, "Canceled.");
    await eventually(() => page.url()).toContain("prefix=/c/");
    await click(dialog, "Close");
    relay.cut();
    await shows(region(page, "Recent changes"), "The undo has stopped after at least 128 keys");
    expect(await client.count({ prefix: "/c/" })).toBe(128);
  });

  test("the history crosses deletions, compares any two revisions, undoes a change, and ends at a compaction", async () => {
    const key = "/shop/limits";
    const limits = (cart: number, rate: number, zone: string) => JSON.stringify({ cart, rate, zone, strict: true });
    const { revision: first } = await client.put(key, limits(10, 100, "eu"));
    await client.put(key, limits(20, 100, "eu"));
    await client.delete(key);
    for (const value of [limits(30, 100, "eu"), limits(30, 5, "eu"), limits(30, 5, "us")]) await client.put(key, value);
    const page = await stage.open(`keys?key=${key}`);
    const [view, dialog] = [region(page, "Key"), page.getByRole("dialog")];
    const pick = (offset: number) => click(view, new RegExp(`^Revision ${first + offset} `));
    const changed = () => textsIn(view, ".removed bdi, .added bdi");
    await click(view, "History");
    await shows(view, "This is the whole history.");
    expect((await textsIn(view, "li .badge")).join()).toBe("changed,changed,created,deleted,changed,created");
    await pick(3);
    await view.getByLabel("compared with").selectOption(`revision ${first}`);
    await eventually(changed).toEqual(['  "cart": 10,', '  "cart": 30,']);
    await pick(4);
    await eventually(changed).toEqual(['  "rate": 100,', '  "rate": 5,']);
    await axe(page);
    await picture(page, "history");

    await click(view, "Undo this change…");
    await click(view, "Merge…");
    await click(dialog, "Continue with this text");
    await click(view, "Save");
    await shows(view, "Saved in revision");
    expect(await stored(key)).toBe(limits(30, 100, "us"));
    await click(view, "History");
    await click(view, "Undo this change…");
    await click(dialog, "Restore");
    await shows(view, "Restored in revision");
    expect(await stored(key)).toBe(limits(30, 5, "us"));

    const { revision } = await client.put("/other", "");
    await client.put(key, "after the compaction");
    await client.cluster.compact(revision);
    await shows(view, "after the compaction");
    await click(view, "History");
    await shows(view, `The history ends at revision ${revision}.`);
    await pick(7);
    await click(view, "Restore this version…");
    await click(dialog, "Restore");
    await eventually(() => stored(key)).toBe(limits(30, 5, "us"));
    await goTo(page, "keys");
    await shows(region(page, "Deleted keys"), `The history ends at revision ${revision}.`);
  });

  test("a long history is searched on request, and an undo fits into small transactions", async () => {
    const small = await startCluster(1, ["--max-txn-ops=10"], stage.binary);
    onTestFinished(() => small.destroy());
    const own = connect({ endpoints: small.endpoints, timeoutMs: 60_000 });
    onTestFinished(() => own.close());
    await Promise.all(Array.from({ length: 32 }, (_, at) => own.put(`/old/${at}`, "x")));
    const { revision } = await own.delete({ prefix: "/old/" });
    await Promise.all(Array.from({ length: 10_100 }, () => own.put("/busy", "x")));
    const page = await stage.open("keys?prefix=/old/", { at: await stage.console([], small.endpoints) });
    const [deleted, changes] = [region(page, "Deleted keys"), region(page, "Recent changes")];
    await shows(deleted, "No deleted key was found.");
    await deleted.getByRole("searchbox").fill("31");
    await button(deleted, "Restore /old/31").waitFor();
    await click(changes, "Look further back");
    await click(changes, `Undo revision ${revision}`);
    await click(page, "Undo for 32 keys");
    await shows(changes, "The undo has written 32 keys in 4 transactions.");
    expect(await own.count({ prefix: "/old/" })).toBe(32);

    const view = await showKey(page, "/busy");
    await click(view, "History");
    await click(view, "Look further back");
    await eventually(() => view.getByRole("listitem").count()).toBe(60);
  });

  stage.testOnce("a user with one prefix finds its deleted keys, and keeps a draft that is refused", async () => {
    await client.put("/team/kept", "1");
    await client.put("/team/gone", "2");
    await client.delete("/team/gone");
    await addUsers(client, "root", "reader");
    await client.access.allow("reader", { level: "read", range: { prefix: "/team/" } });
    await client.access.enable();
    const page = await stage.open("keys", { at: await stage.console(["--user=reader:pw"]) });
    await texts(region(page, "Deleted keys"), "li a").toEqual(["/team/gone"]);
    const view = await showKey(page, "/team/kept");
    await click(view, "Edit");
    await typeIn(page, 1, 0, "0");
    await click(view, "Save");
    await shows(view, "permission denied");
    expect(await editor(page).textContent()).toBe("10");
  });
});
