/** The states of a member, with their texts for probes and clients. src/member/lifecycle/README.md draws the transitions. */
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

export interface MemberState {
  readonly name: StateName;
  /** Why the member stays in this state, or how far it has come. */
  readonly reason?: string | undefined;
}

export function stateText({ name, reason }: MemberState): string {
  if (reason === undefined) return TEXTS[name];
  return `${name === "healing" ? "the member waits to heal" : TEXTS[name]}: ${reason}`;
}
