import { once } from "node:events";
import { mkdtemp, readdir, readFile, rm, stat, writeFile } from "node:fs/promises";
import { connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import { localClusterId } from "../../../src/tools/cli/backup/local-cluster.ts";
import { type Cluster, quorate, startCluster } from "../../support/cluster.ts";
import { etcdBinary, run } from "../../support/etcdctl.ts";
import { metricsOf, sumOf } from "../../support/metrics.ts";
import { freePort, freePorts } from "../../support/ports.ts";

const programs = Object.entries({ quorate, etcd: etcdBinary });

describe.each(programs)("quorate backup of %s", (program, binary) => {
  let cluster: Cluster;
  let directory: string;
  beforeAll(async () => {
    directory = await mkdtemp(join(tmpdir(), "quorate-backups-"));
    cluster = await startCluster(3, [], binary);
    await cluster.client().put("a", "1");
  });
  afterAll(async () => {
    await cluster?.destroy();
    await rm(directory, { recursive: true, force: true });
  });
  const backUp = (endpoints: readonly string[], ...flags: string[]) =>
    run(quorate, ["backup", directory, `--endpoints=${endpoints}`, "--dial-timeout=5s", ...flags]);

  test.skipIf(program === "quorate")("deletes only old backups of its cluster on this machine", async () => {
    const id = (await cluster.client().status()).header?.clusterId.toString(16);
    const place = localClusterId(
      [],
      cluster.endpoints.map((endpoint) => `http://${endpoint}`),
    );
    const old = (origin: string) => `backup-20200101T000000Z-${origin}-rev1.db`;
    const kept = [`${id}-0123456789abcdef`, `abc-${place}`, `${id}`].map(old);
    for (const name of [...kept, old(`${id}-${place}`)]) await writeFile(join(directory, name), "");
    const { code, stdout, stderr } = await backUp(cluster.endpoints, "--keep=1");
    expect([code, stderr]).toEqual([0, ""]);
    const [, saved = ""] = /^Saved and checked .*\/(backup-.*-rev2\.db): 1 key\nDeleted .*\n$/.exec(stdout) ?? [];
    expect((await readdir(directory)).sort()).toEqual([...kept, saved].sort());
  });

  test.runIf(program === "quorate")(
    "passes over a member that is down, and deletes only old backups of its timeline",
    async () => {
      const id = (await cluster.client().status()).header?.clusterId.toString(16);
      const { timeline } = await cluster.client().unary(rpcs.MaintenanceStatus, { withTimeline: true });
      const kept = [
        `backup-29990101T000000Z-${id}-${timeline}-rev1.db`,
        `backup-20200102T000000Z-${id}-${timeline}-rev1.db`,
        `backup-20200101T000000Z-${id}-0123456789abcdef-rev1.db`,
        `backup-20200101T000000Z-${id}-rev1.db`,
        "backup-20200101T000000Z-abc-rev1.db",
        "before-upgrade.db",
      ];
      const beforeLoss = `backup-20190101T000000Z-${id}-${timeline}-rev900.db`;
      const oldest = `backup-20200101T000000Z-${id}-${timeline}-rev1.db`;
      for (const name of [...kept, beforeLoss, oldest]) await writeFile(join(directory, name), "");
      const { code, stdout, stderr } = await backUp(
        [`127.0.0.1:${await freePorts(1)}`, ...cluster.endpoints],
        "--keep=2",
      );
      expect([code, stderr]).toEqual([0, expect.stringContaining(`Kept ${join(directory, beforeLoss)}`)]);
      const [, saved = ""] = /^Saved and checked .*\/(backup-.*-rev2\.db): 1 key\nDeleted .*\n$/.exec(stdout) ?? [];
      expect(saved).toContain(`-${id}-${timeline}-`);
      expect((await readdir(directory)).sort()).toEqual([...kept, beforeLoss, saved].sort());
      expect((await stat(join(directory, saved))).mode & 0o777).toBe(0o600);
      const times = await Promise.all(
        cluster.members.map(async (member) =>
          sumOf(await metricsOf(member), "quorate_snapshot_saved_timestamp_seconds"),
        ),
      );
      expect(times.filter((time) => time !== 0)).toEqual([expect.closeTo(Date.now() / 1_000, -2)]);
    },
  );

  test.runIf(program === "quorate")("`snapshot save` needs no sync of the directory", async () => {
    const refusal = `import fs from "node:fs"; import { syncBuiltinESMExports } from "node:module";
      const { open } = fs.promises;
      fs.promises.open = (path, ...rest) =>
        path === "${directory}" ? Promise.reject(Object.assign(new Error("EACCES"), { code: "EACCES" })) : open(path, ...rest);
      syncBuiltinESMExports();`;
    const env = { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(refusal)}` };
    const path = join(directory, "single.db");
    const result = await run(quorate, ["snapshot", "save", path, `--endpoints=${cluster.member(0).endpoint}`], { env });
    expect(result).toEqual({ code: 0, stdout: `Snapshot saved at ${path}\n`, stderr: "" });
  });

  test("takes the next endpoint whenever its source dies during the download", async () => {
    await cluster.client().put("large", "x".repeat(500_000));
    const { endpoint } = cluster.member(0);
    const relay = createServer((client) => {
      const member = connect(Number(endpoint.split(":").at(-1)), "127.0.0.1");
      client.on("error", () => member.destroy()).pipe(member);
      member.on("data", (chunk) => (member.bytesRead < 200_000 ? client.write(chunk) : member.destroy()));
      for (const event of ["error", "close"]) member.on(event, () => client.end());
    });
    const port = await freePort();
    await once(relay.listen(port, "127.0.0.1"), "listening");
    onTestFinished(() => void relay.close());
    const dying = `127.0.0.1:${port}`;
    const before = await readdir(directory);
    expect(await backUp([dying], "--keep=1")).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("no backup was saved"),
    });
    expect(await readdir(directory)).toEqual(before);
    const { code, stdout, stderr } = await backUp([dying, dying, endpoint]);
    expect([code, stdout]).toEqual([0, expect.stringContaining(": 2 keys")]);
    expect(stderr.match(/The backup from .* has failed/g)).toHaveLength(2);
    expect(await readdir(directory)).toHaveLength(before.length + 1);
  });

  test("changes nothing if the member may be out of date", async () => {
    const before = await readdir(directory);
    await Promise.all(cluster.members.slice(1).map((member) => member.kill()));
    const { code, stderr } = await backUp([cluster.member(0).endpoint], "--keep=1", "--command-timeout=1s");
    expect([code, stderr]).toEqual([1, expect.stringContaining("no member has confirmed that its data is current")]);
    expect(await readdir(directory)).toEqual(before);
  });

  test("`snapshot save` replaces no file without a quorum, unless it is asked for the member's own state", async () => {
    const path = join(directory, "nightly.db");
    await writeFile(path, "yesterday");
    const save = (...flags: string[]) =>
      run(quorate, [
        "snapshot",
        "save",
        path,
        `--endpoints=${cluster.member(0).endpoint}`,
        "--dial-timeout=30s",
        ...flags,
      ]);
    expect(await save("--command-timeout=1s")).toMatchObject({
      code: 5,
      stdout: "",
      stderr: expect.stringMatching(/nothing was saved.*--consistency=s/s),
    });
    expect(await readFile(path, "utf8")).toBe("yesterday");
    const backedUpAt = async () =>
      sumOf(await metricsOf(cluster.member(0)), "quorate_snapshot_saved_timestamp_seconds");
    const before = await backedUpAt();
    expect(await save("--consistency=s")).toMatchObject({ code: 0 });
    expect(await backedUpAt(), "an old state must not silence the alert for old backups").toBe(before);
    expect(await run(quorate, ["status", path])).toMatchObject({ code: 0 });
  });
});
