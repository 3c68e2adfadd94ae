import type { Socket } from "node:net";
import type { Env } from "../env.ts";
import type { HandshakeQueue } from "../tls/handshake-queue.ts";
import type { TlsGate } from "../tls/tls-gate.ts";
import { peek } from "./peek.ts";

/** Lets a health check without a client certificate find out whether the member is ready. */
export const ONLY_IF_READY = "ready.quorate.invalid";

/** The first byte of a TLS connection. No request of HTTP begins with it. */
const TLS_HANDSHAKE = 0x16;
/** The record header of TLS, which ends with the length of the record. */
const RECORD_HEAD_BYTES = 5;
/** More than the first message of any usual client. */
const LONGEST_HELLO_BYTES = 4_096;

/** Whether the URLs of an address use TLS. */
export type Schemes = "plain" | "tls" | "both";

export interface EntranceOptions {
  readonly env: Env;
  readonly handshakeTimeoutMs: number;
}

/** Passes accepted connections to the TLS gate, or to `servePlain`. The main thread and the I/O threads each have one. */
export class Entrance {
  readonly #options: EntranceOptions;
  readonly #handshakes: HandshakeQueue;
  readonly #gate: TlsGate | undefined;
  readonly #servePlain: (socket: Socket) => void;

  constructor(
    options: EntranceOptions,
    handshakes: HandshakeQueue,
    gate: TlsGate | undefined,
    servePlain: (socket: Socket) => void,
  ) {
    this.#options = options;
    this.#handshakes = handshakes;
    this.#gate = gate;
    this.#servePlain = servePlain;
  }

  enter(socket: Socket, schemes: Schemes, isReady: () => boolean): void {
    if (schemes === "plain") return void this.#servePlain(socket);
    const gate = this.#gate;
    if (gate === undefined) throw new Error("a connection with TLS needs a certificate");
    const { env, handshakeTimeoutMs: timeoutMs } = this.#options;
    const late = (): void => gate.timedOut(socket);
    peek(socket, { env, timeoutMs, late, decide: protocolOf }, (protocol) => {
      if (protocol === "other" && schemes === "both") this.#servePlain(socket);
      else if (protocol === "check" && !isReady()) socket.destroy();
      else this.#handshakes.add(socket, () => gate.accept(socket));
    });
  }
}

/** Returns undefined until the first message of TLS is complete. Until then, a connection needs no memory for TLS. */
function protocolOf(seen: Buffer): "tls" | "check" | "other" | undefined {
  if (seen[0] !== TLS_HANDSHAKE) return "other";
  if (seen.length < RECORD_HEAD_BYTES) return undefined;
  const length = Math.min(RECORD_HEAD_BYTES + seen.readUInt16BE(3), LONGEST_HELLO_BYTES);
  if (seen.length < length) return undefined;
  return seen.includes(ONLY_IF_READY) ? "check" : "tls";
}
