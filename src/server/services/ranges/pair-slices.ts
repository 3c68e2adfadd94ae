import { encode } from "../../../../proto/codec.ts";
import { RangeResponse } from "../../../../proto/generated/etcdserverpb.ts";
import { EncodedResponse } from "../../../api/rpc.ts";

export const NO_PAIRS: readonly Uint8Array[] = [];

/** Builds a range response from slices of pairs. If there is more than one slice, each is encoded in its own turn. */
export class PairSlices {
  #first: readonly Uint8Array[] | undefined;
  readonly #pieces: Buffer[] = [];

  add(kvs: readonly Uint8Array[]): void {
    if (this.#first === undefined) {
      this.#first = kvs;
      return;
    }
    if (this.#pieces.length === 0) this.#pieces.push(encodePairs(this.#first));
    this.#pieces.push(encodePairs(kvs));
  }

  /** Adds pairs that are encoded as a RangeResponse. A response uses either this or `add`. */
  addEncoded(piece: Buffer): void {
    this.#pieces.push(piece);
  }

  response(rest: Omit<RangeResponse, "kvs">): RangeResponse | EncodedResponse {
    if (this.#pieces.length === 0) return { ...rest, kvs: this.#first ?? NO_PAIRS };
    // The concatenated pieces are one message, with its fields in the order of their numbers.
    const head = encode(RangeResponse, RangeResponse.create({ header: rest.header }));
    const tail = encode(RangeResponse, RangeResponse.create({ more: rest.more, count: rest.count }));
    return new EncodedResponse([head, ...this.#pieces, tail]);
  }
}

function encodePairs(kvs: readonly Uint8Array[]): Buffer {
  return encode(RangeResponse, RangeResponse.create({ kvs }));
}
