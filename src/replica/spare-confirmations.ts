import type { Raft } from "../../raft/state.ts";
import type { Message, NodeId } from "../../raft/types.ts";
import type { Env, Timer } from "../platform/env.ts";

/** A read takes this much longer, once, if a fast follower stalls. */
const HOLD_MS = 4;

/**
 * A round of reads needs only the fastest followers. The others get its heartbeat only if the round takes long, which halves the
 * messages of most rounds. To Raft, this is a delay or a loss in the network.
 */
export class SpareConfirmations {
  readonly #env: Env;
  readonly #raft: Raft;
  readonly #send: (messages: readonly Message[]) => void;
  /** The last round that has ended, and the followers that had confirmed it by then. */
  #ended: { readonly term: number; readonly round: number; readonly fastest: readonly NodeId[] } | undefined;
  /** The heartbeat of the latest round for each follower, whose response confirms the earlier rounds too. */
  readonly #held = new Map<NodeId, Message>();
  readonly #sentSinceTick = new Set<NodeId>();
  #timer: Timer | undefined;

  constructor(env: Env, raft: Raft, send: (messages: readonly Message[]) => void) {
    this.#env = env;
    this.#raft = raft;
    this.#send = send;
  }

  /** Called after Raft has processed the message. */
  received({ type }: Message): void {
    const { leadership, term } = this.#raft;
    if (leadership === undefined || type !== "MsgHeartbeatResp") return;
    const round = leadership.lastReadRound - leadership.readRounds.length;
    if (this.#ended?.term === term && this.#ended.round === round) return;
    const fastest = leadership.progress.filter((pr) => pr.confirmedReadRound >= round).map(({ id }) => id);
    this.#ended = { term, round, fastest };
    if (leadership.readRounds.length === 0) this.drop();
  }

  /** Called when Raft has processed a tick. */
  tick(): void {
    this.#sentSinceTick.clear();
  }

  send(messages: readonly Message[]): void {
    const urgent: Message[] = [];
    for (const message of messages) {
      if (this.#mayWait(message)) this.#held.set(message.to, message);
      else urgent.push(message);
    }
    if (urgent.length > 0) this.#send(urgent);
    if (this.#held.size > 0) this.#timer ??= this.#env.setTimer(this.#release, HOLD_MS);
  }

  drop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#held.clear();
  }

  #mayWait(message: Message): boolean {
    if (message.type !== "MsgHeartbeat") return false;
    // The regular heartbeat is the first after a tick.
    if (!this.#sentSinceTick.has(message.to)) {
      this.#sentSinceTick.add(message.to);
      return false;
    }
    return this.#ended?.term === message.term && !this.#ended.fastest.includes(message.to);
  }

  readonly #release = (): void => {
    const held = [...this.#held.values()];
    this.drop();
    this.#send(held);
  };
}
