import type { Socket } from "node:net";
import type { ChannelSettings } from "./channel.ts";
import { clearTimeout, setTimeout } from "./timers.ts";

/** As in gRPC for Go. A member that is not ready holds a connection for as long. */
const OPENING_MS = 20_000;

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
