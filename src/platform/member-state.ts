/** The states of a member, and the transitions between them. src/server/lifecycle/README.md draws the usual ones. */
import { assert } from "../../raft/assert.ts";

/** Probes, clients and peers get these texts. Other releases parse them, so they must not change. */
const TEXTS = {
  opening: "the member is starting",
  waiting: "the member waits to join",
  joining: "the member is joining",
  healing: "the member is healing",
  restoring: "the member restores the archive",
  starting: "the member is starting",
  serving: "the member is serving",
  withdrawn: "the member has withdrawn",
  removed: "the member waits to join",
  stopping: "the member is stopping",
};

export type StateName = keyof typeof TEXTS;
export const STATE_NAMES = Object.keys(TEXTS) as readonly StateName[];

/**
 * The states that may follow each state. A member without usable data decides anew after each survey of its peers, so it can go
 * back and forth between `waiting`, `joining` and `healing`. A new member stays `joining` while it opens its first data and starts.
 */
const TRANSITIONS: Record<StateName, readonly StateName[]> = {
  opening: ["waiting", "joining", "healing", "restoring", "starting", "stopping"],
  waiting: ["opening", "joining", "healing", "restoring", "starting", "stopping"],
  joining: ["opening", "waiting", "healing", "restoring", "serving", "withdrawn", "removed", "stopping"],
  healing: ["opening", "waiting", "joining", "restoring", "removed", "stopping"],
  restoring: ["opening", "waiting", "stopping"],
  starting: ["opening", "serving", "withdrawn", "removed", "stopping"],
  serving: ["opening", "withdrawn", "removed", "stopping"],
  withdrawn: ["removed", "stopping"],
  removed: ["opening", "joining", "healing", "withdrawn", "stopping"],
  stopping: [],
};

export function isTransition(from: StateName, to: StateName): boolean {
  return from === to || TRANSITIONS[from].includes(to);
}

export interface MemberState {
  readonly name: StateName;
  /** Why the member stays in this state, or how far it has come. */
  readonly reason?: string | undefined;
}

/** The state of the member of this process. Only the loop of the life cycle changes it. All others get it as a MemberState. */
export class CurrentState implements MemberState {
  #state: MemberState = { name: "opening" };

  get name(): StateName {
    return this.#state.name;
  }

  get reason(): string | undefined {
    return this.#state.reason;
  }

  enter(name: StateName, reason?: string): void {
    assert(isTransition(this.name, name), `a member cannot go from the state ${this.name} to ${name}`);
    this.#state = { name, reason };
  }
}

export function stateText({ name, reason }: MemberState): string {
  if (reason === undefined) return TEXTS[name];
  return `${name === "healing" ? "the member waits to heal" : TEXTS[name]}: ${reason}`;
}

/** Reads the refusal of a member of any release. If states share a text, the result is the first of them. */
export function stateInText(text: string): MemberState | undefined {
  const [whole, reason] = /the member [a-z ]+(?:: (.*))?$/s.exec(text) ?? [];
  const name = STATE_NAMES.find((name) => stateText({ name, reason }) === whole);
  return name && { name, reason };
}
