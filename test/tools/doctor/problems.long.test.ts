/** Prepares problems on real clusters, and expects that `quorate doctor` names the cause and nothing else. */
import { randomBytes } from "node:crypto";
import { mkdir, readdir, rm, utimes, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, test } from "vitest";
import { AlarmRequestAlarmAction, AlarmType } from "../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import { Session } from "../../../src/tools/cli/connection/session.ts";
import { type ParsedWords, parseFlags } from "../../../src/tools/cli/flags.ts";
import { doctorFlags } from "../../../src/tools/cli/monitor/declarations.ts";
import { globalFlags } from "../../../src/tools/cli/shared-flags.ts";
import { Input } from "../../../src/tools/cli/terminal/input.ts";
import { Doctor } from "../../../src/tools/doctor/doctor.ts";
import { doctorOptions } from "../../../src/tools/doctor/options.ts";
import { type Cluster, createCluster, type MemberProcess, quorate } from "../../support/cluster.ts";
import { type Relay, withDistantCluster } from "../../support/distant-cluster.ts";
import { etcdBinary, patient, run } from "../../support/etcdctl.ts";
import { hangDisk, MAY_HANG } from "../../support/hanging-disk.ts";
import { freePort, freePorts } from "../../support/ports.ts";
import { joining } from "../../support/reconfigure.ts";
import { Certificates, createSecureCluster } from "../../support/secure-cluster.ts";
import { silent } from "../../support/silent-logger.ts";
import { until } from "../../support/until.ts";
import { doctor, finds, follow, kindsOf, setFlags, start } from "./visit.ts";

const LIMIT = { timeout: 400_000, concurrent: true };

async function ctl(endpoints: readonly string[], ...words: string[]): Promise<string> {
  let printed = "";
  // Changes of members are refused in the first seconds of a connection.
  await until(words.join(" "), async () => {
    const { code, stdout, stderr } = await run(quorate, [...words, `--endpoints=${endpoints}`, ...patient]);
    printed = stdout;
    if (stderr.includes("unhealthy cluster")) await sleep(500);
    else expect(code, stderr).toBe(0);
    return code === 0;
  });
  return printed;
}

const idOf = async (cluster: Cluster, member: MemberProcess): Promise<string> =>
  (await cluster.client(member).status(60_000)).header?.memberId.toString(16) ?? "";

/** Runs `work` while clients write through a member. Writes may fail. */
async function whileWriting<T>(
  cluster: Cluster,
  member: MemberProcess,
  writers: number,
  work: () => Promise<T>,
): Promise<T> {
  let isOver = false;
  const write = async (key: string): Promise<void> => {
    while (!isOver) await Promise.allSettled([cluster.client(member).put(key, "value"), sleep(10)]);
  };
  for (let at = 0; at < writers; at++) void write(`key${at}`);
  return await work().finally(() => (isOver = true));
}

const programs = Object.entries({ Quorate: quorate, etcd: etcdBinary });

describe.for(programs)("with %s", LIMIT, ([, binary]) => {
  const isEtcd = binary !== quorate;

  test("a healthy cluster, and then members that are paused or killed", async (context) => {
    const cluster = await start(context, await createCluster(3, [], binary));
    const { endpoints } = cluster;
    const fresh = await doctor(endpoints.slice(0, 1), ...patient);
    expect(fresh).toMatchObject({ severity: "ok", problems: [], unchecked: [expect.stringMatching(/^Backups/)] });
    expect(fresh.summary).toMatch(/^The cluster is healthy: 3 members, led by m\d\.$/);
    expect(fresh.members.map(({ role }) => role).sort()).toEqual(["follower", "follower", "leader"]);
    const { problems: underLoad } = await whileWriting(cluster, cluster.member(0), 20, () =>
      doctor(endpoints, ...patient),
    );
    // On a fast machine, the writers make the cluster busy.
    expect(underLoad.filter(({ kind }) => kind !== "dominant-client")).toEqual([]);

    const leader = await cluster.leader();
    const [one, two] = (await cluster.followers()) as [MemberProcess, MemberProcess];
    one.signal("SIGSTOP");
    const paused = await finds("member-down", [leader.endpoint]);
    expect(paused).toMatchObject({
      severity: "warning",
      members: [one.name],
      ifIgnored: expect.stringContaining("stops when one more"),
    });
    expect(paused.meaning).toContain("no answer in time");

    await Promise.all([one.kill(), two.kill()]);
    const lost = await finds("no-majority", endpoints);
    expect(lost).toMatchObject({ severity: "critical", members: [one.name, two.name] });
    expect(lost.title).toMatch(
      isEtcd ? /^2 of 3 members unreachable, so/ : /^2 of 3 members unreachable since .*\d:\d\d/,
    );

    leader.signal("SIGSTOP");
    await finds("unreachable-timeout", [leader.endpoint]);
    await leader.kill();
    await finds("unreachable-refused", endpoints);
  });

  test("faults of the network between members", () =>
    withDistantCluster(0, [], binary, async (cluster, relays) => {
      const { endpoints } = cluster;
      const cut = (isCut: (request: string) => boolean): void => {
        for (const relay of relays) {
          relay.reset();
          relay.isCut = isCut;
        }
      };
      const leader = await cluster.leader();
      const [one, two] = (await cluster.followers()) as [MemberProcess, MemberProcess];
      const [first, second] = await Promise.all([idOf(cluster, one), idOf(cluster, two)]);

      // Heartbeats have a stream of their own, so they still arrive. Quorate would notice the silent stream.
      if (isEtcd) {
        const isAppend = (request: string): boolean =>
          /^(POST|GET \S+msgapp)/.test(request) && request.includes(`: ${first}`);
        for (const relay of relays) relay.isCut = isAppend;
        const behind = await whileWriting(cluster, leader, 1, () => finds("member-behind", endpoints));
        expect(behind.members).toEqual([one.name]);
      }

      cut((request) => request.includes(first) && request.includes(second));
      expect(await finds("members-disconnected", endpoints)).toMatchObject({
        severity: "warning",
        members: [one.name, two.name],
      });
      // The posts of the others do not name their receiver, so they still arrive.
      cut((request) => request.includes(first));
      await finds("members-disconnected", endpoints);
      (relays[cluster.members.indexOf(one)] as Relay).isCut = () => true;
      expect((await finds("member-cut-off", endpoints)).members).toEqual([one.name]);
      cut(() => true);
      expect((await finds("members-disconnected", endpoints)).severity).toBe("critical");
    }));

  test("members that are being added", async (context) => {
    const cluster = await start(context, await createCluster(1, [], binary));
    const first = [cluster.member(0).endpoint];
    const [client, peer, unused] = (await freePorts(3)) as [number, number, number];
    await ctl(first, "member", "add", "mistake", "--learner", `--peer-urls=http://127.0.0.1:${unused}`);
    const notStarted = await finds("member-not-started", first);
    expect(notStarted.command).toBeUndefined();
    await follow(notStarted.laterSteps?.at(-1) ?? {});

    const added = await ctl(first, "member", "add", "m2", "--learner", `--peer-urls=http://127.0.0.1:${peer}`);
    const initial = /ETCD_INITIAL_CLUSTER="([^"]+)"/.exec(added)?.[1] ?? "";
    await joining(cluster, { name: "m2", client, peer }, initial, { binary }).ready();
    const ready = await finds("learner-ready", first);
    await until("the promotion", () =>
      follow(ready).then(
        () => true,
        () => sleep(500, false),
      ),
    );
    await finds("even-voters", first);
  });

  test("a store that fills up", async (context) => {
    const quota = 20_000_000;
    const flags = [`--quota-backend-bytes=${quota}`, "--backend-batch-interval=10ms"];
    const cluster = await start(context, await createCluster(1, flags, binary));
    const { endpoints } = cluster;
    const client = cluster.client(cluster.member(0));
    const put = (): Promise<unknown> => client.put("key", randomBytes(300_000).toString("base64"));
    const size = async (): Promise<number> => (await client.status(60_000)).dbSizeInUse;
    const fill = async (share: number): Promise<void> => {
      for (let before = await size(); before < share * quota; before = await size()) {
        await put();
        // The size follows at the next flush.
        for (let look = 0; look < 50 && (await size()) === before; look++) await sleep(20);
      }
    };
    await fill(0.5);
    const history = await finds("never-compacted", endpoints);
    if (isEtcd) {
      await follow(history);
      await follow(await finds("unused-space", endpoints));
    }
    await fill(0.81);
    expect((await finds("quota-nearly-full", endpoints)).ifIgnored).toMatch(/has not grown|At the rate/);
    await until("the alarm", () =>
      put().then(
        () => false,
        (error) => /space exceeded/.test(String(error)),
      ),
    );
    const alarm = await finds("alarm-nospace", endpoints);
    expect(alarm.members).toEqual(["m1"]);
    await follow(alarm);
    await put();
    expect(kindsOf(await doctor(endpoints, ...patient))).toEqual([]);
  });

  test("wrong addresses, backups, and the alarm CORRUPT", async (context) => {
    const single = async () => start(context, await createCluster(1, [], binary));
    const [cluster, other] = await Promise.all([single(), single()]);
    const { endpoints } = cluster;
    const member = cluster.member(0);
    await finds("different-clusters", [...endpoints, ...other.endpoints]);
    await finds("unreachable-tls-not-spoken", [`https://${member.endpoint}`]);
    // etcd 3.5 also serves clients at its peer port.
    if (!isEtcd) await finds("unreachable-no-member", [`127.0.0.1:${member.peerPort}`]);
    await other.member(0).kill();
    expect((await finds("unreachable-refused", [...endpoints, ...other.endpoints])).severity).toBe("warning");

    const directory = join(cluster.directory, "it's $HOME");
    const backups = `--backups=${directory}`;
    await mkdir(directory);
    await follow(await finds("no-backup", endpoints, backups));
    expect(await doctor(endpoints, backups, ...patient)).toMatchObject({ problems: [], unchecked: [] });
    const then = new Date(Date.now() - 3 * 86_400_000);
    for (const name of await readdir(directory)) await utimes(join(directory, name), then, then);
    await writeFile(join(directory, "backup.log"), "failed\n");
    expect((await finds("old-backup", endpoints, backups)).title).toBe("The newest backup is 3 days old");
    if (!isEtcd) await finds("old-backup", endpoints, "--backup-age=1s");

    const memberID = BigInt(`0x${await idOf(cluster, member)}`);
    const request = { action: AlarmRequestAlarmAction.ACTIVATE, alarm: AlarmType.CORRUPT, memberID };
    await cluster.client(member).unary(rpcs.MaintenanceAlarm, request);
    expect((await finds("alarm-corrupt", endpoints)).members).toEqual(["m1"]);
  });

  test("certificates", async (context) => {
    const certificates = new Certificates();
    const { files, authority } = certificates;
    context.onTestFinished(() => files.remove());
    const cluster = await start(context, await createSecureCluster(certificates, [binary]));
    const { endpoints } = cluster;
    const ca = `--cacert=${join(files.directory, "ca.crt")}`;
    const as = (days: number): string[] => {
      const { cert, key } = files.write("own", authority.issue("own", "clientAuth", days));
      return [ca, `--cert=${cert}`, `--key=${key}`];
    };
    expect(kindsOf(await doctor(endpoints, ...as(30), ...patient))).toEqual([]);
    await finds("unreachable-tls-needed", endpoints);
    await finds("unreachable-unknown-authority", [`https://${endpoints[0]}`]);
    await finds("unreachable-client-certificate", endpoints, ca);
    expect((await finds("unreachable-client-certificate", endpoints, ...as(-1))).title).toContain("(--cert) expired");
    expect((await finds("certificate-ends", endpoints, ...as(5))).title).toBe(
      "Your certificate (--cert) expires in 5 days",
    );

    files.write("member", authority.issue("member", "both", 1));
    expect(await finds("certificate-ends", endpoints, ...as(30))).toMatchObject({
      severity: "critical",
      members: ["m1"],
    });
    files.write("member", authority.issue("member", "both", -1));
    await finds("unreachable-ended-certificate", endpoints, ...as(30));
    files.write("member", authority.issue("member", "both", 30, { names: ["other.invalid"], addresses: [] }));
    await finds("unreachable-wrong-name", endpoints, ...as(30));
  });

  test("frequent elections, and users", async (context) => {
    const cluster = await start(context, await createCluster(3, ["--bcrypt-cost=4"], binary));
    const { endpoints } = cluster;
    await ctl(endpoints, "user", "add", "root:secret");
    await ctl(endpoints, "user", "grant-role", "root", "root");
    for (let round = 0; round < 4; round++) {
      await ctl(endpoints, "move-leader", await idOf(cluster, (await cluster.followers())[0] as MemberProcess));
    }
    await ctl(endpoints, "auth", "enable");
    expect((await finds("frequent-elections", endpoints, "--user=root:secret", ...patient)).unchecked).toEqual([
      expect.stringMatching(/^Backups/),
    ]);
    expect((await finds("frequent-elections", endpoints, ...patient)).unchecked[0]).toContain("Use --user");
    expect(kindsOf(await doctor(endpoints, "--user=root:wrong", ...patient))).toContain("login-refused");

    await Promise.all([cluster.member(1).kill(), cluster.member(2).kill()]);
    await until("the loss of the leader", async () => {
      const { problems, unchecked } = await doctor(endpoints, "--user=root:secret");
      expect(problems).toMatchObject([{ severity: "critical", kind: expect.stringMatching(/^no-(leader|majority)$/) }]);
      return unchecked.some((text) => text.includes("a login needs a leader"));
    });
  });

  test("members that only the leader reaches", async (context) => {
    const plain = await createCluster(3, [], binary);
    const closed = async () => `--advertise-client-urls=http://127.0.0.1:${await freePort()}`;
    for (const member of plain.members) setFlags(plain, member, await closed());
    const cluster = await start(context, plain);
    for (const member of [await cluster.leader(), ...(await cluster.followers()).slice(1)]) {
      const { problems, members, unchecked } = await doctor([member.endpoint], ...patient);
      expect(problems).toEqual([]);
      expect(members.map(({ isReachable }) => isReachable)).toEqual([true, true, true]);
      expect(unchecked.filter((text) => text.includes("The other members reach it"))).toHaveLength(2);
    }
    // A doctor that stays, like that of the console, knows when it has lost a member.
    const asked = await cluster.leader();
    const words = [`--endpoints=${asked.endpoint}`];
    const { flags } = parseFlags([...globalFlags, ...doctorFlags], words) as ParsedWords;
    const session = new Session(flags, { input: new Input(() => process.stdin, String), log: silent });
    const staying = new Doctor(session, doctorOptions(flags, "quorate"));
    context.onTestFinished(() => staying.close());
    await staying.examine();
    const lost = (await cluster.followers()).find((member) => member !== asked) as MemberProcess;
    await lost.kill();
    await until("the loss", async () => (await staying.examine()).problems.some(({ kind }) => kind === "member-down"));
    expect((await staying.examine()).summary).toMatch(
      new RegExp(`^1 of 3 members unreachable since .*\\d:\\d\\d: ${lost.name}`),
    );
  });

  test("metrics on another port", async (context) => {
    const url = `http://127.0.0.1:${await freePort()}`;
    const { endpoints } = await start(context, await createCluster(1, [`--listen-client-http-urls=${url}`], binary));
    const backups = expect.stringMatching(/^Backups/);
    expect(await doctor(endpoints, ...patient)).toMatchObject({
      problems: [],
      unchecked: [expect.stringContaining("--metrics-urls"), backups],
    });
    expect(await doctor(endpoints, `--metrics-urls=${url}`, ...patient)).toMatchObject({
      problems: [],
      unchecked: [backups],
    });
  });
});

describe("only with Quorate", LIMIT, () => {
  test("a disk that hangs, and a leader that has given up", async (context) => {
    // The member reports its resignation for five election timeouts.
    const flags = ["--election-timeout=4000", "--heartbeat-interval=200"];
    const cluster = await start(context, await createCluster(3, flags, quorate, MAY_HANG));
    const leader = await cluster.leader();
    const [follower] = (await cluster.followers()) as [MemberProcess];
    const release = hangDisk(leader);
    await whileWriting(cluster, follower, 1, async () => {
      await leader.logged("the leader gives up the leadership", 120_000);
      expect((await finds("slow-disk", cluster.endpoints)).title).toBe(`The disk of ${leader.name} hangs`);
    });
    release();
    const { title } = await finds("half-alive", cluster.endpoints);
    expect(title).toBe(`${leader.name} gave up the leadership because its disk is too slow`);
  });

  test("a disk that is slow, but not one that was", async (context) => {
    const env = { NODE_OPTIONS: `--import=${new URL("slow-disk.mjs", import.meta.url).href}` };
    const cluster = await start(context, await createCluster(1, [], quorate, env));
    const { endpoints } = cluster;
    const member = cluster.member(0);
    const marker = `${member.dataDir}.slow`;
    await whileWriting(cluster, member, 1, async () => {
      await writeFile(marker, "");
      expect((await finds("slow-disk", endpoints)).title).toMatch(/^The disk of m1 is slow: a write takes \d+ ms$/);
      await rm(marker);
      expect(kindsOf(await doctor(endpoints, ...patient))).toEqual([]);
    });
  });

  test("members of different versions", async (context) => {
    const cluster = await createCluster(3, ["--etcd-version=3.5"]);
    setFlags(cluster, cluster.member(2), "--etcd-version=3.6");
    await finds("different-versions", (await start(context, cluster)).endpoints);
  });

  test("members of both programs", async (context) => {
    const cluster = await start(context, await createCluster(3, [], [etcdBinary, quorate]));
    expect((await finds("mixed-programs", cluster.endpoints)).meaning).toMatch(
      /^etcd 3\S+: m1 and m3\. Quorate \S+: m2\.$/,
    );
  });
});
