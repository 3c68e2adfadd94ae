import { hash } from "node:crypto";
import { mkdtempSync, readdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, describe, expect, test } from "vitest";
import { type Cluster, type MemberProcess, quorate } from "../../support/cluster.ts";
import { run } from "../../support/etcdctl.ts";
import { directoryForTest, startForTest } from "../../support/fixtures.ts";
import { filesIn, stateOf, walOf } from "./damage.ts";

describe("one member and its data directory", () => {
  let cluster: Cluster;
  let member: MemberProcess;

  beforeEach(async () => {
    cluster = await startForTest(1);
    member = cluster.member(0);
    for (let n = 0; n < 20; n++) await cluster.client().put(`key${n}`, `value${n}`);
  });

  const walFile = async (): Promise<string> => (await filesIn(walOf(member), /\.wal$/))[0];

  /** The position after the last byte that is not zero. */
  const endOf = (bytes: Buffer): number => bytes.findLastIndex((byte) => byte !== 0) + 1;

  /** The names and contents of all files of the log. */
  const fingerprint = async (): Promise<string[]> =>
    (await filesIn(walOf(member), /^(?!lock\.)/)).map((file) => `${file} ${hash("sha256", readFileSync(file))}`);

  test("a flipped byte in the middle of the log: the start fails with file and offset, and changes nothing", async () => {
    await member.kill();
    const file = await walFile();
    const bytes = readFileSync(file);
    const position = Math.floor(endOf(bytes) / 2);
    const damaged = Buffer.from(bytes);
    damaged[position] = (damaged[position] as number) ^ 0x40;
    writeFileSync(file, damaged);
    const before = await fingerprint();

    expect(await member.failToStart()).toContain(file.split("/").at(-1) as string);
    expect(member.log).toMatch(/offset \d+/);
    expect(await fingerprint()).toEqual(before);

    writeFileSync(file, bytes);
    await cluster.start([member]);
    expect(await cluster.client(member).text("key19")).toBe("value19");
  });

  test("an incomplete last write is cut off and reported; every acknowledged write before it is there", async () => {
    await member.kill();
    const file = await walFile();
    const bytes = readFileSync(file);
    const end = endOf(bytes);
    // The last write is incomplete: the file ends inside it.
    writeFileSync(file, bytes.subarray(0, end - 3));
    await cluster.start([member]);
    expect(member.log).toContain("cut off a torn write at the end of the log");
    for (let n = 0; n < 19; n++) {
      expect(await cluster.client(member).text(`key${n}`)).toBe(`value${n}`);
    }
  });

  test("the state store is rebuilt from a complete log after its directory was moved away", async () => {
    const before = await cluster.client(member).hashKv();
    await member.kill("SIGTERM");
    renameSync(stateOf(member), join(cluster.directory, "moved-away"));
    await cluster.start([member]);
    const after = await cluster.client(member).hashKv();
    expect([after.hash, after.header?.revision]).toEqual([before.hash, before.header?.revision]);
    expect(await cluster.client(member).text("key7")).toBe("value7");
  });

  test("a member that lost its log refuses to start", async () => {
    await member.kill("SIGTERM");
    const elsewhere = mkdtempSync(join(cluster.directory, "empty-"));
    expect(await member.variant([`--wal-dir=${elsewhere}`]).failToStart()).toContain("there is no log in");
    expect(readdirSync(elsewhere)).toEqual([]);
  });

  test("SIGTERM and SIGINT stop the member gracefully, and then end its process; its files are private", async () => {
    expect(statSync(join(member.dataDir, "member")).mode & 0o777).toBe(0o700);
    expect(statSync(await walFile()).mode & 0o777).toBe(0o600);
    expect(await member.kill("SIGTERM")).toEqual({ code: null, signal: "SIGTERM" });
    expect(member.log).toContain('"closed etcd server"');
    await cluster.start([member]);
    expect(await member.kill("SIGINT")).toEqual({ code: null, signal: "SIGINT" });
  });
});

describe("a member of a cluster that lost its data directory", () => {
  test("is refused while the others know it, and they continue", async () => {
    const cluster = await startForTest(3);
    const lost = await cluster.follower();
    await lost.kill();
    expect(await lost.variant([`--data-dir=${lost.dataDir}-fresh`]).failToStart()).toContain(
      "has already been bootstrapped",
    );
    await cluster.client(cluster.members.find((member) => member.running) as MemberProcess).put("on", "we go");
    await cluster.start([lost]);
    expect(await cluster.client(lost).text("on")).toBe("we go");
  });
});

describe("a member that lost its disk while the others were down", () => {
  test("does not help a member that lags behind to become leader, whichever starts first; no acknowledged write is lost", async () => {
    const cluster = await startForTest(3);
    const [lagging, lost] = (await cluster.followers()) as [MemberProcess, MemberProcess];
    const kept = await cluster.leader();
    // Only its log will show that the others have run.
    await cluster.killSynced(lagging);
    for (let n = 0; n < 50; n++) await cluster.client(lost).put(`acknowledged/${n}`, "yes");
    await lost.kill();
    await kept.kill();
    rmSync(lost.dataDir, { recursive: true });

    lost.start();
    lagging.start();
    // It stops whether it could ask the other member at its start or only later, and stops again after a restart.
    await lost.logged("has already been bootstrapped");
    expect(await lost.exited()).toEqual({ code: 1, signal: null });
    expect(await lost.failToStart()).toContain("has already been bootstrapped");

    kept.start();
    await cluster.ready([kept, lagging]);
    for (const member of [kept, lagging]) {
      const { count } = await cluster.client(member).range({ key: "acknowledged/", rangeEnd: "acknowledged0" });
      expect(count).toBe(50);
    }
  });
});

describe("the command line of one member", () => {
  test("--version and --help print and exit with 0; wrong usage exits with 2, invalid configuration with 1", async () => {
    const version = await run(quorate, ["--version"]);
    expect([version.code, version.stdout.split("\n")[0]]).toEqual([0, "etcd Version: 3.6.14"]);
    // Node reports unknown flags of the engine there.
    expect(version.stderr).toBe("");
    const help = await run(quorate, ["--help"]);
    expect(help.code).toBe(0);
    expect(Math.max(...help.stdout.split("\n").map((line) => line.length))).toBeLessThanOrEqual(80);
    const unknown = await run(quorate, ["--nonsense"]);
    expect([unknown.code, unknown.stderr.split("\n")[0]]).toEqual([2, "flag provided but not defined: -nonsense"]);
    const refused = await run(quorate, ["--peer-cert-file=x"]);
    expect([refused.code, refused.stderr.trim()]).toEqual([
      1,
      "--peer-cert-file is of no use without --peer-key-file: give both",
    ]);
  });

  test("a data directory that cannot be created exits with 1 and is named, and the start is not repeated", async () => {
    const file = join(directoryForTest(), "file");
    writeFileSync(file, "");
    for (const [dataDir, named] of [
      [`${file}/below`, file],
      ["/proc/nowhere", "/proc/nowhere"],
    ] as const) {
      const result = await run(quorate, [`--data-dir=${dataDir}`], { timeoutMs: 30_000 });
      expect(result).toMatchObject({ code: 1, stderr: expect.stringContaining(named) });
    }
  });
});
