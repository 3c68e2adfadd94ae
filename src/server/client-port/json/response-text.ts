import { STATUS_CODES } from "node:http";
import { type ApiError, CannotServe, Code } from "../../../api/errors.ts";
import { compareVersions } from "../../../api/versions.ts";
import { SLICE_WORK } from "../../../platform/scheduling/meter.ts";
import type { Lane } from "../../../platform/scheduling/scheduler.ts";
import type { Exchange } from "./exchange.ts";

/** Pieces of a response are joined up to this size before they are sent. */
const CHUNK_CHARS = 64 << 10;

const HTTP_STATUS: Readonly<Record<number, number>> = {
  [Code.Canceled]: 499,
  [Code.InvalidArgument]: 400,
  [Code.DeadlineExceeded]: 504,
  [Code.NotFound]: 404,
  [Code.AlreadyExists]: 409,
  [Code.PermissionDenied]: 403,
  [Code.Unauthenticated]: 401,
  [Code.ResourceExhausted]: 429,
  [Code.FailedPrecondition]: 400,
  [Code.Aborted]: 409,
  [Code.OutOfRange]: 400,
  [Code.Unimplemented]: 501,
  [Code.Unavailable]: 503,
};

export type Headers = Readonly<Record<string, string>>;

/** As in etcd, whose gateway passes on the headers of its gRPC server. */
export const OK_HEADERS: Headers = {
  "content-type": "application/json",
  "grpc-metadata-content-type": "application/grpc",
};

/**
 * A member that cannot serve for hours answers a refused call as an etcd that has stopped. Clients go on to another member after a
 * broken connection, but most pass an error on to their program.
 */
export const breaksConnection = (error: unknown): boolean => error instanceof CannotServe;

export function errorHeaders({ code, message }: ApiError): Headers {
  return {
    "content-type": "application/json",
    ...(code === Code.Unauthenticated && { "www-authenticate": message }),
  };
}

export function statusOf({ code }: ApiError): number {
  return HTTP_STATUS[code] ?? 500;
}

/** Clients of etcd 3.5 tell errors apart by fields that later versions lack. */
const hasOldFields = (version: string): boolean => compareVersions(version, "3.6") < 0;

/** `version` is the version of etcd that the member reports. */
export function errorText({ code, message }: ApiError, version: string): string {
  return JSON.stringify({ ...(hasOldFields(version) && { error: message }), code, message });
}

/** Returns the last line of a stream that fails. */
export function errorLine(error: ApiError, version: string): string {
  const { code, message } = error;
  const status = statusOf(error);
  const old = hasOldFields(version) && { grpc_code: code, http_code: status, http_status: STATUS_CODES[status] };
  return `${JSON.stringify({ error: { code, message, ...old } })}\n`;
}

/** Sends a complete response. A short one gets a content-length header. */
export async function respond(
  exchange: Exchange,
  status: number,
  headers: Headers,
  pieces: Iterable<string>,
  lane?: Lane,
): Promise<void> {
  const chunks = chunksOf(pieces);
  const { value: first = "" } = chunks.next() as IteratorResult<string, undefined>;
  const isShort = first.length < CHUNK_CHARS;
  exchange.begin(status, { ...headers, ...(isShort && { "content-length": String(Buffer.byteLength(first)) }) });
  if (exchange.method !== "HEAD") {
    await exchange.write(first);
    await writeChunks(exchange, chunks, lane);
  }
  exchange.end();
}

/** Converting a chunk takes up to a slice. A write to a fast client ends within the turn, so it is no pause by itself. */
export async function writeChunks(exchange: Exchange, chunks: Iterable<string>, lane?: Lane): Promise<void> {
  for (const chunk of chunks) {
    lane?.charge((SLICE_WORK * chunk.length) / CHUNK_CHARS);
    await exchange.write(chunk);
    if (lane?.hasRoom === false) await lane.next();
  }
}

/** Joins pieces. Only the last chunk is shorter than `CHUNK_CHARS`. */
export function* chunksOf(pieces: Iterable<string>): Generator<string, undefined> {
  let text = "";
  for (const piece of pieces) {
    text += piece;
    if (text.length < CHUNK_CHARS) continue;
    yield text;
    text = "";
  }
  if (text !== "") yield text;
}
