/** The cluster of docker-compose.yml loses members to SIGKILL and to partitions, while real clients use it. */
import { execFileSync } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, beforeEach, expect, onTestFailed, onTestFinished, test } from "vitest";
import { provide } from "../../scripts/install/tools.ts";
import { type ClientKind, TIMEOUT_MS } from "../chaos/situations/clients/client.ts";
import { ClientProcess } from "../chaos/situations/clients/client-process.ts";
import { type ClientPrograms, prepareClients } from "../chaos/situations/clients/programs.ts";
import { etcdctl, run } from "../support/etcdctl.ts";
import { BusyProgram } from "./busy-program.ts";
import { BUILD_MS, type ComposeCluster, type ContainerMember, createComposeCluster, until } from "./compose-cluster.ts";

const TTL_SECONDS = 15;
const SHORT_PARTITION_MS = 4_000;
/** A lease that gets its full time from a new leader, and no renewal, expires within this time. */
const LONG_PARTITION_MS = 25_000;
/** Clients with all endpoints must be served from this time after a fault on. */
const GRACE_MS = 5_000;
/** From then on, a watch may lack an acknowledged write for this long. */
const LAG_MS = 1_000;
/** Each etcdctl uses the member that answers first, so only several commands are likely to meet the faulty member. */
const ETCDCTL_ROUNDS = 10;
const TEST_MS = 300_000;

const PARTITION = `table inet partition {
  chain incoming { type filter hook input priority 0; tcp dport 2380 counter drop; tcp sport 2380 counter drop; }
  chain outgoing { type filter hook output priority 0; tcp dport 2380 counter drop; tcp sport 2380 counter drop; }
}`;

let cluster: ComposeCluster;
let programs: ClientPrograms;

beforeAll(async () => {
  provide(["nft"]);
  programs = await prepareClients(["Go", "etcd3"]);
  cluster = await createComposeCluster();
  await cluster.up();
}, 2 * BUILD_MS);

afterAll(() => cluster?.destroy(), 300_000);

beforeEach(() => {
  onTestFailed(async () => {
    for (const member of cluster.members) console.log(`The log of ${member.name}:\n${await member.log()}`);
  });
});

async function memberWith(role: string): Promise<ContainerMember> {
  const leader = await cluster.leader();
  return cluster.members.find((member) => (member === leader) === (role === "leader")) as ContainerMember;
}

/** Drops the peer traffic of a member while `work` runs. That needs root, and an engine on this machine. */
async function whilePartitioned(member: ContainerMember, work: (since: number) => Promise<void>): Promise<void> {
  const { State, Config } = await (await member.container()).inspect();
  const enter = (...words: string[]): string =>
    execFileSync("nsenter", [`--target=${State.Pid}`, "--net", "--uts", ...words], { encoding: "utf8" });
  // With a remote engine, the id could be that of another process.
  expect(enter("uname", "-n").trim()).toBe(Config.Hostname);
  enter("nft", PARTITION);
  console.log(`  ${member.name} is partitioned at ${new Date().toISOString()}`);
  try {
    await work(Date.now());
    expect(enter("nft", "list table inet partition")).toMatch(/packets [1-9]/);
  } finally {
    enter("nft", "delete table inet partition");
  }
  await member.caughtUp(cluster.members);
}

/** Starts a program that knows these members. Its watches and renewals begin at `home`. */
async function startProgram(kind: ClientKind, key: string, home: ContainerMember, known: readonly ContainerMember[]) {
  const program = new BusyProgram();
  const driver = new ClientProcess(programs, kind);
  onTestFinished(() => program.stopCalls().then(() => driver.close()));
  const settings = {
    endpoints: known.map(({ endpoint }) => `http://${endpoint}`),
    home: known.indexOf(home),
    homeId: `${(await home.client.status()).header?.memberId}`,
    authorityFile: undefined,
    key,
    quietKey: `${key}/quiet`,
    ttlSeconds: TTL_SECONDS,
    timeoutMs: TIMEOUT_MS,
  };
  program.start(await driver.open(settings, program));
  await until(`the ${kind} program sees its writes`, async () => program.arrivals.busy.size > 2);
  return program;
}

/** Stops the calls of the program. Its watches must have delivered every write, and the cluster must have its lease. */
async function expectNoLoss(program: BusyProgram, key: string): Promise<void> {
  const { writes, arrivals, losses } = program;
  await program.stopCalls();
  await etcdctl(cluster.endpoints, "put", `${key}/quiet`, "last");
  const hasAll = () => arrivals.quiet.size === 1 && writes.every(({ revision }) => arrivals.busy.has(revision));
  await until(`the watches of ${key} have all writes`, async () => hasAll() || losses.length > 0);
  expect(losses).toEqual([]);
  const lease = BigInt(program.lease).toString(16);
  expect(await etcdctl(cluster.endpoints, "lease", "timetolive", lease)).toMatch(/remaining\([1-9]/);
}

/** etcdctl has all three endpoints, and its default timeouts. */
async function expectEtcdctlToWork(): Promise<void> {
  const endpoints = `--endpoints=${cluster.endpoints.join()}`;
  for (let round = 0; round < ETCDCTL_ROUNDS; round++) {
    const value = `${Date.now()}`;
    const put = await run("etcdctl", [endpoints, "put", "etcdctl", value]);
    expect(put.stdout, put.stderr).toBe("OK\n");
    const get = await run("etcdctl", [endpoints, "get", "--print-value-only", "etcdctl"]);
    expect(get.stdout, get.stderr).toBe(`${value}\n`);
  }
}

test("etcdctl works after SIGKILL of the leader, and then beside a partitioned follower", {
  timeout: TEST_MS,
}, async () => {
  const leader = await cluster.leader();
  await leader.kill();
  try {
    await sleep(GRACE_MS);
    await expectEtcdctlToWork();
  } finally {
    await leader.start();
  }
  await leader.caughtUp(cluster.members);

  await whilePartitioned(await memberWith("follower"), async () => {
    await sleep(GRACE_MS);
    await expectEtcdctlToWork();
  });
});

test("a Python program with one address keeps its watches and its lease for 4 s of partition", {
  timeout: TEST_MS,
}, async () => {
  const follower = await memberWith("follower");
  const other = await memberWith("leader");
  const program = await startProgram("etcd3", "python", follower, [follower]);

  await whilePartitioned(follower, async () => {
    // The watch can get this write only after the partition.
    const [{ header }] = await Promise.all([other.client.put("python", "from outside"), sleep(SHORT_PARTITION_MS)]);
    program.writes.push({ revision: Number(header?.revision), acknowledgedAt: Date.now() });
  });
  // Only renewals after the partition can keep the lease for this long.
  await sleep(TTL_SECONDS * 1_000 + 1_000);
  await expectNoLoss(program, "python");
});

test.each(["follower", "leader"])(
  "Go programs are served beside a partitioned %s",
  { timeout: TEST_MS },
  async (role) => {
    const victim = await memberWith(role);
    const started = await Promise.all(
      cluster.members.map(async (home) => {
        const key = `${role}/${home.name}`;
        return { key, program: await startProgram("Go", key, home, cluster.members) };
      }),
    );

    await whilePartitioned(victim, async (since) => {
      await sleep(LONG_PARTITION_MS);
      const servedFrom = since + GRACE_MS;
      for (const { key, program } of started) {
        await expectNoLoss(program, key);
        const failures = program.failures.filter(({ begunAt }) => begunAt >= servedFrom);
        const late = program.writes.filter(({ revision, acknowledgedAt }) => {
          return (program.arrivals.busy.get(revision) ?? Infinity) > Math.max(servedFrom, acknowledgedAt + LAG_MS);
        });
        expect({ failures, late }, key).toEqual({ failures: [], late: [] });
      }
    });
  },
);
