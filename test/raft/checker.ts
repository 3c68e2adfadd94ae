/**
 * Checks what Raft promises, by comparing each fact about a member (facts.ts) with all earlier ones:
 *
 * - A term has one leader.
 * - Log matching: an index and a term name one entry with one predecessor, wherever it is written.
 * - A leader has every entry that was committed in its term or an earlier one.
 * - All members commit and apply the same entry at an index, also through a snapshot.
 * - A command is applied once, and always after the same command.
 * - A read sees every entry that any member had committed when the read was requested.
 * - A read waits only for committed entries.
 * - No member takes a message for one of another branch.
 */

import { must } from "../../raft/assert.ts";

/** `terms` are those of the leader's log, beginning at the index `from`. */
type Leader = { kind: "leads"; by: string; term: number; from: number; terms: readonly number[] };

export type Fact =
  | Leader
  | { kind: "wrote"; by: string; point: string; entry: string; previousTerm: number | undefined }
  | { kind: "committed"; by: string; index: number; term: number; entry: string; inTerm: number }
  | { kind: "applied"; by: string; index: number; entry: string }
  | { kind: "executed"; by: string; commands: readonly string[] }
  | { kind: "installed"; by: string; index: number; commands: readonly string[] }
  | { kind: "asked"; read: string }
  | { kind: "answered"; by: string; read: string; index: number }
  | { kind: "disputed"; by: string; index: number };

export class Checker {
  /** A disk was rolled back, so committed entries may be lost. The promise that remains is that no member mixes two branches. */
  hasBranches = false;
  /** By term, with its log when it was elected. */
  readonly leaderOf = new Map<number, Leader>();
  /** By "index@term": the entry and the term before it. */
  readonly written = new Map<string, string>();
  /** committed[i] is the entry at index i + 1. `inTerm` is the term of the first member that committed it. */
  readonly committed: { readonly term: number; readonly entry: string; readonly inTerm: number }[] = [];
  readonly commandBefore = new Map<string, string>();
  /** The last committed index when the read was requested. */
  readonly reads = new Map<string, number>();
}

export function check(condition: boolean, message: () => string): asserts condition {
  if (!condition) throw new Error(message());
}

/** Returns the first value that was given for this key. */
function first<K, V>(map: Map<K, V>, key: K, value: V): V {
  const known = map.get(key) ?? value;
  map.set(key, known);
  return known;
}

export function checkFact(checker: Checker, fact: Fact): void {
  if (checker.hasBranches && fact.kind !== "executed") return;
  (CHECKS[fact.kind] as (checker: Checker, fact: Fact) => void)(checker, fact);
}

function checkHasCommitted(committed: Checker["committed"], { by, term, from, terms }: Leader): void {
  const index = committed.findLastIndex(({ inTerm }) => inTerm <= term) + 1;
  const last = committed[index - 1];
  if (last === undefined || index < from) return;
  check(terms[index - from] === last.term, () => `${by} leads term ${term} without the committed ${last.entry}`);
}

const CHECKS: { readonly [K in Fact["kind"]]: (checker: Checker, fact: Fact & { kind: K }) => void } = {
  leads({ leaderOf, committed }, leader) {
    const { by, term } = first(leaderOf, leader.term, leader);
    check(leader.by === by, () => `${by} and ${leader.by} lead term ${term}`);
    checkHasCommitted(committed, leader);
  },
  wrote({ written }, { by, point, entry, previousTerm }) {
    const own = `${entry} after term ${previousTerm}`;
    const known = first(written, point, own);
    check(known === own, () => `${by} writes ${own}, but ${known} was written before`);
  },
  committed({ committed, leaderOf }, { by, index, term, entry, inTerm }) {
    const isNew = index === committed.length + 1;
    if (isNew) committed.push({ term, entry, inTerm });
    const known = committed[index - 1]?.entry;
    check(known === entry, () => `${by} commits ${entry}, but ${known ?? "not all before it"} was committed`);
    // The leader of an earlier term may commit after an election.
    for (const leader of isNew ? leaderOf.values() : []) if (leader.term > inTerm) checkHasCommitted(committed, leader);
  },
  applied({ committed }, { by, index, entry }) {
    check(committed[index - 1]?.entry === entry, () => `${by} applies ${entry}, which was not committed`);
  },
  executed({ commandBefore }, { by, commands }) {
    const [command = "", previous = "nothing"] = [commands.at(-1), commands.at(-2)];
    check(commands.indexOf(command) === commands.length - 1, () => `${by} applies ${command} twice`);
    const known = first(commandBefore, command, previous);
    check(known === previous, () => `${by} applies ${command} after ${previous}, but it was applied after ${known}`);
  },
  installed({ committed }, { by, index, commands }) {
    const known = committed.slice(0, index).flatMap(({ entry }) => entry.split("=").slice(1));
    const isSame = index <= committed.length && known.join() === commands.join();
    check(isSame, () => `the snapshot that ${by} installs has another history`);
  },
  asked({ reads, committed }, { read }) {
    reads.set(read, committed.length);
  },
  answered({ reads, committed }, { by, read, index }) {
    check(index <= committed.length, () => `${by} waits with ${read} for ${index}, which is not committed`);
    const floor = must(reads.get(read), `the read ${read} was not requested`);
    check(index >= floor, () => `stale read: ${by} may read ${read} at ${index}, but ${floor} was committed before`);
  },
  disputed(_, { by, index }) {
    throw new Error(`${by} gets a message that contradicts its log at ${index}`);
  },
};
