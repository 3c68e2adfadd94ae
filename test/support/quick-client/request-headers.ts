import { HpackEncoder } from "../../../src/server/client-port/rpc/http2/hpack-encoder.ts";

/**
 * Encodes the headers of the requests of one connection. The first request for a path contains all fields, which the
 * server adds to its dynamic table. Later ones contain only indexes, which are always the same bytes.
 */
export class RequestHeaders {
  readonly #authority: string;
  readonly #token: string | undefined;
  readonly #encoder = new HpackEncoder();
  readonly #blocks = new Map<string, Buffer>();

  /** `tableSize` is the limit in the server's SETTINGS. */
  constructor(authority: string, tableSize: number, token?: string) {
    this.#authority = authority;
    this.#token = token;
    this.#encoder.setMaxSize(tableSize);
  }

  /** The result must be sent once, before the next block, because it may change the server's table. */
  block(path: string): Buffer {
    const known = this.#blocks.get(path);
    if (known !== undefined) return known;
    const fields = Object.entries({
      ":method": "POST",
      ":scheme": "http",
      ":path": path,
      ":authority": this.#authority,
      "content-type": "application/grpc",
      te: "trailers",
      ...(this.#token === undefined ? {} : { token: this.#token }),
    });
    const { bytes, isStable } = this.#encoder.encode(fields.map(([name, value]) => ({ name, value, indexed: true })));
    // An insertion changes the indexes of all earlier entries.
    if (!isStable) this.#blocks.clear();
    else this.#blocks.set(path, bytes);
    return bytes;
  }
}
