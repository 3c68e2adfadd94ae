import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { rpcs } from "../../proto/generated/services.ts";
import { block, testThatBlocksRan } from "../manual/blocks.ts";
import { root } from "../support/cluster.ts";
import { run } from "../support/etcdctl.ts";
import { typeSession } from "../support/example-session.ts";
import { type Acknowledged, Load, readAll } from "../support/load.ts";
import { type ComposeCluster, type ContainerMember, createComposeCluster, until } from "./compose-cluster.ts";
import { LeaseKeeper, Reader, RefusedWriter, Watcher } from "./witnesses.ts";

/** Renewed all the time. Longer than the time for which all members are down. */
const KEPT_TTL_S = 30;
/** Never renewed. */
const SHORT_TTL_S = 5;
const WRITE_TIMEOUT_MS = 5_000;

describe("the cluster of docker-compose.yml", () => {
  let cluster: ComposeCluster;
  let load: Load;
  let reader: Reader;
  let refused: RefusedWriter;
  let keeper: LeaseKeeper;
  let watchers: Watcher[];
  let firstRevision: number;

  beforeAll(async () => {
    cluster = await createComposeCluster();
    await cluster.up();
  }, 600_000);

  afterAll(async () => {
    await Promise.all([load, reader, refused, keeper, ...(watchers ?? [])].map((witness) => witness?.stop()));
    await cluster?.destroy();
  }, 300_000);

  const others = (member: ContainerMember): ContainerMember[] => cluster.members.filter((other) => other !== member);

  /** Disturbs members while the load runs, undoes that, and waits until they have caught up. */
  async function disturb(
    what: string,
    members: readonly ContainerMember[],
    act: (member: ContainerMember) => Promise<void>,
    undo?: (member: ContainerMember) => Promise<void>,
  ): Promise<void> {
    const rest = cluster.members.filter((member) => !members.includes(member));
    const since = performance.now();
    await Promise.all(members.map(act));
    const quorumStays = rest.length > members.length;
    if (quorumStays) await load.progress(100, 120_000);
    const gap = load.longestGap(since) / 1000;
    const back = performance.now();
    if (undo !== undefined) await Promise.all(members.map(undo));
    await Promise.all(members.map((member) => member.caughtUp(rest.length > 0 ? rest : members)));
    await load.progress(100, 120_000);
    const seconds = ((performance.now() - back) / 1000).toFixed(1);
    const names = members.map(({ name }) => name).join(", ");
    const gapText = quorumStays ? `longest pause of all writers ${gap.toFixed(2)} s, ` : "";
    console.log(`  ${what} ${names}: ${gapText}caught up ${seconds} s after its return`);
  }

  const kill = (member: ContainerMember): Promise<void> => member.kill();
  const follower = async (): Promise<ContainerMember> => others(await cluster.leader())[0] as ContainerMember;

  test("all members are healthy", async () => {
    for (const member of cluster.members) expect(await member.health()).toBe("healthy");
  });

  test("the examples of the command line at the three endpoints", async () => {
    await typeSession(
      block("lease keep-alive --once"),
      cluster.members.map(({ clientPort }) => clientPort),
    );
  }, 300_000);

  test("clients start: writers, readers, watchers, leases", async () => {
    const clients = cluster.members.map(({ client }) => client);
    const [client] = clients as [(typeof clients)[0]];
    const kept = await client.unary(rpcs.LeaseLeaseGrant, { TTL: KEPT_TTL_S });
    const short = await client.unary(rpcs.LeaseLeaseGrant, { TTL: SHORT_TTL_S });
    firstRevision = (kept.header?.revision ?? 0) + 1;
    keeper = new LeaseKeeper(clients, kept.ID);
    watchers = clients.map((each) => new Watcher(each, "chaos/", firstRevision));
    await client.put("chaos/lease/kept", "alive", { lease: kept.ID });
    await client.put("chaos/lease/short", "for a while", { lease: short.ID });
    load = new Load(clients, 2, "chaos/load", WRITE_TIMEOUT_MS);
    reader = new Reader(clients, load);
    refused = new RefusedWriter(clients, "chaos/refused");
    await load.progress(300);
  });

  test("the leader is killed, and writes continue", async () => {
    await disturb("killed the leader", [await cluster.leader()], kill, (each) => each.start());
  }, 300_000);

  test("scripts/kill-leader.sh kills the leader and prints the next one", async () => {
    const leader = await cluster.leader();
    const script = await run(`${root}/scripts/kill-leader.sh`, ["--compose", "--json"], {
      env: cluster.environment,
      timeoutMs: 90_000,
    });
    expect(script.stderr).toBe("");
    const said = JSON.parse(script.stdout);
    console.log(`  scripts/kill-leader.sh killed ${said.killed}, ${said.leader} leads`);
    expect(said.killed).toBe(leader.name);
    expect(others(leader).map(({ name }) => name)).toContain(said.leader);
    await leader.start();
    await leader.caughtUp(others(leader));
  }, 300_000);

  test.each([
    ["paused", "pause", "unpause"],
    ["disconnected from the network", "disconnect", "connect"],
  ] as const)("the leader is %s", { timeout: 300_000 }, async (what, act, undo) => {
    await disturb(
      what,
      [await cluster.leader()],
      (each) => each[act](),
      (each) => each[undo](),
    );
  });

  test("a member is restarted, and comes back by itself when its process ends", async () => {
    await disturb("restarted", [await follower()], (each) => each.restart());
    const leader = await cluster.leader();
    const before = await leader.restartCount();
    await disturb("ended the leader", [leader], (each) => each.terminateInside());
    await until("the engine has started it again", async () => (await leader.restartCount()) > before);
  }, 300_000);

  test("each member is recreated with its volume", async () => {
    for (const member of cluster.members) await disturb("recreated", [member], (each) => each.recreate());
  }, 300_000);

  test("a member that lost its container and volume comes back as the same member", async () => {
    const lost = cluster.members[1] as ContainerMember;
    const { header } = await lost.client.status();
    const since = performance.now();
    await cluster.type(block("docker compose rm --stop"));
    await lost.caughtUp(others(lost));
    await load.progress(100, 120_000);
    const seconds = ((performance.now() - since) / 1000).toFixed(1);
    console.log(`  deleted the volume of ${lost.name}: caught up after ${seconds} s`);
    expect((await lost.client.status()).header?.memberId).toBe(header?.memberId);
    expect(await load.lostAt(lost.client)).toEqual([]);
  }, 300_000);

  test("two members are killed, then all, then all are taken down and started again", async () => {
    const [first, second, third] = cluster.members as [ContainerMember, ContainerMember, ContainerMember];
    await disturb("killed", [first, second], kill, (each) => each.start());
    await disturb("killed", [first, second, third], kill, (each) => each.start());
    const before = load.acknowledged.length;
    await cluster.compose("down");
    await cluster.type(block("docker compose up"));
    await Promise.all(cluster.members.map((member) => member.caughtUp(cluster.members)));
    await load.progress(100, 120_000);
    expect(load.acknowledged.length).toBeGreaterThan(before);
  }, 300_000);

  test("no write is lost, no refused write was applied, and all members agree", async () => {
    const clients = cluster.members.map(({ client }) => client);
    await until("enough writes", async () => load.acknowledged.length > 2_000);
    await until("enough refused writes", async () => refused.refused.length > 100);
    await until("enough reads", async () => reader.reads > 300);
    await until("enough renewals", async () => keeper.renewals > 30);
    await load.stop();
    await Promise.all([reader.stop(), refused.stop()]);

    const [client] = clients as [(typeof clients)[0]];
    await until("the lease that nobody renews ends", async () => {
      const { kvs } = await client.range({ key: "chaos/lease/short" });
      return kvs.length === 0;
    });

    const store = await readAll(client, "chaos/");
    expect(await load.lostAt(client)).toEqual([]);
    const written = [...store.keys()].filter((key) => key.startsWith("chaos/load/"));
    expect(written.filter((key) => !load.sent.has(key))).toEqual([]);
    expect(writesOutOfOrder(load.acknowledged)).toEqual([]);

    expect([...refused.violations, ...refused.refused.filter((key) => store.has(key))]).toEqual([]);
    expect(reader.violations).toEqual([]);

    const { header } = await client.range({ key: "\0" });
    const last = header?.revision ?? 0;
    const hashes = await Promise.all(clients.map((each) => each.hashKv(last)));
    expect(new Set(hashes.map(({ hash }) => hash)).size).toBe(1);

    expect(keeper.violations).toEqual([]);
    expect(store.has("chaos/lease/kept")).toBe(true);
    expect(store.has("chaos/lease/short")).toBe(false);
    await keeper.stop();

    // Every change from the first revision on, through each member: the data in the store, and the expired lease.
    const expected = [...store.values()]
      .map(({ key, modRevision }) => ({ type: "put", key, revision: modRevision }))
      .sort((a, b) => a.revision - b.revision);
    const newest = expected.at(-1)?.revision ?? 0;
    for (const [place, watcher] of watchers.entries()) {
      await until(`watcher ${place} has everything`, async () => (watcher.events.at(-1)?.revision ?? 0) >= newest);
      await watcher.stop();
      expect(watcher.violations).toEqual([]);
      const [puts, deletes] = [
        watcher.events.filter(({ type, key }) => type === "put" && key !== "chaos/lease/short"),
        watcher.events.filter(({ type }) => type === "delete"),
      ];
      expect(puts).toEqual(expected);
      expect(deletes.map(({ key }) => key)).toEqual(["chaos/lease/short"]);
    }
  }, 300_000);
});

/** Returns the writes whose revision is not above that of a write that was acknowledged before they were sent. */
function writesOutOfOrder(writes: readonly Acknowledged[]): readonly string[] {
  const byEnd = writes.toSorted((a, b) => a.at - b.at);
  const wrong: string[] = [];
  let ended = 0;
  let highest = 0;
  for (const write of writes.toSorted((a, b) => a.sentAt - b.sentAt)) {
    for (let next = byEnd[ended]; next !== undefined && next.at < write.sentAt; next = byEnd[++ended]) {
      highest = Math.max(highest, next.revision);
    }
    if (write.revision <= highest) wrong.push(`${write.key} at ${write.revision}, after ${highest} was acknowledged`);
  }
  return wrong;
}

testThatBlocksRan(import.meta.url);
