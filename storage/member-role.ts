/**
 * - `voter`: counts for majorities.
 * - `learner`: waits for a vote. Until then, it refuses most requests.
 * - `replica`: serves clients, and has no vote until an operator promotes it. etcd has no such role.
 */
export type MemberRole = "voter" | "learner" | "replica";

/** A role in the API, in files and in messages between members. All other code uses `MemberRole`. */
export interface RoleFlags {
  readonly isLearner: boolean;
  readonly isReplica?: boolean;
}

/** A replica is listed as a learner too, so that the tools of etcd do not count it as a voter. */
export const ROLE_FLAGS: Readonly<Record<MemberRole, RoleFlags>> = {
  voter: { isLearner: false },
  learner: { isLearner: true },
  replica: { isLearner: true, isReplica: true },
};

export function roleOf({ isLearner, isReplica }: RoleFlags): MemberRole {
  if (isReplica) return "replica";
  return isLearner ? "learner" : "voter";
}

export function withRoleFlags<T extends { readonly role: MemberRole }>({ role, ...rest }: T) {
  return { ...rest, ...ROLE_FLAGS[role] };
}
