interface Listed {
  readonly isLearner: boolean;
  readonly isReplica?: boolean;
}

/** The member list calls a replica a learner too, so that the tools of etcd do not count it as a voter. */
export function roleOf({ isLearner, isReplica }: Listed): "voter" | "learner" | "replica" {
  if (isReplica) return "replica";
  return isLearner ? "learner" : "voter";
}

/** Whether the member waits for a vote. Until then, it refuses most requests. */
export const isOrdinaryLearner = (member: Listed): boolean => roleOf(member) === "learner";
