import { Code, REFUSAL_TRAILER } from "../../../../api/errors.ts";
import { type EncodedBlock, type Field, HpackEncoder } from "./hpack-encoder.ts";

const field = (name: string, value: string, indexed = false): Field => ({ name, value, indexed });

const STATUS_200 = field(":status", "200");
const CONTENT_TYPE = field("content-type", "application/grpc", true);
const HEAD: readonly Field[] = [STATUS_200, CONTENT_TYPE];
const GZIP_HEAD: readonly Field[] = [STATUS_200, CONTENT_TYPE, field("grpc-encoding", "gzip")];
const OK_TRAILERS: readonly Field[] = [field("grpc-status", String(Code.OK), true)];
const REFUSAL: readonly Field[] = [field(REFUSAL_TRAILER, "true")];

/**
 * Encodes the response headers and trailers of one connection. From the second call on, the usual headers take two
 * bytes and the usual trailers one.
 */
export class ResponseHeaders {
  readonly #encoder = new HpackEncoder();
  #head: Buffer | undefined;
  #okTrailers: Buffer | undefined;

  setTableSize(bytes: number): void {
    this.#encoder.setMaxSize(bytes);
    this.#head = undefined;
    this.#okTrailers = undefined;
  }

  head(): Buffer {
    if (this.#head !== undefined) return this.#head;
    const block = this.#encode(HEAD);
    if (block.isStable) this.#head = block.bytes;
    return block.bytes;
  }

  gzipHead(): Buffer {
    return this.#encode(GZIP_HEAD).bytes;
  }

  okTrailers(): Buffer {
    if (this.#okTrailers !== undefined) return this.#okTrailers;
    const block = this.#encode(OK_TRAILERS);
    if (block.isStable) this.#okTrailers = block.bytes;
    return block.bytes;
  }

  errorTrailers(code: Code, message: string): Buffer {
    return this.#encode(statusFields(code, message)).bytes;
  }

  /** Headers and trailers in one block, for a call that ends before its first message. */
  trailersOnly(code: Code, message: string, isRefusal = false): Buffer {
    return this.#encode([...HEAD, ...statusFields(code, message), ...(isRefusal ? REFUSAL : [])]).bytes;
  }

  plain(status: number, headers: Readonly<Record<string, string>>): Buffer {
    const fields = Object.entries({ ":status": String(status), ...headers }).map(([name, value]) => field(name, value));
    return this.#encode(fields).bytes;
  }

  /**
   * Encodes a block. A new entry in the dynamic table changes the indexes of the others, so cached blocks become
   * invalid.
   */
  #encode(fields: readonly Field[]): EncodedBlock {
    const block = this.#encoder.encode(fields);
    if (!block.isStable) {
      this.#head = undefined;
      this.#okTrailers = undefined;
    }
    return block;
  }
}

function statusFields(code: Code, message: string): Field[] {
  const status = field("grpc-status", String(code));
  return code === Code.OK ? [status] : [status, field("grpc-message", percentEncode(message))];
}

/** Escapes the percent sign and all bytes that are not printable ASCII. Unpaired surrogates become U+FFFD. */
export function percentEncode(message: string): string {
  if (/^[ -$&-~]*$/.test(message)) return message;
  let text = "";
  for (const byte of Buffer.from(message, "utf8")) {
    if (byte >= 0x20 && byte <= 0x7e && byte !== 0x25) text += String.fromCharCode(byte);
    else text += `%${byte.toString(16).toUpperCase().padStart(2, "0")}`;
  }
  return text;
}
