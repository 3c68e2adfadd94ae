import { ApiError, Code } from "./errors.ts";

/** Smaller responses never wait for room. */
export const SMALL_RESPONSE_BYTES = 16 << 10;

export const noRoom = new ApiError(
  Code.ResourceExhausted,
  "quorate: there is no memory for this response, because earlier ones are unread: read them, or send fewer requests at a time",
);

/** The memory for responses that a client has not read yet. A service asks for room before it builds a large response. */
export interface ResponseRoom {
  /** Whether even small events of watches should wait: all clients together have far too much unread, and this client has some. */
  isCrowded?(): boolean;
  /** Returns whether so many bytes may be sent in this turn of the event loop. */
  claim(bytes: number): boolean;
  /**
   * Resolves when another `claim` is likely to succeed, or when the signal is aborted. Resolves with false after a minute
   * without room. A read must then fail, because compactions wait for it.
   */
  whenFree(bytes: number, signal: AbortSignal): Promise<boolean>;
}

/** Resolves when the bytes are claimed. Rejects with the reason of the signal, or with `noRoom`. */
export async function claimRoom(
  call: { readonly room?: ResponseRoom; readonly signal: AbortSignal },
  bytes: number,
): Promise<void> {
  while (call.room?.claim(bytes) === false) {
    if (!(await call.room.whenFree(bytes, call.signal))) throw noRoom;
    call.signal.throwIfAborted();
  }
}
