import { withLimits } from "../../../api/call-limits.ts";
import type { CallContext } from "../../../api/rpc.ts";
import type { Env } from "../../../platform/env.ts";
import { hostOf } from "../../../platform/network/address.ts";
import type { Upload, Uploads } from "../uploads.ts";
import type { Exchange } from "./exchange.ts";

/** This much of a body is read at once, as with gRPC. */
const FREE_BYTES = 64 << 10;
/** The largest usual request. It counts for a body whose length is unknown or larger. */
const LARGE_BYTES = 2 << 20;

/** Reads a large body only in its turn, and one chunk in each slice. Hundreds at once would block it for seconds. */
export class PacedBody implements Pick<Exchange, "body" | "isEndless"> {
  readonly isEndless: boolean;
  readonly #env: Env;
  readonly #uploads: Uploads;
  readonly #exchange: Exchange;
  readonly #context: CallContext;
  #upload: Upload | undefined;

  constructor(env: Env, uploads: Uploads, exchange: Exchange, context: CallContext) {
    this.isEndless = exchange.isEndless;
    this.#env = env;
    this.#uploads = uploads;
    this.#exchange = exchange;
    this.#context = context;
  }

  async *body(): AsyncGenerator<Buffer> {
    let bytes = 0;
    for await (const chunk of this.#exchange.body()) {
      bytes += chunk.length;
      if (bytes > FREE_BYTES)
        await (this.#upload === undefined ? this.#awaitTurn() : this.#env.scheduler.lanes.json.next());
      yield chunk;
    }
  }

  /** Must be called when the call has ended. */
  close(): void {
    if (this.#upload !== undefined) this.#uploads.end(this.#upload);
  }

  #awaitTurn(): Promise<void> {
    const { certificateName, peer } = this.#exchange;
    const length = Number(this.#exchange.header("content-length"));
    const bytes = length > FREE_BYTES && length < LARGE_BYTES ? length : LARGE_BYTES;
    const turn = new Promise<void>((start) => {
      this.#upload = this.#uploads.add([certificateName, hostOf(peer), peer], bytes, start);
    });
    return withLimits(this.#env, turn, this.#context);
  }
}
