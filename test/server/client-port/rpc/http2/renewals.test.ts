import { expect, test } from "vitest";
import { LeaseKeepAliveResponse, RangeResponse } from "../../../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../../../proto/generated/services.ts";
import { IGNORE_REQUESTS, stream, unary } from "../../../../../src/api/rpc.ts";
import type { ClientAccount } from "../../../../../src/server/client-port/rpc/http2/client-account.ts";
import { ErrorCode, Flag, FrameType } from "../../../../../src/server/client-port/rpc/http2/protocol.ts";
import { cancel, connectFrames, data, frame, headers, message, request, requestBlock } from "./frame-client.ts";

const renewing = stream(rpcs.LeaseLeaseKeepAlive, (responses) => ({
  ...IGNORE_REQUESTS,
  request: () => responses.send(LeaseKeepAliveResponse.create({ TTL: 10 })),
  halfClosed: () => responses.end(),
}));
const open = (streamId: number): Buffer => headers(streamId, requestBlock(rpcs.LeaseLeaseKeepAlive.path));
const renewal = (streamId: number): Buffer => data(streamId, message(Buffer.alloc(0)));

test("a renewal behind the writes of a paused connection is read, and then the connection pauses again", async () => {
  const pauses: boolean[] = [];
  const pausing = unary(rpcs.KVRange, async (_, { intake }) => {
    intake?.pause();
    pauses.push((intake as ClientAccount).isPaused);
    return RangeResponse.create({});
  });
  const { client } = await connectFrames([renewing, pausing], { limits: { unreadRenewalMs: 10 } });
  client.send(open(1));
  for (const id of [3, 5]) {
    client.send(request(id, rpcs.KVRange.path));
    await client.statusOf(id);
  }
  const pings = () => client.of(FrameType.ping).filter(({ flags }) => flags === Flag.none);
  const acknowledgements = pings().map(({ payload }) => frame(FrameType.ping, Flag.ack, 0, payload));
  client.send(renewal(1), ...acknowledgements, request(7, rpcs.KVRange.path));
  await client.statusOf(7);
  expect([client.of(FrameType.data, 1).length, pauses, pings().length]).toEqual([1, [true, false, true], 2]);
});

test("a client may cancel any number of keep-alive streams after their response, but not before", async () => {
  const limits = { resets: { burst: 2, perSecond: 0 }, youngStreamMs: 600_000 };
  const { client } = await connectFrames([renewing], { limits });
  for (let id = 1; id < 20; id += 2) {
    client.send(open(id), renewal(id));
    await client.until(() => client.of(FrameType.data, id).length > 0);
    client.send(cancel(id));
  }
  expect(client.goaway).toBeUndefined();
  client.send(...[21, 23, 25].flatMap((id) => [open(id), cancel(id)]));
  await client.until(() => client.isClosed);
  expect(client.goaway?.code).toBe(ErrorCode.enhanceYourCalm);
});

test("the end of a keep-alive stream is sent although no other output follows", async () => {
  const { client } = await connectFrames([renewing]);
  for (const id of [1, 3]) {
    client.send(open(id), renewal(id));
    await client.until(() => client.of(FrameType.data, id).length > 0);
    client.send(data(id, Buffer.alloc(0), Flag.endStream));
    expect(await client.statusOf(id)).toBe("0");
  }
});
