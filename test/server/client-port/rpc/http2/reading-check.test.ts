import { expect, test } from "vitest";
import { RangeResponse } from "../../../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../../../proto/generated/services.ts";
import { claimBudget } from "../../../../../src/api/response-budget.ts";
import { unary } from "../../../../../src/api/rpc.ts";
import { Flag, FrameType } from "../../../../../src/server/client-port/rpc/http2/protocol.ts";
import { connectFrames, FrameClient, frame, request } from "./frame-client.ts";

const BYTES = 1 << 20;

const large = unary(rpcs.KVRange, async (_, context) => {
  await claimBudget(context, BYTES);
  return RangeResponse.create({ kvs: [Buffer.alloc(BYTES)] });
});

test("W-17: free memory goes to a client that acknowledges the PING, and not to a silent one that has waited longer", async () => {
  const { port, client: holder } = await connectFrames([large], { grpc: { memberQueueBytes: BYTES / 2 } });
  holder.send(request(1, rpcs.KVRange.path));
  await holder.until(() => holder.of(FrameType.data).length > 0);
  const pinged = async (): Promise<FrameClient> => {
    const client = await new FrameClient(port.port).shakeHands();
    client.send(request(1, rpcs.KVRange.path));
    await client.until(() => client.of(FrameType.ping).some(({ flags }) => flags === Flag.none));
    return client;
  };
  const frozen = await pinged();
  const sound = await pinged();
  const pings = sound.of(FrameType.ping).filter(({ flags }) => flags === Flag.none);
  sound.send(...pings.map(({ payload }) => frame(FrameType.ping, Flag.ack, 0, payload)));
  holder.socket.destroy();
  await sound.until(() => sound.of(FrameType.data).length > 0);
  expect([frozen.of(FrameType.data), frozen.isClosed]).toEqual([[], false]);
});
