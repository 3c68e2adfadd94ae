import { execFileSync } from "node:child_process";
import { afterEach, describe, expect, test, vi } from "vitest";
import { catalogOf } from "../../../src/tools/cli/catalog.ts";
import { Exit } from "../../../src/tools/cli/failure.ts";
import { findCommand } from "../../../src/tools/cli/find-command.ts";
import { DOCTOR_EXIT_CODES } from "../../../src/tools/cli/monitor/declarations.ts";
import { subcommandOf } from "../../../src/tools/cli/program.ts";
import { freePort } from "../../support/ports.ts";
import { failed, misused, typed } from "./terminal.ts";

afterEach(() => vi.unstubAllEnvs());

describe("help", () => {
  test("a group lists its commands", async () => {
    const { code, out } = await typed(["lease"]);
    expect(code).toBe(0);
    expect(out).toContain("lease grant SECONDS     create a lease\n");
    expect(out).not.toContain("member");
  });
});

describe("errors", () => {
  test("an unknown command, and one that is only abbreviated", async () => {
    expect(await typed(["lease", "take"])).toEqual(misused("lease", 'unknown command "lease take"'));
    expect((await typed(["lease", "time", "xyz"])).err).toContain("bad lease ID arg");
    expect(await typed(["do", "--help"])).toMatchObject({ code: 0, out: expect.stringContaining("quorate doctor") });
  });

  test.each([
    ["get a --prefx", "get", "unknown flag: --prefx", "--prefix", 1],
    ["get a -prefix", "get", "unknown shorthand flag: 'p' in -prefix", "--prefix", 1],
    ["lease garnt 5", "lease", 'unknown command "lease garnt"', "lease grant", 1],
    ["inspect --jsno a", "inspect", "unknown flag: --jsno", "--json", 2],
    ["get a --ouptut json", "get", "unknown flag: --ouptut", "--output", 1],
    ["archive verfy a", "archive", 'unknown command "archive verfy"', "archive verify", 2],
    [
      "force-new-cluster --confirm-lsot",
      "force-new-cluster",
      "flag provided but not defined: -confirm-lsot",
      "--confirm-lost",
      2,
    ],
    ["heal --config-fiel a", "heal", "flag provided but not defined: -config-fiel", "--config-file", 2],
  ])("`%s` prints the error, the nearest spelling and the way to the help", async (line, name, error, meant, code) => {
    expect(await typed(line.split(" "))).toEqual(misused(name, `${error}\nDid you mean '${meant}'?`, code));
  });

  test("a misspelt command starts no member", async () => {
    expect(await typed(["stauts"])).toMatchObject({ code: 1, err: expect.stringContaining("Did you mean 'status'?") });
    expect((await typed(["health"])).err).toContain("Did you mean 'endpoint health'?");
    const err = expect.stringContaining('unknown command "rebuild"\nUse \'quorate heal --endpoints');
    expect(await typed(["rebuild", "--data-dir=none"])).toMatchObject({ code: 1, err });
  });

  test("wrong flags and arguments have the exit codes of etcdctl", async () => {
    expect(await typed(["get", "--none"])).toMatchObject({
      code: 1,
      err: expect.stringContaining("quorate get --help"),
    });
    expect(await typed(["get"])).toMatchObject({ code: 128 });
    const unsupported = "unsupported output format\nUse one of simple, json, fields, table, protobuf";
    expect(await typed(["get", "a", "--write-out=xml"])).toEqual(failed(unsupported, 4));
    vi.stubEnv("ETCDCTL_WRITE_OUT", "xml");
    expect((await typed(["get", "a"])).code).toBe(4);
    expect((await typed(["get", "a", "--write-out=simple", "--order=x"])).err).toBe("Error: bad sort order x\n");
  });

  test("nothing listens at the endpoint", async () => {
    const port = await freePort();
    const { code, err } = await typed(["get", "a", `--endpoints=127.0.0.1:${port}`, "--dial-timeout=200ms"]);
    expect(code).toBe(1);
    expect(err).toContain(`connect ECONNREFUSED 127.0.0.1:${port}`);
    expect(err).toContain("Is a member running there?");
  });
});

describe("names of the program", () => {
  const nameIn = async (program: string, ...words: string[]): Promise<string> => (await typed(words, {}, program)).out;

  test("quorate starts a member, unless it gets a command or a flag of one", async () => {
    expect(subcommandOf("quorate", [])).toBeUndefined();
    expect(subcommandOf("quorate", ["--name", "get"])).toBeUndefined();
    expect(subcommandOf("etcd", ["--key-file=x"])).toBeUndefined();
    expect(await nameIn("quorate", "get", "--help")).toMatch(/^Usage: quorate get /);
    expect(await nameIn("quorate", "--endpoints", "lease", "-w=json", "get", "--help")).toMatch(/^Usage: quorate get /);
  });

  test("etcdctl and etcdutl have only commands", async () => {
    expect(await nameIn("etcdctl")).toMatch(/^Usage: etcdctl COMMAND /);
    expect(await nameIn("etcdctl", "-d", "x", "version")).toMatch(/^etcdctl version: 3\.5\.\d+\nAPI version: 3\.5\n/);
    expect(await nameIn("etcdutl")).toMatch(/^Usage: etcdutl COMMAND [\s\S]*snapshot restore FILE/);
    expect(await nameIn("etcdutl", "-w", "json", "snapshot", "status", "--help")).toMatch(
      /^Usage: etcdutl snapshot status /,
    );
  });
});

test.each([
  ["--endpoints x hashkv --user=ann none -w json --hex -dx --wal-dir=y", "open none: no such file"],
  ["--data-dir d snapshot --skip-hash-check restore none -w json", "open none: no such file"],
  ["snapshot restore -- --hex", "open --hex: no such file"],
  ["--name version snapshot restore none", 'local name "version"'],
  ["snapshot restore file --config-file none", "none"],
  ["defrag", "accepts 1 path"],
])("`etcdutl %s` ignores the flags for a cluster, and reaches its work", async (line, error) => {
  expect(await typed(line.split(" "), {}, "etcdutl")).toEqual({
    code: 1,
    out: "",
    err: expect.stringContaining(error),
  });
});

test.each([
  ["--prefix get del", "get"],
  ["--prefix /a get", "get"],
  ["--prefix lock make-mirror host", "make-mirror"],
  ["--user help put help me", "put"],
])("`%s` is the command %s", async (line, name) => {
  const words = line.split(" ");
  expect(await findCommand("etcdctl", catalogOf("etcdctl"), words)).toMatchObject({
    entry: { name },
    rest: words.filter((word) => word !== name),
  });
});

test("a wrong flag before the command is an error", async () => {
  expect(await typed(["--none", "version"], {}, "etcdctl")).toMatchObject({ code: 1, out: "" });
});

test("--debug prints the settings, without secrets", async () => {
  vi.stubEnv("ETCDCTL_PASSWORD", "secret");
  const { err } = await typed(["version", "--debug", "--user=ann:secret", "--auth-jwt-token=secret"]);
  expect(err).toContain("ETCDCTL_DIAL_TIMEOUT=2s\n");
  expect(err).not.toContain("secret");
});

test("bash completes commands, and then their flags", async () => {
  const { out } = await typed(["completion", "bash"]);
  const completed = (line: string): string[] => {
    const script = `${out}
COMP_WORDS=(${line}); COMP_CWORD=$((\${#COMP_WORDS[@]} - 1)); _quorate; echo "\${COMPREPLY[@]}"`;
    return execFileSync("bash", ["--norc", "-c", script], { encoding: "utf8" }).trim().split(" ");
  };
  expect(completed("quorate le")).toEqual(["lease"]);
  expect(completed('quorate lease ""')).toEqual(["grant", "keep-alive", "timetolive", "list", "revoke"]);
  expect(completed("quorate get --pre")).toEqual(["--prefix"]);
  expect(completed("quorate get a --pri")).toEqual(["--print-value-only"]);
  expect(completed("quorate archive verify --to-t")).toEqual(["--to-time"]);
  expect(completed("quorate force-new-cluster --conf")).toEqual(["--confirm-lost", "--config-file"]);
});

test("the exit codes of failures and of the doctor are those of the manual", () => {
  expect(Exit).toMatchObject({
    failed: 1,
    noConnection: 2,
    invalidInput: 3,
    badFeature: 4,
    interrupted: 5,
    badArguments: 128,
  });
  expect(DOCTOR_EXIT_CODES).toEqual({ ok: 0, notice: 0, warning: 10, critical: 20 });
});

test.each([
  ["archive", 2],
  ["archive delete file:///none", 2],
  ["archive choose file:///none", 2],
  ["archive list file:///none --timeline 1", 2],
  ["archive verify file:///none --to-revision x", 2],
  ["audit none --limit 0", 2],
  ["audit none", 2],
  ["audit none --key --deleted", 2],
  ["certs --days 0 a=b", 2],
  ["certs --dir --systemd", 2],
  ["adopt --check --back", 2],
  ["heal --endpoints", 2],
  ["adopt --check none more", 2],
  ["lease", 0],
  ["lease delete", 1],
  ["get a -w xml", 4],
  ["status none -w xml", 4],
  ["status none", 1],
  ["restore none --data-dir none --mark-compacted", 128],
  ["restore none --data-dir none --initial-advertise-peer-urls x", 2],
])("`%s` exits with %d", async (line, code) => {
  // A command that connects before it checks its arguments must not find a cluster.
  vi.stubEnv("ETCDCTL_ENDPOINTS", "unix:///nonexistent/quorate.sock");
  expect((await typed(line.split(" "))).code).toBe(code);
});
