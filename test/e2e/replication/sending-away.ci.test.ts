/** What unchanged clients see at a member that cannot serve. */
import { once } from "node:events";
import * as net from "node:net";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { type Cluster, type MemberProcess, quorate, startAll, startCluster } from "../../support/cluster.ts";
import { createRelayedCluster, Relay } from "../../support/distant-cluster.ts";
import { EtcdctlSession, etcdctl, tryEtcdctl } from "../../support/etcdctl.ts";
import { hangDisk, MAY_HANG } from "../../support/hanging-disk.ts";
import { freePorts } from "../../support/ports.ts";
import { until } from "../../support/until.ts";

const SENDS_AWAY = "sends its clients to the other members";

const get = ({ endpoint }: MemberProcess, path: string) => fetch(`http://${endpoint}${path}`);
const post = ({ endpoint }: MemberProcess, path: string, body: object) =>
  fetch(`http://${endpoint}/v3/${path}`, { method: "POST", body: JSON.stringify(body) });
const hindranceOf = async (member: MemberProcess) =>
  ((await (await get(member, "/metrics/condition")).json()) as { hindrance?: { cause: string } }).hindrance;

describe("a follower that is cut off from its peers", () => {
  let cluster: Cluster;
  let relays: Relay[];
  let cut: MemberProcess;
  let leader: MemberProcess;
  let movingWatch: EtcdctlSession;
  let strandedWatch: EtcdctlSession;
  let waitingLock: Promise<Response>;
  let idleClosed: Promise<unknown>;

  beforeAll(async () => {
    const relayed = await createRelayedCluster([]);
    relays = relayed.routes.map(({ port, target }) => new Relay(port, target, 0));
    cluster = await startAll(relayed.cluster);
    [leader, cut] = [await cluster.leader(), await cluster.follower()];
    await cluster.client(cut).put("key", "before");

    // The second endpoint opens later, so that the watch begins at the member that is cut off.
    const [laterPort = 0] = await freePorts(1);
    movingWatch = new EtcdctlSession([cut.endpoint, `127.0.0.1:${laterPort}`], "watch", "key", "--rev=1");
    strandedWatch = new EtcdctlSession([cut.endpoint], "watch", "key", "--rev=1");
    await movingWatch.until("before");
    relays.push(new Relay(laterPort, leader.clientPort, 0));
    await strandedWatch.until("before");

    await post(leader, "lock/lock", { name: btoa("lock") });
    waitingLock = post(cut, "lock/lock", { name: btoa("lock") });
    const queue = () => etcdctl([cut.endpoint], "get", "lock/", "--prefix", "-w=json");
    await until("the second caller waits", async () => (await queue()).includes('"count":2'));
    const idle = net.connect(cut.clientPort, "127.0.0.1").resume();
    idle.write("GET /version HTTP/1.1\r\nHost: localhost\r\n\r\n");
    idleClosed = once(idle, "close");

    const id = (await cluster.client(cut).status()).header?.memberId.toString(16);
    for (const [i, relay] of relays.entries()) {
      relay.isCut = (request) => cluster.members[i] === cut || request.toLowerCase().includes(`x-server-from: ${id}`);
    }
    await cut.logged(SENDS_AWAY);
  });
  afterAll(async () => {
    await Promise.all([movingWatch?.stop(), strandedWatch?.stop(), cluster?.destroy()]);
    for (const relay of relays) relay.close();
  });

  test("moves a watch to another endpoint, although it requires a leader", async () => {
    await cluster.client(leader).put("key", "during");
    expect(await movingWatch.until("during")).toBe("PUT\nkey\nbefore\nPUT\nkey\nduring\n");
  });

  test("W-15: ends such a watch if its client has no other endpoint", async () => {
    await strandedWatch.until("etcdserver: no leader", 60_000);
  });

  test("makes etcd's Go client write at another member, once", async () => {
    for (let i = 0; i < 8; i++) await etcdctl([cut.endpoint, leader.endpoint], "put", "counted", "v");
    expect(await cluster.client(leader).get("counted")).toMatchObject({ version: 8 });
  });

  test("lets a Go client without another endpoint wait until its deadline", async () => {
    const { stderr } = await tryEtcdctl([cut.endpoint], "--command-timeout=1s", "put", "refused", "v");
    expect(stderr).toContain("Error: context deadline exceeded");
  });

  test("makes the Go client repeat a login too", async () => {
    const { stderr } = await tryEtcdctl([cut.endpoint], "--dial-timeout=1s", "--user=ann:secret", "get", "key");
    expect(stderr).toContain("Error: context deadline exceeded");
  });

  test("refuses JSON calls, and closes their connections", async () => {
    const response = await post(cut, "kv/put", { key: btoa("refused") });
    expect([response.status, response.headers.get("connection")]).toEqual([503, "close"]);
    expect(await response.text()).toContain("etcdserver: no leader");
    await idleClosed;
  });

  test("ends the wait for a lock, without claiming that the call had no effect", async () => {
    expect(await (await waitingLock).json()).toMatchObject({ code: 14, message: "etcdserver: request timed out" });
  });

  test("is alive but not ready, and still serves its own state", async () => {
    expect([(await get(cut, "/livez")).status, (await get(cut, "/readyz")).status]).toEqual([200, 503]);
    expect(await hindranceOf(cut)).toMatchObject({ cause: "no leader", peers: { length: 2 } });
    expect(await etcdctl([cut.endpoint], "get", "key", "--consistency=s")).toBe("key\nbefore\n");
    expect(await etcdctl([cut.endpoint], "endpoint", "status")).toContain("no leader");
    await etcdctl([cut.endpoint], "snapshot", "save", join(cluster.directory, "rescue.db"));
  });

  test("serves again when its links return, and applies nothing that it has refused", async () => {
    for (const relay of relays) relay.reset();
    await until("it is ready", async () => (await get(cut, "/readyz")).ok);
    expect((await post(cut, "kv/put", { key: btoa("after") })).status).toBe(200);
    expect(await cluster.client(leader).get("refused")).toBeUndefined();
  });

  test("G-14: keeps its clients if the other members have ended", async () => {
    const logged = cut.log.length;
    await Promise.all(cluster.others(cut).map((member) => member.kill()));
    for (const relay of relays) relay.close();
    await expect.poll(() => hindranceOf(cut)).toMatchObject({ cause: "no leader" });
    expect(await (await post(cut, "kv/range", { key: btoa("key") })).text()).toContain("etcdserver: request timed out");
    expect(cut.log.slice(logged)).not.toContain(SENDS_AWAY);
  });
});

test("a follower whose disk hangs refuses neither a write that it has forwarded nor a renewal", async () => {
  const cluster = await startCluster(3, [], quorate, MAY_HANG);
  onTestFinished(() => cluster.destroy());
  const [leader, slow] = [await cluster.leader(), await cluster.follower()];
  const { ID } = (await (await post(leader, "lease/grant", { TTL: 600 })).json()) as { ID: string };
  const heal = hangDisk(slow);
  const forwarded = tryEtcdctl([slow.endpoint], "put", "once", "v");
  await slow.logged(SENDS_AWAY);
  expect(await hindranceOf(slow)).toMatchObject({ cause: "disk" });
  expect(await (await post(slow, "lease/keepalive", { ID })).json()).toMatchObject({ result: { TTL: "600" } });
  heal();
  await forwarded;
  await until("it is ready", async () => (await get(slow, "/readyz")).ok);
  expect(await cluster.client(leader).get("once")).toMatchObject({ version: 1 });
});
