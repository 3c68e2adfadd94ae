import { majority } from "../../../raft/quorum.ts";
import { NONE } from "../../../raft/types.ts";
import { ApiError } from "../../api/errors.ts";
import { hexId } from "../../api/ids.ts";
import type { Replica } from "../../replica/replica.ts";

/** The route is followed by `CLUSTER-ID/MEMBER-ID`. Members of etcd and of Quorate 0.1 do not have it. */
export const HEAL_PATH = "/quorate/heal/";

/** A member that runs ignores a snapshot of this term, instead of following its sender as the leader. */
const NO_LEADERS_TERM = 1;

export type Donation = { readonly index: number } | { readonly refusal: string };

/**
 * Gives this member's state to a member that heals (healing.ts). The state goes to the peer URLs that the cluster has for that
 * member, and not to the caller. So a request reveals no data, and needs no user.
 */
export class Donor {
  readonly #replica: Replica;
  readonly #isCorrupt: () => boolean;
  readonly #committingFor = new Set<bigint>();
  #isReady = false;

  /** `ready` resolves when this member has announced itself. */
  constructor(replica: Replica, ready: Promise<void>, isCorrupt: () => boolean) {
    this.#replica = replica;
    this.#isCorrupt = isCorrupt;
    ready.then(
      () => {
        this.#isReady = true;
      },
      // The start of the member reports the error.
      () => undefined,
    );
  }

  /** Commits a new entry, and starts to send a state that contains it. Every state from the returned index on contains it. */
  async donate(to: bigint): Promise<Donation> {
    const replica = this.#replica;
    const refusal = this.#refusal(to);
    if (refusal !== undefined) return { refusal };
    // The announcement changes nothing, every version of etcd knows it, and no alarm refuses it.
    const memberAttributes = { name: replica.config.name, clientUrls: [...replica.config.advertiseClientUrls] };
    this.#committingFor.add(to);
    try {
      await replica.propose({ clusterMemberAttrSet: { memberID: replica.memberId, memberAttributes } });
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      return { refusal: `it could not commit an entry (${error.message})` };
    } finally {
      this.#committingFor.delete(to);
    }
    replica.sendState(to, NO_LEADERS_TERM);
    return { index: replica.machine.appliedIndex };
  }

  #refusal(to: bigint): string | undefined {
    const replica = this.#replica;
    const { cluster, confState } = replica.machine;
    const { voters } = confState;
    if (to === replica.memberId || cluster.member(to) === undefined) return `it has no peer ${hexId(to)}`;
    if (voters.filter((id) => id !== to).length < majority(voters.length)) {
      return `the cluster has no majority without member ${hexId(to)}`;
    }
    const isSending = replica.observer.sentSnapshots.of(hexId(to)).running > 0;
    if (isSending || this.#committingFor.has(to)) return "it is already sending a state to this member";
    if (this.#isCorrupt()) return "the alarm CORRUPT is active for its own store";
    if (replica.role.leader === NONE) return "it has no leader";
    return this.#isReady ? undefined : "it is starting";
  }
}
