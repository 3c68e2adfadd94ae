import type { Entry, SoftState } from "../../../raft/types.ts";
import type { KeyEvent } from "../../../storage/mvcc/mvcc.ts";
import type { WalDamagedError } from "../../../storage/wal/wal.ts";
import type { Sliced } from "../../platform/scheduling/meter.ts";
import type { Applied } from "../state/machine.ts";
import type { Scope } from "./scope.ts";

/**
 * A component that reacts to applied entries: watches, leases, upkeep, the cluster. The replicator calls its parts in the
 * order of its list, and then notifies the caller that waits for the entry. Only `stop` may take time.
 */
export interface Part {
  start?(): void;
  /** Called before the state machine begins with an entry. */
  applying?(entry: Entry): void;
  /** Called after each slice that does not finish its entry, with `AppliedInPart.events`. */
  appliedInPart?(events: readonly KeyEvent[], entry: Entry): void;
  applied?(outcome: Applied, entry: Entry): void;
  /** What is left to do for the last applied entry. Its slices run before the next entry is applied. */
  readonly unfinished?: Sliced<void> | undefined;
  /** While this is true, no entry is applied. It must become false without further entries. */
  readonly holdsApply?: boolean;
  /** Whether `applied` may read the values that an entry replaces. */
  readonly readsPrevious?: boolean;
  /** The log keeps the entries after this index. */
  readonly logNeededAfter?: number;
  /** Called when the leader, the term or the role of this member has changed. */
  roleChanged?(state: SoftState): void;
  /** Called when this member has become the leader. `term` ends when it no longer leads in this term, or begins to stop. */
  lead?(term: Scope): void;
  /** Called once per heartbeat interval. */
  ticked?(): void;
  /** Called after the end of the replicator's scope. Resolves when the part no longer reads the state store. */
  stop?(): void | Promise<void>;
  /** A read of applied entries has met damage. */
  logDamaged?(error: WalDamagedError): void;
}
