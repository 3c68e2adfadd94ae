import { Readable } from "node:stream";
import { expect, test } from "vitest";
import { LeaseKeepAliveResponse } from "../../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import { CannotServe, errors } from "../../../../src/api/errors.ts";
import { IGNORE_REQUESTS, type ResponseStream, stream } from "../../../../src/api/rpc.ts";
import { createNodeEnv } from "../../../../src/platform/node-env.ts";
import { Gateway } from "../../../../src/server/client-port/json/gateway.ts";
import { StreamShare } from "../../../../src/server/client-port/rpc/stream-share.ts";
import { UnreadResponses } from "../../../../src/server/client-port/unread-responses.ts";
import { silent } from "../../../support/silent-logger.ts";
import { FakeServer } from "../../services/fake-server.ts";

/** Returns what the client of a JSON keep-alive gets if the service does `act`. */
async function received(act: (responses: ResponseStream<LeaseKeepAliveResponse>) => void): Promise<unknown[]> {
  const { server } = await FakeServer.open();
  const env = createNodeEnv();
  const handler = stream(rpcs.LeaseLeaseKeepAlive, (responses) => {
    act(responses);
    return IGNORE_REQUESTS;
  });
  const gateway = new Gateway({
    streamShare: new StreamShare(1_000_000),
    env,
    logger: silent,
    handlers: [handler],
    server,
    unread: new UnreadResponses(env, silent, () => 1_000_000),
    areCertificatesUsers: false,
    maxReceiveBytes: 1_000,
    maxTextBytes: 1_000,
    maxOutsideStrings: 1_000,
    maxHeldBytes: 1_000,
  });
  const sent: unknown[] = [];
  await gateway.serve(
    {
      method: "POST",
      path: "/v3/lease/keepalive",
      header: () => undefined,
      body: () => Readable.from([Buffer.from('{"ID":7}')]),
      isEndless: false,
      peer: "127.0.0.1:1",
      certificateName: undefined,
      isGone: false,
      begin: (status) => void sent.push(status),
      write: async (text) => void sent.push(text),
      disconnect: () => void sent.push("disconnected"),
      end: () => undefined,
    },
    {},
  );
  return sent;
}

test("a stream that a stop ends before its first response gets no answer, so that its client repeats its renewal", async () => {
  expect(await received((responses) => responses.end(errors.stopped))).toEqual(["disconnected"]);
});

test("so does a stream that a member refuses after its withdrawal", async () => {
  const refusal = new CannotServe(errors.noLeader.code, errors.noLeader.message);
  expect(await received((responses) => responses.end(refusal))).toEqual(["disconnected"]);
});

test("a stream that a stop ends after a response gets the error", async () => {
  const sent = await received((responses) => {
    responses.send(LeaseKeepAliveResponse.create({ ID: 7n, TTL: 10 }));
    responses.end(errors.stopped);
  });
  expect(sent).toEqual([200, expect.stringContaining('"TTL":"10"'), expect.stringContaining("server stopped")]);
});

test("other errors before the first response are sent", async () => {
  expect(await received((responses) => responses.end(errors.noLeader))).toEqual([
    503,
    expect.stringContaining("no leader"),
  ]);
});
