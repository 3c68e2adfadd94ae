/** Finds out what a new connection asks for, without answering it. */
import { rpcs } from "../../../proto/generated/services.ts";
import { rpcOf } from "./json/gateway-routes.ts";
import { movedTo, originFormOf, splitTarget } from "./request-target.ts";
import { HpackDecoder } from "./rpc/http2/hpack-decoder.ts";
import { DEFAULT_HTTP2_LIMITS } from "./rpc/http2/limits.ts";
import { ConnectionError, Flag, FRAME_HEAD_BYTES, FrameType, PREFACE } from "./rpc/http2/protocol.ts";
import { firstOf } from "./rpc/http2/request-head.ts";

/**
 * A call needs a ready member, and the status needs a replayed log. All other requests count as probes, including invalid ones.
 * "none" is a connection of HTTP/2 without a request: most gRPC clients wait for the server's SETTINGS.
 */
export type FirstRequest = "call" | "status" | "probe" | "none";

const PRIORITY_BYTES = 5;

const KINDS = new Map<string, FirstRequest>([
  ...Object.values(rpcs).map(({ path }) => [path, "call"] as const),
  // JSON clients begin with this request.
  ["/version", "call"],
  [rpcs.MaintenanceStatus.path, "status"],
  [rpcs.ClusterMemberList.path, "status"],
  [rpcs.HealthCheck.path, "probe"],
]);

/** `seen` are the first bytes of the connection. A request counts as a call until its path is known. */
export function firstRequestOf(seen: Buffer, isHttp2: boolean): FirstRequest {
  if (!isHttp2) {
    const lineEnd = seen.indexOf("\n");
    return lineEnd < 0 ? "call" : kindOf(originFormOf(seen.toString("latin1", 0, lineEnd).split(" ")[1] ?? ""));
  }
  for (let at = PREFACE.length; at + FRAME_HEAD_BYTES <= seen.length; ) {
    const end = at + FRAME_HEAD_BYTES + seen.readUIntBE(at, 3);
    if (seen[at + 3] === FrameType.headers) {
      const flags = seen.readUInt8(at + 4);
      const isWhole = end <= seen.length && (flags & Flag.endHeaders) !== 0;
      return isWhole ? kindOfHeaders(seen.subarray(at + FRAME_HEAD_BYTES, end), flags) : "call";
    }
    at = end;
  }
  return "none";
}

/** RFC 9113 §6.2 */
function kindOfHeaders(payload: Buffer, flags: number): FirstRequest {
  const { headerTableBytes, headerListBytes } = DEFAULT_HTTP2_LIMITS;
  const isPadded = (flags & Flag.padded) !== 0;
  const start = (isPadded ? 1 : 0) + ((flags & Flag.priority) !== 0 ? PRIORITY_BYTES : 0);
  const end = payload.length - (isPadded ? (payload[0] ?? 0) : 0);
  try {
    const fields = new HpackDecoder(headerTableBytes).decode(payload, start, end, headerListBytes);
    return kindOf(firstOf(fields ?? [], ":path") ?? "");
  } catch (error) {
    // The server finds the same error, and reports it to the client.
    if (error instanceof ConnectionError) return "probe";
    throw error;
  }
}

function kindOf(target: string): FirstRequest {
  const [path] = splitTarget(movedTo(target) ?? target);
  return KINDS.get(rpcOf(path) ?? path) ?? "probe";
}
