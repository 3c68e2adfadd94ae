import type { Progress } from "../../../raft/progress.ts";
import { progressOf, type Raft } from "../../../raft/state.ts";
import type { Entry, Message, NodeId } from "../../../raft/types.ts";
import type { Env, Timer } from "../../platform/env.ts";

/** Watchers on a replica see an event at most this much later. */
const HOLD_MS = 10;
/** A larger message costs more for its bytes than for being a message. */
const BATCH_BYTES = 64 << 10;

type Append = Message & { readonly type: "MsgApp" };

interface Batch {
  readonly first: Append;
  readonly entries: Entry[];
  commit: number;
  bytes: number;
}

/**
 * Sends the messages for members with the role `replica`. No commit needs them, so the appends of some milliseconds become one
 * message, unless a client of that replica waits for them. The leader then has one write and one acknowledgement for many puts.
 */
export class ReplicaBatches {
  readonly #env: Env;
  readonly #raft: Raft;
  readonly #send: (messages: readonly Message[]) => void;
  readonly #batches = new Map<NodeId, Batch>();
  /** The commit index in the previous append for each replica. */
  readonly #commits = new WeakMap<Progress, number>();
  #timer: Timer | undefined;

  constructor(env: Env, raft: Raft, send: (messages: readonly Message[]) => void) {
    this.#env = env;
    this.#raft = raft;
    this.#send = send;
  }

  /** Keeps the order of the messages. So the answer to a read follows the entries that the read must see. */
  send(message: Message): void {
    if (message.type !== "MsgApp") {
      this.#releaseTo(message.to);
      this.#send([message]);
      return;
    }
    const batch = this.#batchFor(message);
    batch.commit = message.commit;
    for (const entry of message.entries) {
      batch.entries.push(entry);
      batch.bytes += entry.data.length;
    }
    if (this.#isAwaited(message) || batch.bytes >= BATCH_BYTES) this.#releaseTo(message.to);
    else this.#timer ??= this.#env.setTimer(this.release, HOLD_MS);
  }

  readonly release = (): void => {
    this.#timer?.cancel();
    this.#timer = undefined;
    for (const to of this.#batches.keys()) this.#releaseTo(to);
  };

  /** Returns the batch that the message continues, or a new one. */
  #batchFor(message: Append): Batch {
    const open = this.#batches.get(message.to);
    if (open?.first.term === message.term && open.first.index + open.entries.length === message.index) return open;
    this.#releaseTo(message.to);
    const batch = { first: message, entries: [], commit: 0, bytes: 0 };
    this.#batches.set(message.to, batch);
    return batch;
  }

  /** Must be called for each append, because it records the commit index. */
  #isAwaited({ to, commit, index, entries }: Append): boolean {
    const { leadership } = this.#raft;
    const progress = leadership && progressOf(leadership, to);
    if (leadership === undefined || progress === undefined) return true;
    const known = this.#commits.get(progress) ?? 0;
    this.#commits.set(progress, Math.min(commit, index + entries.length));
    // A member that is removed must hear of it while it is still a peer.
    return progress.state !== "replicate" || Math.max(progress.awaited, leadership.pendingConfIndex) > known;
  }

  #releaseTo(to: NodeId): void {
    const batch = this.#batches.get(to);
    if (batch === undefined) return;
    this.#batches.delete(to);
    this.#send([{ ...batch.first, entries: batch.entries, commit: batch.commit }]);
  }
}
