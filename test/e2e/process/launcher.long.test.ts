/** How bin/quorate finds Node and its own files. The tests use a copy of bin/ whose program only reports what it got. */
import { spawnSync } from "node:child_process";
import {
  chmodSync,
  chownSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { quorate } from "../../support/cluster.ts";

/** The copy needs this version, so it never uses a Node of the machine. */
const NEW = "900.19.0";
const REPORT =
  "console.log(JSON.stringify({ env: process.env, flags: process.execArgv, words: process.argv.slice(2) }))";

interface Report {
  readonly env: Record<string, string>;
  readonly flags: string[];
  readonly words: string[];
}

let home: string;
let root: string;
let program: string;
beforeEach(() => {
  home = realpathSync(mkdtempSync(join(tmpdir(), "quorate launcher-")));
  root = join(home, "prefix/lib/node_modules/quorate");
  program = join(root, "bin/quorate");
  write(join(root, "dist/program/package.json"), '{ "type": "commonjs" }');
  write(join(root, "dist/program/quorate.js"), REPORT);
  write(join(root, "package.json"), '{ "type": "module" }');
  write(join(root, "bin/engine-flags.sh"), '#!/bin/sh\n[ -x "$QUORATE_NODE" ] && echo --no-warnings\n');
  for (const name of ["quorate", "start.sh", "find-node.sh", "package.json"]) {
    write(
      join(root, "bin", name),
      readFileSync(join(dirname(quorate), name), "utf8").replace(/q_major=\d+/, "q_major=900"),
    );
  }
});
afterEach(() => rmSync(home, { recursive: true, force: true }));

function write(path: string, text: string): string {
  mkdirSync(dirname(path), { recursive: true, mode: 0o755 });
  writeFileSync(path, text, { mode: 0o755 });
  return path;
}

/** Installs a Node that claims this version, notes that it was asked for it, and tells the program its path in USED. */
function node(place: string, version = NEW): string {
  const ask = `[ "$1" = --version ] && : >"$0.asked" && echo v${version} && exit`;
  return write(join(home, place), `#!/bin/sh\n${ask}\nUSED=$0 exec "${process.execPath}" "$@"\n`);
}

/** Installs a Node as the one that has built the program. */
function builder(place: string, version = NEW): string {
  const file = node(place, version);
  write(join(root, "dist/node-path"), `${file}\n`);
  return file;
}

function start(env: Record<string, string> = {}, words = ["get", "k"], file = program) {
  return spawnSync(file, words, { encoding: "utf8", cwd: home, env: { HOME: home, PATH: join(home, "path"), ...env } });
}

function report(...given: Parameters<typeof start>): Report {
  const { status, stdout, stderr } = start(...given);
  expect({ status, stderr }).toEqual({ status: 0, stderr: "" });
  return JSON.parse(stdout) as Report;
}

const used = (...given: Parameters<typeof start>): string | undefined => report(...given).env["USED"];
const wasAsked = (file: string): boolean => existsSync(`${file}.asked`);

describe("the search for Node", () => {
  test("needs the version of package.json", () => {
    const { engines } = JSON.parse(readFileSync(join(dirname(quorate), "../package.json"), "utf8"));
    const [, major, minor] = /q_major=(\d+) q_minor=(\d+)/.exec(readFileSync(quorate, "utf8")) ?? [];
    expect(`>=${major}.${minor}`).toBe(engines.node);
  });

  test.each(["899.99.0", "900.18.9", "x", ""])("passes over version '%s' on PATH", (version) => {
    const PATH = [node("a/node", version), node("b/node", "901.0.0"), node("c/node")]
      .map((file) => dirname(file))
      .join(":");
    expect(used({ PATH })).toBe(join(home, "b/node"));
  });

  test("looks in no other folder", () => {
    const others = [node("prefix/bin/node"), node(".nvm/versions/node/v900/bin/node")];
    const stderr = "quorate: found no Node 900.19 or newer on PATH. Install it, or set QUORATE_NODE to its path\n";
    expect(start()).toMatchObject({ status: 1, stderr });
    rmSync(builder("removed/node"));
    expect(start()).toMatchObject({ status: 1, stderr });
    builder("old/node", "18.0.0");
    expect(start()).toMatchObject({ status: 1, stderr });
    expect(others.filter(wasAsked)).toEqual([]);
  });

  test("uses the Node of the build if PATH has none that is new enough, also for a member", () => {
    node("path/node", "18.0.0");
    const file = builder("any where/node");
    expect(report({}, ["--name", "a b"])).toMatchObject({
      env: { USED: file },
      flags: ["--no-warnings"],
      words: ["--name", "a b"],
    });
  });

  test("uses QUORATE_NODE and nothing else if it is set", () => {
    node("path/node");
    const [own, named] = [node("own/node"), node("path/nodejs")];
    expect([used({ QUORATE_NODE: own }), used({ QUORATE_NODE: "nodejs" })]).toEqual([own, named]);
    for (const QUORATE_NODE of [node("old/node", "18.0.0"), join(home, "missing"), home]) {
      const stderr = `quorate: QUORATE_NODE is ${QUORATE_NODE}, which is not Node 900.19 or newer. Set it to the path of such a program, or unset it\n`;
      expect(start({ QUORATE_NODE })).toMatchObject({ status: 1, stderr });
    }
  });

  test.each([
    ["n/bin/node", 0o757],
    ["n/bin", 0o777],
    ["n/bin", 0o1777],
    ["n", 0o777],
  ])("never runs a Node if all users can write to %s (%i)", (place, mode) => {
    const file = builder("n/bin/node");
    mkdirSync(join(home, "prefix/bin"), { mode: 0o755 });
    symlinkSync(file, join(home, "prefix/bin/node"));
    chmodSync(join(home, place), mode);
    for (const path of [file, join(home, "prefix/bin/node")]) {
      write(join(root, "dist/node-path"), `${path}\n`);
      const { status, stderr } = start();
      expect(stderr).toContain(`quorate: skipped ${path}, because another user could replace it\n`);
      expect(stderr).toMatch(/found no Node 900.19 or newer .* set QUORATE_NODE to its path\n$/);
      expect([status, wasAsked(file)]).toEqual([1, false]);
    }
  });

  test.runIf(process.getuid?.() === 0)("never runs a Node that another user owns, or whose group can write", () => {
    const file = builder("n/bin/node");
    chownSync(dirname(file), 4_321, 0);
    expect(start().stderr).toContain(`skipped ${file}`);
    chownSync(dirname(file), 0, 4_321);
    chmodSync(dirname(file), 0o775);
    expect(start().stderr).toContain(`skipped ${file}`);
    expect(wasAsked(file)).toBe(false);
  });

  test("reads the version from the header of an installation", () => {
    const file = node("path/node");
    const header = (minor: number): string =>
      `// Node\n\n#define NODE_MAJOR_VERSION 900\n#define NODE_MINOR_VERSION ${minor}\n`;
    write(join(home, "include/node/node_version.h"), header(19));
    expect([used(), wasAsked(file)]).toEqual([file, false]);
    write(join(home, "include/node/node_version.h"), header(18));
    expect([used(), wasAsked(file)]).toEqual([file, true]);
  });
});

describe("with a Node on PATH", () => {
  beforeEach(() => void node("path/node"));

  test.each([
    ["quorate", "get", false],
    ["quorate", "--user=a:b", false],
    ["quorate", "-wjson", false],
    ["etcdctl", "--debug", false],
    ["quorate", "restore", true],
    ["etcdutl", "snapshot restore file", true],
    ["etcdctl", "--name a snapshot -w json restore file", true],
    ["etcdctl", "--data-dir=d defrag", true],
    ["etcdctl", "snapshot save file", false],
    ["etcdctl", "lock a etcdutl snapshot restore file", false],
    ["etcd", "--key-file=k", true],
    ["etcd", "-wal-dir=w", true],
  ])("a link to a link: %s %s gets the flags of a member: %s", (name, line, isMember) => {
    symlinkSync(program, join(home, "between"));
    symlinkSync("between", join(home, name));
    expect(report({}, line.split(" "), join(home, name)).flags).toEqual(isMember ? ["--no-warnings"] : []);
  });

  test("a copy, and a link to it, say what to do", () => {
    const copy = join(home, "etcdctl");
    cpSync(program, copy);
    write(join(home, "start.sh"), "echo the script of another program");
    symlinkSync(copy, join(home, "etcd"));
    const refusal = { status: 1, stdout: "", stderr: expect.stringContaining("Replace the copy with a link") };
    for (const file of [copy, join(home, "etcd")]) {
      for (const word of ["get", "--version"]) expect(start({}, [word], file)).toMatchObject(refusal);
    }
  });

  test("a command gets its caller's variables, but Node does not read NODE_EXTRA_CA_CERTS at its start", () => {
    // Node would warn of the missing file.
    const given = { NODE_EXTRA_CA_CERTS: join(home, "missing.pem"), program: "p", file: "f", root: "r" };
    const { env } = report(given);
    expect(env).toMatchObject({ ...given, PATH: join(home, "path") });
    expect(Object.keys(env).filter((name) => /^(QUORATE|q)_/.test(name))).toEqual([]);
  });
});

test.each(["-wal-dir=w", "-warning-apply-duration=1s", "-watch-progress-notify-interval=1s"])(
  "%s as the first word is a flag of a member, not -w of a command",
  (flag) => expect(spawnSync(quorate, [flag, "-version"], { encoding: "utf8" }).stdout).toContain("etcd Version: "),
);
