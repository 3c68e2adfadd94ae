/** What unchanged clients see at a member that cannot serve. */
import { once } from "node:events";
import * as http2 from "node:http2";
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
const stallOf = async (member: MemberProcess) =>
  ((await (await get(member, "/metrics/condition")).json()) as { hindrance?: { cause: string } }).hindrance;

/** Opens a connection of HTTP/1, whose client has dialed `host`, and claims to be one that connects again at once. */
async function idleConnection({ clientPort }: MemberProcess, host: string): Promise<net.Socket> {
  const socket = net.connect(clientPort, "127.0.0.1");
  socket.write(`GET /version HTTP/1.1\r\nHost: ${host}\r\nUser-Agent: grpc-go\r\n\r\n`);
  await once(socket, "data");
  return socket;
}

/** Sends the headers of the Go client's `KeepAliveOnce`, but not yet its request. */
function openRenewal(session: http2.ClientHttp2Session) {
  const stream = session.request({
    ":method": "POST",
    ":path": "/etcdserverpb.Lease/LeaseKeepAlive",
    "content-type": "application/grpc",
    "client-api-version": "3.5",
    "grpc-timeout": "60S",
  });
  const status = once(stream.resume(), "response").then(([headers]) => headers["grpc-status"]);
  return { status, send: () => stream.write(Buffer.from([0, 0, 0, 0, 2, 8, 1])) };
}

describe("a follower that is partitioned from its peers", () => {
  let cluster: Cluster;
  let relays: Relay[];
  let cut: MemberProcess;
  let leader: MemberProcess;
  let movingWatch: EtcdctlSession;
  let strandedWatch: EtcdctlSession;
  let waitingLock: Promise<Response>;
  let heldLock: { key: string };
  let jsonWatch: AsyncIterator<string>;
  let direct: net.Socket;
  let balancedClosed: Promise<unknown>;

  beforeAll(async () => {
    const relayed = await createRelayedCluster([]);
    relays = relayed.routes.map(({ port, target }) => new Relay(port, target, 0));
    cluster = await startAll(relayed.cluster);
    [leader, cut] = [await cluster.leader(), await cluster.follower()];
    await cluster.client(cut).put("key", "before");

    // The second endpoint opens later, so that the watch begins at the partitioned member.
    const [laterPort = 0] = await freePorts(1);
    movingWatch = new EtcdctlSession([cut.endpoint, `127.0.0.1:${laterPort}`], "watch", "key", "--rev=1");
    strandedWatch = new EtcdctlSession([cut.endpoint], "watch", "key", "--rev=1");
    await movingWatch.until("before");
    relays.push(new Relay(laterPort, leader.clientPort, 0));
    await strandedWatch.until("before");

    const lock = async (member: MemberProcess) => {
      const { ID } = (await (await post(member, "lease/grant", { TTL: 600 })).json()) as { ID: string };
      return post(member, "lock/lock", { name: btoa("lock"), lease: ID });
    };
    heldLock = (await (await lock(leader)).json()) as typeof heldLock;
    waitingLock = lock(cut);
    const queue = () => etcdctl([cut.endpoint], "get", "lock/", "--prefix", "-w=json");
    await until("the second caller waits", async () => (await queue()).includes('"count":2'));
    const { body } = await post(cut, "watch", { create_request: { key: btoa("after") } });
    jsonWatch = (body as ReadableStream).pipeThrough(new TextDecoderStream())[Symbol.asyncIterator]();
    await jsonWatch.next();
    await cluster.client(leader).put("other", "1");
    const revision = (await cluster.client(leader).put("other", "2")).header?.revision;
    await etcdctl([cut.endpoint], "compact", `${revision}`);
    direct = await idleConnection(cut, cut.endpoint);
    balancedClosed = once(await idleConnection(cut, "balancer.example:2379"), "close");

    const id = (await cluster.client(cut).status()).header?.memberId.toString(16);
    for (const [i, relay] of relays.entries()) {
      relay.isCut = (request) => cluster.members[i] === cut || request.toLowerCase().includes(`x-server-from: ${id}`);
    }
    await cut.logged(SENDS_AWAY);
  });
  afterAll(async () => {
    await Promise.all([movingWatch?.stop(), strandedWatch?.stop(), cluster?.destroy()]);
    direct?.destroy();
    for (const relay of relays) relay.close();
  });

  test("W-19: moves a watch to another endpoint, although it requires a leader and its last event is compacted", async () => {
    await cluster.client(leader).put("key", "during");
    expect(await movingWatch.until("during")).toMatch(/^PUT\nkey\nbefore\nprogress notify: \d+\nPUT\nkey\nduring\n$/);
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

  test("refuses KeepAliveOnce only after its request, because the Go client gives up if it cannot send that", async () => {
    const session = http2.connect(`http://${cut.endpoint}`);
    onTestFinished(() => session.destroy());
    const [late, prompt] = [openRenewal(session), openRenewal(session)];
    prompt.send();
    expect(await Promise.race([late.status.then(() => "too early"), prompt.status])).toBe("14");
    late.send();
    expect(await late.status).toBe("14");
  });

  test("closes only the connections that have come through a balancer", async () => {
    await balancedClosed;
    expect(direct.readableEnded).toBe(false);
  });

  test("G-14: lets a JSON call wait until the request timeout", async () => {
    expect(await (await post(cut, "kv/range", { key: btoa("key") })).text()).toContain("etcdserver: request timed out");
  });

  test("is alive but not ready, and still serves its own state", async () => {
    expect([(await get(cut, "/livez")).status, (await get(cut, "/readyz")).status]).toEqual([200, 503]);
    expect(await stallOf(cut)).toMatchObject({ cause: "no leader", peers: { length: 2 } });
    expect(await etcdctl([cut.endpoint], "get", "key", "--consistency=s")).toBe("key\nbefore\n");
    expect(await etcdctl([cut.endpoint], "endpoint", "status")).toContain("no leader");
    await etcdctl([cut.endpoint], "snapshot", "save", join(cluster.directory, "rescue.db"));
  });

  test("serves the calls and streams that have waited when its links return, and nothing that it has refused", async () => {
    const waitingPut = post(cut, "kv/put", { key: btoa("after") });
    for (const relay of relays) relay.reset();
    expect((await waitingPut).status).toBe(200);
    expect((await jsonWatch.next()).value).toContain('"events"');
    await post(leader, "lock/unlock", { key: heldLock.key });
    expect((await waitingLock).status).toBe(200);
    await until("it is ready", async () => (await get(cut, "/readyz")).ok);
    expect(await cluster.client(leader).get("refused")).toBeUndefined();
  });

  test("G-14: keeps its clients if the other members have ended", async () => {
    const logged = cut.log.length;
    await Promise.all(cluster.others(cut).map((member) => member.kill()));
    for (const relay of relays) relay.close();
    await expect.poll(() => stallOf(cut)).toMatchObject({ cause: "no leader" });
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
  expect(await stallOf(slow)).toMatchObject({ cause: "disk" });
  expect(await etcdctl([slow.endpoint], "lease", "keep-alive", "--once", BigInt(ID).toString(16))).toContain(
    "TTL(600)",
  );
  heal();
  await forwarded;
  await until("it is ready", async () => (await get(slow, "/readyz")).ok);
  expect(await cluster.client(leader).get("once")).toMatchObject({ version: 1 });
});

async function relayedCluster(): Promise<{ cluster: Cluster; relays: Relay[] }> {
  const { cluster, routes } = await createRelayedCluster([]);
  const relays = routes.map(({ port, target }) => new Relay(port, target, 0));
  onTestFinished(async () => {
    await cluster.destroy();
    for (const relay of relays) relay.close();
  });
  return { cluster: await startAll(cluster), relays };
}

test("W-15: a watch with the endpoints of all members learns that they have lost each other", async () => {
  const { cluster, relays } = await relayedCluster();
  await cluster.client(await cluster.leader()).put("key", "before");
  const watch = new EtcdctlSession(cluster.endpoints, "watch", "key", "--rev=1");
  onTestFinished(async () => void (await watch.stop()));
  await watch.until("before");
  for (const relay of relays) relay.isCut = () => true;
  await watch.until("etcdserver: no leader", 60_000);
});

test("in a long outage, the Go client keeps repeating its calls, and learns that its renewal has timed out", async () => {
  const { cluster, relays } = await relayedCluster();
  const member = await cluster.follower();
  await cluster.client(member).put("key", "value");
  const { ID } = (await (await post(member, "lease/grant", { TTL: 600 })).json()) as { ID: string };
  for (const relay of relays) relay.isCut = () => true;
  await member.logged(SENDS_AWAY);
  const read = tryEtcdctl([member.endpoint], "get", "key");
  const write = tryEtcdctl(cluster.endpoints, "put", "counted", "v");
  // Each of these takes more than a request timeout.
  for (const endpoints of [[member.endpoint], cluster.endpoints]) {
    const { stderr } = await tryEtcdctl(endpoints, "lease", "keep-alive", "--once", BigInt(ID).toString(16));
    expect(stderr).toContain("Error: etcdserver: no leader");
  }
  for (const relay of relays) relay.reset();
  expect(await read).toMatchObject({ code: 0, stdout: "key\nvalue\n" });
  expect(await write).toMatchObject({ code: 0 });
  expect(await cluster.client(member).get("counted")).toMatchObject({ version: 1 });
});
