import type { Plan } from "../swarm.ts";

/** One place of the product as an engineer could have written it by mistake. */
export interface Mistake {
  readonly name: string;
  /** The path from the root. */
  readonly file: string;
  /** The exact text, which exists only once in the file. */
  readonly from: string;
  readonly to: string;
}

/** A test that forces the situation in which a mistake shows: its file below test/ without the endings, and a part of its name. */
export type Scenario = readonly [file: string, name: string];

/** A planted mistake. The simulator must be able to find each of them, which shows that a run without failures is meaningful. */
export interface Mutant extends Mistake {
  /** The consequence of the mistake and, if it is not obvious, the sequence of events that shows it. */
  readonly why: string;
  /** The checkers that can detect it. Violations of others do not count. */
  readonly seenBy: readonly Checker[];
  /** A mistake that can lose, mix or expose data, or return stale data, needs a scenario. Seeds are searched for the others. */
  readonly scenario: Scenario | "harms no data";
  /** Directs a plan at the mistake, so that a search takes seconds. plans.ts has common ones. */
  readonly direct?: (plan: Plan) => Plan;
}

/** The plan for a mutant. A forced cluster begins with one member, because each forced member would be a cluster of its own. */
export function directed({ direct }: Mutant, drawn: Plan): Plan {
  const plain = { ...drawn, archive: undefined };
  const plan = direct?.(plain) ?? plain;
  return plan.origin === "forced" && plan.members > 1 ? { ...plan, origin: "adopted" } : plan;
}

/** The names of checkers in a failure. `member` means that a member ended itself although no fault was the cause. */
export type Checker =
  | "leader-per-term"
  | "log-matching"
  | "commit"
  | "durability"
  | "state-hash"
  | "revisions"
  | "linearizability"
  | "serializable"
  | "watch"
  | "leases"
  | "lease-lists"
  | "headers"
  | "status"
  | "hash-kv"
  | "members"
  | "liveness"
  | "progress"
  | "lasting faults"
  | "slow leader"
  | "stranded leader"
  | "leader-moves"
  | "permissions"
  | "answers-permitted"
  | "store"
  | "slices"
  | "archive"
  | "timelines"
  | "branches"
  | "second cluster"
  | "false alert"
  | "second life"
  | "damaged log"
  | "member";
