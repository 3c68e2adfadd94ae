/**
 * Runs the real core, one member at a time, through the interpreter of the scripts. What a member does depends only on its own
 * state and the command. So each such move runs once, however many states of the cluster contain it. The same holds for the checker.
 */
import { must } from "../../raft/assert.ts";
import { lastIndex } from "../../raft/log.ts";
import type { Message } from "../../raft/types.ts";
import { type Checker, checkFact, type Fact } from "../raft/checker.ts";
import type { Member } from "../raft/cluster.ts";
import { run } from "../raft/interpreter.ts";
import { nameOf, showMessage } from "../raft/notation.ts";
import type { Session } from "../raft/session.ts";
import { copyOf, Values } from "./values.ts";

export interface Action {
  /** From 1 on. */
  readonly id: number;
  /** The position of the member that acts: 0 for n1. */
  readonly member: number;
  readonly lines: readonly string[];
  /** The message that the action delivers. */
  readonly message: Message | undefined;
}

/** Facts, and for each state of the checker that has seen them, its next state. */
interface Evidence {
  readonly facts: readonly Fact[];
  readonly results: Map<number, number>;
}

export interface Move {
  readonly next: number;
  /** The actions that deliver the messages that were sent. */
  readonly sent: readonly number[];
  readonly evidence: Evidence | undefined;
}

interface MemberState {
  readonly member: Member;
  /** The actions that finish work in progress. */
  readonly work: readonly Action[];
  /** By action. Null if the action has no effect. */
  readonly moves: Map<number, Move | null>;
}

export class Moves {
  /** The highest term and index in any state. */
  readonly highest = { term: 0, index: 0 };
  readonly #session: Session;
  readonly #values = new Values();
  readonly #actions: Action[] = [];
  readonly #states: MemberState[] = [];
  readonly #actionOf = new Map<number, Action>();
  readonly #stateOf = new Map<number, number>();
  readonly #evidenceOf = new Map<number, Evidence>();

  constructor(session: Session) {
    this.#session = session;
    session.silent = true;
    for (const { config } of session.cluster.members.values()) Object.freeze(config);
  }

  #once<V, T>(known: Map<number, T>, value: V, create: (stored: V) => T): T {
    const id = this.#values.idOf(value);
    const result = known.get(id) ?? create(this.#values.at<V>(id));
    known.set(id, result);
    return result;
  }

  /** A text is one command for a member, or several with "; " between them. */
  actionOf(what: string | Message): Action {
    return this.#once(this.#actionOf, what, (it) => {
      const id = this.#actions.length + 1;
      const action =
        typeof it === "string"
          ? { id, member: Number(/ n(\d)/.exec(it)?.[1]) - 1, lines: it.split("; "), message: undefined }
          : { id, member: Number(it.to) - 1, lines: [`deliver ${showMessage(it)}`], message: it };
      this.#actions.push(action);
      return action;
    });
  }

  action(id: number): Action {
    return this.#actions[id - 1] as Action;
  }

  stateOf(it: Member): number {
    // The numbers of writes only have to differ among the writes in progress.
    if (it.raft?.log.writes.length === 0) it.raft.lastSeq = 0;
    return this.#once(this.#stateOf, it, (member) => {
      const { raft, writes, toApply, toRead, bound, held } = member;
      const waiting = {
        persist: writes.length,
        apply: toApply.length,
        "answer-log-read": toRead.length,
        resubmit: bound.size,
        release: held,
      };
      const work = Object.entries(waiting).flatMap(([command, isDue]) =>
        isDue ? [this.actionOf(`${command} ${nameOf(member.id)}`)] : [],
      );
      this.highest.term = Math.max(this.highest.term, raft?.term ?? 0);
      this.highest.index = Math.max(this.highest.index, raft === undefined ? 0 : lastIndex(raft.log));
      return this.#states.push({ member, work, moves: new Map() }) - 1;
    });
  }

  memberAt(state: number): Member {
    return (this.#states[state] as MemberState).member;
  }

  workOf(state: number): readonly Action[] {
    return (this.#states[state] as MemberState).work;
  }

  /** Throws if the core or the harness finds a fault. */
  move(state: number, action: Action): Move | null {
    const { member, moves } = this.#states[state] as MemberState;
    let move = moves.get(action.id);
    if (move === undefined) {
      move = this.#run(state, copyOf(member), action);
      moves.set(action.id, move);
    }
    return move;
  }

  #run(state: number, member: Member, { lines, message }: Action): Move | null {
    const { cluster } = this.#session;
    const seen: Fact[] = [];
    this.#session.witness = (fact) => seen.push(fact);
    cluster.members.clear();
    cluster.members.set(member.id, member);
    cluster.network = message === undefined ? [] : [copyOf(message)];
    for (const line of lines) run(this.#session, line);
    const next = this.stateOf(member);
    const sent = cluster.network.map((each) => this.actionOf(each).id);
    // A request that was dropped, or the leadership that a leader still has, is no news.
    if (next === state && sent.length === 0 && seen.every(({ kind }) => kind === "asked" || kind === "leads"))
      return null;
    if (seen.length === 0) return { next, sent, evidence: undefined };
    return { next, sent, evidence: this.#once(this.#evidenceOf, seen, (facts) => ({ facts, results: new Map() })) };
  }

  historyOf(checker: Checker | undefined): number {
    return this.#values.idOf(must(checker, "the cluster of a configuration needs the option check"));
  }

  /** Returns the state of the checker after a move. Throws if the move breaks a promise. */
  check(history: number, { evidence }: Move): number {
    if (evidence === undefined) return history;
    let result = evidence.results.get(history);
    if (result === undefined) {
      const checker = copyOf(this.#values.at<Checker>(history));
      for (const fact of evidence.facts) checkFact(checker, fact);
      result = this.historyOf(checker);
      evidence.results.set(history, result);
    }
    return result;
  }
}
