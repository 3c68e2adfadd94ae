import { entriesBetween, loadedAfter } from "../../../../raft/log.ts";
import { commitIndex, type Raft } from "../../../../raft/raft.ts";
import { requestUnlessOnKeys } from "../../state/entry.ts";

/**
 * Finds the committed grants and revokes that this member has not applied. A renewal waits only for those of its own lease, so it
 * is answered while a large entry is being applied. It must wait for them, because a faster member may have acknowledged them.
 */
export class UnappliedChanges {
  readonly #raft: Raft;
  readonly #appliedIndex: () => number;
  /** The index of the last change of each lease, in ascending order. */
  readonly #indexes = new Map<bigint, number>();
  #scannedIndex = 0;

  constructor(raft: Raft, appliedIndex: () => number) {
    this.#raft = raft;
    this.#appliedIndex = appliedIndex;
  }

  /** The index that this member must have applied to know whether the lease exists. */
  indexOf(id: bigint): number {
    const commit = commitIndex(this.#raft);
    const applied = this.#appliedIndex();
    if (commit <= applied || (commit > this.#scannedIndex && !this.#scan(applied, commit))) return commit;
    return this.#indexes.get(id) ?? applied;
  }

  /**
   * Returns false if the entries are not in memory: a snapshot has replaced them, or they are a backlog on disk. A leader
   * applies its backlog before it answers any renewal, so a search in the backlog would gain nothing.
   */
  #scan(applied: number, commit: number): boolean {
    const { log } = this.#raft;
    const from = Math.max(applied, this.#scannedIndex) + 1;
    if (from <= loadedAfter(log)) return false;
    for (const [id, index] of this.#indexes) {
      if (index > applied) break;
      this.#indexes.delete(id);
    }
    for (const entry of entriesBetween(log, from, commit, Number.POSITIVE_INFINITY)) {
      const request = requestUnlessOnKeys(entry);
      const id = (request?.leaseGrant ?? request?.leaseRevoke)?.ID;
      if (id === undefined) continue;
      this.#indexes.delete(id);
      this.#indexes.set(id, entry.index);
    }
    this.#scannedIndex = commit;
    return true;
  }
}
