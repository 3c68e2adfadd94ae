import { majority } from "../../../../raft/quorum.ts";
import { NONE } from "../../../../raft/types.ts";
import { ApiError } from "../../../api/errors.ts";
import { hexId } from "../../../api/ids.ts";
import type { Replicator } from "../../replication/replicator.ts";
import { announcementOf } from "../announcement.ts";

/** The route is followed by `CLUSTER-ID/MEMBER-ID`, and by `/INDEX` if any state from that index on will do. */
export const HEAL_PATH = "/quorate/heal/";

/** A member that runs ignores a snapshot of this term, instead of following its sender as the leader. */
const NO_LEADERS_TERM = 1;

export type Donation = { readonly index: number } | { readonly refusal: string };

/**
 * Gives this member's state to a member that heals (healing.ts). The state goes to the peer URLs that the cluster has for that
 * member, and not to the caller. So a request reveals no data, and needs no user.
 */
export class Donor {
  readonly #replicator: Replicator;
  readonly #isCorrupt: () => boolean;
  readonly #committingFor = new Set<bigint>();
  #isReady = false;

  /** `ready` resolves when this member has announced itself. */
  constructor(replicator: Replicator, ready: Promise<void>, isCorrupt: () => boolean) {
    this.#replicator = replicator;
    this.#isCorrupt = isCorrupt;
    ready.then(
      () => {
        this.#isReady = true;
      },
      // The start of the member reports the error.
      () => undefined,
    );
  }

  /** Starts to send the state. Without `neededIndex`, it first commits a new entry, which every state from the returned index on has. */
  async donate(to: bigint, neededIndex?: number): Promise<Donation> {
    const replicator = this.#replicator;
    const refusal = this.#refusal(to) ?? (neededIndex === undefined ? this.#whyNoCommit(to) : undefined);
    if (refusal !== undefined) return { refusal };
    if (neededIndex !== undefined) return this.#send(to, neededIndex);
    this.#committingFor.add(to);
    try {
      await replicator.propose({ clusterMemberAttrSet: announcementOf(replicator) });
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      return { refusal: `it could not commit an entry (${error.message})` };
    } finally {
      this.#committingFor.delete(to);
    }
    return this.#send(to, 0);
  }

  #send(to: bigint, neededIndex: number): Donation {
    const index = this.#replicator.machine.appliedIndex;
    if (index < neededIndex) return { refusal: `its state is at entry ${index}, and this member needs ${neededIndex}` };
    this.#replicator.sendState(to, NO_LEADERS_TERM);
    return { index };
  }

  #refusal(to: bigint): string | undefined {
    const { memberId, machine, observer, backend } = this.#replicator;
    if (to === memberId || machine.cluster.member(to) === undefined) return `it has no peer ${hexId(to)}`;
    const isSending = observer.sentSnapshots.of(hexId(to)).running > 0;
    if (isSending || this.#committingFor.has(to)) return "it is already sending a state to this member";
    if (this.#isCorrupt()) return "the alarm CORRUPT is active for its own store";
    return backend.integrity.lost().length > 0 ? "its own store is damaged" : undefined;
  }

  #whyNoCommit(to: bigint): string | undefined {
    const { voters } = this.#replicator.machine.confState;
    if (voters.filter((id) => id !== to).length < majority(voters.length)) {
      return `the cluster has no majority without member ${hexId(to)}`;
    }
    if (this.#replicator.role.leader === NONE) return "it has no leader";
    return this.#isReady ? undefined : "it is starting";
  }
}
