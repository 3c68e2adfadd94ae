/** The single executable, and what it has in common with the clone. test/release has it on a machine without Node. */

import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import {
  cpSync,
  linkSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { sizeFlags, thisEngine } from "../../../src/platform/process/engine-flags.ts";
import { runningProcesses } from "../../../src/tools/cli/leases/job/process-table.ts";
import { type Cluster, createCluster, quorate, root, startCluster } from "../../support/cluster.ts";
import { run } from "../../support/etcdctl.ts";
import { metricsOf, sumOf } from "../../support/metrics.ts";
import { freePort } from "../../support/ports.ts";
import { SHORT_LOG } from "../../support/reconfigure.ts";
import { until } from "../../support/until.ts";
import { startConsole } from "../../tools/console/running-console.ts";
import { segmentsOf } from "../replication/log-cuts.ts";

const directory = mkdtempSync(join(tmpdir(), "quorate-executable-"));
const built = join(directory, "built");
let cluster: Cluster | undefined;
afterEach(() => cluster?.destroy());
afterAll(() => rmSync(directory, { recursive: true }));

/** Each installs the program in a new folder and returns its path. */
const installations = {
  executable(folder: string) {
    linkSync(join(built, "quorate"), join(folder, "quorate"));
    return join(folder, "quorate");
  },
  clone(folder: string) {
    const packages = ["classic-level", "bcrypt", "node-gyp-build", "@node-rs", "snappy", "@napi-rs", "@koromix"];
    for (const part of ["package.json", "bin", "dist/program", ...packages.map((name) => `node_modules/${name}`)]) {
      cpSync(join(root, part), join(folder, part), { recursive: true });
    }
    return join(folder, "bin", "quorate");
  },
};
const newFolder = (): string => mkdtempSync(join(directory, "place-"));

async function command(endpoint: string, ...words: string[]): Promise<string> {
  const { code, stdout, stderr } = await run(quorate, [`--endpoints=${endpoint}`, "--command-timeout=30s", ...words]);
  if (code !== 0) throw new Error(`${words.join(" ")}: ${stderr}`);
  return stdout;
}

describe.runIf(process.platform === "linux")("the program", () => {
  beforeAll(async () => {
    mkdirSync(built);
    expect(await run(process.execPath, [join(root, "scripts", "build", "executable.mjs"), built])).toMatchObject({
      code: 0,
    });
  });

  test.each(Object.entries(installations))(
    "%s: after its files are deleted, first logins, backups, a follower's snapshot and a new life work",
    async (_, install) => {
      const folder = newFolder();
      cluster = await startCluster(3, SHORT_LOG, install(folder));
      rmSync(folder, { recursive: true });

      const [behind] = await cluster.followers();
      const leader = await cluster.leader();
      if (behind === undefined) throw new Error("no follower");
      behind.signal("SIGSTOP");
      const client = cluster.client(leader);
      // More than the leader sends without an acknowledgement.
      for (let count = 0; count < 40; count++) await client.put("large", "v".repeat(1 << 20));
      const first = (await segmentsOf(leader)).at(-1) ?? "";
      await until("the leader cuts its log", async () => {
        await Promise.all(Array.from({ length: 50 }, (_, key) => client.put(`k${key}`, "v".repeat(1_000))));
        return ((await segmentsOf(leader))[0] ?? "") > first;
      });
      await client.put("last", "write");
      behind.signal("SIGCONT");
      await behind.logged("applied snapshot", 30_000);
      await until("its second life", () => behind.log.split("ready to serve client requests").length > 2, 90_000);
      expect(await command(behind.endpoint, "get", "last", "--consistency=s")).toBe("last\nwrite\n");

      await command(behind.endpoint, "user", "add", "root:secret");
      await command(behind.endpoint, "auth", "enable");
      const file = join(cluster.directory, "backup.db");
      for (const { endpoint } of cluster.members) {
        await command(endpoint, "--user=root:secret", "snapshot", "save", file);
        expect(await command(endpoint, "snapshot", "status", file, "-w", "json")).toMatch(/"revision":\d{2,}/);
      }
      await behind.logged('"caller":"member/');
      expect(behind.log).not.toContain('"caller":"program/');
    },
  );

  test("the executable has the settings of the clone, keeps inherited pipes, and survives a hang-up", async () => {
    cluster = await createCluster(1);
    const { flags, endpoint } = cluster.member(0);
    const config = join(cluster.directory, "quorate.yaml");
    writeFileSync(config, flags.map((flag) => flag.replace(/^--([^=]+)=/, "$1: ")).join("\n"));
    const program = join(newFolder(), "etcd");
    symlinkSync(installations.executable(newFolder()), program);
    const temporary = newFolder();
    const child = spawn("bash", ["-c", 'exec "$0" --config-file <(cat "$1")', program, config], {
      env: { ...process.env, NODE_OPTIONS: "", TMPDIR: temporary },
      stdio: "ignore",
    });
    try {
      await until(
        "the member",
        async () => (await run(quorate, [`--endpoints=${endpoint}`, "put", "k", "v"])).code === 0,
      );
      const variables = readFileSync(`/proc/${child.pid}/environ`, "utf8").split("\0");
      expect(variables).toContain(`NODE_OPTIONS=${sizeFlags(thisEngine("")).join(" ")}`);
      expect(variables).toEqual(expect.arrayContaining(["UV_THREADPOOL_SIZE=16", "MALLOC_ARENA_MAX=1"]));
      expect(readFileSync(`/proc/${child.pid}/comm`, "utf8")).toBe(`${basename(program)}\n`);
      expect(readdirSync(temporary)).toEqual([]);
      child.kill("SIGHUP");
      expect(await command(endpoint, "put", "k", "after")).toBe("OK\n");
    } finally {
      child.kill("SIGTERM");
    }
    expect(await once(child, "exit")).toEqual([null, "SIGTERM"]);
  });

  test("a member stops when the parent closes its IPC channel", async () => {
    cluster = await createCluster(1);
    const { flags, endpoint } = cluster.member(0);
    const child = spawn(join(built, "quorate"), flags, { stdio: ["ignore", "ignore", "ignore", "ipc"] });
    const exit = once(child, "exit");
    try {
      await until("the member", async () => (await run(quorate, [`--endpoints=${endpoint}`, "get", "k"])).code === 0);
      child.disconnect();
      expect(await exit).toEqual([null, "SIGTERM"]);
    } finally {
      child.kill("SIGKILL");
    }
  });

  test("the executable contains the console, its page, and the licenses of the page's libraries", async () => {
    const { url, stop } = await startConsole(
      [`--endpoints=127.0.0.1:${await freePort()}`],
      {},
      installations.executable(newFolder()),
    );
    try {
      expect(await (await fetch(url.replace("/?", "/page.js?"))).text()).toContain("Skip to the content");
    } finally {
      await stop();
    }
    expect(readFileSync(join(built, "LICENSES.txt"), "utf8")).toContain("This program contains preact ");
  });

  test("a backup takes one snapshot, although the executable starts again to size its heap", async () => {
    cluster = await startCluster(1);
    const folder = newFolder();
    const { code } = await run(join(built, "quorate"), ["backup", folder, `--endpoints=${cluster.endpoints}`]);
    const snapshots = sumOf(await metricsOf(cluster.member(0)), "grpc_server_started_total", {
      grpc_method: "Snapshot",
    });
    expect([code, snapshots]).toEqual([0, 1]);
  });

  test("the executable is its own watchdog, which ends the job of a lock after the command is killed", async () => {
    cluster = await startCluster(1);
    const words = ["lock", "job", `--endpoints=${cluster.endpoints}`, "--", "sh", "-c", "echo $$; exec sleep 600"];
    const child = spawn(join(built, "quorate"), words, { stdio: ["ignore", "pipe", "inherit"] });
    const job = Number(String(await once(child.stdout, "data")));
    const isRunning = () => runningProcesses().some(({ pid }) => pid === job);
    expect(isRunning()).toBe(true);
    child.kill("SIGKILL");
    await until("the job has ended", () => !isRunning());
  });

  test("a command for data has the heap of a member, and keeps the extra certificates", async () => {
    const probe = join(newFolder(), "probe.cjs");
    const printed = "process.env.NODE_OPTIONS, process.env.NODE_EXTRA_CA_CERTS";
    writeFileSync(probe, `process.on("exit", () => console.log(${printed}));`);
    const env = { NODE_OPTIONS: `--require=${probe}`, NODE_EXTRA_CA_CERTS: "/dev/null" };
    const { stdout } = await run(join(built, "quorate"), ["restore", "none.db"], { env });
    expect(stdout).toBe(`${[env.NODE_OPTIONS, ...sizeFlags(thisEngine(""))].join(" ")} /dev/null\n`);
  });

  /** Runs a script where nothing is executable but the program in /mnt, and /srv, which is empty. */
  function withoutExec(script: string) {
    const mounts =
      'mount --bind "$(dirname "$0")" /mnt; for at in /tmp /dev/shm; do mount -t tmpfs -o noexec none $at; done';
    const own = "mount -t tmpfs none /srv; cd /tmp; unset TMPDIR";
    const program = installations.executable(newFolder());
    return spawnSync("unshare", ["-rm", "sh", "-ec", `${mounts}; ${own}; ${script}`, program], { encoding: "utf8" });
  }

  test("without a place for its native modules, the executable says where it has tried", () => {
    const { status, stdout, stderr } = withoutExec("/mnt/quorate --version; /mnt/quorate --data-dir /tmp/data");
    expect(stdout).toContain("Quorate Version");
    expect(stderr).toMatch(/\/tmp: mounted with noexec\n.*\/dev\/shm: mounted with noexec\nSet TMPDIR/);
    expect(status).toBe(1);
  });

  test("it says the same if the data directory is named in a pipe, which it must not use up", () => {
    const { stderr } = withoutExec("echo 'data-dir: /srv/a' | /mnt/quorate --config-file /dev/stdin");
    expect(stderr).toContain("Set TMPDIR");
  });

  test("it unpacks them in the data directory if no other allows it, and leaves nothing there", () => {
    const { stdout, stderr } = withoutExec("/mnt/quorate restore none.db --data-dir /srv/a/b || ls -A /srv");
    expect(stderr).toContain("none.db");
    expect(stdout).toBe("");
  });

  test("without /proc, a member has metrics", async () => {
    const program = join(newFolder(), "quorate");
    const script = `mount -t tmpfs none /proc && exec ${join(built, "quorate")} "$@"`;
    writeFileSync(program, `#!/bin/sh\nexec unshare -rm sh -c '${script}' sh "$@"\n`, { mode: 0o755 });
    cluster = await startCluster(1, [], program);
    expect(await (await fetch(`http://${cluster.member(0).endpoint}/metrics`)).text()).toContain("quorate_build_info");
  });

  test("the build needs no network", () => {
    const folder = newFolder();
    cpSync(join(root, "dist", "program"), folder, { recursive: true });
    const script = `import("./scripts/build/code-cache.mjs").then((cache) => cache.writeCodeCache(process.argv[1]))`;
    const words = ["-rn", process.execPath, "-e", script, folder];
    expect(spawnSync("unshare", words, { cwd: root, encoding: "utf8" }).stderr).toContain("no loopback network");
    expect(spawnSync(process.execPath, [join(folder, "quorate.js"), "version"]).status).toBe(0);
  });
});
