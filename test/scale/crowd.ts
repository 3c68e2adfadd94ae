/** The shapes that clients hold open at one member. They use plain HTTP/2, because grpc-js is too slow for so many streams. */
import { type ClientHttp2Session, type ClientHttp2Stream, connect } from "node:http2";
import { decode, encode } from "../../proto/codec.ts";
import { WatchCreateRequest, WatchRequest, WatchResponse } from "../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../proto/generated/services.ts";
import { MIN_MEMORY_BYTES, sharesOf } from "../../src/platform/memory/shares.ts";
import { HOT_KEY, KEYS, keyOf } from "./contents.ts";

const SHARES = sharesOf(MIN_MEMORY_BYTES, 0);

/** A crowd grows by one connection at a time. */
interface CrowdShape {
  /** The streams of one connection. */
  readonly streams: number;
  readonly watchesPerStream: number;
  /** The number of watches at a member with this much memory. */
  readonly most: (memoryBytes: number) => number;
  readonly rangeOf: (watch: number) => Partial<typeof KEYS>;
}

/** One watch in this many has all keys, and the others have one key each. */
const WIDE_ONE_IN = 61;
const spread = (watch: number) => (watch % WIDE_ONE_IN === 0 ? KEYS : { key: keyOf(watch) });

/** The first two do not grow with the memory, because this process could not read their events in the time of a round. */
export const CROWD_SHAPES = {
  watchers: { streams: 4, watchesPerStream: 256, most: () => SHARES.watchers, rangeOf: spread },
  streams: { streams: 256, watchesPerStream: 1, most: () => SHARES.memberStreams, rangeOf: spread },
  "hot-key": {
    streams: 4,
    watchesPerStream: 500,
    most: (memoryBytes) => sharesOf(memoryBytes, 0).watchers,
    rangeOf: () => ({ key: HOT_KEY }),
  },
} satisfies Record<string, CrowdShape>;

/** A connection stops reading after this much. All events for all watchers would take hours. */
const READ_BYTES = 4 << 20;
const FRAME_HEAD_BYTES = 5;

function frameOf(number: number, rangeOf: CrowdShape["rangeOf"]): Buffer {
  const range = rangeOf(number);
  const value = WatchCreateRequest.create({ ...range, prevKv: number % 2 === 0, fragment: number % 3 === 0 });
  const message = encode(WatchRequest, { requestUnion: { kind: "createRequest", value } });
  const frame = Buffer.concat([Buffer.alloc(FRAME_HEAD_BYTES), message]);
  frame.writeUInt32BE(message.length, 1);
  return frame;
}

/** Resolves when this many watches are created, or with the reason why the member has refused one. */
function refusalOn(stream: ClientHttp2Stream, watches: number): Promise<string | undefined> {
  return new Promise((resolve) => {
    let bytes = Buffer.alloc(0);
    let left = watches;
    const onData = (chunk: Buffer): void => {
      bytes = Buffer.concat([bytes, chunk]);
      while (bytes.length >= FRAME_HEAD_BYTES && bytes.length >= FRAME_HEAD_BYTES + bytes.readUInt32BE(1)) {
        const end = FRAME_HEAD_BYTES + bytes.readUInt32BE(1);
        const { canceled, cancelReason } = decode(WatchResponse, bytes.subarray(FRAME_HEAD_BYTES, end));
        bytes = bytes.subarray(end);
        if (!canceled && --left > 0) continue;
        stream.off("data", onData);
        resolve(canceled ? cancelReason : undefined);
      }
    };
    const onHeaders = (headers: Record<string, unknown>): void => {
      if ("grpc-status" in headers) resolve(`status ${headers["grpc-status"]}: ${headers["grpc-message"]}`);
    };
    stream.on("data", onData).on("response", onHeaders).on("trailers", onHeaders);
    stream.on("error", ({ message }) => resolve(message)).on("close", () => resolve("the stream was closed"));
  });
}

export class Crowd {
  readonly #sessions: ClientHttp2Session[] = [];
  /** A member may close a connection that does not read. */
  brokenConnections = 0;

  /** Grows to nearly `most` watches, or until a refusal. Leaves room for other clients. Returns a description. */
  async gather(shape: CrowdShape, endpoint: string, token: string | undefined, most: number): Promise<string> {
    const step = shape.streams * shape.watchesPerStream;
    let watches = 0;
    do {
      const refusal = await this.#connect(shape, endpoint, token, watches);
      if (refusal !== undefined) {
        if (!/too many|REFUSED_STREAM|^status 8:/.test(refusal)) throw new Error(`a watch has failed: ${refusal}`);
        for (const session of this.#sessions.splice(-2)) session.destroy();
        return `${watches - step} watches, until "${refusal}"`;
      }
      watches += step;
    } while (watches + step < most);
    return `${watches} watches`;
  }

  leave(): void {
    for (const session of this.#sessions.splice(0)) session.destroy();
  }

  async #connect(
    { streams, watchesPerStream, rangeOf }: CrowdShape,
    endpoint: string,
    token: string | undefined,
    first: number,
  ) {
    const session = connect(`http://${endpoint}`, { maxSessionMemory: 100 });
    this.#sessions.push(session.on("error", () => this.brokenConnections++));
    const headers = {
      ":method": "POST",
      ":path": rpcs.WatchWatch.path,
      "content-type": "application/grpc",
      te: "trailers",
    };
    let [next, readBytes] = [first, 0];
    const refusals = Array.from({ length: streams }, () => {
      const stream = session.request({ ...headers, token });
      stream.on("data", ({ length }: Buffer) => {
        readBytes += length;
        if (readBytes > READ_BYTES) stream.pause();
      });
      stream.write(Buffer.concat(Array.from({ length: watchesPerStream }, () => frameOf(next++, rangeOf))));
      return refusalOn(stream, watchesPerStream);
    });
    return (await Promise.all(refusals)).find((refusal) => refusal !== undefined);
  }
}
