import type { Leases } from "../../state/machine.ts";

const MAX_OWNERS = 4_096;

interface Owner {
  readonly client: string;
  /** The number of leases for which this one stands. */
  weight: number;
}

/** The clients that were granted leases through this member. Of too many leases, it keeps a random sample. */
export class LeaseOwners {
  readonly #leases: Pick<Leases, "get">;
  readonly #owners = new Map<bigint, Owner>();
  #weight = 1;

  constructor(leases: Pick<Leases, "get">) {
    this.#leases = leases;
  }

  granted(id: bigint, client: () => string): void {
    if (Math.random() * this.#weight >= 1) return;
    this.#owners.set(id, { client: client(), weight: this.#weight });
    if (this.#owners.size < MAX_OWNERS) return;
    this.dropEnded();
    while (this.#owners.size > 0.75 * MAX_OWNERS) this.#halve();
  }

  /** Returns the remaining leases. */
  dropEnded(): ReadonlyMap<bigint, Readonly<Owner>> {
    for (const id of this.#owners.keys()) if (this.#leases.get(id) === undefined) this.#owners.delete(id);
    if (this.#owners.size < MAX_OWNERS / 4) this.#weight = 1;
    return this.#owners;
  }

  #halve(): void {
    this.#weight *= 2;
    for (const [id, owner] of this.#owners) {
      if (Math.random() * this.#weight >= owner.weight) this.#owners.delete(id);
      else owner.weight = Math.max(owner.weight, this.#weight);
    }
  }
}
