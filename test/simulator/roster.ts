import { majority } from "../../raft/quorum.ts";
import type { MemberRecord } from "../../storage/stored-json.ts";
import type { Machine } from "./machine.ts";

/** An applied membership, by machine numbers. */
export interface Configuration {
  /** The index of the entry that created it, or 0 for the first members. */
  readonly index: number;
  readonly voters: readonly number[];
  readonly learners: readonly number[];
  readonly records: readonly MemberRecord[];
}

/** A requested change that may be in force now, later or never. */
export interface OpenChange {
  readonly kind: "addVoter" | "addLearner" | "promote" | "demote" | "remove";
  readonly number: number;
}

/** No member or leader keeps a proposal for longer than this. */
const LOST_MS = 20_000;

/**
 * Tracks the membership: which machine has which member, the newest applied membership, the membership that each
 * machine has applied, and open changes whose outcome is unknown. Faults and the operator ask it what the cluster can
 * bear: a majority of voters must be sound, whatever the outcome of the open changes.
 */
export class Roster {
  /** The index of the last entry that any member has applied. */
  appliedIndex = 0;
  /** The index of the last membership change in any log. */
  lastChange = 0;
  newest: Configuration = { index: 0, voters: [], learners: [], records: [] };
  /** The membership that each machine has applied. There is none before the first entries are applied. */
  readonly applied = new Map<number, Configuration>();
  readonly removed = new Set<bigint>();
  readonly #machines: readonly Machine[];
  readonly #numbers = new Map<bigint, number>();
  #open: { readonly change: OpenChange; readonly since: number }[] = [];
  /** Called when the newest membership has changed. */
  onChange: () => void = () => undefined;

  constructor(machines: readonly Machine[]) {
    this.#machines = machines;
  }

  addInitialMember(id: bigint, number: number): void {
    this.learn(id, number);
    this.newest = { ...this.newest, voters: [...this.newest.voters, number] };
  }

  get openChanges(): readonly OpenChange[] {
    return this.#open.map(({ change }) => change);
  }

  /** Returns 0 for no member. */
  numberOf(id: bigint): number {
    if (id === 0n) return 0;
    const number = this.#numbers.get(id);
    if (number === undefined) throw new Error(`nobody knows a member ${id}`);
    return number;
  }

  /** The member that adds another one chooses its id. The URLs show to which machine it belongs. */
  learn(id: bigint, number: number): void {
    this.#numbers.set(id, number);
  }

  isMember(number: number): boolean {
    const { voters, learners } = this.newest;
    return voters.includes(number) || learners.includes(number);
  }

  isReplica(number: number): boolean {
    return this.newest.records.some(({ id, role }) => role === "replica" && this.numberOf(id) === number);
  }

  /** The machine has applied a membership, or starts with it. It has either all of the first members or none. */
  tell(machine: number, configuration: Configuration): void {
    this.applied.set(machine, configuration);
    if (configuration.index <= this.newest.index) return;
    const now = new Set(configuration.records.map(({ id }) => id));
    for (const { id } of this.newest.records) if (!now.has(id)) this.removed.add(id);
    this.newest = configuration;
    this.#open = this.#open.filter(({ change }) => !this.#isDone(change));
    this.onChange();
  }

  /** Must be called before the change is requested. */
  open(change: OpenChange, now: number): void {
    this.#open.push({ change, since: now });
  }

  /** Called when the outcome of the change is known. */
  close(change: OpenChange): void {
    this.#open = this.#open.filter((other) => other.change !== change);
  }

  /** The index of the last membership change in any log, if no member has applied it. 0 otherwise. */
  get unappliedChange(): number {
    return this.lastChange > this.appliedIndex ? this.lastChange : 0;
  }

  /**
   * Removes changes that were lost on their way. It cannot know that while a log has an uncommitted change, or while a
   * paused process may have one.
   */
  forget(now: number): void {
    if (this.unappliedChange > 0 || this.#machines.some(({ life }) => (life?.heldUntil ?? 0) > now)) return;
    this.#open = this.#open.filter(({ since }) => now - since < LOST_MS);
  }

  /** Whether the cluster can lose this machine permanently. */
  mayLose(number: number): boolean {
    const isLeaving = this.#open.some(({ change }) => change.kind === "remove" && change.number === number);
    if (!this.isMember(number) || isLeaving) return false;
    return this.#possible().every((voters) => !voters.includes(number) || this.#holds(voters, number));
  }

  /** Whether the cluster can bear the change, whether it takes effect or not. */
  mayChange(change: OpenChange): boolean {
    return this.#possible([change]).every((voters) => this.#holds(voters, undefined));
  }

  #holds(voters: readonly number[], lost: number | undefined): boolean {
    const sound = voters.filter((voter) => {
      const machine = this.#machines[voter - 1];
      if (voter === lost || machine?.damage !== "none" || machine.retired) return false;
      // A member that has not joined yet depends on the others, which may not know the newest list yet. It cannot
      // replace a lost machine.
      return lost === undefined || machine.hasJoined;
    });
    return sound.length >= majority(voters.length);
  }

  /**
   * The memberships by which any member may count votes: the newest, with any combination of open changes, and those
   * that other members have applied.
   */
  #possible(more: readonly OpenChange[] = []): (readonly number[])[] {
    const active = this.#machines.filter(({ number, retired }) => !retired && this.isMember(number));
    const applied = active.flatMap(({ number }) => this.applied.get(number) ?? []).map(({ voters }) => voters);
    let all = [this.newest.voters];
    for (const change of [...this.openChanges, ...more]) {
      const both = [...all, ...all.map((voters) => votersAfter(voters, change))];
      // The same change may be open several times, because it is requested again after an unknown outcome.
      all = [...new Map(both.map((voters) => [voters.toSorted((a, b) => a - b).join(), voters])).values()];
    }
    return [...applied, ...all.filter((voters) => voters.length > 0)];
  }

  #isDone({ kind, number }: OpenChange): boolean {
    if (kind === "remove") return !this.isMember(number);
    if (kind === "demote") return this.isReplica(number);
    return kind === "addLearner" ? this.isMember(number) : this.newest.voters.includes(number);
  }
}

function votersAfter(voters: readonly number[], { kind, number }: OpenChange): readonly number[] {
  if (kind === "remove" || kind === "demote") return voters.filter((voter) => voter !== number);
  return kind === "addLearner" || voters.includes(number) ? voters : [...voters, number];
}
