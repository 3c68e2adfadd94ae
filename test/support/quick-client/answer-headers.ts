/**
 * Decodes the header blocks of one connection's responses. A server sends the same two blocks repeatedly. They are
 * decoded only once as long as the dynamic table does not change, which gives them their meaning.
 */
import { type HeaderList, HpackDecoder } from "../../../src/server/client-port/rpc/http2/hpack-decoder.ts";
import { ConnectionError, ErrorCode, INITIAL } from "../../../src/server/client-port/rpc/http2/protocol.ts";

/** Undefined fields are not in the block. */
export interface AnswerHeaders {
  readonly httpStatus: string | undefined;
  readonly grpcStatus: string | undefined;
  readonly grpcMessage: string | undefined;
}

interface Known {
  readonly octets: Uint8Array;
  readonly headers: AnswerHeaders;
}

/** The headers and trailers of a response, and a few others. */
const MAX_KNOWN = 4;
/** Longer blocks are not repeated. */
const MAX_KNOWN_OCTETS = 64;
/** With the dynamic table, few bytes can stand for many fields. */
const MAX_LIST_BYTES = 1 << 20;

export class AnswerHeadersReader {
  readonly #decoder = new HpackDecoder(INITIAL.headerTableBytes);
  /** Blocks that did not change the table, and whose indexes still have the same meaning. The newest is the last. */
  readonly #known: Known[] = [];

  /** Must be called in the order of the blocks. */
  read(input: Buffer, start: number, end: number): AnswerHeaders {
    for (const { octets, headers } of this.#known) if (isAt(octets, input, start, end)) return headers;
    const versionBefore = this.#decoder.version;
    const fields = this.#decoder.decode(input, start, end, MAX_LIST_BYTES);
    if (fields === undefined) throw new ConnectionError(ErrorCode.compressionError, "the headers are too large");
    const headers = headersOf(fields);
    if (this.#decoder.version !== versionBefore) this.#known.length = 0;
    else if (end - start <= MAX_KNOWN_OCTETS) {
      if (this.#known.length === MAX_KNOWN) this.#known.shift();
      // A copy, because the next read overwrites the buffer.
      this.#known.push({ octets: Uint8Array.from(input.subarray(start, end)), headers });
    }
    return headers;
  }
}

function isAt(octets: Uint8Array, input: Uint8Array, start: number, end: number): boolean {
  if (octets.length !== end - start) return false;
  for (let at = 0; at < octets.length; at++) if (octets[at] !== input[start + at]) return false;
  return true;
}

function headersOf(fields: HeaderList): AnswerHeaders {
  const of = (wanted: string): string | undefined => fields.find((_, at) => at % 2 === 1 && fields[at - 1] === wanted);
  return { httpStatus: of(":status"), grpcStatus: of("grpc-status"), grpcMessage: of("grpc-message") };
}
