import { lastIndex } from "../../../raft/log.ts";
import { majority } from "../../../raft/quorum.ts";
import type { Raft } from "../../../raft/state.ts";
import type { Message, NodeId } from "../../../raft/types.ts";
import type { Env, Timer } from "../../platform/env.ts";

/** Longer than `commitNewsMs`, so that a single entry travels with the news of its commit. */
const HOLD_MS = 4;
/** A larger write costs more for its bytes than for its sync. */
const HELD_BYTES = 64 << 10;
/** This often, all followers get an entry at once, which shows the fastest again. */
const RACE_TICKS = 5;

/**
 * A commit needs only the fastest followers. The others get the entries of a few milliseconds together, which saves them most of
 * their wake-ups and syncs. To Raft, this is a delay in the network. If a fast follower stalls, a commit takes that much longer, once.
 */
export class SpareFollowers {
  readonly #env: Env;
  readonly #raft: Raft;
  readonly #send: (messages: readonly Message[]) => void;
  /** The followers that have made the last commit. Empty during a race. */
  #fastest: readonly NodeId[] = [];
  /** Whether a follower has recently forwarded a request. Its clients would notice a delay, so nothing is held. */
  #areServing = false;
  #reads = 0;
  #held: Message[] = [];
  #heldBytes = 0;
  #timer: Timer | undefined;
  /** Only acknowledgements above this index show who is the fastest. */
  #commit = 0;
  #ticks = 0;

  constructor(env: Env, raft: Raft, send: (messages: readonly Message[]) => void) {
    this.#env = env;
    this.#raft = raft;
    this.#send = send;
  }

  /** Called after Raft has processed the message. */
  received({ type }: Message): void {
    const { leadership, log, id } = this.#raft;
    if (leadership === undefined) return;
    // Each follower makes a read of its own now and then (read-probe.ts).
    const isOfClient = type === "MsgProp" || (type === "MsgReadIndex" && ++this.#reads >= leadership.progress.length);
    if (isOfClient) this.#areServing = true;
    if (type !== "MsgAppResp") return;
    const voters = leadership.progress.filter(({ learner }) => !learner);
    const ahead = voters.filter((each) => each.id !== id && each.match > this.#commit);
    if (ahead.length < Math.max(1, majority(voters.length) - 1)) return;
    this.#commit = Math.max(log.commit, Math.min(...ahead.map(({ match }) => match)));
    this.#fastest = ahead.map((each) => each.id);
  }

  tick(): void {
    if (++this.#ticks % RACE_TICKS !== 0) return;
    this.#fastest = [];
    this.#areServing = false;
    this.#reads = 0;
    // Only the next entry starts for all at the same time.
    this.#commit = lastIndex(this.#raft.log);
    this.release();
  }

  send(messages: readonly Message[]): void {
    const urgent: Message[] = [];
    for (const message of messages) {
      if (this.#mayWait(message)) this.#held.push(message);
      else {
        if (this.#held.some(({ to }) => to === message.to)) this.release();
        urgent.push(message);
      }
    }
    if (urgent.length > 0) this.#send(urgent);
    if (this.#held.length > 0) this.#timer ??= this.#env.setTimer(this.release, HOLD_MS);
  }

  #mayWait(message: Message): boolean {
    if (message.type !== "MsgApp" || message.entries.length === 0 || this.#fastest.length === 0) return false;
    if (this.#fastest.includes(message.to) || this.#areServing) return false;
    // A member that is removed must hear of it while it is still a peer.
    if ((this.#raft.leadership?.pendingConfIndex ?? 0) > this.#raft.log.applied) return false;
    const bytes = message.entries.reduce((sum, { data }) => sum + data.length, this.#heldBytes);
    if (bytes <= HELD_BYTES) this.#heldBytes = bytes;
    return bytes <= HELD_BYTES;
  }

  readonly release = (): void => {
    const held = this.#held;
    this.#timer?.cancel();
    [this.#held, this.#heldBytes, this.#timer] = [[], 0, undefined];
    if (held.length > 0) this.#send(held);
  };
}
