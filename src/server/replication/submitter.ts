import { bindsProposals, canPropose, dropsCopies, type Raft, step } from "../../../raft/raft.ts";
import { NONE, type NodeId, type SoftState } from "../../../raft/types.ts";
import type { Env } from "../../platform/env.ts";
import type { Proposals } from "./proposals.ts";

export interface SubmitterDeps {
  readonly env: Env;
  readonly raft: Raft;
  readonly proposals: Pick<Proposals, "heldCount" | "takeHeld" | "boundTo">;
}

/** Copies can fill the queue to the leader, which counts as another loss. Without a pause, that would repeat at once. */
const RESEND_PAUSE_MS = 500;

/**
 * Passes proposals to Raft in batches with serial numbers. On a follower, it sends the batches again that a broken connection may
 * have lost. The leader appends each number at most once (raft/README.md).
 */
export class Submitter {
  readonly #deps: SubmitterDeps;
  readonly #batchBytes: number;
  #nextSerial: number;
  #mayHaveLost = false;
  #resentAt = Number.NEGATIVE_INFINITY;

  constructor(deps: SubmitterDeps, batchBytes: number) {
    this.#deps = deps;
    this.#batchBytes = batchBytes;
    // The leader would drop a number that this member has used before a restart. If the clock went back, a heartbeat corrects this.
    this.#nextSerial = Math.floor(deps.env.wallClock()) * 256 + 1;
  }

  /** The transport may have lost a message to this member. */
  unreachable(id: NodeId): void {
    const { leader } = this.#deps.raft;
    if (leader === id || leader === NONE) this.#mayHaveLost = true;
  }

  /** Called in each turn, before `submitHeld`. Returns whether it has sent anything. */
  resendLost(): boolean {
    const { env, raft, proposals } = this.#deps;
    if (!this.#mayHaveLost || !dropsCopies(raft) || env.now() < this.#resentAt + RESEND_PAUSE_MS) return false;
    this.#mayHaveLost = false;
    const batches = proposals.boundTo(raft.term);
    for (const [serial, batch] of batches) step(raft, { kind: "propose", proposals: batch, serial });
    if (batches.size > 0) this.#resentAt = env.now();
    return batches.size > 0;
  }

  /** Proposes while a leader is known and the limit for unapplied entries is not reached. Returns whether it has proposed anything. */
  submitHeld(soft: SoftState): boolean {
    const { raft, proposals } = this.#deps;
    let proposed = false;
    while (proposals.heldCount > 0 && canPropose(raft)) {
      const isBound = bindsProposals(raft);
      const serial = Math.max(this.#nextSerial, raft.nextSerial);
      const batch = proposals.takeHeld(this.#batchBytes, soft, isBound, serial);
      if (batch.length === 0) break;
      this.#nextSerial = serial + 1;
      step(raft, { kind: "propose", proposals: batch, serial: isBound ? serial : undefined });
      proposed = true;
    }
    return proposed;
  }
}
