import type { SoftState } from "../../../raft/types.ts";
import type { Observer } from "../../platform/metrics/observer.ts";
import type { Part } from "../replication/part.ts";
import type { Applied } from "../state/machine.ts";

/** Reports new leaders, and leases that were granted or revoked, to the observer. */
export class CountedChanges implements Part {
  readonly #observer: Observer;
  #leader = 0n;

  constructor(observer: Observer) {
    this.#observer = observer;
  }

  applied({ leases }: Applied): void {
    for (const fact of leases) {
      if (fact.kind === "granted") {
        this.#observer.leasesGranted++;
        this.#observer.leaseSeconds.observe(fact.ttlSeconds);
      } else if (fact.kind === "revoked") this.#observer.leasesRevoked++;
    }
  }

  /** A leader that was lost and returns counts again, as in etcd. */
  roleChanged({ leader }: SoftState): void {
    if (leader !== 0n && leader !== this.#leader) this.#observer.leaderChanges++;
    this.#leader = leader;
  }
}
