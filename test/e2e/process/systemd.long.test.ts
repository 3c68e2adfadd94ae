import { expect, onTestFinished, test, vi } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import { DatagramReceiver } from "../../support/datagram-receiver.ts";
import { createForTest, startForTest } from "../../support/fixtures.ts";
import { freePorts } from "../../support/ports.ts";
import { joining, SHORT_LOG } from "../../support/reconfigure.ts";
import { until } from "../../support/until.ts";
import { fillUntilCut } from "../replication/log-cuts.ts";

test("a member tells systemd when it serves clients, that its event loop runs, and when it stops", async () => {
  const path = `@quorate-e2e-${process.pid}`;
  const systemd = new DatagramReceiver(path);
  onTestFinished(() => systemd.close());
  const cluster = await createForTest(1, [], undefined, { NOTIFY_SOCKET: path, WATCHDOG_USEC: "100000" });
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
  expect(member.log).toMatch(/"caller":"client-port\/client-port\.js:\d+","msg":"ready to serve client requests"/);
  await until("a sign of life", heard("WATCHDOG=1"));
  await member.kill("SIGTERM");
  expect(heard("STOPPING=1")()).toBe(true);
});

test("a new member that needs a snapshot is ready only when it serves clients", async () => {
  const cluster = await startForTest(1, SHORT_LOG);
  const first = cluster.member(0);
  const client = cluster.client(first);
  await fillUntilCut(cluster);

  const [port = 0, peer = 0] = await freePorts(2);
  await client.unary(rpcs.ClusterMemberAdd, { peerURLs: [`http://127.0.0.1:${peer}`], isLearner: true });
  const path = `@quorate-joining-${process.pid}`;
  const systemd = new DatagramReceiver(path);
  onTestFinished(() => systemd.close());
  vi.stubEnv("NOTIFY_SOCKET", path);
  onTestFinished(() => void vi.unstubAllEnvs());
  const initial = `${first.name}=${first.peerUrl},new=http://127.0.0.1:${peer}`;
  const member = joining(cluster, { name: "new", client: port, peer }, initial);
  await member.logged("successfully notified init daemon");
  expect(member.log).toContain("restarting from a database snapshot");
  expect(member.log.split("notifying init daemon")[0]).toContain("ready to serve client requests");
});
