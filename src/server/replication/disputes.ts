import { commitIndex, confirmsLog, disputedIndex, type Raft } from "../../../raft/raft.ts";
import type { Message, NodeId } from "../../../raft/types.ts";
import { hexId } from "../../api/ids.ts";
import type { QuietLog } from "../../platform/logging/quiet-log.ts";

/** Long enough for the others to elect a leader of their own branch. */
const IGNORED_ELECTIONS = 3;

/** Keeps the messages of another branch away from Raft (raft/branches.ts). */
export class Disputes {
  readonly #raft: Raft;
  readonly #log: QuietLog;
  /** The remaining ticks for which all messages of a peer are dropped, so that it neither leads this member nor counts for it. */
  readonly #ignored = new Map<NodeId, number>();
  /** Ticks since a leader has shown that it has this member's committed entries. */
  #unconfirmed = 0;
  #wasConfirmed = false;
  /** The last index that a peer has contradicted. */
  index = 0;

  constructor(raft: Raft, log: QuietLog) {
    this.#log = log;
    this.#raft = raft;
  }

  /** Whether this member may be on another branch than its cluster. Its peers may have noticed that first, and ignore it. */
  get isInDoubt(): boolean {
    return this.#ignored.size > 0 || this.#unconfirmed > IGNORED_ELECTIONS * this.#raft.config.electionTicks;
  }

  readonly refuses = (message: Message): boolean => {
    const raft = this.#raft;
    if (this.#ignored.size > 0 && this.#ignored.has(message.from)) return true;
    const index = disputedIndex(raft, message);
    if (index !== 0) {
      const fields = { "remote-peer-id": hexId(message.from), type: message.type, index };
      this.#log.warn(fields, "a message of a peer contradicts the log of this member; ignoring that peer");
      this.index = index;
      this.#ignored.set(message.from, IGNORED_ELECTIONS * raft.config.electionTicks);
      return true;
    }
    if (confirmsLog(raft, message)) {
      this.#unconfirmed = 0;
      this.#wasConfirmed = true;
    } else if (message.type === "MsgHeartbeat" && message.commit === 0) this.#wasConfirmed = false;
    // The read would see entries beyond its index, which the leader may not have. It is repeated.
    return !this.#wasConfirmed && message.type === "MsgReadIndexResp" && message.index < commitIndex(raft);
  };

  tick(): void {
    this.#unconfirmed = this.#raft.role === "leader" ? 0 : this.#unconfirmed + 1;
    if (this.#unconfirmed > this.#raft.config.electionTicks) this.#wasConfirmed = false;
    for (const [id, ticks] of this.#ignored) {
      if (ticks > 1) this.#ignored.set(id, ticks - 1);
      else this.#ignored.delete(id);
    }
  }
}
