import { describe, expect, it } from "vitest";
import { RangeResponse } from "../../../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../../../proto/generated/services.ts";
import { unary } from "../../../../../src/api/rpc.ts";
import type { Timer } from "../../../../../src/platform/env.ts";
import { ErrorCode, FrameType, Setting } from "../../../../../src/server/client-port/rpc/http2/protocol.ts";
import { until } from "../../../../support/until.ts";
import { env, sleep } from "../harness.ts";
import { connectFrames, data, frame, headers, request, requestBlock, uint32, windowUpdate } from "./frame-client.ts";

const { KVRange, KVPut } = rpcs;
const LINGER_MS = 333;

/** Range returns 32 MiB. */
async function connected() {
  const calls = { answered: 0 };
  /** The timers for connections that are closing. */
  const timers = { set: 0, cancelled: 0 };
  const setTimer = (callback: () => void, delayMs: number): Timer => {
    const timer = env.setTimer(callback, delayMs);
    if (delayMs !== LINGER_MS) return timer;
    timers.set++;
    return {
      cancel() {
        timers.cancelled++;
        timer.cancel();
      },
    };
  };
  const large = unary(KVRange, async () => {
    calls.answered++;
    return RangeResponse.create({ kvs: [Buffer.alloc(32 << 20)] });
  });
  const options = { limits: { lingerMs: LINGER_MS }, grpc: { env: { ...env, setTimer } } };
  const { port, client } = await connectFrames([large], options, [Setting.initialWindowSize, 2 ** 31 - 1]);
  client.send(windowUpdate(0, 2 ** 31 - 1 - 65_535));
  return { port, client, calls, timers };
}

async function withUnreadResponse() {
  const { port, client, calls } = await connected();
  client.socket.pause();
  client.send(request(1, KVRange.path));
  await until(() => calls.answered === 1);
  return { port, client };
}

describe("a stop", () => {
  it("lets finished responses be sent, within the grace period", async () => {
    const { port, client } = await withUnreadResponse();
    // The test would time out if the stop waited for the end of this period.
    const closed = port.listener.close(3_600_000);
    await sleep(1_500);
    client.socket.resume();
    await client.until(() => client.isEnded(1));
    expect(client.bodyOf(1).length).toBeGreaterThan(32 << 20);
    expect(client.fieldsOf(1)["grpc-status"]).toBe("0");
    await closed;
  });

  it("ends after the grace period if a client never reads", async () => {
    const { port } = await withUnreadResponse();
    const startedAt = env.now();
    await port.listener.close(1_000);
    expect(env.now() - startedAt).toBeGreaterThan(900);
  });

  it("a connection that breaks while it drains ends once, and leaves no timer", async () => {
    const { port, client, timers } = await connected();
    client.send(headers(1, requestBlock(KVPut.path)));
    await client.barrier();
    const closed = port.listener.close(5_000);
    await client.until(() => client.goaway !== undefined);
    // The call gets its response before its request has ended, and the connection fails in the same turn.
    const tooLarge = Buffer.concat([Buffer.from([0]), uint32(2 ** 31), Buffer.alloc(10)]);
    client.send(data(1, tooLarge), frame(FrameType.ping, 0, 1, Buffer.alloc(8)));
    await client.until(() => client.isClosed);
    await closed;
    expect(port.waiting).toEqual([]);
    expect(client.goaway?.code).toBe(ErrorCode.protocolError);
    expect(client.of(FrameType.goaway).length).toBe(2);
    expect(timers).toEqual({ set: 1, cancelled: 1 });
  });
});
