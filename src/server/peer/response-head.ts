/** Parses the status line and headers of an HTTP/1.1 response. The input may be split anywhere. */
import { DecodeError } from "../../../proto/codec.ts";
import type { HttpHeaders } from "./transport.ts";

export interface ResponseHead {
  readonly status: number;
  /** The names are in lower case. */
  readonly headers: HttpHeaders;
  /** How the body ends. A number is its length, which is Infinity if the body ends with the connection. */
  readonly body: "chunked" | number;
}

/** Includes the headers of informational responses (1xx) before it. */
const MAX_HEAD_BYTES = 16 * 1024;
const END = Buffer.from("\r\n\r\n");

export class HeadReader {
  #bytes: Buffer = Buffer.alloc(0);
  #before = 0;

  /**
   * Returns the complete head and the bytes after it, or undefined if more data is needed. Must not be called again
   * after a DecodeError.
   */
  push(piece: Buffer): { readonly head: ResponseHead; readonly rest: Buffer } | undefined {
    // An earlier chunk may contain the first bytes of the end.
    let from = Math.max(0, this.#bytes.length - (END.length - 1));
    this.#bytes = Buffer.concat([this.#bytes, piece]);
    for (;;) {
      const end = this.#bytes.indexOf(END, from);
      const headBytes = end < 0 ? this.#bytes.length : end + END.length;
      if (this.#before + headBytes > MAX_HEAD_BYTES) refuse(`it is over ${MAX_HEAD_BYTES}`);
      if (end < 0) return undefined;
      const head = parse(this.#bytes.toString("latin1", 0, end));
      this.#bytes = this.#bytes.subarray(headBytes);
      if (head.status >= 200 || head.status === 101) return { head, rest: this.#bytes };
      this.#before += headBytes;
      from = 0;
    }
  }
}

const STATUS_LINE = /^HTTP\/1\.([01]) ([1-9]\d\d)(?: [\t\x20-\x7e\x80-\xff]*)?$/;
const FIELD_LINE = /^([!#$%&'*+.^_`|~0-9A-Za-z-]+):([\t\x20-\x7e\x80-\xff]*)$/;

function parse(text: string): ResponseHead {
  const [first = "", ...lines] = text.split("\r\n");
  const statusLine = STATUS_LINE.exec(first);
  if (statusLine === null) refuse("its first line is none of HTTP/1.1");
  const status = Number(statusLine[2]);
  const fields = new Map<string, string>();
  for (const line of lines) {
    const field = FIELD_LINE.exec(line);
    if (field === null) refuse("it has a malformed field");
    const name = (field[1] as string).toLowerCase();
    const value = (field[2] as string).trim();
    const earlier = fields.get(name);
    fields.set(name, earlier === undefined ? value : `${earlier}, ${value}`);
  }
  const body = bodyKind(status, statusLine[1] === "1", fields.get("transfer-encoding"), fields.get("content-length"));
  return { status, headers: Object.fromEntries(fields), body };
}

function bodyKind(
  status: number,
  http11: boolean,
  transferEncoding: string | undefined,
  contentLength: string | undefined,
): ResponseHead["body"] {
  if (status < 200 || status === 204 || status === 304) return 0;
  if (transferEncoding !== undefined) {
    if (!http11 || transferEncoding.toLowerCase() !== "chunked") refuse("its body has an unknown coding");
    if (contentLength !== undefined) refuse("its body is both chunked and of a length");
    return "chunked";
  }
  if (contentLength === undefined) return Number.POSITIVE_INFINITY;
  if (!/^\d{1,15}$/.test(contentLength)) refuse("its body's length is no number");
  return Number(contentLength);
}

function refuse(message: string): never {
  throw new DecodeError(`head of the answer: ${message}`);
}
