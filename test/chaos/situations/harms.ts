/** Turns the record of a user into figures. A larger figure is always worse. */
import type { Call } from "../history.ts";
import type { User } from "./user.ts";

export type Harm =
  | "failed calls"
  | "lost busy watch"
  | "lost quiet watch"
  | "lost lease"
  | "silence"
  | "recovery"
  | "lifetime"
  | "connections";

/** Silence, recovery and lifetime are in seconds. The other harms are counts. */
export type Harms = Readonly<Partial<Record<Harm, number>>>;
/** The key is a user such as "Go/one", a kind of client for its connections, or "dead lease". */
export type HarmsBySubject = Readonly<Record<string, Harms>>;

export type Recorded = Pick<User, "hasHistory" | "calls" | "changes" | "losses">;

export interface Times {
  readonly faultAt: number;
  /** The fault is undone. */
  readonly calmAt: number;
  /** The observation ends. */
  readonly endAt: number;
}

export const hasFailed = ({ outcome }: Call): boolean => outcome.kind !== "ok";
export const secondsOf = (ms: number): number => Math.round(ms / 100) / 10;

/** The successful calls that began after the fault's end and after the last failed call. */
export function goodCallsOf(calls: readonly Call[], calmAt: number): Call[] {
  const since = Math.max(calmAt, ...calls.filter(hasFailed).map(({ from }) => from));
  return calls.filter(({ from }) => from > since);
}

/** The longest time without an event. The busy key changes at least once a second while the cluster works. */
function silenceOf(eventTimes: readonly number[], { faultAt, endAt }: Times): number {
  const arrivals = [...eventTimes.filter((at) => at > faultAt && at < endAt), endAt];
  return Math.max(...arrivals.map((at, index) => at - (arrivals[index - 1] ?? faultAt)));
}

export function harmsOf(user: Recorded, times: Times): Harms {
  const { hasHistory, calls, losses } = user;
  const failed = calls.filter((call) => hasFailed(call) && call.until > times.faultAt);
  // A user with one call at a time has few failures if they are slow. So its silence is the time without a successful call.
  const signs = hasHistory
    ? user.changes.map(({ at }) => at)
    : calls.filter((call) => !hasFailed(call)).map(({ until }) => until);
  const recoveredAt = Math.min(times.endAt, ...goodCallsOf(calls, times.calmAt).map(({ until }) => until));
  return {
    "failed calls": failed.length,
    "lost busy watch": Number(losses.has("busy watch")),
    "lost quiet watch": Number(losses.has("quiet watch")),
    "lost lease": Number(losses.has("lease")),
    recovery: secondsOf(recoveredAt - times.calmAt),
    // A lost watch has no silence that could be compared with that of a watch that lives.
    ...(losses.has("busy watch") ? {} : { silence: secondsOf(silenceOf(signs, times)) }),
  };
}
