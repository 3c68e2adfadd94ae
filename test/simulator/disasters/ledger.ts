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
  /** A recovery raises the revision by the clock. So these members exceed all original revisions, even if no source has them. */
  readonly #recovered = new Set<string>();
  #number = 0;

  nextNumber(): number {
    return ++this.#number;
  }

  has(source: string, writes: readonly Write[]): void {
    this.sources.set(source, new Set([...(this.sources.get(source) ?? []), ...writes]));
  }

  hasRecovered(source = FORCED_MEMBER): void {
    this.#recovered.add(source);
  }

  /** The operator has deleted the data of this machine. */
  forget(machine: string): void {
    this.sources.delete(machine);
    for (const source of [machine, FORCED_MEMBER]) this.#recovered.delete(source);
  }

  /** The highest revision that each source certainly knows. */
  get known(): Map<string, number> {
    const names = new Set([...this.sources.keys(), ...this.#recovered]);
    return new Map(
      [...names].map((name) => [name, Math.max(0, ...this.#knownTo(name).map(({ revision }) => revision))]),
    );
  }

  /** Whether any source knows that the revision of this write was used. */
  isKnown(write: Write): boolean {
    return [...this.known.keys()].some((name) => this.#knownTo(name).includes(write));
  }

  #knownTo(source: string): Write[] {
    return [...(this.sources.get(source) ?? []), ...(this.#recovered.has(source) ? this.original : [])];
  }
}
