import type { Socket } from "node:net";
import { clearTimeout, setImmediate, setTimeout } from "../platform/timers.ts";
import type { ChannelSettings } from "./channel.ts";

/** As in gRPC for Go. A member that is not ready holds a connection for as long. */
const OPENING_MS = 20_000;
/** Linux sends its first packet at least three times in this time. */
const DIALING_MS = 5_000;

/** Fails a socket that TCP does not connect in time, so that its channel resolves the name again. */
export function limitDialing(socket: Socket, { openingMs = OPENING_MS }: Pick<ChannelSettings, "openingMs">): void {
  const ms = Math.min(openingMs, DIALING_MS);
  const check = (): void => {
    if (socket.connecting) socket.destroy(new Error(`connect ETIMEDOUT after ${ms / 1_000} s`));
  };
  // After a blocked event loop, timers run before the event of a connection that has long been accepted.
  const timer = setTimeout(() => setImmediate(check), ms).unref();
  socket.once("close", () => clearTimeout(timer));
}

/**
 * Fails a new socket on which the member sends nothing in time, so that its channel tries again. Pings only begin after the first
 * frame, so nothing else would notice that the member's machine has gone.
 */
export function limitOpening(socket: Socket, { openingMs = OPENING_MS }: Pick<ChannelSettings, "openingMs">): void {
  const before = socket.bytesRead;
  const timer = setTimeout(() => {
    if (socket.bytesRead === before) socket.destroy(new Error(`no answer within ${openingMs / 1_000} s`));
  }, openingMs).unref();
  socket.once("close", () => clearTimeout(timer));
}
