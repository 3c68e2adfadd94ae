/** The frames of HTTP/2 (RFC 9113 §6) that a client sends, and the padding of those that it receives. */
import {
  Flag,
  FRAME_HEAD_BYTES,
  FrameType,
  INITIAL,
  protocolError,
} from "../../../../server/client-port/rpc/http2/protocol.ts";

const EMPTY = Buffer.alloc(0);

export function frame(type: number, flags: number, streamId: number, payload: Buffer = EMPTY): Buffer {
  const bytes = Buffer.allocUnsafe(FRAME_HEAD_BYTES + payload.length);
  bytes.writeUInt32BE(payload.length * 256 + type, 0);
  bytes[4] = flags;
  bytes.writeUInt32BE(streamId, 5);
  bytes.set(payload, FRAME_HEAD_BYTES);
  return bytes;
}

/** A frame whose payload consists of numbers with 32 bits. */
export function numberFrame(type: number, streamId: number, ...numbers: number[]): Buffer {
  const payload = Buffer.allocUnsafe(4 * numbers.length);
  for (const [at, number] of numbers.entries()) payload.writeUInt32BE(number, 4 * at);
  return frame(type, Flag.none, streamId, payload);
}

export function settingsFrame(settings: readonly (readonly [id: number, value: number])[]): Buffer {
  const payload = Buffer.allocUnsafe(6 * settings.length);
  for (const [at, [id, value]] of settings.entries()) {
    payload.writeUInt16BE(id, 6 * at);
    payload.writeUInt32BE(value, 6 * at + 2);
  }
  return frame(FrameType.settings, Flag.none, 0, payload);
}

export function headerFrames(streamId: number, block: Buffer): Buffer[] {
  const frames: Buffer[] = [];
  for (let at = 0; at < block.length; at += INITIAL.frameBytes) {
    const end = at + INITIAL.frameBytes;
    const type = at === 0 ? FrameType.headers : FrameType.continuation;
    frames.push(frame(type, end >= block.length ? Flag.endHeaders : Flag.none, streamId, block.subarray(at, end)));
  }
  return frames;
}

/** Returns the payload of DATA or HEADERS without padding and priority. */
export function contentOf(type: number, flags: number, payload: Buffer): Buffer {
  const isPadded = (flags & Flag.padded) !== 0;
  const start = (isPadded ? 1 : 0) + (type === FrameType.headers && (flags & Flag.priority) !== 0 ? 5 : 0);
  const end = payload.length - (isPadded ? (payload[0] ?? 0) : 0);
  if (start > end) throw protocolError("the padding is longer than its frame");
  return payload.subarray(start, end);
}
