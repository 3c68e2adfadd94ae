import { majority } from "../../../../raft/quorum.ts";
import { type ApiError, errors } from "../../../api/errors.ts";
import type { ClusterMember } from "../../state/machine.ts";

/**
 * This member's view of the cluster, for the checks of --strict-reconfig-check.
 *
 * They refuse a membership change that would leave the cluster without a majority of running members. They only prevent
 * mistakes, because the view may be outdated. Changes that are never valid are refused when they are applied
 * (src/server/state/cluster.ts).
 */
export interface View {
  readonly members: readonly ClusterMember[];
  /** Whether the member has been connected for some time. True for this member itself. */
  readonly isActive: (id: bigint) => boolean;
  /** Whether the member is connected now. True for this member itself. */
  readonly isReachable: (id: bigint) => boolean;
}

export function refusalOfAdd({ members, isActive }: View, asLearner: boolean): ApiError | undefined {
  const voters = votersOf(members);
  const started = voters.filter(isStarted).length;
  const after = voters.length + 1;
  // A cluster of one voter cannot grow otherwise.
  const isSingle = started === 1 && voters.length === 1;
  if (!asLearner && !isSingle && started < majority(after)) return errors.notEnoughStartedMembers;
  const active = voters.filter(({ id }) => isActive(id)).length;
  if (voters.length > 1 && active < majority(after)) return errors.unhealthy;
  return undefined;
}

/** Does not refuse an unknown id, which is refused when the change is applied. */
export function refusalOfRemoval({ members, isActive, isReachable }: View, id: bigint): ApiError | undefined {
  const voters = votersOf(members);
  if (members.some((member) => member.id === id && member.role !== "voter")) return undefined;
  const remaining = voters.filter((voter) => voter.id !== id);
  if (remaining.filter(isStarted).length < majority(remaining.length)) return errors.notEnoughStartedMembers;
  // The current majority does not depend on a member that is down.
  if (!isReachable(id)) return undefined;
  const active = voters.filter((voter) => isActive(voter.id)).length;
  return active - 1 < majority(voters.length - 1) ? errors.unhealthy : undefined;
}

/** The learner counts as started, because it has received the log. */
export function refusalOfPromotion({ members }: View): ApiError | undefined {
  const voters = votersOf(members);
  const started = voters.filter(isStarted).length + 1;
  return started < majority(voters.length + 1) ? errors.notEnoughStartedMembers : undefined;
}

function votersOf(members: readonly ClusterMember[]): readonly ClusterMember[] {
  return members.filter(({ role }) => role === "voter");
}

/** A member announces its name after its first start. */
function isStarted({ name }: ClusterMember): boolean {
  return name !== "";
}
