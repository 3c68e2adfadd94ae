import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { QuorateContainer } from "../../src/embed/container.ts";
import { root } from "../support/cluster.ts";
import { run } from "../support/etcdctl.ts";
import { BASE, BUILD_MS, type ComposeCluster, createComposeCluster, until } from "./compose-cluster.ts";

const MIB = 1024 ** 2;
const OPEN = "--env=ALLOW_NONE_AUTHENTICATION=yes";
const PATIENT = ["--dial-timeout=60s", "--command-timeout=60s"];

/** Returns stdout. Fails the test if the command fails. */
async function docker(...words: string[]): Promise<string> {
  const result = await run("docker", words);
  expect(result.code, `docker ${words.join(" ")}: ${result.stdout}${result.stderr}`).toBe(0);
  return result.stdout.trim();
}

describe("the image", { concurrent: true }, () => {
  let cluster: ComposeCluster;
  let image: string;
  let directory: string;
  const containers: string[] = [];
  const volumes: string[] = [];

  beforeAll(async () => {
    directory = await mkdtemp(join(tmpdir(), "quorate-image-"));
    cluster = await createComposeCluster();
    image = cluster.image;
    await cluster.build();
  }, BUILD_MS);

  afterAll(async () => {
    if (containers.length > 0) await docker("rm", "--force", "--volumes", ...containers);
    if (volumes.length > 0) await docker("volume", "rm", "--force", ...volumes);
    await cluster?.destroy();
    await rm(directory, { recursive: true, force: true });
  });

  async function create(...words: string[]): Promise<string> {
    const id = await docker("create", "--network=none", ...words);
    containers.push(id);
    return id;
  }

  const shell = (script: string): Promise<string> =>
    docker("run", "--rm", "--network=none", image, "sh", "-ec", script);

  test("has a shell and an ordinary user, but neither Node nor npm, and is about as large as its base", async () => {
    expect(await shell("id -u; pwd; stat -c %a /tmp; ls /quorate")).toBe(
      ["1000", "/data", "1777", "LICENSE", "LICENSES.txt", "bin", "quorate.cdx.json"].join("\n"),
    );
    const names = "-name node -type f -o -name npm -o -name node_modules -o -name 'yarn*'";
    expect(await shell(`find /usr /opt /quorate ${names}`)).toBe("");
    const sizes = await docker("image", "inspect", "--format={{.Size}}", image, BASE);
    const [bytes, base] = sizes.split("\n").map(Number) as [number, number];
    console.log(`  image: ${(bytes / 1e6).toFixed(0)} MB, its base with Node: ${(base / 1e6).toFixed(0)} MB`);
    // The program adds about 12 MB to Node. A second Node or the installed packages would add 100 MB.
    expect(bytes - base).toBeLessThan(16e6);
  });

  test("names its version and its commit", async () => {
    const { version } = JSON.parse(await readFile(join(root, "package.json"), "utf8"));
    const commit =
      process.env["QUORATE_COMMIT"] || (await run("sh", ["scripts/build/head-commit.sh"], { cwd: root })).stdout;
    const said = await run("docker", ["run", "--rm", "--network=none", image, "--version"]);
    expect([said.code, said.stderr]).toEqual([0, ""]);
    expect(said.stdout).toContain(`Quorate Version: ${version}`);
    expect(said.stdout).toContain(`Git SHA: ${commit.slice(0, 7) || "none"}`);
  });

  test("a member runs with any user, a read-only root, no capabilities, and no place to write a program", async () => {
    const id = await create(
      ...["--user=12345:0", "--read-only", "--cap-drop=ALL", "--security-opt=no-new-privileges", "--memory=512m"],
      ...["--tmpfs=/member:noexec,mode=1777", "--ipc=none", "--workdir=/", "--health-interval=1s"],
      ...[image, "etcd", "--data-dir=/member/data", "--listen-client-urls=http://127.0.0.1:4001"],
    );
    const inside = (...words: string[]): Promise<string> => docker("exec", id, ...words);
    const ctl = (...words: string[]): Promise<string> => inside("etcdctl", "--endpoints=127.0.0.1:4001", ...words);
    await docker("start", id);
    await until("the member is healthy", async () => {
      const state = await docker("inspect", "--format={{.State.Status}} {{.State.Health.Status}}", id);
      if (!state.startsWith("running")) throw new Error((await run("docker", ["logs", id])).stderr);
      return state === "running healthy";
    });
    expect(await inside("cat", "/proc/1/comm")).toBe("etcd");

    // Half of the memory, and three spaces of 16 MiB for new objects.
    const scrape = "exec 3<>/dev/tcp/127.0.0.1/4001; printf 'GET /metrics HTTP/1.0\\r\\n\\r\\n' >&3; cat <&3";
    const limit = /^quorate_heap_limit_bytes (\S+)/m.exec(await inside("bash", "-c", scrape))?.[1];
    expect(Number(limit) / MIB).toBe(256 + 3 * 8);

    // A password needs a thread and a native module, and a restore opens a store.
    await ctl("user", "add", "someone:secret");
    await ctl("snapshot", "save", "/member/backup.db");
    await inside("etcdutl", "snapshot", "restore", "/member/backup.db", "--data-dir=/member/restored");

    await docker("stop", "--time=30", id);
    expect((await run("docker", ["logs", id])).stderr).toContain("closed etcd server");
  });

  test.each([
    ["Bitnami's image", "/bitnami/etcd", "1001", [], "data"],
    ["etcd's image, without the entry point", "/var/lib/etcd", "0", ["--entrypoint=etcd"], "default.etcd"],
  ])("a member keeps its data on a volume for %s", async (_, target, user, options, dataDir) => {
    const volume = `${cluster.project}_of-user-${user}`;
    volumes.push(volume);
    const mount = `--volume=${volume}:${target}`;
    const once = ["run", "--rm", "--network=none", mount];
    await docker(...once, "--user=0", image, "sh", "-ec", `touch ${target}/used; chown -R ${user} ${target}`);
    const id = await create(mount, `--user=${user}`, OPEN, ...options, image);
    await docker("start", id);
    await docker("exec", id, "etcdctl", ...PATIENT, "put", "k", "v");
    await docker("exec", id, "test", "-d", `${target}/${dataDir}/member/wal`);
    if (target === "/var/lib/etcd") {
      // A relative directory must be where a member with the same setting looks for it.
      await docker("exec", id, "etcdctl", "snapshot", "save", "/tmp/backup.db");
      await docker("exec", id, "etcdutl", "snapshot", "restore", "/tmp/backup.db", "--data-dir=restored");
      await docker("exec", id, "test", "-d", `${target}/restored/member/wal`);
    }
    // The image's own user cannot see that data, and must not start empty beside it.
    const refused = await run("docker", [...once, ...options, image]);
    expect(refused).toMatchObject({
      code: 1,
      stderr: expect.stringContaining(`whether ${target}/${dataDir} has data`),
    });
  });

  test("bootstraps no open cluster by default, but serves one that exists", async () => {
    const volume = `${cluster.project}_open`;
    volumes.push(volume);
    const mount = `--volume=${volume}:/data`;
    expect(await run("docker", ["run", "--rm", "--network=none", mount, image])).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/ETCD_ROOT_PASSWORD.*ALLOW_NONE_AUTHENTICATION=yes/),
    });
    const first = await create(mount, OPEN, image);
    await docker("start", first);
    await docker("exec", first, "etcdctl", ...PATIENT, "put", "k", "v");
    await docker("stop", "--time=30", first);
    const second = await create(mount, image);
    await docker("start", second);
    expect(await docker("exec", second, "etcdctl", ...PATIENT, "get", "k")).toBe("k\nv");
  });

  test("etcdctl runs when it was copied out, by the engine or into a shared folder", async () => {
    const copy = join(directory, "etcdctl");
    await docker("cp", `${await create(image)}:/usr/local/bin/etcdctl`, copy);
    const said = await run(copy, ["version"]);
    expect(said).toMatchObject({ code: 0, stdout: expect.stringContaining("etcdctl version") });
    expect(await shell("cp /usr/local/bin/etcdctl /data; /data/etcdctl version")).toBe(said.stdout.trim());
  });

  test.each(["certs", "force-new-cluster"])("%s is a subcommand", async (name) => {
    expect(await docker("run", "--rm", "--network=none", image, name, "--help")).toContain(`quorate ${name}`);
  });

  test("Testcontainers start a member from it", async () => {
    // The container that would clean up is an image of its own, which tests do not pull.
    await using container = await new QuorateContainer(image).withAutoCleanup(false).start();
    await using db = container.connect();
    await db.put("k", "v");
    expect((await db.get("k"))?.value).toBe("v");
  });
});
