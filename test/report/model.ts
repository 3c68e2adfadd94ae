/** What a report page shows. Times are milliseconds since the start of the run. All texts may contain anything. */

export interface Interval {
  readonly from: number;
  readonly until: number;
}

export interface Operation extends Interval {
  readonly client: string;
  readonly member?: string | undefined;
  readonly kind: string;
  readonly text: string;
  readonly outcome: "ok" | "refused" | "unknown";
  /** It waits for other clients, as a watch or a lock does. So it does not count for availability and latency. */
  readonly isWait?: boolean;
}

export interface Fault extends Interval {
  readonly name: string;
  readonly members: readonly string[];
  readonly detail: string;
}

/** A time in which a member has one role. */
export interface Phase extends Interval {
  readonly member: string;
  readonly role: "leader" | "candidate" | "follower" | "down";
  readonly term?: number;
  readonly isPaused?: boolean;
}

/** A lost message ends when it is sent. */
export interface Message extends Interval {
  readonly sender: string;
  readonly receiver: string;
  readonly type: string;
  readonly purpose: "election" | "log" | "other";
  readonly text: string;
  readonly isLost: boolean;
}

/** A member has learned that an entry is committed. */
export interface Commit {
  readonly member: string;
  readonly index: number;
  readonly text: string;
  readonly at: number;
}

/** Any other event, such as a vote or a line of a log. `who` may be a member. */
export interface Note {
  readonly who: string;
  /** The time line has no room for the texts of a log. */
  readonly isLog?: boolean;
  readonly text: string;
  readonly at: number;
}

export interface Verdict {
  readonly name: string;
  readonly isSatisfied: boolean;
  readonly checked: number;
  readonly summary: string;
  readonly evidence: readonly Operation[];
  /** The moment of a failure, if it has one. */
  readonly at?: number | undefined;
  /** The members that a failure names. */
  readonly members?: readonly string[];
}

export interface Report {
  readonly title: string;
  /** Lines about the run, such as its settings and the command that repeats it. */
  readonly facts: readonly (readonly [name: string, text: string])[];
  readonly durationMs: number;
  readonly members: readonly string[];
  readonly verdicts: readonly Verdict[];
  readonly operations: readonly Operation[];
  readonly faults: readonly Fault[];
  readonly phases: readonly Phase[];
  readonly messages: readonly Message[];
  readonly commits: readonly Commit[];
  readonly notes: readonly Note[];
}
