/** Scripts find a member by the name under which it was started. */
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { mkdtemp, rm, symlink } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { commandLineOf } from "../../../src/platform/process/process-name.ts";
import { type Cluster, quorate, startCluster } from "../../support/cluster.ts";

const FLAGS = ["--initial-cluster-token", 'a "b" \\ ü', "--discovery-srv-name", "", "--host-whitelist", "x/other"];
const wordsOf = (tool: string, ...words: string[]): string[] =>
  spawnSync(tool, words, { encoding: "utf8" }).stdout.split(/\s+/);

describe.runIf(process.platform === "linux")("a member that was started as etcd", () => {
  let directory: string;
  let cluster: Cluster;
  let pid: string;
  beforeAll(async () => {
    directory = await mkdtemp(join(tmpdir(), "quorate name-"));
    await symlink(quorate, join(directory, "etcd"));
    cluster = await startCluster(1, FLAGS, join(directory, "etcd"));
    pid = String(cluster.member(0).pid);
  });
  afterAll(async () => {
    await cluster?.destroy();
    await rm(directory, { recursive: true, force: true });
  });

  test("has this name, and its command line has the path and the exact flags", () => {
    expect(readFileSync(`/proc/${pid}/comm`, "utf8")).toBe("etcd\n");
    const words = commandLineOf(pid);
    expect([words[0], ...words.slice(-FLAGS.length)]).toEqual([join(directory, "etcd"), ...FLAGS]);
  });

  test("is found by pgrep, by name and by flag", () => {
    expect(wordsOf("pgrep", "-x", "etcd")).toContain(pid);
    expect(wordsOf("pgrep", "-f", "/etcd.* --host-whitelist x/other")).toContain(pid);
  });

  test("is found by pidof, and not under the end of its last flag", () => {
    expect(wordsOf("pidof", "etcd")).toContain(pid);
    expect(wordsOf("pidof", "other")).not.toContain(pid);
  });
});

test.runIf(process.platform === "linux")(
  "a command has its name, and a member of the library renames nothing",
  async () => {
    const script = `
    const name = () => require("node:fs").readFileSync("/proc/self/comm", "utf8") + process.title;
    const before = name();
    require("quorate/testing").testCluster().then(async (cluster) => {
      const db = cluster.endpoints.join();
      const words = ["--endpoints", db, "lock", "l", "--", "sh", "-c", "cat /proc/$PPID/comm"];
      const { stdout } = await require("node:util").promisify(require("node:child_process").execFile)(process.argv[1], words);
      console.log(stdout.trim(), name() === before);
      await cluster.stop();
    });`;
    const { stdout, stderr } = spawnSync(process.execPath, ["-e", script, quorate], {
      encoding: "utf8",
      timeout: 60_000,
    });
    expect({ stdout, stderr }).toEqual({ stdout: "quorate true\n", stderr: "" });
  },
);
