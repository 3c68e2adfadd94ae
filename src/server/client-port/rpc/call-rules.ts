import { type Codec, DecodeError, decode, TooManyMessagesError } from "../../../../proto/codec.ts";
import { isError } from "../../../../storage/is-error.ts";
import { ApiError, Code } from "../../../api/errors.ts";
import { MESSAGES_PER_OPERATION, txnTooLarge } from "../../../api/txn-size.ts";
import { LARGEST_SHARES } from "../../../platform/memory/shares.ts";

export interface RpcLimits extends Readonly<typeof rpcDefaults> {
  /** A larger request is refused as soon as its length is known, before it is read (G-9). */
  readonly maxReceiveBytes: number;
  readonly maxConcurrentStreams: number;
}

export const rpcDefaults = {
  /** A larger response is refused: clients need not accept it (G-9). */
  maxSendBytes: 2 ** 31 - 1,
  /**
   * A stream is not writable while more than this is queued. A watcher that does not read costs this much, and one batch
   * of events (256 KiB, or one response).
   */
  streamQueueBytes: 1 << 20,
  txnOperations: LARGEST_SHARES.txnOperations,
  connectionQueueBytes: LARGEST_SHARES.connectionQueueBytes,
  memberQueueBytes: LARGEST_SHARES.memberQueueBytes,
  /** How often the server pings a silent client (G-10). If this or `keepaliveTimeoutMs` is 0, it does not. */
  keepaliveIntervalMs: 2 * 60 * 60 * 1_000,
  keepaliveTimeoutMs: 20_000,
  /** How often a client may ping the server. */
  keepaliveMinTimeMs: 5_000,
};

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
export function isTooMuchUnread(limits: RpcLimits, unsentBytes: number, everywhere: number): boolean {
  if (unsentBytes > limits.connectionQueueBytes) return true;
  return everywhere > limits.memberQueueBytes && unsentBytes > limits.streamQueueBytes;
}

/**
 * The number of queued bytes below which a stream is writable. The number is lower under memory pressure, so that many
 * stalled streams do not use up the memory.
 */
export function streamBudgetBytes(limits: RpcLimits, unsentBytes: number, everywhere: number): number {
  const isCramped = unsentBytes > limits.connectionQueueBytes || everywhere > limits.memberQueueBytes;
  return isCramped ? Math.min(CRAMPED_QUEUE_BYTES, limits.streamQueueBytes) : limits.streamQueueBytes;
}

/** Decodes a request. All errors of the decoder are errors of the client. */
export function decodeRequest<T>(codec: Codec<T>, bytes: Buffer, txnOperations: number): T | ApiError {
  try {
    return decode(codec, bytes, MESSAGES_PER_OPERATION * txnOperations);
  } catch (thrown) {
    if (thrown instanceof TooManyMessagesError) return txnTooLarge(txnOperations);
    const reason = thrown instanceof DecodeError ? thrown.message : String(thrown);
    return new ApiError(Code.Internal, `grpc: error unmarshalling request: ${reason}`);
  }
}

/** Throws an ApiError if a response exceeds `maxBytes`. */
export function checkSendSize(size: number, maxBytes: number): void {
  if (size <= maxBytes) return;
  throw new ApiError(Code.ResourceExhausted, `grpc: trying to send message larger than max (${size} vs. ${maxBytes})`);
}

const UNIT_MS: Readonly<Record<string, number>> = { H: 3_600_000, M: 60_000, S: 1_000, m: 1, u: 1e-3, n: 1e-6 };

/** Converts a `grpc-timeout` header to milliseconds. Returns undefined if it is malformed. */
export function parseGrpcTimeout(header: string): number | undefined {
  const match = /^(\d{1,8})([HMSmun])$/.exec(header);
  if (match === null) return undefined;
  return Number(match[1]) * (UNIT_MS[match[2] as string] as number);
}
