/** Turns the records of the users into the cells of the table, and checks their history. */
import { WatchResponse } from "../../../proto/generated/etcdserverpb.ts";
import { isSamePair } from "../../simulator/checkers/model-store.ts";
import type { KeyValue } from "../../simulator/history.ts";
import { watchResponseOf } from "../../simulator/wire.ts";
import { checkLinearizable, checkWrites } from "../checkers/keys.ts";
import { replay, revisionOf } from "../checkers/replay.ts";
import { type Call, type Entry, JOURNAL } from "../history.ts";
import type { User } from "./user.ts";

export const TTL_SECONDS = 15;
/** A lease that gets its full time from a new leader, and no renewal, expires while the fault lasts. */
export const FAULT_MS = 25_000;
/** Clients must be served from this time after the fault on. */
export const GRACE_MS = 5_000;
/** A watch is behind while it lacks a write that was acknowledged this long ago. */
export const LAG_MS = 1_000;

export const CLIENTS = ["Go", "library", "JSON"] as const;
export const ROUTES = ["endpoints", "balancer"] as const;
/** The name of a column is also the key of its users. */
export const COLUMNS = ROUTES.flatMap((route) =>
  CLIENTS.map((client) => ({ name: `${client}/${route}`, client, route })),
);

export type Observer = Pick<User, "name" | "key" | "calls" | "changes" | "losses">;

export interface Span {
  /** What happens before this time does not count. */
  readonly from: number;
  /** Calls that begin later do not count, and watches are judged up to this time. */
  readonly until: number;
}

export interface Cell {
  /** The calls that began in the span, and those of them that failed. */
  readonly calls: number;
  readonly failed: number;
  /** From the fault to the beginning of the last call that failed, even before the span. */
  readonly lastFailureMs: number | undefined;
  /** The longest time for which a watch lacked an acknowledged write, of the waits that reached into the span. */
  readonly lagMs: number;
  readonly lostWatches: number;
  readonly lostLeases: number;
}

const hasFailed = ({ outcome }: Call): boolean => outcome.kind !== "ok";

function lagOf({ changes }: Observer, calls: readonly Call[], span: Span): number {
  const arrivals = new Map(changes.map(({ kv, at }) => [kv.modRevision, at]));
  const writes = calls.filter((call) => call.request.kind !== "range" && !hasFailed(call));
  const lags = writes.map((write) => {
    const arrival = Math.min(arrivals.get(revisionOf(write)) ?? Infinity, span.until);
    return arrival > span.from ? arrival - write.until : 0;
  });
  return Math.round(Math.max(0, ...lags));
}

/** The users share one key. */
export function cellOf(users: readonly Observer[], faultAt: number, span: Span): Cell {
  const calls = users.flatMap((user) => user.calls).filter(({ from }) => from <= span.until);
  const counted = calls.filter(({ from }) => from >= span.from);
  const failures = calls.filter(hasFailed).map(({ from }) => Math.round(from - faultAt));
  return {
    calls: counted.length,
    failed: counted.filter(hasFailed).length,
    lastFailureMs: failures.length > 0 ? Math.max(0, ...failures) : undefined,
    lagMs: Math.max(...users.map((user) => lagOf(user, calls, span))),
    lostWatches: users.filter(({ losses }) => losses.has("watch")).length,
    lostLeases: users.filter(({ losses }) => losses.has("lease")).length,
  };
}

export const seconds = (ms: number): string => `${(ms / 1_000).toFixed(1)} s`;

/** Empty if the clients of the cell were served. */
export function missesOf({ calls, failed, lastFailureMs = 0, lagMs, lostWatches, lostLeases }: Cell): string[] {
  const misses: string[] = [];
  if (calls === 0) misses.push("no calls");
  if (failed > 0) misses.push(`${failed} of ${calls} calls failed, the last at ${seconds(lastFailureMs)}`);
  if (lagMs > LAG_MS) misses.push(`a watch was ${seconds(lagMs)} behind`);
  if (lostWatches > 0) misses.push(`lost watches: ${lostWatches}`);
  if (lostLeases > 0) misses.push(`lost leases: ${lostLeases}`);
  return misses;
}

/** The history as the checkers need it. `journal` has the puts of all revisions, and was read after the last call. */
export function entriesOf(users: readonly Observer[], journal: readonly KeyValue[]): Entry[] {
  const calls = users.flatMap((user) => user.calls);
  const at = Math.max(...calls.map(({ until }) => until)) + 1;
  const events = journal.map((kv) => ({ kind: "put", kv, prevKv: undefined }) as const);
  const message = { kind: "response", response: { ...watchResponseOf(WatchResponse.create({})), events } } as const;
  return [...calls, { kind: "watch", client: JOURNAL, member: "", stream: 0, from: at, until: at, message }];
}

/** Returns the wrong answers. */
export function violationsOf(users: readonly Observer[], journal: readonly KeyValue[]): string[] {
  const replayed = replay(entriesOf(users, journal));
  const violations = [checkWrites(replayed), checkLinearizable(replayed)]
    .filter(({ isSatisfied }) => !isSatisfied)
    .map(({ name, summary }) => `${name}: ${summary}`);
  for (const { name, key, changes } of users) {
    const right = journal.filter((kv) => kv.key === key);
    const wrong = changes.find(({ kv }, index) => right[index] === undefined || !isSamePair(right[index], kv));
    if (wrong) violations.push(`the watch of ${name} has a gap or a wrong event at revision ${wrong.kv.modRevision}`);
  }
  return violations;
}
