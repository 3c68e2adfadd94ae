import { Readable } from "node:stream";
import { expect, test } from "vitest";
import { rpcs } from "../../../../proto/generated/services.ts";
import { replying } from "../../../../src/api/rpc.ts";
import type { Exchange } from "../../../../src/server/client-port/json/exchange.ts";
import { Gateway } from "../../../../src/server/client-port/json/gateway.ts";
import { StreamShare } from "../../../../src/server/client-port/rpc/stream-share.ts";
import { UnreadResponses } from "../../../../src/server/client-port/unread-responses.ts";
import { FakeEnv } from "../../../support/fake-env.ts";
import { silent } from "../../../support/silent-logger.ts";
import { FakeServer } from "../../services/fake-server.ts";

test("a certificate of a user is refused while authentication is enabled, with a text as in etcd", async () => {
  const { server } = await FakeServer.open();
  const gateway = new Gateway({
    streamShare: new StreamShare(1_000),
    env: new FakeEnv(),
    logger: silent,
    handlers: [replying(rpcs.KVRange, () => expect.fail("the request was served"))],
    server: { ...server, state: { ...server.state, auth: { isEnabled: true } } } as never,
    unread: new UnreadResponses(new FakeEnv(), silent, () => 1_000),
    areCertificatesUsers: true,
    maxReceiveBytes: 1_000,
    maxTextBytes: 1_000,
    maxOutsideStrings: 1_000,
    maxHeldBytes: 1_000,
  });
  const sent: unknown[] = [];
  const exchange: Exchange = {
    method: "POST",
    path: "/v3/kv/range",
    header: () => undefined,
    body: () => Readable.from([]),
    isEndless: false,
    peer: "127.0.0.1:1",
    certificateName: "ann",
    isGone: false,
    begin: (status, headers) => void sent.push(status, headers["content-type"]),
    write: async (text) => void sent.push(text),
    disconnect: () => undefined,
    end: () => undefined,
  };
  await gateway.serve(exchange, {});
  expect(sent).toEqual([
    400,
    "text/plain; charset=utf-8",
    "CommonName of client sending a request against gateway will be ignored and not used as expected\n",
  ]);
});
