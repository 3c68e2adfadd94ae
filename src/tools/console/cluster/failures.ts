import type { Reason, RequestError } from "../../../client/request-error.ts";
import { isRequestError, messageOf } from "../../cli/failure.ts";

export interface Failure {
  readonly text: string;
  /** The last request may have taken effect, or still may. */
  readonly isUnknown: boolean;
}

export const NEEDS_ROOT =
  "This needs a user with the role root. Start quorate console with --user root, or with the certificate of such a user.";
const CHANGED = "The cluster has changed meanwhile. Look at the list of members, and try again.";

/** Members give these answers instead of carrying out a request. */
const REFUSALS: Readonly<Partial<Record<Reason, string>>> = {
  permissionDenied: NEEDS_ROOT,
  userEmpty: NEEDS_ROOT,
  unhealthy: "The leader is not connected to enough voters for this change. Start or remove the missing members first.",
  notEnoughStartedMembers: "Too few voters have started for this change. Start or remove the others first.",
  tooManyLearners: "The cluster takes no further learner. Promote or remove one first.",
  learnerNotReady: "The learner has not caught up. Try again later.",
  peerUrlExists: "Another member has this peer URL. Choose another one.",
  noLeader: "The cluster has no leader. The Health page has the steps.",
  noProgress: "The member makes no progress. The Health page has the steps.",
  corrupt: "The alarm CORRUPT is active. The Health page has the steps.",
  compacted: "The history was compacted meanwhile. Choose a later revision.",
  memberNotFound: CHANGED,
  memberNotLearner: CHANGED,
  notLeader: CHANGED,
  badLeaderTransferee: CHANGED,
};

/** Whether the member has refused the request, and may accept it in a few seconds. */
export const isTemporary = ({ reason }: RequestError): boolean =>
  reason === "unhealthy" || reason === "learnerNotReady" || reason === "notLeader";

export function failureOf(error: unknown): Failure {
  if (!isRequestError(error)) return { text: messageOf(error), isUnknown: false };
  const refusal = error.reason && REFUSALS[error.reason];
  if (refusal !== undefined) return { text: `${refusal} (${error.message})`, isUnknown: false };
  const isUnknown = error.mayBeApplied;
  return {
    text: `The request failed: ${error.message}.${isUnknown ? "" : " Check the Health page, and try again."}`,
    isUnknown,
  };
}
