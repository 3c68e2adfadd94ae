import { DecodeError } from "../../../proto/codec.ts";
import { assert } from "../../../raft/assert.ts";
import type { Address } from "../../platform/network/address.ts";
import { ChunkedBody } from "./chunked-body.ts";
import type { ResponseHead } from "./response-head.ts";

/** Reads a body with any of the three ways to mark its end. */
export class BodyReader {
  readonly #chunks: ChunkedBody | undefined;
  #left: number;
  readonly mayEnd: boolean;

  constructor({ body }: ResponseHead) {
    this.#chunks = body === "chunked" ? new ChunkedBody() : undefined;
    this.#left = body === "chunked" ? 0 : body;
    this.mayEnd = body === Number.POSITIVE_INFINITY;
  }

  get ended(): boolean {
    return this.#chunks === undefined ? this.#left === 0 : this.#chunks.ended;
  }

  /** Appends views of `piece`. */
  push(piece: Buffer, into: Buffer[]): void {
    if (this.#chunks !== undefined) {
      this.#chunks.push(piece, into);
      return;
    }
    const data = piece.subarray(0, Math.min(piece.length, this.#left));
    this.#left -= data.length;
    if (data.length > 0) into.push(data);
  }
}

export function catchDecodeError<T>(read: () => T): T | DecodeError {
  try {
    return read();
  } catch (error) {
    if (error instanceof DecodeError) return error;
    throw error;
  }
}

export function requestHead(
  method: string,
  address: Address,
  path: string,
  headers: Readonly<Record<string, string>>,
): string {
  let head = line(`${method} ${path} HTTP/1.1`) + line(`Host: ${hostHeader(address)}`);
  for (const field in headers) head += line(`${field}: ${headers[field]}`);
  return `${head}\r\n`;
}

function line(text: string): string {
  assert(/^[\t\x20-\x7e]*$/.test(text), "a line of a request's head is text");
  return `${text}\r\n`;
}

function hostHeader(address: Address): string {
  if (address.kind === "unix") return "localhost";
  const { host, port } = address;
  const name = host.includes(":") ? `[${host}]` : host;
  return port === 80 ? name : `${name}:${port}`;
}
