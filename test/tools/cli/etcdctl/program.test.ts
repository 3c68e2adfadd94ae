import { execFileSync } from "node:child_process";
import { afterEach, describe, expect, test, vi } from "vitest";
import { commands, offlineCommands } from "../../../../src/tools/cli/etcdctl/commands.ts";
import { findCommand } from "../../../../src/tools/cli/etcdctl/find-command.ts";
import { programOf } from "../../../../src/tools/cli/etcdctl/program.ts";
import { subcommandOf } from "../../../../src/tools/cli/subcommands.ts";
import { freePort } from "../../../support/ports.ts";
import { failed, typed } from "../terminal.ts";

afterEach(() => vi.unstubAllEnvs());

describe("help", () => {
  test.each(commands)("$name loads, and describes itself", async (command) => {
    // The help of a bundled command comes from its bundle.
    if ("load" in command) expect(await command.load()).toBeTypeOf("function");
    if ("loadLocal" in command) expect(await command.loadLocal()).toBeTypeOf("function");
    expect((await typed([...command.name.split(" "), "--help"])).out).toMatch(/^Usage: quorate [a-z]/);
  });

  test("a group lists its commands", async () => {
    const { code, out } = await typed(["lease"]);
    expect(code).toBe(0);
    expect(out).toContain("lease grant SECONDS     create a lease\n");
    expect(out).not.toContain("member");
  });
});

describe("errors", () => {
  test("an unknown command, and one that is only abbreviated", async () => {
    const unknown = `unknown command "lease take"\nRun 'quorate --help' for usage.`;
    expect(await typed(["lease", "take"])).toEqual(failed(unknown));
    expect((await typed(["lease", "time", "xyz"])).err).toContain("bad lease ID arg");
    expect(await typed(["do", "--help"])).toMatchObject({ code: 0, out: expect.stringContaining("quorate doctor") });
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
    expect(await subcommandOf("quorate", [])).toBeUndefined();
    expect(await subcommandOf("quorate", ["--name", "get"])).toBeUndefined();
    expect(await subcommandOf("etcd", ["--key-file=x"])).toBeUndefined();
    expect(await nameIn("quorate", "get", "--help")).toMatch(/^Usage: quorate get /);
    expect(await nameIn("quorate", "--endpoints", "lease", "-w=json", "get", "--help")).toMatch(/^Usage: quorate get /);
  });

  test("etcdctl and etcdutl have only commands", async () => {
    expect(await nameIn("etcdctl")).toMatch(/^Usage: etcdctl COMMAND /);
    expect(await nameIn("etcdctl", "-d", "x", "version")).toMatch(/^etcdctl version: 3\.5\.\d+\nAPI version: 3\.5\n/);
    expect(await nameIn("etcdutl")).toMatch(/^Usage: etcdutl COMMAND [\s\S]*snapshot restore FILE/);
    expect(await nameIn("etcdutl", "-w", "json", "snapshot", "status", "--help")).toMatch(/^Usage: quorate status /);
  });
});

test.each([
  ["--endpoints x hashkv --user=ann file -w json --hex -dx --wal-dir=y", "--wal-dir=y --write-out=json -- file"],
  ["--data-dir d snapshot --skip-hash-check restore file -w json", "--data-dir=d --skip-hash-check=true -- file"],
  ["snapshot restore -- --hex", "--data-dir=default.etcd -- --hex"],
  ["--name version snapshot restore file", "--name=version --data-dir=version.etcd -- file"],
  ["snapshot restore file --config-file c", "--config-file=c -- file"],
])("`etcdutl %s` gives its subcommand %s", async (line, expected) => {
  const local = vi.fn(async (_: readonly string[]) => 0);
  const run = programOf(
    "etcdutl",
    offlineCommands.map((command) => ({ ...command, loadLocal: async () => local })),
  );
  await run(line.split(" "), {} as never);
  expect(local.mock.lastCall?.[0].join(" ")).toBe(expected);
});

test.each([
  ["--prefix get del", "get"],
  ["--prefix /a get", "get"],
  ["--prefix lock make-mirror host", "make-mirror"],
  ["--user help put help me", "put"],
])("`%s` is the command %s", (line, name) => {
  const words = line.split(" ");
  expect(findCommand(commands, words)).toMatchObject({
    command: { name },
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
  expect(completed('quorate lease ""')).toEqual(["grant", "revoke", "timetolive", "list", "keep-alive"]);
  expect(completed("quorate get --pre")).toEqual(["--prefix"]);
  expect(completed("quorate get a --pri")).toEqual(["--print-value-only"]);
});
