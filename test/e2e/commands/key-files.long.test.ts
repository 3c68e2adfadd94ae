/** `quorate dump` and `quorate apply`, on a real member of each program. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFile, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import type { Connection } from "../../../src/client/connection.ts";
import { wireRange } from "../../../src/client/key-range.ts";
import { readImportFile } from "../../../src/tools/cli/key-files/import-file.ts";
import { ImportMemory } from "../../../src/tools/cli/key-files/import-memory.ts";
import { SeenPrefix } from "../../../src/tools/cli/key-files/seen-prefix.ts";
import { block, runRecorded, testThatBlocksRan } from "../../manual/blocks.ts";
import { quorate } from "../../support/cluster.ts";
import { CommandSession, patient, run } from "../../support/etcdctl.ts";
import { directoryForTest } from "../../support/fixtures.ts";
import { LossyRelay } from "../../tools/console/lossy-relay.ts";
import { describePrograms, oneMember } from "../../tools/console/servers.ts";

/** Keys and values have one character for each byte. */
type Pairs = Readonly<Record<string, string>>;

const EVERY_BYTE = String.fromCharCode(...new Array(256).keys());

const textOf = (pairs: Pairs, fields = {}): string =>
  JSON.stringify({
    kvs: Object.entries(pairs).map(([key, value]) => ({ key: btoa(key), value: btoa(value) })),
    ...fields,
  });

const numbered = (prefix: string, count: number, value: string): Pairs =>
  Object.fromEntries(Array.from({ length: count }, (_, at) => [`${prefix}${1_000 + at}`, value]));

async function fileOf(content: Pairs | string): Promise<string> {
  const path = join(directoryForTest(), "keys.json");
  await writeFile(path, typeof content === "string" ? content : textOf(content));
  return path;
}

describePrograms("keys in files", (binary) => {
  const site = oneMember(binary, ["--max-txn-ops=200"]);
  const testOnce = (name: string, body: () => Promise<void>) => binary === quorate && test(name, body);
  const type = (...words: string[]) => run(quorate, [...words, `--endpoints=${site.member.endpoint}`, ...patient]);
  const atTerminal = (...words: string[]) => {
    const line = ["NO_COLOR=1", quorate, ...words, `--endpoints=${site.member.endpoint}`, ...patient].join(" ");
    return run("script", ["--quiet", "--return", "/dev/null", "--command", line]);
  };
  const revision = async () => (await site.connection.call(rpcs.KVRange, { key: "a" })).header?.revision ?? 0;
  const newLease = async () => (await site.connection.call(rpcs.LeaseLeaseGrant, { TTL: 600 })).ID;
  const remove = (key: string) => site.connection.call(rpcs.KVDeleteRange, { key });

  async function put(pairs: Pairs, lease = 0n): Promise<void> {
    for (const [key, value] of Object.entries(pairs)) {
      await site.connection.call(rpcs.KVPut, { key, value: Buffer.from(value, "latin1"), lease });
    }
  }

  async function stored(prefix: string): Promise<Pairs> {
    const { kvs = [] } = JSON.parse((await type("get", "--prefix", prefix, "-w", "json")).stdout);
    return Object.fromEntries(kvs.map(({ key = "", value = "" }) => [atob(key), atob(value)]));
  }

  /** Resolves when the command asks its question. */
  async function asking(words: readonly string[], endpoints = [site.member.endpoint]) {
    const session = new CommandSession(quorate, endpoints, ["apply", ...words]);
    onTestFinished(() => session.stop());
    await session.until("[y/N]", 60_000);
    return async (answer: string, lastWords: string): Promise<string> => {
      session.type(`${answer}\n`);
      const output = await session.until(lastWords, 60_000);
      return `${output.split("[y/N] ")[1]}exit ${await session.ended}`;
    };
  }

  test("a dump brings back every byte in one transaction, and the difference cannot control a terminal", async () => {
    const pairs = { "odd/\x1b[2J": EVERY_BYTE, "odd/a\n+ b": "\xc2\x9b2J", "odd/e": "", "odd/\xff": "\xe2\x80\xaex" };
    await put(pairs);
    const dumped = await type("dump", "odd/");
    expect(dumped).toMatchObject({ code: 0, stderr: `Dumped 4 keys of revision ${await revision()}.\n` });
    await type("del", "--prefix", "odd/");
    const before = await revision();
    const words = ["apply", "odd/", await fileOf(dumped.stdout), "--yes"];
    const { stdout: shown } = await type(...words, "--dry-run");
    const { stdout, stderr } = await type(...words);
    expect(stdout).toContain(`Changed 4 keys in one transaction. The revision is ${before + 1}.`);
    expect(shown).toContain('"odd/a\\n+ b" (new)\n+ "\\u009b2J"\n');
    expect(shown + stdout + stderr).not.toMatch(/[^\P{Cc}\n]|\u202e/u);
    expect(await stored("odd/")).toEqual(pairs);
    expect((await type(...words)).stdout).toBe("0 keys to add, 0 to change, 0 to delete, 4 already the same.\n");
    expect(await revision()).toBe(before + 1);
  });

  testOnce("apply reads many keys with a small heap, and refuses a file that does not fit", async () => {
    const pairs = numbered("many/", 30_000, "v".repeat(200));
    const yaml = Object.entries(pairs).map(([key, value]) => `${key.slice("many/".length)}: ${value}\n`);
    const before = await revision();
    for (const path of [await fileOf(pairs), await fileOf(yaml.join(""))]) {
      const apply = (heapMib: number, ...flags: string[]) =>
        run(quorate, ["apply", "many/", path, ...flags, `--endpoints=${site.member.endpoint}`, ...patient], {
          env: { NODE_OPTIONS: `--max-old-space-size=${heapMib}` },
        });
      const fitting = await apply(48, "--dry-run", "--exit-code");
      expect([fitting.code, fitting.stderr]).toEqual([1, ""]);
      expect(fitting.stdout.slice(-200)).toContain("30,000 keys to add");
      const refused = await apply(24, "--yes");
      expect(refused).toMatchObject({ code: 3, stdout: "" });
      expect(refused.stderr).toMatch(/does not fit into Node's heap of 24 MiB\nNothing was written.*old-space-size=/);
    }
    expect(await revision()).toBe(before);
  });

  testOnce("a signal ends a dry run whose output is not read", async () => {
    const path = await fileOf(numbered("unread/", 10, "v".repeat(500_000)));
    const words = ["apply", "unread/", path, "--dry-run", `--endpoints=${site.member.endpoint}`, ...patient];
    const command = spawn(quorate, words, { stdio: ["ignore", "pipe", "ignore"] });
    onTestFinished(() => void command.stdout.destroy());
    await once(command.stdout, "readable");
    command.kill("SIGTERM");
    expect(await once(command, "exit")).toEqual([null, "SIGTERM"]);
  });

  testOnce("apply shows the difference first, and deletes only if it is asked to", async () => {
    await put({ "app/a": "1", "app/b": "2", "app/c": "3", app0: "beside" });
    const path = await fileOf({ "app/a": "1", "app/b": "two", "app/d": "4" });
    const before = await revision();
    expect(await type("apply", "app/", path, "--delete", "--dry-run", "--yes")).toEqual({
      code: 0,
      stderr: "",
      stdout: `\
app/b
- 2
+ two
app/d (new)
+ 4
app/c (deleted)
- 3
1 key to add, 1 to change, 1 to delete, 1 already the same.
This was a dry run at revision ${before}. Nothing was written.
`,
    });
    expect(await (await asking(["app/", path]))("n", "written\n")).toBe("Error: nothing was written\nexit 1");
    const script = `"$0" apply app/ ${path} --endpoints=${site.member.endpoint} ${patient.join(" ")} < /dev/null`;
    expect(await run("sh", ["-c", script, quorate])).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("--yes"),
    });
    expect(await revision()).toBe(before);
    expect((await type("apply", "app/", path, "--yes")).stdout).toContain("Kept 1 key that the file lacks.");
    expect(await stored("app/")).toHaveProperty("app/c");
    await type("apply", "app/", path, "--yes", "--delete");
    expect(await stored("app")).toEqual({ "app/a": "1", "app/b": "two", "app/d": "4", app0: "beside" });
  });

  testOnce("a file that is empty, cut or of other keys changes nothing", async () => {
    await put({ "cut/a": "1", "cut/b": "2" });
    const before = await revision();
    const printed = async (...words: string[]) => (await type(...words)).stdout;
    for (const [text, message] of [
      ["", "The file is empty."],
      [await printed("dump", "none/", "-w", "json"), 'an export of the prefix "none/", not of "cut/"'],
      [(await printed("dump", "cut/", "-w", "json")).split("\n").slice(0, 2).join("\n"), "it ends in line 2"],
      [await printed("get", "--prefix", "cut/", "--limit=1", "-w", "json"), "only 1 of the 2 keys"],
      [await printed("get", "--prefix", "cut/", "--keys-only", "-w", "json"), "has no values"],
      [textOf({ "cut/a": "new", cut: "" }), 'The key "cut" in line 1 does not begin with "cut/".'],
    ] as const) {
      const result = await type("apply", "cut/", await fileOf(text), "--delete", "--yes");
      expect(result).toMatchObject({ code: 3, stdout: "", stderr: expect.stringContaining(message) });
    }
    expect(await revision()).toBe(before);
  });

  test("keys with a lease stay out of a dump, and are neither written nor deleted", async () => {
    await put({ "mixed/plain": "1" });
    await put({ "mixed/leader": "ann", "mixed/lock": "", "mixed/ended": "x" }, await newLease());
    const dumped = await type("dump", "mixed/", "-w", "json");
    expect([JSON.parse(dumped.stdout).count, dumped.stderr]).toEqual([1, expect.stringContaining("Skipped 3 keys")]);
    const all = (await type("dump", "mixed/", "-w", "json", "--with-leased")).stdout;
    await remove("mixed/ended");
    const path = await fileOf({ "mixed/plain": "2", "mixed/leader": "bob" });
    expect((await type("apply", "mixed/", await fileOf(all), "--yes")).stdout).toContain("Skipped 1 key with a lease");
    expect((await type("apply", "mixed/", path, "--delete", "--yes")).stdout).toContain("Skipped 2 keys with a lease");
    expect(await stored("mixed/")).toEqual({ "mixed/plain": "2", "mixed/leader": "ann", "mixed/lock": "" });
    const forced = await type("apply", "mixed/", path, "--delete", "--yes", "--with-leased");
    expect(forced.stderr).toBe("Warning: 1 key will lose the lease, and never expire.\n");
    expect(await stored("mixed/")).toEqual({ "mixed/plain": "2", "mixed/leader": "bob" });
  });

  const CHANGES: readonly (readonly [string, string, (prefix: string) => Promise<unknown>])[] = [
    ["changed", "same", (prefix) => put({ [`${prefix}same`]: "theirs" })],
    ["added", "late", (prefix) => put({ [`${prefix}late`]: "theirs" })],
    ["deleted", "same", (prefix) => remove(`${prefix}same`)],
    ["leased", "new", async (prefix) => put({ [`${prefix}new`]: "theirs" }, await newLease())],
  ];

  testOnce("apply refuses if a key was changed, added or deleted during its question", async () => {
    for (const [prefix, key, change] of CHANGES) {
      await put({ [`${prefix}/same`]: "1" });
      const answer = await asking([`${prefix}/`, await fileOf({ [`${prefix}/same`]: "1", [`${prefix}/new`]: "2" })]);
      await change(`${prefix}/`);
      const before = await revision();
      expect(await answer("y", "now.\n")).toBe(`\
Error: another client has changed 1 key meanwhile: "${prefix}/${key}"
Nothing was written. Run the command again to see what differs now.
exit 1`);
      expect(await revision()).toBe(before);
    }
  });

  /** Writes the key `new`. Another client runs `meddle` right before each transaction. */
  async function commitDespite(prefix: string, meddle: () => Promise<unknown>, isStrict = false) {
    const call: Connection["call"] = async (method, request, options) => {
      if (method.path === rpcs.KVTxn.path) await meddle();
      return await site.connection.call(method, request, options);
    };
    const { closed } = site.connection;
    await put({ [`${prefix}same`]: "1" });
    const seen = await SeenPrefix.read({
      connection: { call, closed } as Connection,
      range: wireRange({ prefix }),
      file: readImportFile(Buffer.from(textOf({ [`${prefix}new`]: "2" })), ""),
      memory: new ImportMemory(),
      withLeased: false,
      isStrict,
      signal: closed,
    });
    return await seen.commit([{ key: `${prefix}new`, seen: 0, value: Buffer.from("2") }]);
  }

  test.each(CHANGES)("the transaction itself notices a key that was %s", async (name, key, change) => {
    const prefix = `last/${name}/`;
    expect(await commitDespite(prefix, () => change(prefix))).toEqual({ kind: "changed", keys: [prefix + key] });
  });

  test("locks that come and go do not prevent the transaction", async () => {
    const lease = await newLease();
    expect(await commitDespite("busy/", () => put({ "busy/lock": "" }, lease))).toMatchObject({ kind: "written" });
  });

  test("a strict transaction never drops the condition on the prefix, however busy the locks are", async () => {
    const lease = await newLease();
    const outcome = await commitDespite("strict/", () => put({ "strict/lock": "" }, lease), true);
    expect(outcome).toEqual({ kind: "changed", keys: [] });
  });

  test("--if-unchanged-since writes nothing after a change since the dry run", async () => {
    for (const [name, key, change] of CHANGES) {
      const prefix = `since/${name}/`;
      await put({ [`${prefix}same`]: "1" });
      const words = ["apply", prefix, await fileOf("new: 2"), "--yes", `--if-unchanged-since=${await revision()}`];
      await change(prefix);
      const before = await revision();
      expect(await type(...words)).toMatchObject({ code: 1, stderr: expect.stringContaining(`: "${prefix}${key}"`) });
      expect(await revision()).toBe(before);
    }
  });

  test("--if-unchanged-since leaves room for its condition, and ignores locks and other prefixes", async () => {
    const since = `--if-unchanged-since=${await revision()}`;
    await put({ "bound/lock": "" }, await newLease());
    await put({ bound0: "" });
    const { stdout } = await type("apply", "bound/", await fileOf(numbered("bound/", 200, "1")), "--yes", since);
    expect(stdout).toContain("Changed 200 keys in 2 transactions");
  });

  test("a revision that is unknown, compacted or no number writes nothing and dumps nothing", async () => {
    await put({ "past/a": "1" });
    const old = await revision();
    await put({ "past/a": "2", beside: "" });
    expect((await type("dump", "past/", `--rev=${old}`)).stdout).toBe('a: "1"\n');
    await site.connection.call(rpcs.KVCompact, { revision: old + 2 });
    const path = await fileOf("a: 3");
    for (const [value, message] of [
      [old + 1, "compacted"],
      [old + 3, /is only at revision|future revision/],
      [0, "1 or more"],
      ["", 'invalid argument ""'],
    ] as const) {
      const refusal = { stdout: "", stderr: expect.stringMatching(message) };
      expect(await type("apply", "past/", path, "--yes", `--if-unchanged-since=${value}`)).toMatchObject(refusal);
      expect(await type("dump", "past/", `--rev=${value}`)).toMatchObject(refusal);
    }
    expect(await revision()).toBe(old + 2);
  });

  testOnce("values are printed only to a terminal or by a dry run, also in errors", async () => {
    await put({ "log/pw": "old-secret" });
    for (const content of ['{"pw": secret}', "pw: |secret", "pw: *secret", "pw: !secret x", "pw: {secret}"]) {
      const { code, stderr } = await type("apply", "log/", await fileOf(content), "--yes");
      expect([code, stderr]).toEqual([3, expect.stringMatching(/line 1/i)]);
      expect(stderr).not.toContain("secret");
    }
    const typed = await fileOf(JSON.stringify({ kvs: [{ key: btoa("log/pw"), value: "secret" }] }));
    expect((await type("apply", "log/", typed, "--yes")).stderr).toMatch(/not in base64\.\n--dry-run shows/);
    const { stdout, stderr } = await type("apply", "log/", await fileOf("pw: new-secret"), "--yes");
    expect(stdout).toContain("log/pw (changed)\n");
    expect(stdout + stderr).not.toContain("secret");
    const drift = async (content: string) => ["apply", "log/", await fileOf(content), "--dry-run", "--exit-code"];
    expect(await type(...(await drift("pw: secret")))).toMatchObject({
      code: 1,
      stdout: expect.stringMatching(/^log\/pw \(changed\)\n0 keys to add/),
    });
    expect((await type(...(await drift('{"pw": secret}')))).stderr).toMatch(/other text.*\n.*leave out --exit-code/);
    expect((await atTerminal(...(await drift("pw: third")))).stdout).toContain("+ third");
    expect((await atTerminal("apply", "log/", await fileOf("pw: third"), "--yes")).stdout).toContain("+ third");
  });

  test("it is one transaction up to the member's own limit, and says so beyond it", async () => {
    const applied = async (pairs: Pairs) =>
      await type("apply", "many/", await fileOf(pairs), "--delete", "--max-deletes=200", "--yes");
    expect((await applied(numbered("many/", 200, "1"))).stdout).toContain("Changed 200 keys in one transaction");
    const { stdout } = await applied(numbered("many/x", 100, "2"));
    expect(stdout).toContain("and 50 keys more, which --dry-run shows\nmany/1000 (deleted)\n");
    expect(stdout).toMatch(/too much for one transaction, and takes 3\..*\nChanged 300 keys in 3 transactions/);
    expect(await stored("many/")).toEqual(numbered("many/x", 100, "2"));
    const large = numbered("many/", 4, "x".repeat(600_000));
    const before = await revision();
    const refused = await applied({ ...large, "many/z": "x".repeat(3 << 20) });
    expect([refused.stderr, await revision()]).toEqual([expect.stringContaining('"many/z" is refused'), before]);
    expect((await applied(large)).stdout).toContain("Changed 104 keys in 4 transactions");
  });

  testOnce(
    "several transactions survive a lost answer, and stop at a key that another client has written",
    async () => {
      const relay = await LossyRelay.start([site.member.clientPort]);
      const answer = await asking(["long/", await fileOf(numbered("long/", 300, "mine-"))], relay.endpoints);
      const lost = relay.lose("answer", "mine-");
      const output = answer("y", "now.\n");
      await lost;
      await expect.poll(() => site.client.get("long/1000"), { timeout: 60_000 }).toBeDefined();
      await put({ "long/1299": "theirs" });
      relay.cut();
      expect(await output).toContain("Only 256 of 300 keys were changed.");
      expect(await stored("long/")).toEqual({ ...numbered("long/", 256, "mine-"), "long/1299": "theirs" });
    },
  );

  testOnce("--delete deletes at most as many keys as stay in place, or as --max-deletes says", async () => {
    const pairs = { "near/a": "1", "near/b": "hidden", "near/c": "3" };
    await put(pairs);
    for (const [prefix, content, message, ...words] of [
      ["near/", "a: 1\nx: 1\ny: 1\n", "would delete 2 keys, but the file keeps only 1 in place"],
      ["near/", "{}\n", "would delete 3 keys, but the file keeps only 0", "--dry-run"],
      ["", "a: 1\n", "keeps only 0 in place", "--any-prefix"],
      ["near/", "a: 1\nc: 3\n", "would delete 1 key, but --max-deletes allows only 0", "--max-deletes=0"],
    ] as const) {
      const result = await type("apply", prefix, await fileOf(content), "--delete", "--yes", ...words);
      expect(result).toMatchObject({ code: 3, stderr: expect.stringContaining(message) });
      expect(result.stdout).not.toContain("hidden");
    }
    expect(await stored("near/")).toEqual(pairs);
    const { stderr } = await type("apply", "near/", await fileOf("a: 2"), "--delete", "--yes");
    const [, command = ""] = /^ {2}quorate (apply .* --max-deletes 2)$/m.exec(stderr) ?? [];
    expect(await run("sh", ["-c", `"$0" ${command}`, quorate])).toMatchObject({ code: 0 });
    expect(await stored("near/")).toEqual({ "near/a": "2" });
  });

  testOnce("with --exit-code, only a difference has the exit code 1", async () => {
    await put({ "drift/a": "1" });
    const codeOf = async (content: string, ...words: string[]) =>
      (await type("apply", "drift/", await fileOf(content), "--exit-code", ...words)).code;
    expect(await codeOf("a: 1", "--dry-run")).toBe(0);
    expect(await codeOf("a: 2", "--dry-run")).toBe(1);
    expect(await codeOf("a:", "--dry-run")).toBe(3);
    expect(await codeOf("a: 2", "--yes")).toBe(128);
    expect(await codeOf("a: 2", "--dry-run", "--no-such-flag")).toBe(2);
    expect(await codeOf("a: 2", "--dry-run", "--max-recv-bytes=1")).toBe(2);
    const toFullDisk = `"$0" apply drift/ "$1" --dry-run --exit-code --endpoints=${site.member.endpoint} ${patient.join(" ")} > /dev/full`;
    expect((await run("sh", ["-c", toFullDisk, quorate, await fileOf("a: 1")])).code).toBe(2);
    expect(await stored("drift/")).toEqual({ "drift/a": "1" });
    await put({ "drift/lock": "theirs" }, await newLease());
    expect(await codeOf("a: 1", "--dry-run", "--delete")).toBe(0);
    expect(await codeOf("a: 1\nlock: mine", "--dry-run")).toBe(1);
    expect(await codeOf("{}", "--dry-run", "--delete")).toBe(1);
  });

  testOnce("a question for a password does not mix with the file", async () => {
    await put({ "secret/a": "1" });
    const piped = (input: string, ...words: string[]) =>
      run("sh", [
        "-c",
        `echo ${input} | "$@"`,
        "sh",
        quorate,
        ...words,
        "--user=root",
        `--endpoints=${site.member.endpoint}`,
        ...patient,
      ]);
    expect(await piped("password", "dump", "secret/", "-w", "yaml")).toMatchObject({ code: 0, stdout: 'a: "1"\n' });
    expect(await piped("a: 2", "apply", "secret/", "-", "--yes")).toMatchObject({
      code: 128,
      stderr: expect.stringContaining("ETCDCTL_USER"),
    });
  });

  testOnce("the manual, in a git repository", async () => {
    const cwd = directoryForTest();
    const env = {
      ETCDCTL_ENDPOINTS: site.member.endpoint,
      ETCDCTL_COMMAND_TIMEOUT: "60s",
      ETCDCTL_DIAL_TIMEOUT: "60s",
      PATH: `${dirname(quorate)}:${process.env["PATH"]}`,
      GIT_CONFIG_GLOBAL: "/dev/null",
    };
    const shell = async (text: string, expectedCode = 0): Promise<string> => {
      const { code, stdout, stderr } = await run("bash", ["-eu", "-o", "pipefail", "-c", text], { cwd, env });
      expect(code, stderr).toBe(expectedCode);
      return stdout;
    };
    const values = { color: "blue", "db/port": "8080", "nginx.conf": "server { listen 80; }\n", seed: atob("808A") };
    const below = (prefix: string, pairs: Pairs): Pairs =>
      Object.fromEntries(Object.entries(pairs).map(([key, value]) => [prefix + key, value]));
    await put({ ...below("/test/", values), "/live/color": "green", "/live/old": "x", "/live2/old": "x" });
    await shell("git init -qb main && git config user.name Tester && git config user.email tester@example.com");
    await runRecorded(block("quorate dump /test/"), shell);
    expect(await readFile(join(cwd, "config.yaml"), "utf8")).toBe(`${block("seed: !!binary", "yaml")}\n`);

    await shell("git switch -qc colors && sed -i s/blue/no/ config.yaml && git commit -qam color");
    await shell("git switch -qc ports main && sed -i 's/listen 80/listen 81/' config.yaml && git commit -qam port");
    await shell("git switch -q main && git merge -q colors && git merge -q --no-edit ports");
    const merged = below("/live/", { ...values, color: "no", "nginx.conf": "server { listen 81; }\n" });

    const before = await revision();
    await runRecorded(block("quorate apply /live/ config.yaml --delete --yes"), shell);
    expect(await stored("/live")).toEqual({ ...merged, "/live2/old": "x" });
    const drift = block("--exit-code");
    await runRecorded(drift, shell);
    await put({ "/live/color": "red", "/live/debug": "on" });
    const printed = block("/live/debug (deleted)", "text").replace(/revision \d+/, `revision ${await revision()}`);
    expect(await shell(drift, 1)).toBe(`${printed}\n`);
    await runRecorded(block("git show main:config.yaml"), shell);
    expect(await stored("/live/")).toEqual(merged);

    await put({ "/live/color": "red" });
    await runRecorded(block("--if-unchanged-since"), shell);
    expect(await stored("/live/")).toEqual(merged);

    const watch = new CommandSession(
      quorate,
      [site.member.endpoint],
      ["watch", "--prefix", "/live/", `--rev=${before + 1}`, "-w", "json"],
    );
    onTestFinished(() => watch.stop());
    await put({ "/live/end": "" });
    const events = await watch.until(btoa("/live/end"), 60_000);
    const revisions = [...events.matchAll(/"mod_revision":(\d+)/g)].map(([, number]) => Number(number) - before);
    // The first application has five changes, and the second one undoes the two by hand.
    expect(revisions.slice(0, 9)).toEqual([1, 1, 1, 1, 1, 2, 3, 4, 4]);
  });
});

testThatBlocksRan(import.meta.url);
