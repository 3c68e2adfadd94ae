/** Commands that could overwrite or miss a change. */

import { chmod, mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { type Cluster, quorate, startCluster } from "../../support/cluster.ts";
import { startForTest } from "../../support/fixtures.ts";
import { commandsFor } from "./command-line.ts";

let cluster: Cluster;
const { type, printed } = commandsFor(() => cluster);

beforeAll(async () => {
  cluster = await startCluster(1);
});
afterAll(() => cluster?.destroy());

describe("edit", () => {
  /** Returns the variables of an editor that runs these commands with the file as $1. */
  async function editor(commands: string): Promise<NodeJS.ProcessEnv> {
    const path = join(cluster.directory, "editor");
    await writeFile(path, `#!/bin/sh\n${commands}\n`);
    await chmod(path, 0o755);
    return { EDITOR: `${path} --wait`, VISUAL: "" };
  }

  test("writes what the editor has saved, and keeps the lease", async () => {
    const lease = (await printed("lease", "grant", "600")).split(" ")[1] ?? "";
    await printed("put", "/edited.json", '{"a":1}', `--lease=${lease}`);
    const { code, stdout, stderr } = await type(["edit", "/edited.json"], await editor('echo \'{"a":2}\' > "$2"'));
    expect({ code, stdout, stderr }).toEqual({ code: 0, stdout: "OK\n", stderr: "" });
    expect(await printed("get", "/edited.json", "--print-value-only")).toBe('{"a":2}\n');
    expect(await printed("lease", "timetolive", lease, "--keys")).toContain("attached keys([/edited.json])");
  });

  test("creates a key, and writes nothing if the text is the same", async () => {
    expect((await type(["edit", "new"], await editor('printf "two\\nlines" > "$2"'))).stdout).toBe("OK\n");
    expect((await type(["edit", "new"], await editor('cat "$2" > /dev/null'))).stdout).toBe("Not changed\n");
    expect(JSON.parse(await printed("get", "new", "-w", "json"))).toMatchObject({
      kvs: [{ version: 1, value: Buffer.from("two\nlines").toString("base64") }],
    });
  });

  test("writes nothing if the editor fails, and leaves no file", async () => {
    const env = {
      ...(await editor('echo changed > "$2"; exit 1')),
      TMPDIR: await mkdtemp(join(cluster.directory, "tmp-")),
    };
    const { code, stderr } = await type(["edit", "untouched"], env);
    expect({ code, stderr }).toEqual({ code: 1, stderr: expect.stringContaining("has failed\nSet EDITOR to") });
    expect(await readdir(env.TMPDIR)).toEqual([]);
    expect(await printed("get", "untouched")).toBe("");
  });

  test("refuses broken JSON without a terminal, and warns if JSON becomes something else", async () => {
    await printed("put", "flag", '{\n"on":true}');
    const env = { ...(await editor('sed -i s/true/flase/ "$2"')), TMPDIR: cluster.directory };
    const { code, stderr } = await type(["edit", "flag"], env);
    expect(`${code} ${stderr}`).toMatch(/^1 Error: flag was not written: .* valid JSON: line 2 has `flase}`/);
    expect(await readFile(/Your text is in (\S+)/.exec(stderr)?.[1] ?? "", "utf8")).toContain("flase");
    expect(await printed("get", "flag")).toContain("true");
    const replaced = await type(["edit", "flag"], await editor('echo auto > "$2"'));
    expect(replaced).toEqual({ code: 0, stdout: "OK\n", stderr: expect.stringMatching(/^Warning: .* valid JSON/) });
    expect(await type(["edit", "flag"], await editor('echo "{" > "$2"'))).toMatchObject({ code: 0, stderr: "" });
  });

  test.each(["", '"a":1}', '{"a":"\\351"}'])("does not replace an object with %j without a terminal", async (text) => {
    await printed("put", "object", '{"a":1}');
    const env = { ...(await editor(`printf '${text}' > "$2"`)), TMPDIR: cluster.directory };
    expect(await type(["edit", "object"], env)).toMatchObject({ code: 1, stderr: expect.stringContaining("JSON") });
    expect(await printed("get", "object", "--print-value-only")).toBe('{"a":1}\n');
  });

  test.each([
    ["", 0, "[false]"],
    ["s", 0, "[flase]"],
    ["q", 1, "[true]"],
  ])("asks at a terminal before it saves broken JSON, and follows the answer %j", async (answer, code, value) => {
    await printed("put", "asked", "[true]");
    const env = { ...(await editor('sed -i "s/flase/false/; s/true/flase/" "$2"')), TMPDIR: cluster.directory };
    const script = `echo "${answer}" | script --quiet --return /dev/null --command "${quorate} edit asked"`;
    expect(await type(["-c", script], env, "sh")).toMatchObject({ code, stdout: expect.stringContaining("[E/s/q]") });
    expect(await printed("get", "asked", "--print-value-only")).toBe(`${value}\n`);
  });

  test("does not overwrite a change of another client, and keeps the text", async () => {
    const change = `${quorate} put contested theirs > /dev/null; echo mine > "$2"`;
    const { code, stderr } = await type(["edit", "contested"], await editor(change));
    expect(code).toBe(1);
    expect(stderr).toContain("contested was not written: another client has changed it in the meantime");
    const [, kept = ""] = /Your text is in (\S+)/.exec(stderr) ?? [];
    expect(await readFile(kept, "utf8")).toBe("mine\n");
    await rm(join(kept, ".."), { recursive: true });
    expect(await printed("get", "contested", "--print-value-only")).toBe("theirs\n");
  });
});

test("make-mirror copies what is there and what comes, without a loss", async () => {
  const other = await startForTest(1);
  const [there = ""] = other.endpoints;
  await printed("put", "m/a", "1");
  const mirror = type(["make-mirror", "--prefix=m/", "--dest-prefix=copy/", there, "--command-timeout=5s"]);
  const copied = async (): Promise<string> =>
    (await type(["get", "copy/", "--prefix"], { ETCDCTL_ENDPOINTS: there })).stdout;
  await expect.poll(copied, { timeout: 60_000 }).toBe("copy/a\n1\n");
  await printed("put", "m/b", "2");
  await printed("del", "m/a");
  await expect.poll(copied, { timeout: 60_000 }).toBe("copy/b\n2\n");
  await other.destroy();
  await printed("put", "m/c", "3");
  expect((await mirror).code).toBe(1);
});
