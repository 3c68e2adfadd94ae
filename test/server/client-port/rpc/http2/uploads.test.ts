import { expect, test } from "vitest";
import { encode } from "../../../../../proto/codec.ts";
import { PutRequest, RangeRequest, RangeResponse } from "../../../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../../../proto/generated/services.ts";
import type { Intake } from "../../../../../src/api/caller.ts";
import { unary } from "../../../../../src/api/rpc.ts";
import { FrameType } from "../../../../../src/server/client-port/rpc/http2/protocol.ts";
import { Uploads } from "../../../../../src/server/client-port/uploads.ts";
import { FakeEnv } from "../../../../support/fake-env.ts";
import { cancel, connectFrames, data, FrameClient, headers, message, request, requestBlock } from "./frame-client.ts";

test("uploads take turns by client, and one that stalls loses its turn", async () => {
  const env = new FakeEnv();
  const uploads = new Uploads(env, 100);
  const started: string[] = [];
  const add = (client: string, bytes: number) => uploads.add([client], bytes, () => started.push(client));
  const first = add("greedy", 500);
  for (let i = 0; i < 2; i++) add("greedy", 500);
  add("extra", 100);
  uploads.end(add("gone", 1));
  add("modest", 100);
  expect(started.splice(0)).toEqual(["greedy", "greedy", "extra"]);
  uploads.end(first);
  uploads.end(first);
  expect(started).toEqual(["modest"]);
  await env.advance(2_000);
  expect(started).toEqual(["modest", "greedy"]);
});

test("a large request gets the window for all its bytes in its turn, and none before", async () => {
  const { client } = await connectFrames([], { limits: { streamWindowBytes: 10_000, uploadBytes: 1 } });
  const body = message(encode(PutRequest, PutRequest.create({ key: "k", value: Buffer.alloc(50_000) })));
  const begin = (id: number) => [headers(id, requestBlock(rpcs.KVPut.path)), data(id, body.subarray(0, 10_000))];
  client.send(...[1, 3, 5, 7].flatMap(begin), cancel(5), cancel(1));
  const granted = (id: number) => client.of(FrameType.windowUpdate, id).map(({ payload }) => payload.readUInt32BE());
  await client.until(() => granted(7).length > 0);
  expect([1, 5, 7].map(granted)).toEqual([[body.length], [], [body.length]]);
});

test("a paused connection gets its responses, and its next request waits while others are served", async () => {
  const intakes: (Intake | undefined)[] = [];
  const pausing = unary(rpcs.KVRange, async (_, { intake }) => {
    if (intakes.push(intake) === 1) intake?.pause();
    return RangeResponse.create({});
  });
  const { client, port } = await connectFrames([pausing]);
  client.send(request(1, rpcs.KVRange.path));
  expect(await client.statusOf(1)).toBe("0");
  client.send(request(3, rpcs.KVRange.path));
  const other = await new FrameClient(port.port).shakeHands();
  other.send(request(1, rpcs.KVRange.path));
  expect([await other.statusOf(1), intakes.length]).toEqual(["0", 2]);
  intakes[0]?.resume();
  expect(await client.statusOf(3)).toBe("0");
});

test("a burst of requests is read over many turns of the event loop", async () => {
  let [inTurn, most] = [0, 0];
  const counting = unary(rpcs.KVRange, async () => {
    if (inTurn++ === 0) setImmediate(() => (inTurn = 0));
    most = Math.max(most, inTurn);
    return RangeResponse.create({});
  });
  const { client } = await connectFrames([counting], { limits: { readTurnMs: 0 } });
  const body = message(encode(RangeRequest, RangeRequest.create({ key: "k".repeat(15_000) })));
  client.send(...Array.from({ length: 100 }, (_, i) => request(2 * i + 1, rpcs.KVRange.path, body)));
  expect(await client.statusOf(199)).toBe("0");
  expect(most).toBeLessThan(20);
});
