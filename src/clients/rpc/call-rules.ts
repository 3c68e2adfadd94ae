import { type Codec, DecodeError, decode } from "../../../proto/codec.ts";
import { isError } from "../../../storage/is-error.ts";
import { ApiError, Code, malformed } from "../../api/errors.ts";

/** The limits for the messages of a call, in bytes. */
export interface MessageLimits {
  /** A larger request is refused as soon as its length is known, before it is read (G-9). */
  readonly maxReceiveBytes: number;
  /** A larger response is refused: clients need not accept it (G-9). */
  readonly maxSendBytes: number;
  /** A stream is not writable while more than this is queued. */
  readonly streamQueueBytes: number;
  /** A connection gets no unary responses while more than this is unread. */
  readonly connectionQueueBytes: number;
  /**
   * The limit for all connections together, because many slow clients could use up the memory of the member. While it
   * is exceeded, connections with more unread bytes than `streamQueueBytes` get no unary responses. Others are not
   * affected.
   */
  readonly memberQueueBytes: number;
}

/** How often the server pings a silent client, and how often a client may ping the server (G-10). */
export interface KeepaliveOptions {
  /** If this or `keepaliveTimeoutMs` is 0, clients are not pinged. */
  readonly keepaliveIntervalMs: number;
  readonly keepaliveTimeoutMs: number;
  readonly keepaliveMinTimeMs: number;
}

/** The settings of a server if its member has no others. */
export const rpcDefaults = {
  maxSendBytes: 2 ** 31 - 1,
  /** A watcher that does not read costs this much, and one batch of events (256 KiB, or one response). */
  streamQueueBytes: 1 << 20,
  /** More than the largest response that a client can reasonably request, and much less than the memory of a member. */
  connectionQueueBytes: 256 << 20,
  memberQueueBytes: 1 << 30,
  keepaliveIntervalMs: 2 * 60 * 60 * 1_000,
  keepaliveTimeoutMs: 20_000,
  keepaliveMinTimeMs: 5_000,
} as const;

/** The memory that a queued buffer needs in addition to its bytes. */
export const MESSAGE_OVERHEAD_BYTES = 256;
/** Node fires longer timers at once. A call with a later deadline (24 days) has no timer. */
export const MAX_TIMER_MS = 2 ** 31 - 1;
/** Time for sending the last statuses when the server stops. */
export const FAREWELL_MS = 500;

export const moreThanOneRequest = new ApiError(Code.Internal, "grpc: received more than one request message");
export const noRequest = new ApiError(Code.Internal, "grpc: received no request message");
export const internalError = new ApiError(Code.Internal, "quorate: internal error");

/**
 * Whether an error that was thrown after the end of a call is a bug. It is none if it only reports why the call was
 * aborted.
 */
export function isLateBug(thrown: unknown, signal: AbortSignal | undefined): boolean {
  if (thrown instanceof ApiError) return false;
  if (signal?.aborted !== true) return true;
  // Node's functions wrap the reason in an error of their own.
  return thrown !== signal.reason && !(isError(thrown) && thrown.cause === signal.reason);
}

export function malformedTimeout(header: string): ApiError {
  return new ApiError(Code.Internal, `malformed grpc-timeout: ${header}`);
}

export function inflatesTooFar(maxBytes: number): ApiError {
  return new ApiError(Code.ResourceExhausted, `grpc: received message after decompression larger than max ${maxBytes}`);
}

export function unknownEncoding(encoding: string): ApiError {
  return new ApiError(Code.Unimplemented, `grpc: Decompressor is not installed for grpc-encoding "${encoding}"`);
}

export function tooMuchUnread(bytes: number): ApiError {
  return new ApiError(
    Code.ResourceExhausted,
    `quorate: ${bytes} bytes of responses wait for clients that have not read them`,
  );
}

/** The limit for a stream's queue while its connection or the member has too many unread bytes. */
const CRAMPED_QUEUE_BYTES = 16 << 10;

/**
 * Whether a connection with `unsentBytes` gets no unary responses. All connections together have `everywhere` bytes.
 */
export function isTooMuchUnread(limits: MessageLimits, unsentBytes: number, everywhere: number): boolean {
  if (unsentBytes > limits.connectionQueueBytes) return true;
  return everywhere > limits.memberQueueBytes && unsentBytes > limits.streamQueueBytes;
}

/**
 * The number of queued bytes below which a stream is writable. The number is lower under memory pressure, so that many
 * stalled streams do not use up the memory.
 */
export function streamRoomBytes(limits: MessageLimits, unsentBytes: number, everywhere: number): number {
  const isCramped = unsentBytes > limits.connectionQueueBytes || everywhere > limits.memberQueueBytes;
  return isCramped ? Math.min(CRAMPED_QUEUE_BYTES, limits.streamQueueBytes) : limits.streamQueueBytes;
}

/** Decodes a request. All errors of the decoder are errors of the client. */
export function decodeRequest<T>(codec: Codec<T>, bytes: Buffer): T | ApiError {
  try {
    return decode(codec, bytes);
  } catch (thrown) {
    return malformed(thrown instanceof DecodeError ? thrown.message : String(thrown));
  }
}

/** Returns the size of the encoded message. Throws an ApiError if it exceeds `maxBytes`. */
export function boundedSize<T>(codec: Codec<T>, message: T, maxBytes: number): number {
  const size = codec.size(message);
  checkSendSize(size, maxBytes);
  return size;
}

/** Throws an ApiError if a response exceeds `maxBytes`. */
export function checkSendSize(size: number, maxBytes: number): void {
  if (size <= maxBytes) return;
  throw new ApiError(Code.ResourceExhausted, `grpc: trying to send message larger than max (${size} vs. ${maxBytes})`);
}

/** Replaces unpaired surrogates, which UTF-8 cannot represent. */
export function wellFormed(text: string): string {
  return text.replace(/\p{Surrogate}/gu, "\ufffd");
}
