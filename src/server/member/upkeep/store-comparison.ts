/** Decides from the answers of the members which stores are wrong (N-13). corruption-check.ts collects the answers. */

import { isMajority } from "../../../../raft/quorum.ts";
import { NONE } from "../../../../raft/types.ts";
import type { MemberRole } from "../../../../storage/member-role.ts";
import type { StateMachine } from "../../state/machine.ts";

/** How far a member has got. The revision at an entry is the same on all members, and never decreases. */
export interface Position {
  readonly index: number;
  readonly revision: number;
  readonly keys: number;
}

export function positionOf({ appliedIndex, mvcc }: StateMachine): Position {
  return { index: appliedIndex, revision: mvcc.currentRevision, keys: mvcc.keyCount };
}

/** The header with the position of a member in its responses to `/members/hashkv`. etcd does not send it. */
export const POSITION_HEADER = "x-quorate-position";

export function positionText({ index, revision, keys }: Position): string {
  return `${index} ${revision} ${keys}`;
}

export function parsePosition(text: string): Position | undefined {
  const [, index, revision, keys] = /^(\d{1,15}) (\d{1,16}) (\d{1,15})$/.exec(text) ?? [];
  return index === undefined ? undefined : { index: Number(index), revision: Number(revision), keys: Number(keys) };
}

/** Whether `a` has revisions that `b` lacks, although `b` has applied all entries that `a` has applied. */
export function hasMoreRevisions(a: Position, b: Position): boolean {
  return a.index <= b.index && a.revision > b.revision;
}

export interface Answer {
  readonly id: bigint;
  readonly role?: MemberRole | undefined;
  /** Undefined if it cannot be compared with the hash of the member that asks. */
  readonly hash: number | undefined;
  /** The current revision of the member, if it has said so. */
  readonly revision: number | undefined;
  readonly position: Position | undefined;
  /**
   * Whether the store has more or fewer revisions than that of the member that asks, at the same entry. "maybe more" is for a
   * member with a higher revision that does not say at which entry.
   */
  readonly content: "more" | "maybe more" | "fewer" | "same or unknown";
}

export interface Blame {
  /** NONE if the operator has to choose. */
  readonly id: bigint;
  readonly hash: number | undefined;
  /** The members from which it differs. */
  readonly others: readonly Answer[];
  /** The members whose stores have more keys than others, or else more revisions. Empty if none is known. */
  readonly fuller: readonly bigint[];
}

/**
 * Returns the members whose stores are wrong. The first answer is that of the member that asks. `members` does not count replicas,
 * because they have no say: a replica is wrong if it differs from a majority of the other members.
 */
export function blamed(answers: readonly Answer[], members: number): readonly Blame[] {
  const [own] = answers;
  if (own === undefined) return [];
  const deciding = answers.filter(({ role }) => role !== "replica");
  const differs = ({ hash, content }: Answer): boolean =>
    content === "more" || content === "fewer" || (hash !== undefined && hash !== own.hash);
  const ifMajority = ({ id, hash }: Answer, others: readonly Answer[]): Blame[] =>
    isMajority(others.length, members) ? [{ id, hash, others, fuller: [] }] : [];
  if (members === 1 && isOnlyVoterInDoubt(answers))
    return [{ id: NONE, hash: own.hash, others: answers.slice(1), fuller: [] }];
  if (own.role === "replica") return ifMajority(own, deciding.filter(differs));

  const blames = blamedAmong(deciding, members);
  if (blames.some(({ id }) => id === NONE)) return blames;
  const agreeing = deciding.filter((each) => each.hash !== undefined && !differs(each));
  const replicas = answers.filter((each) => each.role === "replica" && differs(each));
  return [...blames, ...replicas.flatMap((replica) => ifMajority(replica, agreeing))];
}

/** If several replicas agree and none agrees with the only voter, its store is probably the wrong one, and must not replace theirs. */
function isOnlyVoterInDoubt(answers: readonly Answer[]): boolean {
  const ofVoter = answers.find(({ role }) => role !== "replica")?.hash;
  const ofReplicas = answers.flatMap(({ role, hash }) => (role === "replica" && hash !== undefined ? hash : []));
  return ofVoter !== undefined && !ofReplicas.includes(ofVoter) && new Set(ofReplicas).size < ofReplicas.length;
}

/**
 * Returns the members that differ from a majority of all `members`.
 *
 * A majority never outvotes a store with more keys or more revisions, because that may be the last copy of some data. The
 * result is NONE in that case, and if there is no majority. Revisions alone do not show which store has more: a transaction
 * can succeed on members that lack a key, and fail on the one that has it.
 */
function blamedAmong(answers: readonly Answer[], members: number): readonly Blame[] {
  const blames = outvoted(answers, members);
  const withMostKeys = answers.filter(
    (each) => answers.some((other) => hasMoreKeys(each, other)) && !answers.some((other) => hasMoreKeys(other, each)),
  );
  if (blames.length === 0 || withMostKeys.length === 0) return blames;
  const fuller = idsOf(withMostKeys);
  if (!blames.some(({ id }) => id === NONE || fuller.includes(id)))
    return blames.map((blame) => ({ ...blame, fuller }));
  return [{ id: NONE, hash: answers[0]?.hash, others: answers.slice(1), fuller }];
}

/** Allows for one key per entry that only one of the two has applied. */
function hasMoreKeys({ position: a }: Answer, { position: b }: Answer): boolean {
  return a !== undefined && b !== undefined && a.keys - b.keys > Math.abs(a.index - b.index);
}

/** Decides by hashes and revisions. */
function outvoted(answers: readonly Answer[], members: number): readonly Blame[] {
  const [own] = answers;
  if (own === undefined) return [];
  const undecided = (fuller: readonly Answer[]): Blame[] => [
    { id: NONE, hash: own.hash, others: answers.slice(1), fuller: idsOf(fuller) },
  ];
  const areMajority = (some: readonly Answer[]): boolean => isMajority(some.length, members);
  const allBut = (others: readonly Answer[], all: readonly Answer[], fuller: readonly Answer[]): Blame[] =>
    all.filter((each) => !others.includes(each)).map(({ id, hash }) => ({ id, hash, others, fuller: idsOf(fuller) }));

  const compared = answers.filter(
    ({ hash, content }) => hash !== undefined || content === "more" || content === "fewer",
  );
  const more = compared.filter(({ content }) => content === "more");
  if (more.length > 0) return areMajority(more) ? allBut(more, compared, more) : undecided(more);
  const notFewer = compared.filter(({ content }) => content !== "fewer");
  const fuller = notFewer.length < compared.length ? notFewer : [];
  const holdersOf = ({ hash }: Answer): Answer[] => notFewer.filter((each) => each.hash === hash);
  if (holdersOf(own).length === compared.length) return [];
  const right = notFewer.map(holdersOf).find(areMajority);
  if (right === undefined) return undecided(fuller);
  const ahead = compared.filter((each) => each.content === "maybe more" && !right.includes(each));
  return ahead.length > 0 ? undecided(ahead) : allBut(right, compared, fuller);
}

function idsOf(answers: readonly Answer[]): bigint[] {
  return answers.map(({ id }) => id);
}
