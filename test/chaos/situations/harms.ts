/** Turns the record of a user into figures. A larger figure is always worse. */
import { sum } from "../../simulator/collections.ts";
import type { Call } from "../history.ts";
import { CALL_MS, type User } from "./user.ts";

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
function silenceOf({ changes }: Recorded, { faultAt, endAt }: Times): number {
  const arrivals = [...changes.map(({ at }) => at).filter((at) => at > faultAt && at < endAt), endAt];
  return Math.max(...arrivals.map((at, index) => at - (arrivals[index - 1] ?? faultAt)));
}

/**
 * A user with one call at a time has few failures if they are slow. So it counts the calls that another user would have begun between the
 * successful calls before and after a failure.
 */
function missedCallsOf(calls: readonly Call[], failed: readonly Call[], { faultAt, endAt }: Times): number {
  const successes = calls.filter((call) => !hasFailed(call)).map(({ until }) => until);
  const bounds = [faultAt, ...successes.filter((at) => at > faultAt && at < endAt).sort((a, b) => a - b), endAt];
  const gaps = bounds.slice(1).map((to, index) => ({ from: bounds[index] as number, to }));
  const outages = gaps.filter(({ from, to }) => failed.some(({ until }) => until > from && until <= to));
  return Math.round(sum(outages.map(({ from, to }) => to - from)) / CALL_MS);
}

export function harmsOf(user: Recorded, times: Times): Harms {
  const { hasHistory, calls, losses } = user;
  const failed = calls.filter((call) => hasFailed(call) && call.until > times.faultAt);
  const recoveredAt = Math.min(times.endAt, ...goodCallsOf(calls, times.calmAt).map(({ until }) => until));
  return {
    "failed calls": hasHistory ? failed.length : missedCallsOf(calls, failed, times),
    "lost busy watch": Number(losses.has("busy watch")),
    "lost quiet watch": Number(losses.has("quiet watch")),
    "lost lease": Number(losses.has("lease")),
    recovery: secondsOf(recoveredAt - times.calmAt),
    // A lost watch has no silence that could be compared with that of a watch that lives.
    ...(hasHistory && !losses.has("busy watch") ? { silence: secondsOf(silenceOf(user, times)) } : {}),
  };
}
