import { type Codec, encode } from "../../proto/codec.ts";
import { type CallContext, EncodedResponse } from "../api/rpc.ts";
import type { Env } from "../platform/env.ts";
import { DEFAULT_SLICE, Pace, Turns } from "./read-pace.ts";

/** The items that are encoded in one turn of the event loop. */
const SLICE_ITEMS = 2_048;
/** Lists wait for no others while they have up to this many items together. */
const CONCURRENT_ITEMS = 32_768;

/** Builds long lists one after another, so that many of them need no more memory than one. */
export class LongLists {
  readonly #turns: Turns;
  #concurrentItems = 0;
  #last: Promise<unknown> = Promise.resolve();

  constructor(env: Env) {
    this.#turns = new Turns(env);
  }

  /** Calls `list`, which lists about so many items, when its turn has come. */
  build<Response>(items: number, context: CallContext, list: (pace: Pace) => Promise<Response>): Promise<Response> {
    const pace = new Pace(this.#turns, DEFAULT_SLICE, context);
    if (this.#concurrentItems + items <= CONCURRENT_ITEMS) {
      this.#concurrentItems += items;
      return list(pace).finally(() => {
        this.#concurrentItems -= items;
      });
    }
    const built = this.#last.then(() => pace.nextTurn()).then(() => list(pace));
    // The caller handles the error. The queue must not keep the response.
    this.#last = Promise.allSettled([built]).then(() => undefined);
    return built;
  }
}

/** Returns `head` with the field that `fieldOf` makes of the items. That must be the last field of the message. */
export async function withItems<Response, Item>(
  codec: Codec<Response>,
  head: Partial<Response>,
  items: readonly Item[],
  fieldOf: (items: readonly Item[]) => Partial<Response>,
  pace: Pace,
): Promise<Response | EncodedResponse> {
  if (items.length <= SLICE_ITEMS) return codec.create({ ...head, ...fieldOf(items) });
  const pieces = [encode(codec, codec.create(head))];
  for (let at = 0; at < items.length; at += SLICE_ITEMS) {
    await pace.nextTurn();
    pieces.push(encode(codec, codec.create(fieldOf(items.slice(at, at + SLICE_ITEMS)))));
  }
  return new EncodedResponse(pieces);
}
