import { type Codec, encode } from "../../../../proto/codec.ts";
import { EncodedResponse } from "../../../api/rpc.ts";
import type { Job } from "../../../platform/scheduling/job.ts";

/** The items that are encoded together. */
const PIECE_ITEMS = 2_048;
/** Lists wait for no others while they have up to this many items together. */
const CONCURRENT_ITEMS = 32_768;

/** Builds long lists one after another, so that many of them need no more memory than one. */
export class ListMemory {
  #concurrentItems = 0;
  #last: Promise<unknown> = Promise.resolve();

  /** Calls `list`, which lists about so many items, when there is memory for it. */
  build<Response>(items: number, job: Job, list: (job: Job) => Promise<Response>): Promise<Response> {
    if (this.#concurrentItems + items <= CONCURRENT_ITEMS) {
      this.#concurrentItems += items;
      return list(job).finally(() => {
        this.#concurrentItems -= items;
      });
    }
    const built = this.#last.then(() => job.nextSlice()).then(() => list(job));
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
  job: Job,
): Promise<Response | EncodedResponse> {
  if (items.length <= PIECE_ITEMS) return codec.create({ ...head, ...fieldOf(items) });
  const pieces = [encode(codec, codec.create(head))];
  for (let at = 0; at < items.length; at += PIECE_ITEMS) {
    await job.nextSlice();
    pieces.push(encode(codec, codec.create(fieldOf(items.slice(at, at + PIECE_ITEMS)))));
  }
  return new EncodedResponse(pieces);
}
