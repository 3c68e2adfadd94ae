/** What a member tells about itself as JSON. Programs decide by the names and kinds, and only show the texts. */
import { list, optional, shape, text } from "../platform/json-shape.ts";

export const CONDITION_PATH = "/metrics/condition";

export interface Trouble<Kind extends string = string> {
  readonly kind: Kind;
  readonly text: string;
}

export const ERROR_KINDS = ["out-of-memory", "resigned"] as const;
export type ErrorKind = (typeof ERROR_KINDS)[number];

/** A later release may have more states and kinds. A member that has not opened its data tells only its state. */
export interface Condition {
  readonly state: { readonly name: string; readonly reason?: string | undefined };
  /** In hexadecimal digits. */
  readonly memberId?: string;
  /** The RPC Status has the same texts in its `errors`, after "etcdserver: ". */
  readonly errors?: readonly Trouble[];
  readonly archiveProblems?: readonly Trouble[];
}

const troubles = optional(list(shape<Trouble>({ kind: text, text })));

export const isCondition = shape<Condition>({
  state: shape<Condition["state"]>({ name: text, reason: optional(text) }),
  memberId: optional(text),
  errors: troubles,
  archiveProblems: troubles,
});
