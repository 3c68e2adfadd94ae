import { rpcs } from "../../../../proto/generated/services.ts";
import type { Rpc } from "../../../api/rpc.ts";

/** The heap that an open call takes, in KiB, as measured with thousands of idle calls. */
export const STREAM_COSTS = {
  unary: 1,
  keepAlive: 2,
  /** A watch stream, or the observer of an election. */
  stream: 4,
  /** A call that waits for a lock, or in a campaign. */
  candidate: 8,
  /** Any request over HTTP/2 that is not gRPC. */
  plain: 8,
  /** What a lasting JSON call over HTTP/1 or a WebSocket takes in addition, with its connection. */
  http1: 22,
} as const;

/** Lasting calls leave the rest to others. So a member with many watches still serves requests and renews leases. */
export const LASTING_PART = 7 / 8;
export const KEEP_ALIVE_PART = 15 / 16;

export function costOf(rpc: Pick<Rpc, "path" | "stream">): number {
  const { path } = rpc;
  if (rpc.stream !== "unary")
    return path === rpcs.LeaseLeaseKeepAlive.path ? STREAM_COSTS.keepAlive : STREAM_COSTS.stream;
  return path === rpcs.LockLock.path || path === rpcs.ElectionCampaign.path
    ? STREAM_COSTS.candidate
    : STREAM_COSTS.unary;
}

/** The part of the share that calls may fill, by their result of `costOf`. */
export function partFor(cost: number): number {
  return cost === STREAM_COSTS.unary ? 1 : cost === STREAM_COSTS.keepAlive ? KEEP_ALIVE_PART : LASTING_PART;
}

/** The cost of the open calls of all transports of a member. */
export class StreamShare {
  readonly limit: number;
  used = 0;

  constructor(limit: number) {
    this.limit = limit;
  }

  hasRoom(cost: number, part: number): boolean {
    return this.used + cost <= part * this.limit;
  }
}
