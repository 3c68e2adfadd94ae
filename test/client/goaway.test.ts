import { once } from "node:events";
import { createServer } from "node:http2";
import { expect, onTestFinished, test } from "vitest";
import { rpcs } from "../../proto/generated/services.ts";
import { Endpoint, encodeRequest } from "../../src/client/endpoint.ts";
import { GrpcJsChannel } from "../../src/client/grpc-js-channel.ts";
import { CommandChannel } from "../../src/tools/cli/connection/channel/command-channel.ts";
import { freePort } from "../support/ports.ts";

const KEEPALIVE_MS = 50;

/** Sends a put to a server that begins to stop at once, and answers after `answerMs`, or never. */
async function putWhileStopping(
  Channel: typeof CommandChannel | typeof GrpcJsChannel,
  keepaliveTimeoutMs: number,
  answerMs?: number,
): Promise<unknown> {
  const server = createServer().on("stream", (stream) => {
    stream.on("error", () => undefined).resume();
    stream.session?.goaway(0, 2 ** 31 - 1);
    if (answerMs === undefined) return;
    setTimeout(() => {
      if (stream.destroyed) return;
      stream.respond({ ":status": 200, "content-type": "application/grpc" }, { waitForTrailers: true });
      stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" })).end(Buffer.alloc(5));
    }, answerMs);
  });
  const port = await freePort();
  await once(server.listen(port, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${port}`;
  const endpoint = new Endpoint(url, new Channel(url, { keepaliveMs: KEEPALIVE_MS, keepaliveTimeoutMs }));
  onTestFinished(() => {
    endpoint.close();
    server.close();
  });
  return await endpoint.call(rpcs.KVPut, encodeRequest(rpcs.KVPut, { key: "k" }), { metadata: {} });
}

test.for([CommandChannel, GrpcJsChannel])(
  "channel %#: a ping that is due after GOAWAY fails no call",
  async (Channel) => {
    await expect(putWhileStopping(Channel, 20_000, 6 * KEEPALIVE_MS)).resolves.toBeDefined();
  },
);

test("a call fails if the member stays silent after GOAWAY", async () => {
  await expect(putWhileStopping(GrpcJsChannel, 100)).rejects.toThrow("Connection dropped");
});
