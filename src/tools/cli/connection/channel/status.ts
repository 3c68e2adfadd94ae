/** How calls end. The codes and texts are those of grpc-js. */
import { Code } from "../../../../api/errors.ts";
import type { CallError } from "../../../../client/channel.ts";
import type { HeaderList } from "../../../../server/client-port/rpc/http2/hpack-decoder.ts";
import { ErrorCode } from "../../../../server/client-port/rpc/http2/protocol.ts";

export type Headers = ReadonlyMap<string, readonly string[]>;

export class StatusError extends Error implements CallError {
  override readonly name = "StatusError";
  readonly code: number;
  readonly details: string;
  readonly metadata: Headers;

  constructor(code: number, details: string, metadata: Headers = new Map()) {
    super(details);
    this.code = code;
    this.details = details;
    this.metadata = metadata;
  }
}

/** HTTP/2 guarantees that the server has not processed the request. */
export const REFUSED = "Stream refused by server";

const HTTP_CODES: Readonly<Record<string, Code>> = {
  400: Code.Internal,
  401: Code.Unauthenticated,
  403: Code.PermissionDenied,
  404: Code.Unimplemented,
  429: Code.Unavailable,
  502: Code.Unavailable,
  503: Code.Unavailable,
  504: Code.Unavailable,
};

const RESETS: Readonly<Record<number, readonly [Code, string]>> = {
  [ErrorCode.noError]: [Code.Internal, "Received RST_STREAM with code 0 (Call ended without gRPC status)"],
  [ErrorCode.internalError]: [Code.Internal, "Received RST_STREAM with code 2 (Internal server error)"],
  [ErrorCode.refusedStream]: [Code.Unavailable, REFUSED],
  [ErrorCode.cancel]: [Code.Canceled, "Call cancelled"],
  [ErrorCode.enhanceYourCalm]: [Code.ResourceExhausted, "Bandwidth exhausted or memory limit exceeded"],
  [ErrorCode.inadequateSecurity]: [Code.PermissionDenied, "Protocol not secure enough"],
};

export function headersOf(list: HeaderList): Headers {
  const headers = new Map<string, string[]>();
  for (let at = 0; at < list.length; at += 2) {
    const name = list[at] as string;
    headers.set(name, [...(headers.get(name) ?? []), list[at + 1] as string]);
  }
  return headers;
}

export function resetError(code: number): StatusError {
  return new StatusError(...(RESETS[code] ?? [Code.Internal, `Received RST_STREAM with code ${code}`]));
}

/** Returns null for a success. `trailers` is undefined if the response has ended without any. */
export function errorAtEnd(httpStatus: string | undefined, trailers: Headers | undefined): StatusError | null {
  const code = trailers?.get("grpc-status")?.[0];
  if (code === "0") return null;
  if (code !== undefined) {
    const message = percentDecoded(trailers?.get("grpc-message")?.[0] ?? "");
    return new StatusError(/^\d+$/.test(code) ? Number(code) : Code.Unknown, message, trailers);
  }
  if (httpStatus === undefined || (httpStatus === "200" && trailers === undefined))
    return resetError(ErrorCode.noError);
  return new StatusError(HTTP_CODES[httpStatus] ?? Code.Unknown, `Received HTTP status code ${httpStatus}`, trailers);
}

/** gRPC wants a message with a wrong encoding to be kept. */
function percentDecoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}
