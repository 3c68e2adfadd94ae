import { connect, type Socket } from "node:net";
import { type ConnectionOptions, connect as connectTls } from "node:tls";
import { onTestFinished } from "vitest";
import { rpcs } from "../../../../../proto/generated/services.ts";
import type { AnyHandler } from "../../../../../src/api/rpc.ts";
import { type HeaderList, HpackDecoder } from "../../../../../src/server/client-port/rpc/http2/hpack-decoder.ts";
import { ErrorCode, Flag, FrameType, PREFACE } from "../../../../../src/server/client-port/rpc/http2/protocol.ts";
import { until } from "../../../../support/until.ts";
import { openPort, type PortOptions } from "../harness.ts";

export type Fields = readonly (readonly [name: string, value: string])[];
export type Settings = readonly (readonly [id: number, value: number])[];

export interface Frame {
  readonly type: number;
  readonly flags: number;
  readonly streamId: number;
  readonly payload: Buffer;
  /** The header fields, for HEADERS. */
  readonly fields?: HeaderList | undefined;
}

export function frame(type: number, flags: number, streamId: number, payload: Uint8Array = Buffer.alloc(0)): Buffer {
  const head = Buffer.alloc(9);
  head.writeUIntBE(payload.length, 0, 3);
  head[3] = type;
  head[4] = flags;
  head.writeUInt32BE(streamId, 5);
  return Buffer.concat([head, payload]);
}

export function uint32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return bytes;
}

export function settings(...pairs: Settings): Buffer {
  const payload = Buffer.concat(pairs.map(([id, value]) => Buffer.concat([uint32(id).subarray(2), uint32(value)])));
  return frame(FrameType.settings, 0, 0, payload);
}

export const settingsAck = frame(FrameType.settings, Flag.ack, 0);

/** Encodes the fields as literals without indexing. */
export function block(fields: Fields): Buffer {
  const text = (value: string): Buffer => {
    const { length } = value;
    if (length < 127) return Buffer.concat([Buffer.from([length]), Buffer.from(value, "latin1")]);
    const rest = length - 127;
    const more: number[] = [];
    let left = rest;
    for (; left >= 128; left >>>= 7) more.push((left & 127) | 128);
    return Buffer.concat([Buffer.from([127, ...more, left]), Buffer.from(value, "latin1")]);
  };
  return Buffer.concat(fields.map(([name, value]) => Buffer.concat([Buffer.from([0]), text(name), text(value)])));
}

export function requestBlock(path: string, extra: Fields = []): Buffer {
  return block([
    [":method", "POST"],
    [":scheme", "http"],
    [":path", path],
    [":authority", "here"],
    ["content-type", "application/grpc"],
    ["te", "trailers"],
    ...extra,
  ]);
}

export function headers(streamId: number, fields: Buffer, flags: number = Flag.endHeaders): Buffer {
  return frame(FrameType.headers, flags, streamId, fields);
}

export function data(streamId: number, bytes: Uint8Array, flags: number = Flag.none): Buffer {
  return frame(FrameType.data, flags, streamId, bytes);
}

/** A gRPC message with its prefix. */
export function message(bytes: Uint8Array, flag = 0): Buffer {
  return Buffer.concat([Buffer.from([flag]), uint32(bytes.length), bytes]);
}

/** All frames of a call with one request. */
export function request(streamId: number, path: string, body = message(Buffer.alloc(0)), extra: Fields = []): Buffer {
  return Buffer.concat([headers(streamId, requestBlock(path, extra)), data(streamId, body, Flag.endStream)]);
}

export const watch = (streamId: number): Buffer => headers(streamId, requestBlock(rpcs.WatchWatch.path));
export const cancel = (streamId: number): Buffer => frame(FrameType.rstStream, 0, streamId, uint32(ErrorCode.cancel));
export const windowUpdate = (streamId: number, bytes: number): Buffer =>
  frame(FrameType.windowUpdate, 0, streamId, uint32(bytes));
export const ping = frame(FrameType.ping, 0, 0, Buffer.alloc(8));

/** Opens a port, and a client that has exchanged SETTINGS with it. */
export async function connectFrames(handlers: readonly AnyHandler[], options: PortOptions = {}, ...pairs: Settings) {
  const port = await openPort(handlers, options);
  const client = await new FrameClient(port.port).shakeHands(...pairs);
  return { port, client, watched: port.watched, waiting: port.waiting };
}

/** A client that sends the frames of a test and records those that it receives. */
export class FrameClient {
  readonly socket: Socket;
  readonly frames: Frame[] = [];
  /** The number of reads that returned data. */
  reads = 0;
  isClosed = false;
  readonly #decoder = new HpackDecoder(4_096);
  #rest: Buffer = Buffer.alloc(0);

  constructor(port: number, tls?: ConnectionOptions) {
    const to = { host: "127.0.0.1", port };
    this.socket = tls === undefined ? connect({ ...to, noDelay: true }) : connectTls({ ...to, ...tls });
    this.socket.on("data", (chunk: Buffer) => this.#onData(chunk));
    this.socket.on("error", () => this.socket.destroy());
    this.socket.on("close", () => {
      this.isClosed = true;
    });
    onTestFinished(() => this.close());
  }

  send(...frames: readonly Uint8Array[]): void {
    if (!this.isClosed) this.socket.write(Buffer.concat(frames));
  }

  /** Sends the preface and SETTINGS, and waits until both sides have acknowledged their SETTINGS. */
  async shakeHands(...pairs: Settings): Promise<this> {
    this.send(PREFACE, settings(...pairs));
    await this.until(() => this.frames.some(({ type, flags }) => type === FrameType.settings && flags === Flag.ack));
    this.send(settingsAck);
    return this;
  }

  until(condition: () => boolean, withinMs?: number): Promise<void> {
    return until(() => `${condition}, with the frames ${JSON.stringify(this.frames.map(brief))}`, condition, withinMs);
  }

  /**
   * Waits until the server has handled all earlier frames, and the output that they caused at once has arrived. That takes two
   * PINGs, because the acknowledgement of the first may overtake queued DATA frames.
   */
  async barrier(): Promise<void> {
    const acks = (): number => this.of(FrameType.ping).filter(({ flags }) => flags === Flag.ack).length;
    for (let round = 0; round < 2; round++) {
      const before = acks();
      this.send(frame(FrameType.ping, 0, 0, Buffer.alloc(8)));
      await this.until(() => acks() > before);
    }
  }

  /** Waits for the end of a call, and returns its grpc-status. */
  async statusOf(streamId: number): Promise<string | undefined> {
    await this.until(() => this.isEnded(streamId));
    return this.fieldsOf(streamId)["grpc-status"];
  }

  of(type: number, streamId?: number): Frame[] {
    return this.frames.filter((one) => one.type === type && (streamId === undefined || one.streamId === streamId));
  }

  /** The header fields of a stream, including trailers. */
  fieldsOf(streamId: number): Record<string, string> {
    const all: Record<string, string> = {};
    for (const { fields } of this.of(FrameType.headers, streamId)) {
      for (let at = 0; at < (fields?.length ?? 0); at += 2) all[fields?.[at] as string] = fields?.[at + 1] as string;
    }
    return all;
  }

  bodyOf(streamId: number): Buffer {
    return Buffer.concat(this.of(FrameType.data, streamId).map(({ payload }) => payload));
  }

  isEnded(streamId: number): boolean {
    return this.frames.some(
      ({ type, flags, streamId: id }) =>
        id === streamId &&
        (type === FrameType.rstStream || (type <= FrameType.headers && (flags & Flag.endStream) !== 0)),
    );
  }

  resetOf(streamId: number): number | undefined {
    return this.of(FrameType.rstStream, streamId)[0]?.payload.readUInt32BE(0);
  }

  /** The code and text of the last GOAWAY. */
  get goaway(): { readonly code: number; readonly text: string; readonly lastStreamId: number } | undefined {
    const payload = this.of(FrameType.goaway).at(-1)?.payload;
    if (payload === undefined) return undefined;
    return {
      lastStreamId: payload.readUInt32BE(0),
      code: payload.readUInt32BE(4),
      text: payload.toString("latin1", 8),
    };
  }

  close(): void {
    this.socket.destroy();
  }

  #onData(chunk: Buffer): void {
    this.reads++;
    this.#rest = Buffer.concat([this.#rest, chunk]);
    let at = 0;
    while (this.#rest.length - at >= 9) {
      const length = this.#rest.readUIntBE(at, 3);
      if (this.#rest.length - at < 9 + length) break;
      const payload = Buffer.from(this.#rest.subarray(at + 9, at + 9 + length));
      const type = this.#rest[at + 3] as number;
      const fields = type === FrameType.headers ? this.#decoder.decode(payload, 0, length, 1 << 20) : undefined;
      const streamId = this.#rest.readUInt32BE(at + 5);
      this.frames.push({ type, flags: this.#rest[at + 4] as number, streamId, payload, fields });
      at += 9 + length;
    }
    this.#rest = this.#rest.subarray(at);
  }
}

function brief({ type, flags, streamId, payload }: Frame): string {
  return `${type}/${flags}/${streamId}/${payload.subarray(0, 40).toString("latin1")}`;
}
