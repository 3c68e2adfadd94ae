/** A second word or an empty variable must not make a command delete, grant or reveal more than its user has named. */
import { symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeAll, beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { createAuthority } from "../../support/certificates.ts";
import { type Place, quorate } from "../../support/cluster.ts";
import { CommandSession, run } from "../../support/etcdctl.ts";
import { directoryForTest, startForTest } from "../../support/fixtures.ts";
import { freePort } from "../../support/ports.ts";
import { typed } from "../../tools/cli/terminal.ts";
import { oneMember } from "../../tools/console/servers.ts";

const site = oneMember(quorate, ["--bcrypt-cost=4"]);
const PATIENT = { timeout: 60_000 };

beforeEach(() => {
  vi.stubEnv("ETCDCTL_ENDPOINTS", site.member.endpoint);
  vi.stubEnv("ETCDCTL_COMMAND_TIMEOUT", "60s");
  vi.stubEnv("ETCDCTL_DIAL_TIMEOUT", "60s");
});
afterEach(() => vi.unstubAllEnvs());

/** `''` is an empty word. */
const type = (line: string, program = "quorate") =>
  typed(
    line.split(" ").map((word) => (word === "''" ? "" : word)),
    {},
    program,
  );
const refused = (reason: string) => ({ code: 128, out: "", err: expect.stringContaining(reason) });
const piped = (input: string, line: string, program = quorate) =>
  run("sh", ["-c", `printf "$1" | "$0" ${line}`, program, input]);
const keysOf = async (prefix: string, flags = "") =>
  (await type(`get --prefix ${prefix} --keys-only ${flags}`.trim())).out.match(/\S+/g) ?? [];

const UNNAMED_RANGES = [
  ["/a /z", "add --range"],
  ["/a ''", "add --range"],
  ["--prefix ''", "the prefix is empty"],
  ["--prefix /a", 'For a folder, write "/a/"'],
  ["--range --prefix ''", "the prefix is empty"],
  ["--range '' /z", "the key is empty"],
  ["--range /a ''", "needs KEY and END"],
  ["--range /a", "needs KEY and END"],
] as const;

describe("del", () => {
  beforeEach(async () => {
    for (const key of ["/a", "/m", "/z"]) await site.client.put(key, "1");
  });

  test.each(UNNAMED_RANGES)("%s deletes nothing", async (words, reason) => {
    expect(await type(`del ${words}`)).toEqual(refused(reason));
    expect(await keysOf("/")).toEqual(["/a", "/m", "/z"]);
  });

  test.each(["del /a /z", 'del --prefix ""'])("a transaction with `%s` changes nothing", async (request) => {
    expect(await piped(`\\nput /new 1\\n\\n${request}\\n\\n`, "txn")).toMatchObject({ code: 128, stdout: "" });
    expect(await keysOf("/")).toEqual(["/a", "/m", "/z"]);
  });

  test.each([
    ["quorate", "--range /a /z", ["/z"]],
    ["quorate", "--from-key ''", []],
    ["quorate", "--prefix '' --any-prefix", []],
    ["quorate", "--prefix /a --any-prefix", ["/m", "/z"]],
    ["etcdctl", "--prefix /a", ["/m", "/z"]],
    ["etcdctl", "/a /z", ["/z"]],
    ["etcdctl", "--prefix ''", []],
  ])("%s del %s deletes the range", async (program, words, left) => {
    expect((await type(`del ${words}`, program)).code).toBe(0);
    expect(await keysOf("/")).toEqual(left);
  });
});

test("a role gets only a range that is named as one", async () => {
  await type("role add app");
  for (const [words, reason] of [...UNNAMED_RANGES, ["--range /a /b /c", "too many keys"] as const]) {
    expect(await type(`role grant-permission app read ${words}`), words).toEqual(refused(reason));
  }
  const granted = async () => (await type("role get app")).out.match(/(?<=\t).*/g);
  expect(await granted()).toBeNull();
  await type("role grant-permission app read --range /a /z");
  await type("role grant-permission app write --from-key ''");
  expect(await granted()).toEqual(["[/a, /z)", "[\0, <open ended>"]);
  await type("role revoke-permission app --range /a /z");
  await type("role revoke-permission app --prefix ''");
  expect(await granted()).toBeNull();
});

test.each([
  ["get /a /b /c", "one argument as key"],
  ["check perf --prefix ''", "matches all keys"],
  ["check perf --prefix /test", "also matches the keys of"],
  ["check datascale --prefix ''", "matches all keys"],
  ["dump ''", "the prefix is empty"],
  ["dump /live", "add --any-prefix"],
  ["apply '' file --yes", "the prefix is empty"],
  ["apply /live file --delete --yes", "add --any-prefix"],
  ["make-mirror 127.0.0.1:1 --prefix /live", '--prefix "/live" also matches'],
  ["make-mirror 127.0.0.1:1 --prefix /a/ --dest-prefix /b", '--dest-prefix "/b" also matches'],
  ["make-mirror 127.0.0.1:1 --prefix ''", "--prefix is empty"],
  ["make-mirror 127.0.0.1:1 --dest-prefix ''", "--dest-prefix is empty"],
  ["make-mirror 127.0.0.1:1 --delete-surplus --keep-surplus", "choose one"],
  ["make-mirror 127.0.0.1:1 --delete-surplus --rev=2", "leave out --rev"],
  ["user add ann:", "empty password"],
  ["user add ann --new-user-password ''", "empty password"],
  ["user add ann --new-user-password x --no-password", "choose one"],
])("`%s` is refused", async (line, reason) => expect(await type(line)).toEqual(refused(reason)));

test("a password does not become part of a user's name", async () => {
  for (const flags of ["--no-password", "--new-user-password def"]) {
    const result = await type(`user add ann:secret ${flags}`);
    expect(result).toEqual(refused("choose one"));
    expect(result.err).not.toContain("secret");
  }
  expect((await type("user add system:node --no-password", "etcdctl")).code).toBe(0);
  expect((await type("user list")).out).toBe("system:node\n");
});

test.each([
  ["quorate", "recover s.db --yes --prefix --only-deleted", "--prefix"],
  ["etcdctl", "recover s.db --yes --prefix --only-deleted", "--prefix"],
  ["quorate", "user add ann --new-user-password --interactive=false", "--new-user-password"],
  ["quorate", "make-mirror 127.0.0.1:1 --dest-prefix --delete-surplus", "--dest-prefix"],
  ["quorate", "console --no-browser -- --endpoints=127.0.0.1:1 --user --hex", "--user"],
])("%s %s takes no flag as a value", async (program, line, flag) => {
  expect(await type(line, program)).toMatchObject({ code: 1, err: expect.stringContaining(`write ${flag}=VALUE`) });
});

test("a negative number is a value, and etcdctl takes any word as one", async () => {
  expect((await type("get a --limit -1")).code).toBe(0);
  expect((await type("get a --password=--hex")).code).toBe(0);
  expect((await type("get a --password --hex", "etcdctl")).code).toBe(0);
});

test("an address without a scheme gets no plain text beside one with TLS", async () => {
  const endpoints = `--endpoints=https://127.0.0.1:1,${site.member.endpoint}`;
  for (const program of ["quorate", "etcdctl"]) {
    const { err } = await type(`put mixed 1 ${endpoints} --dial-timeout=200ms`, program);
    expect(err).toContain(`https://${site.member.endpoint}: `);
  }
  expect(await keysOf("mixed")).toEqual([]);
  for (const line of ["heal --data-dir=none", "adopt --check none"]) {
    const err = expect.stringContaining(`Write https://${site.member.endpoint}`);
    expect(await type(`${line} ${endpoints}`)).toMatchObject({ code: 2, err });
  }
});

test("an empty directory does not make defrag work on the running members", async () => {
  expect(await type("defrag --data-dir ''")).toMatchObject({ code: 1, err: expect.stringContaining("path is empty") });
});

test("the program of a watch gets the revision of its change", async () => {
  const { revision } = await site.client.put("watched", "1");
  await site.client.put("later", "1");
  const watch = ["watch", "watched", `--rev=${revision}`, "--", "sh", "-c", "echo $ETCD_WATCH_REVISION; false"];
  expect((await run(quorate, watch)).stdout).toBe(`PUT\nwatched\n1\n${revision}\n`);
});

test("keep-alive fails when its lease has ended, except under the name etcdctl", async () => {
  const ended = "lease 0000000000000abc expired or revoked";
  expect(await type("lease keep-alive abc")).toEqual({ code: 1, out: "", err: `Error: ${ended}\n` });
  expect(await type("lease keep-alive abc", "etcdctl")).toEqual({ code: 0, out: `${ended}.\n`, err: "" });
});

test("--cluster sends no login of a user with TLS to a member that advertises plain text", async () => {
  const secure = `https://127.0.0.1:${await freePort()}`;
  const listen = ({ client }: Place) => ["--auto-tls", `--listen-client-urls=http://127.0.0.1:${client},${secure}`];
  const cluster = await startForTest(1, listen);
  const line = `endpoint status --cluster --endpoints=${secure} --insecure-skip-tls-verify`;
  const refusal = `a member advertises http://${cluster.endpoints}, which would get your login without TLS`;
  for (const login of ["--user=root:pw", "--auth-jwt-token=abc"]) {
    expect(await type(`${line} ${login}`)).toEqual({ code: 1, out: "", err: expect.stringContaining(refusal) });
  }
  expect(await type(line)).toMatchObject({ code: 0 });
  expect(await type(`${line} --user=root:pw`, "etcdctl")).toMatchObject({ code: 0 });

  const authority = join(cluster.member(0).dataDir, "fixtures/client/cert.pem");
  const check = await type(
    `adopt --check ${cluster.directory} --endpoints=${secure} --cacert=${authority} --user=root:pw`,
  );
  expect(check.out).toContain(`(http://${cluster.endpoints}): it would get your login without TLS`);
});

test("a password is the whole line, and never empty", async () => {
  const [endpoint = ""] = (await startForTest(1, ["--bcrypt-cost=4"])).endpoints;
  vi.stubEnv("ETCDCTL_ENDPOINTS", endpoint);
  const phrase = " my horse eats batteries ";
  expect((await piped(`${phrase}\\r\\n`, "user add root --interactive=false")).code).toBe(0);
  for (const input of ["\\n", "", "\\351\\n"]) {
    expect((await piped(input, "user passwd root --interactive=false")).code).toBe(128);
  }
  const etcdctl = join(directoryForTest(), "etcdctl");
  symlinkSync(quorate, etcdctl);
  expect((await piped("two words\\n", "user add ann --interactive=false", etcdctl)).code).toBe(0);
  for (const words of ["user add bob", "user passwd ann"]) {
    expect((await piped("", `${words} --interactive=false`, etcdctl)).code).toBe(128);
  }
  await type("auth enable");
  const logsIn = async (user: string) => (await typed(["member", "list", `--user=${user}`])).code === 0;
  expect([await logsIn(`root:${phrase}`), await logsIn("root:my"), await logsIn("ann:two words")]).toEqual([
    true,
    false,
    true,
  ]);
  expect((await piped(`${phrase}\\n`, "user list --user=root")).code).toBe(0);
});

describe("TLS flags with an address that has no TLS", () => {
  const { cert } = createAuthority();
  let [ca, plain] = ["", ""];
  beforeAll(() => {
    plain = `http://${site.member.endpoint}`;
  });
  beforeEach(() => {
    ca = join(directoryForTest(), "ca.crt");
    writeFileSync(ca, cert);
  });

  test.each(["put plain 1", "endpoint health", "defrag", "doctor", "top", "move-leader m1", "console --no-browser"])(
    "%s sends nothing",
    async (line) => {
      const { code, err } = await type(`${line} --endpoints=${plain} --cacert=${ca}`);
      expect(err).toContain(`${plain} does not use TLS, but --cacert is for TLS. Use https://${site.member.endpoint}`);
      expect(code).not.toBe(0);
      expect(await keysOf("plain")).toEqual([]);
    },
  );

  test("each setting counts, also for a mirror and for a repair", async () => {
    for (const flags of [`--cert=${ca} --key=${ca}`, "--insecure-transport=false", "--insecure-skip-tls-verify"]) {
      expect(await type(`get a --endpoints=${plain} ${flags}`)).toEqual(refused("does not use TLS"));
    }
    expect(await type("get a --insecure-skip-tls-verify")).toEqual(refused("does not use TLS"));
    expect(await type(`make-mirror ${plain} --dest-cacert=${ca}`)).toEqual(refused("--dest-cacert is for TLS"));
    const healed = await type(`heal --data-dir=none --endpoints=${site.member.endpoint} --cacert=${ca}`);
    expect(healed).toMatchObject({ code: 2, err: expect.stringContaining("does not use TLS") });
  });

  test("a typed address has precedence over a variable, and etcdctl keeps its rule", async () => {
    expect((await type(`get a --endpoints=${plain} --cacert=${ca}`, "etcdctl")).code).toBe(0);
    vi.stubEnv("ETCDCTL_CACERT", ca);
    expect((await type(`get a --endpoints=${plain}`)).code).toBe(0);
    vi.stubEnv("ETCDCTL_ENDPOINTS", plain);
    expect(await type("get a")).toEqual(refused("ETCDCTL_CACERT is for TLS"));
  });
});

describe("make-mirror", () => {
  const failed = (reason: string) => ({ code: 1, out: "", err: expect.stringContaining(reason) });

  test("refuses surplus keys, unless a flag keeps or deletes them", async () => {
    const other = await startForTest(1);
    const [there = ""] = other.endpoints;
    const copies = () => keysOf("m", `--endpoints=${there}`);
    for (const key of ["m/a", "m/gone", "m/z", "more"]) await other.client().put(key, "old");
    const line = `make-mirror ${there} --prefix=m/`;
    expect(await type(`${line} --delete-surplus`)).toEqual(failed("may be the last copy"));
    for (const key of ["m/a", "m/b"]) await site.client.put(key, "new");
    expect(await type(line)).toEqual(failed('2 keys that the source lacks: "m/gone", "m/z"'));
    expect(await copies()).toEqual(["m/a", "m/gone", "m/z", "more"]);
    for (const [flags, expected] of [
      [["--keep-surplus"], ["m/a", "m/b", "m/gone", "m/z", "more"]],
      [["--delete-surplus"], ["m/a", "m/b", "more"]],
      [[], ["m/a", "m/b", "m/c", "more"]],
    ] as const) {
      if (flags.length === 0) await site.client.put("m/c", "new");
      const mirror = new CommandSession(quorate, [site.member.endpoint], [...line.split(" "), ...flags]);
      onTestFinished(() => mirror.stop());
      await expect.poll(copies, PATIENT).toEqual(expected);
      await mirror.stop();
    }
  });

  test.each(["--dest-prefix=self/copy/", "--no-dest-prefix --delete-surplus"])(
    "refuses to write into its own source with %s",
    async (flags) => {
      await site.client.put("self/a", "1");
      expect(await type(`make-mirror ${site.member.endpoint} --prefix=self/ ${flags}`)).toEqual(failed("one cluster"));
      expect(await keysOf("self/")).toEqual(["self/a"]);
    },
  );
});
