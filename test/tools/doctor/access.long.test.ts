/** Clusters that the doctor reaches only in part. */
import { once } from "node:events";
import { createServer } from "node:http";
import { connect } from "node:net";
import { expect, test } from "vitest";
import { type Cluster, createCluster, quorate } from "../../support/cluster.ts";
import { patient, run } from "../../support/etcdctl.ts";
import { metricsOf } from "../../support/metrics.ts";
import { freePort } from "../../support/ports.ts";
import { doctor, finds, setFlags, start } from "./visit.ts";

async function enableUsers({ endpoints }: Cluster): Promise<void> {
  for (const words of ["user add root:secret", "user grant-role root root", "auth enable"]) {
    expect((await run(quorate, [...words.split(" "), `--endpoints=${endpoints}`, ...patient])).code).toBe(0);
  }
}

test.concurrent("a cluster that tells nothing is not called healthy", { timeout: 200_000 }, async (context) => {
  const cluster = await createCluster(2);
  const [member, second] = [cluster.member(0), cluster.member(1)];
  setFlags(cluster, member, `--listen-client-http-urls=http://127.0.0.1:${await freePort()}`);
  await enableUsers(await start(context, cluster));
  await finds("nothing-checked", [member.endpoint]);
  await second.kill();
  expect((await finds("no-leader", [member.endpoint])).severity).toBe("critical");
});

test.concurrent("the password is not sent to another cluster at a client URL", async (context) => {
  const other = await start(context, await createCluster(1));
  const cluster = await start(context, await createCluster(1, [`--advertise-client-urls=http://${other.endpoints}`]));
  await enableUsers(other);
  expect((await doctor(cluster.endpoints, "--user=root:private", ...patient)).problems).toEqual([]);
  const calls = (await metricsOf(other.member(0))).get("grpc_server_started_total") ?? [];
  expect(calls.find(({ labels }) => labels["grpc_method"] === "Authenticate")?.value ?? 0).toBe(0);
});

test.concurrent("metrics are read through the proxy", async (context) => {
  const flags = ["--advertise-client-urls=http://member.invalid:2379"];
  const { clientPort } = (await start(context, await createCluster(1, flags))).member(0);
  const proxy = createServer().on("connect", (_, client) => {
    const member = connect(clientPort, "127.0.0.1");
    member.on("error", () => client.destroy());
    client.on("error", () => member.destroy()).write("HTTP/1.1 200 OK\r\n\r\n");
    client.pipe(member).pipe(client);
  });
  const port = await freePort();
  await once(proxy.listen(port, "127.0.0.1"), "listening");
  context.onTestFinished(() => void proxy.close());
  const env = { HTTPS_PROXY: `http://127.0.0.1:${port}`, NO_PROXY: "", no_proxy: "" };
  const { stdout } = await run(quorate, ["doctor", "--endpoints=member.invalid:2379", "-w", "json", ...patient], {
    env,
  });
  expect(JSON.parse(stdout)).toMatchObject({ unchecked: [expect.stringMatching(/^Backups/)] });
});
