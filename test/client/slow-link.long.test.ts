import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { afterAll, beforeAll, test } from "vitest";
import { rpcs } from "../../proto/generated/services.ts";
import { Endpoint, encodeRequest } from "../../src/client/endpoint.ts";
import { GrpcJsChannel } from "../../src/client/grpc-js-channel.ts";
import { TlsContext } from "../../src/platform/tls/tls-context.ts";
import { CommandChannel } from "../../src/tools/cli/connection/channel/command-channel.ts";
import { type Cluster, quorate, startAll } from "../support/cluster.ts";
import { freePort } from "../support/ports.ts";
import { Certificates, createSecureCluster } from "../support/secure-cluster.ts";

const certificates = new Certificates();
let cluster: Cluster;
beforeAll(async () => {
  cluster = await startAll(await createSecureCluster(certificates, [quorate], ["--grpc-keepalive-min-time=1ms"]));
});
afterAll(async () => {
  await cluster?.destroy();
  certificates.files.remove();
});

function throttle(from: Socket, to: Socket, bytesPerSecond: number): void {
  const timer = setInterval(() => {
    const chunk = from.read(Math.min(bytesPerSecond / 20, from.readableLength));
    if (chunk !== null) to.write(chunk);
  }, 50);
  from
    .on("error", () => to.destroy())
    .on("close", () => {
      clearInterval(timer);
      to.destroy();
    });
}

test.concurrent.for([CommandChannel, GrpcJsChannel])(
  "channel %#: a request and a response may take longer than the timeout of a ping",
  async (Channel, { expect, onTestFinished }) => {
    const relay = createServer((client) => {
      const member = connect(Number(cluster.member(0).endpoint.split(":").at(-1)), "127.0.0.1");
      throttle(client, member, 50_000);
      throttle(member, client, 15_000);
    });
    const port = await freePort();
    await once(relay.listen(port, "127.0.0.1"), "listening");
    const url = `https://127.0.0.1:${port}`;
    const { client, authority } = certificates;
    const secureContext = new TlsContext({ cert: client.cert, key: client.key }, Buffer.from(authority.cert));
    const endpoint = new Endpoint(
      url,
      new Channel(url, { secureContext, keepaliveMs: 300, keepaliveTimeoutMs: 3_000 }),
    );
    onTestFinished(() => {
      endpoint.close();
      relay.close();
    });
    // Each direction takes four seconds.
    await cluster.client().put(Channel.name, "x".repeat(60_000));
    const request = encodeRequest(rpcs.KVPut, { key: Channel.name, value: Buffer.alloc(200_000), prevKv: true });
    const { prevKv } = await endpoint.call(rpcs.KVPut, request, { metadata: {} });
    expect(prevKv).toBeDefined();
  },
);
