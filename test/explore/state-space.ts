/**
 * The states of a cluster, and the steps between them. A state is a row of numbers: the state of the checker, the counts of the
 * events so far, the state of each member, and the messages in flight in descending order.
 *
 * A step delivers any message in flight, finishes the oldest write, apply or log read of any member, or is one of the events.
 * A lost message is one that is never delivered. If a step leaves too many messages in flight, there is a next state for each
 * choice of those that remain.
 */
import { assert } from "../../raft/assert.ts";
import { runScript } from "../raft/interpreter.ts";
import { Session } from "../raft/session.ts";
import { type Configuration, commandsOf, setupOf } from "./configuration.ts";
import { type Action, Moves } from "./moves.ts";

const HISTORY = 0;
const COUNTS = 1;
const MEMBERS = 2;
/** Each count has three bits. The lowest is that of the repeated messages. */
const COUNT_BITS = 3;
const MAX_COUNT = 2 ** COUNT_BITS - 1;

export class StateSpace {
  readonly moves: Moves;
  readonly initial: Int32Array;
  readonly #repeats: number;
  /** For each event and each of its occurrences: the actions to choose from. */
  readonly #events: readonly (readonly (readonly Action[])[])[];
  /** The position of the first message in a state. */
  readonly #network: number;
  readonly #next: Int32Array;
  readonly #messages: number[] = [];
  #messageCount = 0;
  #visit: (next: Int32Array) => void = () => undefined;
  #action: Action | undefined;
  #isRepeated = false;

  constructor(configuration: Configuration) {
    const { events, inFlight, repeats = 0 } = configuration;
    const counts = [repeats, ...Object.values(events)];
    assert(counts.length * COUNT_BITS < 32 && Math.max(...counts) <= MAX_COUNT, "too many events");
    const session = new Session();
    runScript(setupOf(configuration).join("\n"), session);
    const moves = new Moves(session);
    const { members, network } = session.cluster;
    assert(network.length <= inFlight, `the setup leaves ${network.length} messages in flight`);
    this.moves = moves;
    this.#repeats = repeats;
    this.#events = Object.entries(events).map(([event, times]) =>
      Array.from({ length: times }, (_, n) => commandsOf(event, n + 1, members.size).map((it) => moves.actionOf(it))),
    );
    this.#network = MEMBERS + members.size;
    this.#next = new Int32Array(this.#network + inFlight);
    this.initial = this.#next.slice();
    this.initial[HISTORY] = moves.historyOf(session.checker);
    for (const member of members.values()) this.initial[MEMBERS + Number(member.id) - 1] = moves.stateOf(member);
    this.initial.set(
      network.map((message) => moves.actionOf(message).id).sort((a, b) => b - a),
      this.#network,
    );
  }

  /** The commands of the step that is being visited, or that has thrown. */
  get lines(): readonly string[] {
    const lines = this.#action?.lines ?? [];
    return this.#isRepeated ? lines.flatMap((line) => [line.replace("deliver", "duplicate"), line]) : lines;
  }

  /** Visits each state that is one step away. The array that `visit` gets is used again. Throws if a step breaks a promise. */
  forEachNext(state: Int32Array, visit: (next: Int32Array) => void): void {
    this.#visit = visit;
    const counts = state[COUNTS] as number;
    for (let at = MEMBERS; at < this.#network; at++) {
      for (const action of this.moves.workOf(state[at] as number)) this.#step(state, action, counts, -1);
    }
    for (let at = this.#network; at < state.length && state[at] !== 0; at++) {
      const action = this.moves.action(state[at] as number);
      this.#step(state, action, counts, at);
      // Without a serial number, a repeated MsgProp would be a second proposal, so no member repeats one.
      const mayRepeat = action.message?.type !== "MsgProp" || action.message.serial !== undefined;
      if ((counts & MAX_COUNT) < this.#repeats && mayRepeat) this.#step(state, action, counts + 1, -1);
    }
    let shift = 0;
    for (const occurrences of this.#events) {
      shift += COUNT_BITS;
      const count = (counts >> shift) & MAX_COUNT;
      if (count === occurrences.length) continue;
      for (const action of occurrences[count] as Action[]) this.#step(state, action, counts + (1 << shift), -1);
    }
  }

  /** `taken` is the position of the message that leaves the network, or -1. */
  #step(state: Int32Array, action: Action, counts: number, taken: number): void {
    this.#action = action;
    this.#isRepeated = action.message !== undefined && taken < 0;
    const place = MEMBERS + action.member;
    assert(place < this.#network, "the setup does not start this member");
    const move = this.moves.move(state[place] as number, action);
    if (move === null) return;
    const next = this.#next;
    for (let at = MEMBERS; at < this.#network; at++) next[at] = state[at] as number;
    next[HISTORY] = this.moves.check(state[HISTORY] as number, move);
    next[COUNTS] = counts;
    next[place] = move.next;
    this.#messageCount = 0;
    for (let at = this.#network; at < state.length && state[at] !== 0; at++)
      if (at !== taken) this.#send(state[at] as number);
    for (const message of move.sent) this.#send(message);
    while (this.#network + this.#messageCount < next.length) this.#send(0);
    this.#choose(0, this.#network);
  }

  #send(message: number): void {
    const messages = this.#messages;
    let at = this.#messageCount++;
    for (; at > 0 && (messages[at - 1] as number) < message; at--) messages[at] = messages[at - 1] as number;
    messages[at] = message;
  }

  /** Fills the next state from the position `at` on, with each choice among the messages from the number `from` on. */
  #choose(from: number, at: number): void {
    const missing = this.#next.length - at;
    if (missing === 0) this.#visit(this.#next);
    for (let n = from; missing > 0 && n + missing <= this.#messageCount; n++) {
      this.#next[at] = this.#messages[n] as number;
      this.#choose(n + 1, at + 1);
    }
  }
}
