interface Entry {
  readonly term: number;
  readonly ids: bigint[];
  readonly applied: Promise<void>;
}

/** Removes the checkpoints of leases that are renewed together with few log entries. */
export class CheckpointRemovals {
  readonly #perEntry: number;
  readonly #propose: (ids: readonly bigint[], term: number) => Promise<void>;
  /** The entry that is not proposed yet. */
  #next: Entry | undefined;

  constructor(perEntry: number, propose: (ids: readonly bigint[], term: number) => Promise<void>) {
    this.#perEntry = perEntry;
    this.#propose = propose;
  }

  /** Resolves when the removal is applied. */
  remove(id: bigint, term: number): Promise<void> {
    if (this.#next?.term !== term || this.#next.ids.length >= this.#perEntry) {
      const ids: bigint[] = [];
      const applied = Promise.resolve().then(() => {
        if (this.#next?.ids === ids) this.#next = undefined;
        return this.#propose(ids, term);
      });
      this.#next = { term, ids, applied };
    }
    this.#next.ids.push(id);
    return this.#next.applied;
  }
}
