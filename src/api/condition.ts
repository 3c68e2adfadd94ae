/** What a member tells about itself as JSON. Programs decide by the names and kinds, and only show the texts. */
import * as v from "valibot";
import { listOf, objectOf } from "../platform/schemas.ts";

export const CONDITION_PATH = "/metrics/condition";

export interface ReportedProblem<Kind extends string = string> {
  readonly kind: Kind;
  readonly text: string;
}

export const ERROR_KINDS = ["out-of-memory", "resigned", "full-disk"] as const;
export type ErrorKind = (typeof ERROR_KINDS)[number];

export const FULL_DISK_TEXT = "the disk of this member is full";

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

const problems = v.optional(listOf(objectOf<ReportedProblem>({ kind: v.string(), text: v.string() })));

export const conditionSchema = objectOf<Condition>({
  state: objectOf<Condition["state"]>({ name: v.string(), reason: v.optional(v.string()) }),
  memberId: v.optional(v.string()),
  errors: problems,
  archiveProblems: problems,
  hindrance: v.optional(objectOf<Stall>({ cause: v.string(), text: v.string(), peers: listOf(v.string()) })),
  stalledPeers: v.optional(listOf(v.string())),
  movedTo: v.optional(listOf(v.string())),
});
