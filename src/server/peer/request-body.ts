import type { IncomingMessage } from "node:http";
import type { Env } from "../../platform/env.ts";
import type { PeerLimits } from "./limits.ts";

export interface Refusal {
  readonly status: number;
  readonly text: string;
  /** Logged, but not sent. */
  readonly detail?: string;
}

const TOO_LARGE: Refusal = { status: 413, text: "Request Entity Too Large" };

/** The memory of a buffer besides its bytes. A sender can split a body into chunks of one byte. */
const CHUNK_OVERHEAD_BYTES = 512;

/** Receives request bodies. Limits the size and time of each body, and the total size of all that are being received. */
export class BodyReceiver {
  readonly #env: Env;
  readonly #limits: PeerLimits;
  #receivingBytes = 0;

  constructor(env: Env, limits: PeerLimits) {
    this.#env = env;
    this.#limits = limits;
  }

  /** Returns undefined if the sender has disconnected. After a refusal, the rest of the body stays unread. */
  receive(request: IncomingMessage, maxBytes: number): Promise<Buffer | Refusal | undefined> {
    if (Number(request.headers["content-length"] ?? 0) > maxBytes) return Promise.resolve(TOO_LARGE);
    const { bodyTimeoutMs, receivingBytes } = this.#limits;
    return new Promise((resolve) => {
      const chunks: Buffer[] = [];
      let size = 0;
      const timer = this.#env.setTimer(() => refuse({ status: 408, text: "Request Timeout" }), bodyTimeoutMs);
      const settle = (result?: Buffer | Refusal): void => {
        timer.cancel();
        this.#receivingBytes -= size + chunks.length * CHUNK_OVERHEAD_BYTES;
        request.off("data", onData).off("end", onEnd).off("close", onClose);
        resolve(result);
      };
      const refuse = (refusal: Refusal): void => {
        request.pause();
        settle(refusal);
      };
      const onData = (chunk: Buffer): void => {
        size += chunk.length;
        this.#receivingBytes += chunk.length + CHUNK_OVERHEAD_BYTES;
        chunks.push(chunk);
        if (size > maxBytes) refuse(TOO_LARGE);
        else if (this.#receivingBytes > receivingBytes)
          refuse({ status: 503, text: "too many bytes are being received" });
      };
      const onEnd = (): void => settle(Buffer.concat(chunks));
      const onClose = (): void => settle();
      request.on("data", onData).on("end", onEnd).on("close", onClose);
    });
  }
}
