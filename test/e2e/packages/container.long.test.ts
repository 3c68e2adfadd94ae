import { chmod, mkdir, readFile, symlink, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { beforeEach, describe, expect, test } from "vitest";
import { quorate, root } from "../../support/cluster.ts";
import { run } from "../../support/etcdctl.ts";
import { directoryForTest, forTest, startForTest } from "../../support/fixtures.ts";
import { Certificates, createSecureCluster } from "../../support/secure-cluster.ts";

/** The programs of the image, without an engine. test/docker tests the image itself. */
let directory: string;
beforeEach(() => {
  directory = directoryForTest();
});

describe("the entry point of the image", () => {
  /** Prints the command that the entry point runs, and its settings. */
  async function started(words: readonly string[], env: Readonly<Record<string, string>> = {}): Promise<string> {
    const programs = join(directory, "bin");
    await mkdir(programs, { recursive: true });
    const program = join(programs, "quorate");
    await writeFile(
      program,
      '#!/bin/sh\necho "$(basename "$0") $*"; env | grep -e ^ETCD -e ^QUORATE_DEFAULT -e ^QUORATE_LISTENS | sort\n',
    );
    await chmod(program, 0o755);
    await symlink(program, join(programs, "etcd")).catch(() => undefined);
    const inherited = Object.keys(process.env).filter((name) => name.startsWith("ETCD"));
    const clean = Object.fromEntries(inherited.map((name) => [name, undefined]));
    const path = `${programs}:${process.env["PATH"]}`;
    const result = await run(join(root, "bin", "container.sh"), words, { env: { ...clean, ...env, PATH: path } });
    expect(result.stderr).toBe("");
    return result.stdout.trim();
  }
  const DEFAULTS = [
    "ETCD_ADVERTISE_CLIENT_URLS=http://127.0.0.1:2379",
    "ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:2379",
    "QUORATE_DEFAULT_DATA_DIR=/data",
    "QUORATE_DEFAULT_LISTEN_PEER_URLS=http://0.0.0.0:2380",
    "QUORATE_LISTENS_BY_DEFAULT=true",
  ];

  test("runs a member with and without the word etcd, or another command", async () => {
    expect(await started([])).toBe(["quorate ", ...DEFAULTS].join("\n"));
    expect(await started(["--name", "a b"])).toBe(["quorate --name a b", ...DEFAULTS].join("\n"));
    expect(await started(["etcd", "--name=a"])).toBe(["etcd --name=a", ...DEFAULTS].join("\n"));
    expect(await started(["restore", "x.db"])).toContain("quorate restore x.db");
    expect(await started(["echo", "hello"])).toBe("hello");
  });

  test("sets only what neither the flags nor the variables set", async () => {
    const flags = ["--data-dir", "/etcd-data", "-listen-client-urls=http://0.0.0.0:4001"];
    const env = { ETCD_LISTEN_PEER_URLS: "http://0.0.0.0:4002" };
    expect(await started(["etcd", ...flags], env)).toBe(
      [`etcd ${flags.join(" ")}`, DEFAULTS[0], "ETCD_LISTEN_PEER_URLS=http://0.0.0.0:4002", DEFAULTS[3]].join("\n"),
    );
    expect(await started([], { ETCD_LISTEN_CLIENT_URLS: "http://0.0.0.0:2379" })).not.toContain(DEFAULTS[4]);
    expect(await started([], { ETCD_LISTEN_CLIENT_URLS: "" })).toContain(DEFAULTS[4]);
    expect(await started(["--config-file=/etc/quorate.yaml"])).toBe("quorate --config-file=/etc/quorate.yaml");
  });
});

test("the image is labelled with the version of the package", async () => {
  const { version } = JSON.parse(await readFile(join(root, "package.json"), "utf8"));
  expect(await readFile(join(root, "Dockerfile"), "utf8")).toContain(`org.opencontainers.image.version="${version}"`);
});

test("the build of the image finds the commit of a clone without git", async () => {
  const git = async (...words: string[]): Promise<string> => {
    const result = await run("git", ["-c", "user.name=t", "-c", "user.email=t@example.com", ...words], {
      cwd: directory,
    });
    expect(result.code, result.stderr).toBe(0);
    return result.stdout;
  };
  const expectCommit = async (stdout: string): Promise<void> => {
    const script = join(root, "scripts", "build", "head-commit.sh");
    expect(await run("sh", [script], { cwd: directory })).toEqual({ code: 0, stdout, stderr: "" });
  };
  await expectCommit("");
  await git("init", "--initial-branch=topic/one");
  await expectCommit("");
  for (const step of [["branch", "topic/one-more"], ["pack-refs", "--all"], ["status"], ["checkout", "--detach"]]) {
    await git("commit", "--allow-empty", "--no-gpg-sign", "--message=next");
    await git(...step);
    await expectCommit(await git("rev-parse", "HEAD"));
  }
});

describe("the health check of the image", () => {
  const check = (pid: number): ReturnType<typeof run> => run(quorate, ["endpoint", "health", "--local", String(pid)]);

  test("asks the member at its own address", async () => {
    const member = (await startForTest(1)).member(0);
    expect(await check(member.pid)).toMatchObject({ code: 0, stdout: '{"health":"true","reason":""}\n' });
    const { pid } = member;
    await member.kill();
    expect(await check(pid)).toMatchObject({ code: 1, stdout: expect.stringContaining("no member runs here") });
  });

  test("fails without a majority, also if the member refuses its own certificate", async () => {
    const certificates = new Certificates();
    certificates.files.write("member", certificates.authority.issue("member", "serverAuth"));
    const member = forTest(await createSecureCluster(certificates, [quorate, quorate])).member(0);
    member.start();
    await member.logged("joined the cluster's peers");
    expect(await check(member.pid)).toMatchObject({ code: 1, stdout: expect.stringContaining("not ready") });
  });

  test.each([
    ["both", '{"health":"true","reason":""}\n'],
    ["serverAuth", "ready; /health needs the certificate of a client\n"],
  ] as const)("over TLS, with a certificate for %s", async (use, answer) => {
    const certificates = new Certificates();
    certificates.files.write("member", certificates.authority.issue("member", use));
    const member = forTest(await createSecureCluster(certificates, [quorate])).member(0);
    member.start();
    await member.ready();
    expect(await check(member.pid)).toMatchObject({ code: 0, stdout: answer });
  });
});
