/**
 * The split is the last state that a promoted cluster shares with the cluster that it supersedes. `quorate recover` needs it to
 * tell which of the two has changed a key:
 *
 * 1. The promoted member records the split in its timeline, which it shows to the former voters.
 * 2. A former voter keeps the split in its marker `superseded-ID`.
 * 3. A snapshot of that member has the split in the row SUPERSEDED_ROW.
 */
import * as v from "valibot";
import { count, objectOf } from "../../../platform/schemas.ts";

export interface Split {
  /** The last entry that the promoted member has taken from the former cluster. */
  readonly index: number;
  readonly term: number;
  /** The state after that entry. */
  readonly revision: number;
  readonly authRevision: number;
  readonly isAuthEnabled: boolean;
  /** The revision that the same keys have in the promoted cluster. */
  readonly raisedTo: number;
  /** Only in markers and snapshots of 0.6.0: the promoted cluster has stopped, and the former one has continued from `revision`. */
  readonly isGivenUp?: boolean | undefined;
}

export const splitSchema = objectOf<Split>({
  index: count,
  term: count,
  revision: count,
  authRevision: count,
  isAuthEnabled: v.boolean(),
  raisedTo: count,
  isGivenUp: v.optional(v.boolean()),
});

/** A key of the bucket `meta`, with a SupersededNote as JSON. Only snapshots have it, and a restore drops it. */
export const SUPERSEDED_ROW = "quorateSuperseded";

export interface SupersededNote {
  /** A failover keeps this id. */
  readonly clusterId: string;
  /** Both are undefined if the member does not know the split. */
  readonly split?: Split | undefined;
  readonly hasAuthChanges?: boolean | undefined;
}

export const supersededNoteSchema = objectOf<SupersededNote>({
  clusterId: v.string(),
  split: v.optional(splitSchema),
  hasAuthChanges: v.optional(v.boolean()),
});
