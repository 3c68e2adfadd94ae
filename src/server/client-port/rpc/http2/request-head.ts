import { ApiError, Code } from "../../../../api/errors.ts";
import { isGatewayPath } from "../../json/gateway-routes.ts";
import { parseGrpcTimeout } from "../call-rules.ts";
import { type CountedHandler, unserved } from "../methods.ts";
import { acceptsGzip, type PlainRequest } from "../plain-http.ts";
import type { HeaderList } from "./hpack-decoder.ts";

/** The meaning of a request's headers. It must not be modified, because requests with equal header blocks share it. */
export type RequestHead =
  | {
      readonly kind: "call";
      readonly handler: CountedHandler;
      /** Each field's values as one list, by the field's name. A call looks up several names, most of them in vain. */
      readonly metadata: ReadonlyMap<string, string>;
      /** The size of the fields, counted as in §6.5.2. */
      readonly fieldBytes: number;
      /** The grpc-timeout header, and its value in milliseconds if it is well formed. */
      readonly timeout: string | undefined;
      readonly timeoutMs: number | undefined;
      readonly encoding: string;
      readonly contentLength: number | undefined;
    }
  | { readonly kind: "refused"; readonly error: ApiError; readonly contentLength: number | undefined }
  | {
      readonly kind: "notGrpc";
      readonly request: PlainRequest;
      /** All fields of a request to the JSON gateway. Undefined for other requests. */
      readonly headers: ReadonlyMap<string, string> | undefined;
      /** The size of the fields that are kept, counted as in §6.5.2. */
      readonly fieldBytes: number;
      readonly contentLength: number | undefined;
    }
  /** A stream error (RFC 9113 §8.1.1). */
  | { readonly kind: "malformed"; readonly reason: string };

export type PlainHead = Extract<RequestHead, { kind: "notGrpc" }>;
export type ValidHead = Exclude<RequestHead, { kind: "malformed" }>;

export const HEADERS_TOO_LARGE: RequestHead = {
  kind: "refused",
  error: new ApiError(Code.ResourceExhausted, "quorate: the request's headers are too large"),
  contentLength: undefined,
};

/** §8.2.2 */
const CONNECTION_HEADERS: ReadonlySet<string> = new Set([
  "connection",
  "proxy-connection",
  "keep-alive",
  "transfer-encoding",
  "upgrade",
]);
/** §8.2.1: a token without upper-case letters. */
const NAME = /^[!#$%&'*+\-.^_`|~0-9a-z]+$/;
/** §8.2.1: a value must not contain NUL, CR or LF, and must not begin or end with white space. */
// biome-ignore lint/suspicious/noControlCharactersInRegex: the expression finds these characters.
const BAD_VALUE = /[\x00\r\n]|^[ \t]|[ \t]$/;
const PSEUDO: ReadonlySet<string> = new Set([":method", ":scheme", ":path", ":authority"]);

/** Checks the headers of a request (RFC 9113 §8.2, §8.3.1) and finds its handler. */
export function readHead(fields: HeaderList, handlers: ReadonlyMap<string, CountedHandler>): RequestHead {
  const reason = faultOf(fields, PSEUDO);
  if (reason !== undefined) return { kind: "malformed", reason };
  const method = firstOf(fields, ":method");
  const path = firstOf(fields, ":path");
  // This also refuses CONNECT requests, which have neither :scheme nor :path.
  if (method === undefined || firstOf(fields, ":scheme") === undefined || path === undefined || path === "") {
    return { kind: "malformed", reason: "a pseudo-header field is missing" };
  }
  const length = firstOf(fields, "content-length");
  if (length !== undefined && !/^\d{1,15}$/.test(length)) {
    return { kind: "malformed", reason: "content-length is not a number" };
  }
  const contentLength = length === undefined ? undefined : Number(length);
  if (!firstOf(fields, "content-type")?.startsWith("application/grpc")) {
    const lists = listsOf(fields);
    const origin = lists.get("origin");
    const request = { method, target: path, origin, acceptsGzip: acceptsGzip(lists.get("accept-encoding")) };
    const headers = isGatewayPath(path) ? lists : undefined;
    const fieldBytes = bytesOf(headers ? fields : [":method", method, ":path", path, "origin", origin ?? ""]);
    return { kind: "notGrpc", request, headers, fieldBytes, contentLength };
  }
  const handler = handlers.get(path);
  if (handler === undefined) return { kind: "refused", error: unserved(path), contentLength };
  const timeout = firstOf(fields, "grpc-timeout");
  return {
    kind: "call",
    handler,
    metadata: listsOf(fields),
    fieldBytes: bytesOf(fields),
    timeout,
    timeoutMs: timeout === undefined ? undefined : parseGrpcTimeout(timeout),
    encoding: firstOf(fields, "grpc-encoding") ?? "identity",
    contentLength,
  };
}

/**
 * Returns the error in the fields behind a request's body, if any. They must not contain pseudo-header fields (§8.1).
 */
export function faultOfTrailers(fields: HeaderList): string | undefined {
  return faultOf(fields, new Set());
}

export function firstOf(fields: HeaderList, name: string): string | undefined {
  for (let at = 0; at < fields.length; at += 2) {
    if (fields[at] === name) return fields[at + 1];
  }
  return undefined;
}

/** Joins the values of each field to one list (RFC 9110 §5.3). */
function listsOf(fields: HeaderList): ReadonlyMap<string, string> {
  const lists = new Map<string, string>();
  for (let at = 0; at < fields.length; at += 2) {
    const name = fields[at] as string;
    const value = fields[at + 1] as string;
    const before = lists.get(name);
    lists.set(name, before === undefined ? value : `${before}, ${value}`);
  }
  return lists;
}

function bytesOf(fields: HeaderList): number {
  let bytes = fields.length * 16;
  for (const text of fields) bytes += text.length;
  return bytes;
}

function faultOf(fields: HeaderList, pseudo: ReadonlySet<string>): string | undefined {
  let regularSeen = false;
  const seen: string[] = [];
  for (let at = 0; at < fields.length; at += 2) {
    const name = fields[at] as string;
    const value = fields[at + 1] as string;
    if (name.charCodeAt(0) === 0x3a) {
      if (!pseudo.has(name)) return "an unknown pseudo-header field";
      if (regularSeen) return "a pseudo-header field behind a regular one";
      if (seen.includes(name)) return "a pseudo-header field twice";
      seen.push(name);
    } else {
      regularSeen = true;
      if (!NAME.test(name)) return "a malformed field name";
      if (CONNECTION_HEADERS.has(name)) return "a connection-specific field";
      if (name === "te" && value !== "trailers") return "te other than trailers";
    }
    if (BAD_VALUE.test(value)) return "a malformed field value";
  }
  return undefined;
}
