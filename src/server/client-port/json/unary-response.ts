import { type Codec, decode } from "../../../../proto/codec.ts";
import { EncodedResponse } from "../../../api/rpc.ts";
import type { Env } from "../../../platform/env.ts";
import type { ConnectionBudget } from "../unread-responses.ts";
import type { Exchange } from "./exchange.ts";
import type { Message } from "./json-fields.ts";
import { JsonParts } from "./message-to-json.ts";
import { chunksOf, type Headers, respond, writeChunks } from "./response-text.ts";
import { UnreadText } from "./unread-text.ts";

interface Call {
  readonly env: Env;
  readonly exchange: Exchange;
  readonly budget: ConnectionBudget;
  readonly headers: Headers;
}

/** Sends the response of a unary call, as a whole or in parts. */
export class UnaryResponse {
  /** Whether the status is sent, so that no error can follow. */
  hasBegun = false;
  readonly #text: JsonParts;
  readonly #codec: Codec<Message>;
  readonly #call: Call;

  constructor(name: string, codec: Codec<Message>, call: Call) {
    this.#text = new JsonParts(name);
    this.#codec = codec;
    this.#call = call;
  }

  /** See CallContext.sendPart. */
  readonly sendPart = (part: Buffer): Promise<void> => {
    this.#call.exchange.begin(200, this.#call.headers);
    this.hasBegun = true;
    return this.#send(part.length, this.#text.add(decode(this.#codec, part)));
  };

  async finish(answer: Message | EncodedResponse): Promise<void> {
    const bytes = answer instanceof EncodedResponse ? answer.bytes - answer.sentBytes : this.#codec.size(answer);
    await this.#send(bytes, this.#rest(answer));
    if (this.hasBegun) this.#call.exchange.end();
  }

  *#rest(answer: Message | EncodedResponse): Generator<string> {
    if (!(answer instanceof EncodedResponse)) yield* this.#text.add(answer);
    else for (const piece of answer.pieces) yield* this.#text.add(decode(this.#codec, piece));
    yield this.#text.end();
  }

  async #send(bytes: number, text: Iterable<string>): Promise<void> {
    const { env, exchange, budget, headers } = this.#call;
    const lane = env.scheduler.lanes.json;
    const unread = new UnreadText(budget, bytes);
    const chunks = unread.track(chunksOf(text));
    try {
      if (this.hasBegun) await writeChunks(exchange, chunks, lane);
      else await respond(exchange, 200, headers, chunks, lane);
    } finally {
      unread.release();
    }
  }
}
