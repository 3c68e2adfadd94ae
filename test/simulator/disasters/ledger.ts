/** What clients have written, and what each machine and the archive certainly have of that. */

/** An acknowledged write. Later writes have higher numbers, and the value begins with the number. */
export interface Write {
  readonly key: string;
  readonly number: number;
  readonly revision: number;
  /** The time of the acknowledgement. */
  readonly at: number;
}

export const ARCHIVE = "archive";
/** The member that `quorate force-new-cluster` has chosen. The judge does not know its machine. */
const FORCED_MEMBER = "a forced member";

export class Ledger {
  /** The writes to the cluster before the disaster. */
  readonly original: Write[] = [];
  /** By the name of a machine, or ARCHIVE. A source may have more. */
  readonly sources = new Map<string, Set<Write>>();
  /** The writes to a cluster that has begun empty, and was not recovered. Its revisions are unrelated to the original ones. */
  readonly unrelated = new Set<Write>();
  /** A recovery raises the revision by the clock. So these members exceed all original revisions, even if no source has them. */
  readonly #recovered = new Set<string>();
  /** The operator has declared a member lost. */
  hasWord = false;
  /** A member has run with --force-new-cluster, or with the disk of another cluster. */
  hasBegunAlone = false;
  #number = 0;

  /** Whether two timelines may take writes until they meet. */
  get maySplit(): boolean {
    return this.hasWord || this.hasBegunAlone;
  }

  nextNumber(): number {
    return ++this.#number;
  }

  has(source: string, writes: readonly Write[]): void {
    this.sources.set(source, new Set([...(this.sources.get(source) ?? []), ...writes]));
  }

  /** The time of the last write after the disaster, and before `write`, that both sources have. */
  lastSharedAt(one: string, other: string, write: Write): number | undefined {
    const times = [...(this.sources.get(one) ?? [])]
      .filter((each) => each.at < write.at && !this.original.includes(each) && this.sources.get(other)?.has(each))
      .map(({ at }) => at);
    return times.length > 0 ? Math.max(...times) : undefined;
  }

  hasRecovered(source = FORCED_MEMBER): void {
    this.#recovered.add(source);
  }

  /** The operator has given up the recovery on this machine. */
  hasHealed(machine: string): void {
    this.#recovered.delete(machine);
  }

  /** The operator has deleted the data of this machine. */
  forget(machine: string): void {
    this.sources.delete(machine);
    for (const source of [machine, FORCED_MEMBER]) this.#recovered.delete(source);
  }

  /** For each source, the writes of which it certainly knows that their revisions were used. */
  get known(): Map<string, Write[]> {
    const knownTo = (source: string): Write[] =>
      [...(this.sources.get(source) ?? []), ...(this.#recovered.has(source) ? this.original : [])].filter(
        (write) => !this.unrelated.has(write),
      );
    return new Map([...this.sources.keys(), ...this.#recovered].map((source) => [source, knownTo(source)]));
  }
}
