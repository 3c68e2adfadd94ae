/** What a follower asks the leader about leases. */
import { decode } from "../../../../proto/codec.ts";
import { LeaseKeepAliveResponse, type LeaseTimeToLiveResponse } from "../../../../proto/generated/etcdserverpb.ts";
import { LeaseInternalResponse } from "../../../../proto/generated/leasepb.ts";
import type { UntimedQuestion } from "../../peer/question.ts";
import type { PeerResponse } from "../../peer/transport.ts";
import { decodeOutcomes } from "./renewal-batch.ts";

/** See renewal-batch.ts. Members of etcd do not have this route. */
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

export const TIME_TO_LIVE: UntimedQuestion<LeaseTimeToLiveResponse | "unknown lease"> = {
  method: "POST",
  path: "/leases/internal",
  read: ({ body }) => decode(LeaseInternalResponse, body).leaseTimeToLiveResponse,
  readError: (response) => (isLeaseUnknown(response) ? "unknown lease" : undefined),
};

/** A server that does not know the path also answers with 404, but with another text. */
function isLeaseUnknown({ status, body }: PeerResponse): boolean {
  return status === 404 && body.includes("lease not found");
}
