/** What a follower asks the leader about leases. */
import { decode, encode } from "../../../../proto/codec.ts";
import { LeaseKeepAliveRequest, LeaseKeepAliveResponse } from "../../../../proto/generated/etcdserverpb.ts";
import { LeaseInternalRequest, LeaseInternalResponse } from "../../../../proto/generated/leasepb.ts";
import type { UntimedQuestion } from "../../peer/question.ts";
import type { PeerResponse } from "../../peer/transport.ts";
import { type BatchOutcome, decodeOutcomes, decodeTimes, type TimeAnswer } from "./lease-batch.ts";

/** See lease-batch.ts. Members of etcd do not have this route. */
export const RENEWALS: UntimedQuestion<number[]> = {
  method: "POST",
  path: "/quorate/renewals",
  // The response to a full batch has half of this size.
  limits: { isFrequent: true, maxResponseBytes: 64 << 10 },
  read: ({ body }) => decodeOutcomes(body),
};

/** The answer is the time-to-live in seconds, or 0 for an unknown lease. */
export const RENEWAL: UntimedQuestion<number> = {
  method: "POST",
  path: "/leases",
  read: ({ body }) => decode(LeaseKeepAliveResponse, body).TTL,
  readError: (response) => (isLeaseUnknown(response) ? 0 : undefined),
};

export function renewalRequest(ID: bigint): Buffer {
  return encode(LeaseKeepAliveRequest, { ID });
}

/** Of the response to TIMES_TO_LIVE. */
export const COMMIT_HEADER = "x-quorate-commit";

/** See lease-batch.ts. Members of etcd do not have this route. */
export const TIMES_TO_LIVE: UntimedQuestion<BatchOutcome<TimeAnswer>[]> = {
  method: "POST",
  path: "/quorate/times-to-live",
  // The response to a full batch has half of this size.
  limits: { isFrequent: true, maxResponseBytes: 128 << 10 },
  read({ body, headers }) {
    const commit = String(headers[COMMIT_HEADER]);
    return decodeTimes(body, /^\d{1,15}$/.test(commit) ? Number(commit) : undefined);
  },
};

export const TIME_TO_LIVE: UntimedQuestion<TimeAnswer> = {
  method: "POST",
  path: "/leases/internal",
  read({ body }) {
    const found = decode(LeaseInternalResponse, body).leaseTimeToLiveResponse;
    // A leader of etcd sends the keys in any order.
    return found && { remainingSeconds: found.TTL, grantedSeconds: found.grantedTTL, keys: found.keys.toSorted() };
  },
  readError: (response) => (isLeaseUnknown(response) ? "unknown lease" : undefined),
};

export function timeToLiveRequest(ID: bigint, keys = false): Buffer {
  return encode(LeaseInternalRequest, { leaseTimeToLiveRequest: { ID, keys } });
}

/** A server that does not know the path also answers with 404, but with another text. */
function isLeaseUnknown({ status, body }: PeerResponse): boolean {
  return status === 404 && body.includes("lease not found");
}
