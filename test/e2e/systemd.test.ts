import { afterEach, expect, test, vi } from "vitest";
import { rpcs } from "../../proto/generated/services.ts";
import { DatagramReceiver } from "../platform/datagram-receiver.ts";
import { freePorts } from "../ports.ts";
import { type Cluster, createCluster, startCluster } from "./cluster.ts";
import { cutAnew } from "./log-cuts.ts";
import { joining, SHORT_LOG } from "./reconfigure.ts";
import { until } from "./until.ts";

let cluster: Cluster | undefined;
let receiver: DatagramReceiver | undefined;
afterEach(async () => {
  vi.unstubAllEnvs();
  receiver?.close();
  await cluster?.destroy();
});

test("a member tells systemd when it serves clients, that its event loop runs, and when it stops", async () => {
  const path = `@quorate-e2e-${process.pid}`;
  const systemd = new DatagramReceiver(path);
  receiver = systemd;
  cluster = await createCluster(1, [], undefined, { NOTIFY_SOCKET: path, WATCHDOG_USEC: "100000" });
  const member = cluster.member(0);
  member.start();

  const states: string[] = [];
  const heard = (state: string) => (): boolean => {
    states.push(...systemd.take());
    return states.includes(state);
  };
  await until("the member is ready", heard("READY=1"));
  expect(states[0]).toBe("READY=1");
  await member.ready();
  expect(member.log).toMatch(/"caller":"clients\/client-port\.js:\d+","msg":"ready to serve client requests"/);
  await until("a sign of life", heard("WATCHDOG=1"));
  await member.kill("SIGTERM");
  expect(heard("STOPPING=1")()).toBe(true);
});

test("a new member that needs a snapshot is ready only when it serves clients", async () => {
  cluster = await startCluster(1, SHORT_LOG);
  const first = cluster.member(0);
  const client = cluster.client(first);
  let isCut = false;
  const cut = cutAnew([first]).finally(() => (isCut = true));
  while (!isCut) await Promise.all(Array.from({ length: 50 }, (_, i) => client.put(`k${i}`, "v".repeat(500))));
  await cut;

  const [port = 0, peer = 0] = await freePorts(2);
  await client.unary(rpcs.ClusterMemberAdd, { peerURLs: [`http://127.0.0.1:${peer}`], isLearner: true });
  const path = `@quorate-joining-${process.pid}`;
  receiver = new DatagramReceiver(path);
  vi.stubEnv("NOTIFY_SOCKET", path);
  const initial = `${first.name}=${first.peerUrl},new=http://127.0.0.1:${peer}`;
  const member = joining(cluster, { name: "new", client: port, peer }, initial);
  await member.logged("successfully notified init daemon");
  expect(member.log).toContain("restarting from a database snapshot");
  expect(member.log.split("notifying init daemon")[0]).toContain("ready to serve client requests");
});
