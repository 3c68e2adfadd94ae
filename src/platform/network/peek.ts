import type { Socket } from "node:net";
import type { Env } from "../env.ts";

export interface PeekOptions<T> {
  readonly env: Env;
  readonly timeoutMs: number;
  /** Called before a connection is closed because it has not sent enough bytes in time. */
  readonly late: () => void;
  /** Returns the decision, or undefined if it needs more bytes. Gets all bytes so far each time. */
  readonly decide: (seen: Buffer) => T | undefined;
}

/**
 * Reads the first bytes of a connection, which may be paused, until `decide` returns a value, and puts them back into the socket. `decided` gets
 * the value, and the socket is paused then. Closes the connection if the other side ends it or does not send enough bytes
 * in time.
 */
export function peek<T>(
  socket: Socket,
  { env, timeoutMs, late, decide }: PeekOptions<T>,
  decided: (value: T) => void,
): void {
  let seen: Buffer = Buffer.alloc(0);
  const timer = env.setTimer(() => {
    late();
    socket.destroy();
  }, timeoutMs);
  const finish = (): void => {
    timer.cancel();
    socket.off("data", onData);
    socket.off("end", onEnd);
    socket.off("close", finish);
  };
  const onData = (chunk: Buffer): void => {
    seen = seen.length === 0 ? chunk : Buffer.concat([seen, chunk]);
    const value = decide(seen);
    if (value === undefined) return;
    finish();
    socket.pause();
    socket.unshift(seen);
    decided(value);
  };
  const onEnd = (): void => {
    socket.destroy();
  };
  socket.on("data", onData);
  socket.on("end", onEnd);
  socket.on("close", finish);
  socket.resume();
}
