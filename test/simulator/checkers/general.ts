import { getOrCreate } from "../collections.ts";
import type { History } from "../history.ts";
import { type KeyEffect, type KeyOperation, type KeyState, keyHistories } from "./key-history.ts";
import { Findings, show, toJson, type Verdict } from "./verdict.ts";

/** The limits of the search, for one key and for all keys. A key that needs more steps is counted as undecided. */
const MAX_STEPS_PER_KEY = 200_000;
const MAX_STEPS = 1_000_000;

/**
 * Checks linearizability in general: for each key, there must be an order of its operations that respects time and
 * explains every response.
 *
 * This is the search of Wing and Gong with the memory of Lowe. It chooses any operation that no waiting operation must
 * precede, and continues. It goes back if it was already in this state with the same operations. It uses neither
 * revisions nor the log, so it shares no assumption with the checker by revision order. A key with a lease may
 * disappear at any moment, because clients do not see the expiry.
 */
export function checkGeneral(history: History): Verdict {
  const findings = new Findings("general-linearizability", ["keys", "operations", "undecided"]);
  let steps = 0;
  for (const [key, operations] of keyHistories(history)) {
    const budget = Math.min(MAX_STEPS_PER_KEY, MAX_STEPS - steps);
    const put = history.facts.originalPuts?.find((each) => each.key === key);
    const original = put && { value: put.value, version: 1, lease: put.lease };
    const quick = new Search(operations, budget / 2, "known");
    let outcome = quick.run(original);
    steps += quick.steps;
    if (outcome.kind !== "linearizable") {
      const whole = new Search(operations, budget / 2, "all");
      outcome = whole.run(original);
      steps += whole.steps;
    }
    if (outcome.kind === "undecided") {
      findings.count("undecided");
      continue;
    }
    findings.count("keys");
    findings.count("operations", operations.length);
    if (outcome.kind === "linearizable") continue;
    const stuck = outcome.stuck.map(({ source }) => show(source)).join("; ");
    findings.report(
      `no order of ${operations.length} operations explains key ${show(key)}; the longest gets stuck at ${stuck}`,
      outcome.stuck[0]?.source.invoked.at ?? 0,
    );
  }
  return findings;
}

/** Stands for all values that no client has seen. They cannot be distinguished. */
const UNSEEN = "\0unseen";

/** The states that clients have seen. */
function statesSeen(operations: readonly KeyOperation[]): Partial<KeyState>[] {
  const states = operations.flatMap(({ alternatives }) => alternatives.flat().map(({ expect }) => expect?.state));
  return states.filter((state) => typeof state === "object" && state !== null);
}

function mergeUnseen(operations: readonly KeyOperation[]): readonly KeyOperation[] {
  const seen = new Set(statesSeen(operations).map(({ value }) => value));
  const merge = (effect: KeyEffect): KeyEffect => {
    const { write } = effect;
    if (write?.kind !== "put" || write.value === undefined || seen.has(write.value)) return effect;
    return { ...effect, write: { ...write, value: UNSEEN } };
  };
  return operations.map((operation) => ({
    ...operation,
    alternatives: operation.alternatives.map((effects) => effects.map(merge)),
  }));
}

type SearchOutcome =
  | { readonly kind: "linearizable" }
  | { readonly kind: "undecided" }
  /** At the deepest point of the search, none of these operations could follow. */
  | { readonly kind: "impossible"; readonly stuck: readonly KeyOperation[] };

/** Undefined means that the key does not exist. */
type State = KeyState | undefined;

interface Choice {
  readonly at: number;
  readonly state: State;
}

interface Frame {
  readonly chosen: number;
  /** The state of the key before this step. */
  readonly state: State;
  /** The operations that may follow, with their possible results. Those with a known outcome come first. */
  choices: readonly Choice[];
  choice: number;
  stage: "known" | "unknown";
}

class Search {
  readonly #operations: readonly KeyOperation[];
  readonly #budget: number;
  /**
   * The operations that identify a visited state. With "all", the search is exact. With "known", states that differ
   * only in used operations with an unknown outcome are the same. A solution is then correct, but the search may miss
   * one.
   */
  readonly #remembered: "all" | "known";
  /** Higher versions than any client has seen are treated as equal. */
  readonly #maxVersion: number;
  /** A doubly linked list in the order of invocation. The head is at #operations.length. */
  readonly #next: number[] = [];
  readonly #prev: number[] = [];
  readonly #seen = new Map<string, Set<number>>();
  /** The same number for operations with an unknown outcome and the same effect. -1 for those with a known outcome. */
  readonly #kinds: number[] = [];
  #known = 0;
  #hashHigh = 0;
  #hashLow = 0;
  steps = 0;

  constructor(operations: readonly KeyOperation[], budget: number, remembered: "all" | "known") {
    this.#operations = mergeUnseen(operations);
    this.#budget = budget;
    this.#remembered = remembered;
    this.#maxVersion = 1 + statesSeen(operations).reduce((highest, { version = 0 }) => Math.max(highest, version), 0);
    const head = operations.length;
    const kinds = new Map<string, number>();
    for (let at = 0; at <= head; at++) {
      this.#next.push(at === head ? 0 : at + 1);
      this.#prev.push(at === 0 ? head : at - 1);
    }
    for (const { returned, alternatives } of this.#operations) {
      if (returned !== Infinity) {
        this.#known++;
        this.#kinds.push(-1);
        continue;
      }
      const text = toJson(alternatives);
      this.#kinds.push(getOrCreate(kinds, text, () => kinds.size));
    }
  }

  run(original: State): SearchOutcome {
    let farthest = this.#known;
    let stuck: readonly KeyOperation[] = [];
    const frames: Frame[] = [];
    let state = original;
    let chosen = -1;
    for (;;) {
      if (this.#known === 0) return { kind: "linearizable" };
      const isNew = this.#isNew(state);
      const choices = isNew ? this.#choices(state, "known") : [];
      if (choices.length === 0 && this.#known <= farthest) {
        farthest = this.#known;
        stuck = this.#candidates().flatMap((at) => (this.#kinds[at] === -1 && this.#operations[at]) || []);
      }
      frames.push({ chosen, state, choices, choice: 0, stage: isNew ? "known" : "unknown" });
      // Goes back to the last step that has another choice.
      for (;;) {
        if (this.steps > this.#budget) return { kind: "undecided" };
        const frame = frames.at(-1);
        if (frame === undefined) return { kind: "impossible", stuck: stuck.slice(0, 3) };
        const choice = frame.choices[frame.choice++];
        if (choice !== undefined) {
          this.#unlink(choice.at);
          chosen = choice.at;
          state = choice.state;
          break;
        }
        if (frame.stage === "known") {
          frame.stage = "unknown";
          frame.choices = this.#choices(frame.state, "unknown");
          frame.choice = 0;
          continue;
        }
        frames.pop();
        if (frame.chosen >= 0) this.#relink(frame.chosen);
      }
    }
  }

  /** Whether the search was not yet in this state with these operations. */
  #isNew(state: State): boolean {
    const id = state === undefined ? "" : `${state.version},${state.lease},${state.value}`;
    const hashes = getOrCreate(this.#seen, id, () => new Set());
    const hash = this.#hashHigh * 0x4000000 + this.#hashLow;
    if (hashes.has(hash)) return false;
    hashes.add(hash);
    return true;
  }

  /** The positions of the operations that no remaining operation must precede. */
  #candidates(): number[] {
    const head = this.#operations.length;
    const found: number[] = [];
    let firstReturn = Infinity;
    for (let at = this.#next[head] as number; at !== head; at = this.#next[at] as number) {
      const { invoked, returned } = this.#operations[at] as KeyOperation;
      if (invoked > firstReturn) break;
      found.push(at);
      if (returned < firstReturn) firstReturn = returned;
    }
    return found;
  }

  /**
   * Returns the operations that may follow. Those with an unknown outcome are only included if they change something,
   * and only one of those with the same effect, because none of them has to happen. A read that fits is chosen at once
   * and alone: it changes nothing, so any valid order is still valid with the read first.
   */
  #choices(state: State, stage: Frame["stage"]): readonly Choice[] {
    const found: Choice[] = [];
    const tried = new Set<number>();
    for (const at of this.#candidates()) {
      const kind = this.#kinds[at] as number;
      if (kind < 0 !== (stage === "known") || tried.has(kind)) continue;
      if (kind >= 0) tried.add(kind);
      for (const effects of (this.#operations[at] as KeyOperation).alternatives) {
        // A lease may have expired just before.
        const starts = state !== undefined && state.lease !== 0n ? [state, undefined] : [state];
        for (const start of starts) {
          this.steps++;
          const after = follow(effects, start, this.#maxVersion);
          if (after === "impossible") continue;
          const isRead = effects.every(({ write }) => write === undefined);
          if (kind < 0 && isRead && start === state) return [{ at, state }];
          if (kind < 0 || !isSameState(after, state)) found.push({ at, state: after });
        }
      }
    }
    // The latest unknown operations come first, because the missing change is probably recent.
    return stage === "known" ? found : found.reverse();
  }

  #unlink(at: number): void {
    const [next, prev] = [this.#next[at] as number, this.#prev[at] as number];
    this.#next[prev] = next;
    this.#prev[next] = prev;
    this.#flip(at, -1);
  }

  #relink(at: number): void {
    const [next, prev] = [this.#next[at] as number, this.#prev[at] as number];
    this.#next[prev] = at;
    this.#prev[next] = at;
    this.#flip(at, 1);
  }

  #flip(at: number, known: 1 | -1): void {
    const isKnown = (this.#operations[at] as KeyOperation).returned !== Infinity;
    if (isKnown) this.#known += known;
    if (!isKnown && this.#remembered === "known") return;
    this.#hashHigh ^= mix(at * 2 + 1) >>> 6;
    this.#hashLow ^= mix(at * 2 + 2) >>> 6;
  }
}

/** Returns 32 mixed bits of a number, which represent an operation in the hash of a set. */
function mix(value: number): number {
  let bits = Math.imul(value ^ 0x9e3779b9, 0x85ebca6b);
  bits = Math.imul(bits ^ (bits >>> 13), 0xc2b2ae35);
  bits = Math.imul(bits ^ (bits >>> 16), 0x27d4eb2f);
  return (bits ^ (bits >>> 15)) >>> 0;
}

function follow(effects: readonly KeyEffect[], start: State, maxVersion: number): State | "impossible" {
  let state = start;
  for (const { expect, write } of effects) {
    if (expect !== undefined && meets(state, expect.state) !== expect.isMet) return "impossible";
    if (write?.kind === "delete") {
      state = undefined;
    } else if (write?.kind === "put") {
      if (state === undefined && (write.value === undefined || write.lease === undefined)) return "impossible";
      state = {
        value: write.value ?? state?.value ?? "",
        lease: write.lease ?? state?.lease ?? 0n,
        version: Math.min(maxVersion, (state?.version ?? 0) + 1),
      };
    }
  }
  return state;
}

function isSameState(a: State, b: State): boolean {
  if (a === undefined || b === undefined) return a === b;
  return a.value === b.value && a.version === b.version && a.lease === b.lease;
}

function meets(state: State, wanted: Partial<KeyState> | "present" | null): boolean {
  if (wanted === null) return state === undefined;
  if (state === undefined) return false;
  if (wanted === "present") return true;
  return (
    (wanted.value === undefined || wanted.value === state.value) &&
    (wanted.version === undefined || wanted.version === state.version) &&
    (wanted.lease === undefined || wanted.lease === state.lease)
  );
}
