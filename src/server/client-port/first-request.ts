/** Finds out what a new connection asks for, without answering it. */
import { DecodeError, decode } from "../../../proto/codec.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import { rpcOf } from "./json/gateway-routes.ts";
import { movedTo, originFormOf, splitTarget } from "./request-target.ts";
import { HpackDecoder } from "./rpc/http2/hpack-decoder.ts";
import { DEFAULT_HTTP2_LIMITS } from "./rpc/http2/limits.ts";
import { ConnectionError, Flag, FRAME_HEAD_BYTES, FrameType, PREFACE } from "./rpc/http2/protocol.ts";
import { firstOf } from "./rpc/http2/request-head.ts";

/**
 * A call needs a ready member, and the status needs a replayed log. A local read is a snapshot or a serializable range.
 * All other requests count as probes, including invalid ones.
 * "none" is a connection of HTTP/2 without a request: most gRPC clients wait for the server's SETTINGS.
 */
export type FirstRequest = "call" | "local read" | "status" | "probe" | "none";

const PRIORITY_BYTES = 5;
/** A gRPC message follows a flag for compression and its length. */
const MESSAGE_HEAD_BYTES = 5;

const KINDS = new Map<string, FirstRequest>([
  ...Object.values(rpcs).map(({ path }) => [path, "call"] as const),
  // JSON clients begin with this request.
  ["/version", "call"],
  [rpcs.MaintenanceSnapshot.path, "local read"],
  [rpcs.MaintenanceStatus.path, "status"],
  [rpcs.ClusterMemberList.path, "status"],
  [rpcs.HealthCheck.path, "probe"],
]);

/** `seen` are the first bytes of the connection. A request counts as a call until they show that it is something else. */
export function firstRequestOf(seen: Buffer, isHttp2: boolean): FirstRequest {
  if (!isHttp2) {
    const lineEnd = seen.indexOf("\n");
    if (lineEnd < 0) return "call";
    return kindOf(originFormOf(seen.toString("latin1", 0, lineEnd).split(" ")[1] ?? ""), seen);
  }
  const headers = firstFrame(seen, FrameType.headers);
  if (headers === undefined) return "none";
  if (!headers.isWhole || (headers.flags & Flag.endHeaders) === 0) return "call";
  return kindOfHeaders(headers.payload, headers.flags, firstFrame(seen, FrameType.data)?.payload);
}

function firstFrame(seen: Buffer, type: number) {
  for (let at = PREFACE.length; at + FRAME_HEAD_BYTES <= seen.length; ) {
    const end = at + FRAME_HEAD_BYTES + seen.readUIntBE(at, 3);
    const payload = seen.subarray(at + FRAME_HEAD_BYTES, end);
    if (seen[at + 3] === type) return { flags: seen.readUInt8(at + 4), payload, isWhole: end <= seen.length };
    at = end;
  }
  return undefined;
}

/** RFC 9113 §6.2 */
function kindOfHeaders(payload: Buffer, flags: number, body: Buffer | undefined): FirstRequest {
  const { headerTableBytes, headerListBytes } = DEFAULT_HTTP2_LIMITS;
  const isPadded = (flags & Flag.padded) !== 0;
  const start = (isPadded ? 1 : 0) + ((flags & Flag.priority) !== 0 ? PRIORITY_BYTES : 0);
  const end = payload.length - (isPadded ? (payload[0] ?? 0) : 0);
  try {
    const fields = new HpackDecoder(headerTableBytes).decode(payload, start, end, headerListBytes);
    return kindOf(firstOf(fields ?? [], ":path") ?? "", body);
  } catch (error) {
    // The server finds the same error, and reports it to the client.
    if (error instanceof ConnectionError) return "probe";
    throw error;
  }
}

function kindOf(target: string, body: Buffer | undefined): FirstRequest {
  const [path] = splitTarget(movedTo(target) ?? target);
  const ofJson = rpcOf(path);
  const method = ofJson ?? path;
  if (method !== rpcs.KVRange.path || body === undefined) return KINDS.get(method) ?? "probe";
  const isLocal =
    ofJson === undefined ? isSerializable(body) : /"serializable"\s*:\s*true/.test(body.toString("latin1"));
  return isLocal ? "local read" : "call";
}

function isSerializable(message: Buffer): boolean {
  try {
    return decode(rpcs.KVRange.request, message.subarray(MESSAGE_HEAD_BYTES)).serializable;
  } catch (error) {
    // The message is incomplete, compressed or invalid.
    if (error instanceof DecodeError) return false;
    throw error;
  }
}
