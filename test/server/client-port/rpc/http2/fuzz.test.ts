import { once } from "node:events";
import { type ClientHttp2Session, connect, type IncomingHttpHeaders } from "node:http2";
import { gzipSync } from "node:zlib";
import { describe, expect, it } from "vitest";
import { encode } from "../../../../../proto/codec.ts";
import { RangeRequest, RangeResponse, WatchResponse } from "../../../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../../../proto/generated/services.ts";
import { ApiError, Code } from "../../../../../src/api/errors.ts";
import { type AnyHandler, IGNORE_REQUESTS, stream, unary } from "../../../../../src/api/rpc.ts";
import { type HeaderList, HpackDecoder } from "../../../../../src/server/client-port/rpc/http2/hpack-decoder.ts";
import {
  ConnectionError,
  Flag,
  FrameType,
  PREFACE,
  Setting,
} from "../../../../../src/server/client-port/rpc/http2/protocol.ts";
import { effort } from "../../../../support/effort.ts";
import { createRandom } from "../../../../support/random.ts";
import { until } from "../../../../support/until.ts";
import { openGrpcJsReference } from "../grpc-js-reference.ts";
import { MAX_RECEIVE_BYTES, openPort, post, sleep, stillServes } from "../harness.ts";
import {
  block,
  data,
  type Fields,
  FrameClient,
  frame,
  headers,
  message,
  request,
  requestBlock,
  settings,
  settingsAck,
  uint32,
} from "./frame-client.ts";

/** FUZZ_SEED=n sets another seed, and FUZZ_ROUNDS=n the number of rounds. */
const SEED = Number(process.env["FUZZ_SEED"] ?? 1);
const ROUNDS = Number(process.env["FUZZ_ROUNDS"] ?? effort(40, 150));
const { KVRange, WatchWatch } = rpcs;

type Random = (n: number) => number;

/** Range returns as many KiB as its limit, and for some keys an error or a late response. Watch echoes. */
const handlers = (): readonly AnyHandler[] => [
  unary(KVRange, async ({ key, limit }, context) => {
    if (key.startsWith("later")) await sleep(1);
    if (key.startsWith("error")) throw new ApiError(Code.NotFound, `no such key: 100% "${key}"`);
    return RangeResponse.create({
      count: key.length,
      kvs: [Buffer.alloc(Math.min(limit, 300) << 10, "v"), Buffer.from(context.metadata("token") ?? "none", "latin1")],
    });
  }),
  stream(WatchWatch, (responses) => ({
    ...IGNORE_REQUESTS,
    request: () => responses.send(WatchResponse.create({ events: [Buffer.alloc(100)] })),
    halfClosed: () => responses.end(),
  })),
];

const pick = <T>(random: Random, list: readonly T[]): T => list[random(list.length)] as T;
const bytesOf = (random: Random, length: number): Buffer => Buffer.from(Array.from({ length }, () => random(256)));

describe("random frames", () => {
  const requestBody = (random: Random): Buffer => {
    const key = pick(random, ["k", "later", "error", "k".repeat(3_000)]);
    return message(encode(RangeRequest, RangeRequest.create({ key, limit: random(3) === 0 ? random(300) : 0 })));
  };

  /** A frame that may be valid at this point or not. */
  const anyFrame = (random: Random, streams: { next: number }, isTame: boolean): Buffer[] => {
    const known = 1 + 2 * random(Math.max(1, (streams.next + 1) >> 1));
    switch (isTame ? pick(random, [0, 1, 2, 2, 5, 9]) : random(14)) {
      case 0:
      case 1:
      case 2: {
        const id = streams.next;
        streams.next += 2;
        const path = pick(random, [KVRange.path, KVRange.path, WatchWatch.path, "/a/b", "x", ""]);
        const extra = pick<Fields>(random, [
          [],
          [["grpc-timeout", pick(random, ["1m", "1S", "0n", "zzz"])]],
          [["grpc-encoding", pick(random, ["gzip", "deflate", "nonsense"])]],
          [["content-length", String(random(50))]],
          [["token", "t".repeat(random(3_000))]],
        ]);
        const fields = requestBlock(path, extra);
        const end = random(3) === 0 ? Flag.endStream : 0;
        const body = requestBody(random);
        const cut = random(body.length);
        return pick(random, [
          [headers(id, fields), data(id, body, Flag.endStream)],
          [headers(id, fields, Flag.endHeaders | end)],
          [headers(id, fields), data(id, body.subarray(0, cut)), data(id, body.subarray(cut), Flag.endStream)],
          [
            headers(id, fields.subarray(0, cut), end),
            frame(FrameType.continuation, Flag.endHeaders, id, fields.subarray(cut)),
          ],
          [headers(id, fields), data(id, message(gzipSync(body.subarray(5)), 1), Flag.endStream)],
        ]);
      }
      case 3:
        return [data(known, requestBody(random), random(2))];
      case 4:
        return [data(known, bytesOf(random, random(40)), pick(random, [0, 1, 8, 9]))];
      case 5:
        return [frame(FrameType.rstStream, 0, known, uint32(random(16)))];
      case 6:
        return [frame(FrameType.windowUpdate, 0, random(2) * known, uint32(pick(random, [0, 1, 1_000, 2 ** 31 - 1])))];
      case 7:
        return [settings([pick(random, Object.values(Setting)), pick(random, [0, 1, 100, 16_384, 65_535, 2 ** 31])])];
      case 8:
        return [frame(FrameType.ping, random(2), 0, bytesOf(random, 8))];
      case 9:
        return [frame(FrameType.priority, 0, known, bytesOf(random, 5))];
      case 10:
        return [headers(known, block([["trailer", "x"]]), pick(random, [4, 5]))];
      case 11:
        return [frame(random(256), random(256), random(8), bytesOf(random, random(30)))];
      case 12:
        return [headers(known, bytesOf(random, random(30)), pick(random, [4, 5, 0, 0x2d]))];
      default:
        return [frame(FrameType.goaway, 0, 0, bytesOf(random, 8 + random(5)))];
    }
  };

  /** Changes, removes or inserts a few bytes. */
  const mutate = (random: Random, bytes: Buffer): Buffer => {
    const changed = Buffer.from(bytes);
    const at = random(Math.max(1, changed.length));
    switch (random(4)) {
      case 0:
        changed[at] = random(256);
        return changed;
      case 1:
        return Buffer.concat([changed.subarray(0, at), changed.subarray(at + 1 + random(4))]);
      case 2:
        return Buffer.concat([changed.subarray(0, at), bytesOf(random, 1 + random(9)), changed.subarray(at)]);
      default:
        return changed;
    }
  };

  it("every connection ends or continues; nothing fails, hangs or leaks", async () => {
    const port = await openPort(handlers(), {
      limits: { handshakeMs: 1_000, lingerMs: 1_000, headerListBytes: 2_000 },
    });
    const ends = { closed: 0, answered: 0, waiting: 0 };
    for (let round = 0; round < ROUNDS; round++) {
      const name = `FUZZ_SEED=${SEED}, round ${round}`;
      const random = createRandom(SEED * 1_000_003 + round).below;
      const streams = { next: 1 };
      const isTame = random(2) === 0;
      const isMutated = !isTame && random(2) === 0;
      const frames = Array.from({ length: 1 + random(25) }, () => anyFrame(random, streams, isTame)).flat();
      const all = Buffer.concat(
        isMutated ? frames.map((one) => (random(8) === 0 ? mutate(random, one) : one)) : frames,
      );
      const client = new FrameClient(port.port);
      client.send(PREFACE, settings(), settingsAck);
      for (let at = 0; at < all.length; ) {
        const bytes = random(4) === 0 ? 1 + random(12) : all.length;
        client.send(all.subarray(at, at + bytes));
        at += bytes;
        if (random(3) === 0) await sleep(0);
      }
      // A connection that continues must answer another call.
      const last = streams.next + 1_000;
      client.send(request(last, KVRange.path));
      const isAnswered = (): boolean =>
        client.of(FrameType.headers, last).length > 0 || client.resetOf(last) !== undefined;
      try {
        await client.until(() => client.isClosed || isAnswered(), 1_000);
      } catch {
        // The server waits for the rest of an incomplete frame or header block. It is then correct that the connection
        // stays open.
        expect(client.goaway, name).toBeUndefined();
      }
      if (client.isClosed) {
        expect(client.goaway, name).toBeDefined();
        ends.closed++;
      } else if (isAnswered()) ends.answered++;
      else ends.waiting++;
      client.close();
      expect(port.errors(), name).toEqual([]);
    }
    for (const count of [ends.closed, ends.answered]) expect(count, JSON.stringify(ends)).toBeGreaterThan(ROUNDS / 10);
    expect(ends.waiting, JSON.stringify(ends)).toBeLessThan(ROUNDS / 5);
    await until(() => port.listener.connectionCount === 0);
    await stillServes(port);
  });

  it("header blocks of random bytes are decoded or refused, and never read beyond their end", () => {
    const random = createRandom(SEED).below;
    let decoded = 0;
    for (let round = 0; round < ROUNDS * 20; round++) {
      const tableBytes = pick(random, [0, 64, 4_096]);
      const decoder = new HpackDecoder(tableBytes);
      // The same blocks in buffers without other bytes.
      const exact = new HpackDecoder(tableBytes);
      for (let blocks = 0; blocks < 3; blocks++) {
        const bytes = random(2) === 0 ? bytesOf(random, random(60)) : mutate(random, requestBlock(KVRange.path));
        const padded = Buffer.concat([bytesOf(random, 5), bytes, bytesOf(random, 50)]);
        const alone = Uint8Array.from(bytes);
        const got = outcomeOf(() => decoder.decode(padded, 5, 5 + bytes.length, 4_096));
        const expected = outcomeOf(() => exact.decode(Buffer.from(alone.buffer), 0, bytes.length, 4_096));
        expect(got, `FUZZ_SEED=${SEED}, ${bytes.toString("hex")}`).toEqual(expected);
        if (got.fault !== undefined) break;
        expect((got.fields ?? []).length % 2).toBe(0);
        decoded++;
      }
    }
    expect(decoded).toBeGreaterThan(ROUNDS);
  });
});

function outcomeOf(act: () => HeaderList | undefined): {
  readonly fields?: HeaderList | undefined;
  readonly fault?: string;
} {
  try {
    return { fields: act() };
  } catch (thrown) {
    if (!(thrown instanceof ConnectionError)) throw thrown;
    return { fault: thrown.message };
  }
}

describe("the same calls to the server of grpc-js", () => {
  interface Outcome {
    readonly status: string;
    readonly message: string;
    readonly httpStatus: string;
    readonly body: string;
  }

  /**
   * The part of an outcome that must be the same for both servers. grpc-js has other texts for its own errors,
   * compresses differently, and answers 12 to a unary call without a message, where grpc-go and Quorate answer 13.
   */
  const comparable = (outcome: Outcome, isGzip: boolean, isEmptyCall: boolean): Outcome => ({
    ...outcome,
    status: isEmptyCall && outcome.status === "12" ? "13" : outcome.status,
    message: outcome.status === String(Code.NotFound) ? outcome.message : "",
    body: isGzip ? "" : outcome.body,
  });

  async function ask(
    session: ClientHttp2Session,
    sent: IncomingHttpHeaders,
    pieces: readonly Buffer[],
  ): Promise<Outcome> {
    const call = post(session, "", { te: "trailers", ...sent });
    const chunks: Buffer[] = [];
    const all: IncomingHttpHeaders = {};
    for (const event of ["response", "trailers"]) call.on(event, (received) => Object.assign(all, received));
    call.on("data", (chunk: Buffer) => chunks.push(chunk));
    for (const piece of pieces) call.write(piece);
    await once(call.end(), "close");
    return {
      httpStatus: String(all[":status"]),
      status: String(all["grpc-status"]),
      message: decodeURIComponent(String(all["grpc-message"] ?? "")),
      body: Buffer.concat(chunks).toString("base64"),
    };
  }

  it("have the same outcome", async () => {
    const reference = await openGrpcJsReference(handlers(), MAX_RECEIVE_BYTES);
    const port = await openPort(handlers());
    const sessions = [reference, port].map((server) => connect(`http://127.0.0.1:${server.port}`));
    const random = createRandom(SEED).below;
    for (let round = 0; round < ROUNDS * 2; round++) {
      const key = pick(random, ["k", "later", "error ä", "error later", "k".repeat(random(5_000)), "x".repeat(60_000)]);
      const limit = pick(random, [0, 0, 1, 20, 300]);
      const one = encode(RangeRequest, RangeRequest.create({ key, limit }));
      const isGzip = random(4) === 0;
      const body = pick(random, [
        isGzip ? message(gzipSync(one), 1) : message(one),
        isGzip ? message(gzipSync(one), 1) : message(one),
        Buffer.alloc(0),
        message(bytesOf(random, 20)),
        Buffer.concat([Buffer.from([0]), uint32(MAX_RECEIVE_BYTES + 1), Buffer.alloc(10)]),
      ]);
      const path = pick(random, [
        KVRange.path,
        KVRange.path,
        WatchWatch.path,
        rpcs.KVTxn.path,
        "/a.b.C/D",
        "/nonsense",
      ]);
      const sent: IncomingHttpHeaders = { ":path": path };
      if (isGzip) sent["grpc-encoding"] = "gzip";
      if (random(3) === 0) sent["token"] = "t".repeat(random(2_000));
      if (random(10) === 0) sent["grpc-timeout"] = pick(random, ["10S", "bad"]);
      if (random(20) === 0)
        sent["content-type"] = pick(random, ["application/grpc+proto", "text/plain", "application/json"]);
      const cuts = Array.from({ length: random(4) }, () => random(body.length + 1)).sort((a, b) => a - b);
      const pieces = [0, ...cuts].map((from, i) => body.subarray(from, cuts[i] ?? body.length));
      const isEmptyCall = path === KVRange.path && body.length === 0;
      const outcomes = await Promise.all(sessions.map((session) => ask(session, sent, pieces)));
      const [expected, got] = outcomes.map((outcome) => comparable(outcome, isGzip, isEmptyCall));
      expect(got, `FUZZ_SEED=${SEED}, round ${round}: ${JSON.stringify({ ...sent, key, bytes: body.length })}`).toEqual(
        expected,
      );
    }
    for (const session of sessions) session.destroy();
    reference.close();
  });
});
