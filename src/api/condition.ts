/** What a member tells about itself as JSON. Programs decide by the names and kinds, and only show the texts. */
import { list, optional, shape, text } from "../platform/json-shape.ts";

export const CONDITION_PATH = "/metrics/condition";

export interface ReportedProblem<Kind extends string = string> {
  readonly kind: Kind;
  readonly text: string;
}

export const ERROR_KINDS = ["out-of-memory", "resigned"] as const;
export type ErrorKind = (typeof ERROR_KINDS)[number];

export type StallCause = "no leader" | "disk" | "full disk" | "link" | "behind" | "backlog" | "no commit";

/** Why a member is stalled. A later release may have more causes. */
export interface Stall {
  readonly cause: StallCause;
  readonly text: string;
  /** The members at the other end of the links concerned, in hexadecimal digits. */
  readonly peers: readonly string[];
}

/** A later release may have more states and kinds. A member that has not opened its data tells only its state. */
export interface Condition {
  readonly state: { readonly name: string; readonly reason?: string | undefined };
  /** In hexadecimal digits. */
  readonly memberId?: string;
  /** The RPC Status has the same texts in its `errors`, after "etcdserver: ". */
  readonly errors?: readonly ReportedProblem[];
  readonly archiveProblems?: readonly ReportedProblem[];
  readonly hindrance?: Stall | undefined;
  /** On the leader: the followers that answer heartbeats, but acknowledge no entries. */
  readonly stalledPeers?: readonly string[] | undefined;
  /** The peer URLs in the member's settings, if the member list has none of them. */
  readonly movedTo?: readonly string[] | undefined;
}

const problems = optional(list(shape<ReportedProblem>({ kind: text, text })));

export const isCondition = shape<Condition>({
  state: shape<Condition["state"]>({ name: text, reason: optional(text) }),
  memberId: optional(text),
  errors: problems,
  archiveProblems: problems,
  hindrance: optional(shape<Stall>({ cause: text, text, peers: list(text) })),
  stalledPeers: optional(list(text)),
  movedTo: optional(list(text)),
});
