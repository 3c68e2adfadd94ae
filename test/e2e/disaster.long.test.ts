import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, describe, expect, test } from "vitest";
import { expectSameKeys } from "./agreement.ts";
import { type Cluster, type MemberProcess, memberAt, quorate, startCluster } from "./cluster.ts";
import { hasEtcdctl, run } from "./etcdctl.ts";
import { Load, readAll } from "./load.ts";
import { addMember, SHORT_LOG } from "./reconfigure.ts";
import { until } from "./until.ts";

let cluster: Cluster;
afterEach(() => cluster?.destroy());

const others = (member: MemberProcess): MemberProcess[] => cluster.members.filter((other) => other !== member);

/** The same member with additional flags. */
function withFlags(member: MemberProcess, ...flags: string[]): MemberProcess {
  return new (member.constructor as typeof MemberProcess)(
    member.name,
    member.dataDir,
    member.clientPort,
    member.peerPort,
    [...member.flags, ...flags],
  );
}

async function inspect(members: readonly MemberProcess[], ...flags: string[]) {
  return await run(quorate, ["inspect", ...flags, ...members.map(({ dataDir }) => dataDir)], { timeoutMs: 120_000 });
}

describe("a lost quorum", () => {
  test.skipIf(!hasEtcdctl).each([
    ["a whole log", []],
    ["a log that was cut", SHORT_LOG],
  ])(
    "two of three members are lost under load: the third continues with all its data, and new members join (%s)",
    async (_, flags) => {
      cluster = await startCluster(3, flags);
      const survivor = await cluster.leader();
      const load = new Load([cluster.client(survivor)], 8, "load", 2_000);
      await load.progress(1_500, 120_000);
      // The leader's own disk has every entry whose client got a response, so no follower has more.
      await Promise.all(cluster.members.map((member) => member.kill()));
      await load.stop();
      const told = await inspect(cluster.members);
      expect(told.stdout.split("\n").every((line) => line.length <= 80 || line.includes("/"))).toBe(true);
      expect(told.stdout).toContain("without");
      const lost = others(survivor);
      for (const { dataDir } of lost) rmSync(dataDir, { recursive: true });

      const told1 = await inspect([survivor]);
      expect([told1.code, told1.stderr]).toEqual([0, ""]);
      expect(told1.stdout.replaceAll(/\s+/g, " ")).toContain("start this one with --force-new-cluster");
      const json = JSON.parse((await inspect([survivor], "--json")).stdout);
      expect(json).toMatchObject({ best: survivor.dataDir, hasQuorum: false });
      expect(json.members[0].members).toHaveLength(3);

      const copy = `${survivor.dataDir}.copy`;
      expect((await run("cp", ["-a", survivor.dataDir, copy])).code).toBe(0);
      const copied = JSON.parse((await run(quorate, ["inspect", "--json", copy])).stdout);
      expect(copied).toMatchObject({ best: copy, members: [{ log: json.members[0].log }] });

      const forced = withFlags(survivor, "--force-new-cluster");
      for (const member of cluster.members) cluster.exclude(member);
      cluster.include(forced);
      forced.start();
      await cluster.ready([forced]);
      expect(forced.log).toMatch(
        /writes acknowledged after entry \d+ \(term \d+, revision \d+\) by members that are gone/,
      );
      const client = cluster.client(forced);
      const stored = await readAll(client, "load/");
      const missing = load.acknowledged.filter(({ key, value }) => stored.get(key)?.value.toString() !== value);
      expect(missing).toEqual([]);
      expect(load.acknowledged.length).toBeGreaterThanOrEqual(1_500);
      const busy = await inspect([forced]);
      expect([busy.code, busy.stdout]).toEqual([1, expect.stringContaining(`by process ${forced.pid}`)]);

      // Again with the flag, and then without it.
      await forced.kill();
      forced.start();
      await cluster.ready([forced]);
      expect(forced.log).toContain("a cluster of one already");
      await forced.kill("SIGTERM");
      cluster.exclude(forced);
      const plain = withFlags(survivor);
      cluster.include(plain);
      plain.start();
      await cluster.ready([plain]);
      await addMember(cluster, "new1", { extraFlags: flags });
      await cluster.ready();
      await addMember(cluster, "new2", { extraFlags: flags });
      await cluster.ready();
      await cluster.client(cluster.member(2)).put("grown", "back");
      await expectSameKeys(cluster);
      for (const member of cluster.members) {
        await cluster.client(member).get("grown");
        expect((await readAll(cluster.client(member), "load/")).size).toBe(stored.size);
      }
    },
  );

  test("an old member that returns is refused, and does not disturb the cluster", async () => {
    cluster = await startCluster(3);
    const survivor = await cluster.leader();
    await cluster.client(survivor).put("before", "1");
    await Promise.all(cluster.members.map((member) => member.kill()));
    const [back] = others(survivor) as [MemberProcess];
    const forced = withFlags(survivor, "--force-new-cluster");
    forced.start();
    await cluster.ready([forced]).catch(() => undefined);
    await forced.ready();
    const client = cluster.client(survivor);
    await client.connected();
    await client.put("after", "2");
    const { raftTerm } = await client.status();
    back.start();
    expect(await back.exited()).toEqual({ code: 0, signal: null });
    await client.put("after", "3");
    expect((await client.status()).raftTerm).toBe(raftTerm);
    await forced.kill();
  });

  test("the flag is refused while the other members run", async () => {
    cluster = await startCluster(3);
    const [member] = (await cluster.followers()) as [MemberProcess];
    await member.kill();
    const forced = withFlags(member, "--force-new-cluster");
    forced.start();
    expect(await forced.exited()).toEqual({ code: 1, signal: null });
    expect(forced.log).toContain("the quorum is not lost");
    const fresh = memberAt(cluster.directory, { name: "m9", client: 1, peer: 2 }, "m9=http://127.0.0.1:2", [
      "--force-new-cluster",
    ]);
    fresh.start();
    expect((await fresh.exited()).code).toBe(1);
    expect(readdirSync(cluster.directory)).not.toContain("m9");
    member.start();
    await cluster.ready([member]);
  });
});

describe("a damaged state store", () => {
  const segmentOf = (member: MemberProcess): string => {
    const state = join(member.dataDir, "member", "state");
    const name = readdirSync(state)
      .filter((file) => file.endsWith(".seg"))
      .sort()[0];
    if (name === undefined) throw new Error(`no segment in ${readdirSync(state)}`);
    return join(state, name);
  };
  const flip = (file: string): void => {
    const bytes = readFileSync(file);
    const at = Math.floor(bytes.length / 3);
    bytes[at] = (bytes[at] as number) ^ 0x10;
    writeFileSync(file, bytes);
  };
  const rebuild = (member: MemberProcess, ...endpoints: string[]) =>
    run(
      quorate,
      ["rebuild", `--data-dir=${member.dataDir}`, `--endpoints=${endpoints.join()}`, "--wal-segment-bytes=65536"],
      {
        timeoutMs: 120_000,
      },
    );

  test.each([
    ["at once", false],
    ["when its log is behind the logs of the others", true],
  ])("a flipped byte is reported with its file, and `rebuild` repairs it, under load (%s)", async (_, late) => {
    cluster = await startCluster(3, SHORT_LOG);
    const [member, other] = (await cluster.followers()) as [MemberProcess, MemberProcess];
    const load = new Load([cluster.client(other)], 6, "load");
    await load.progress(500);
    await member.kill("SIGTERM");
    const file = segmentOf(member);
    flip(file);
    member.start();
    expect(await member.exited()).toEqual({ code: 1, signal: null });
    expect(member.log).toContain(`${file.split("/").at(-1)} has a wrong checksum at offset`);
    expect(member.log).toContain("quorate rebuild --data-dir");
    const told = await inspect([member]);
    expect(told.stdout.replaceAll(/\s+/g, " ")).toContain("DAMAGE the state store");

    if (late) {
      const wal = join(other.dataDir, "member", "wal");
      const newest = (): string =>
        readdirSync(wal)
          .filter((name) => name.endsWith(".wal"))
          .sort()[0] ?? "";
      const before = newest();
      await until("the others cut their logs", () => newest() > before);
      await load.progress(1_000);
    }
    expect((await rebuild(member, "127.0.0.1:1")).stderr).toContain("no endpoint has the state");
    const healed = await rebuild(member, "127.0.0.1:1", `http://${other.endpoint}`);
    expect([healed.code, healed.stdout]).toEqual([0, expect.stringContaining("Start the member as usual.")]);
    expect(healed.stdout).toContain("state.damaged-");
    member.start();
    await cluster.ready([member]);
    await load.stop();
    await expectSameKeys(cluster);
    const stored = await readAll(cluster.client(member), "load/");
    expect(load.acknowledged.filter(({ key, value }) => stored.get(key)?.value.toString() !== value)).toEqual([]);
    expect((await rebuild(member, `http://${other.endpoint}`)).stderr).toContain(
      `process ${member.pid} holds the lock`,
    );
  });

  test("a missing state store with a cut log is reported at the start, and repaired in the same way", async () => {
    cluster = await startCluster(3, SHORT_LOG);
    const [member, other] = (await cluster.followers()) as [MemberProcess, MemberProcess];
    const load = new Load([cluster.client(other)], 6, "load");
    const wal = join(member.dataDir, "member", "wal");
    await until("the log is cut", () => !readdirSync(wal).some((name) => name.startsWith("0000000000000000-")));
    await member.kill();
    rmSync(join(member.dataDir, "member", "state"), { recursive: true });
    member.start();
    expect(await member.exited()).toEqual({ code: 1, signal: null });
    expect(member.log).toMatch(/begins at entry \d+, and the state store is missing or new. The log is intact/);
    expect(member.log).not.toContain("must not continue with a damaged log");
    expect(existsSync(join(member.dataDir, "member", "state"))).toBe(false);
    expect(member.log).toContain("quorate rebuild");
    expect((await rebuild(member, other.endpoint)).code).toBe(0);
    member.start();
    await cluster.ready([member]);
    await load.stop();
    await expectSameKeys(cluster);
  });
});
