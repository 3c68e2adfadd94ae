import { randomBytes } from "node:crypto";
import { inspect, types } from "node:util";
import { abortable } from "../../platform/abortable.ts";
import { compareValue, isMissing } from "../conditions.ts";
import type { Connection } from "../connection.ts";
import type { KeyContext } from "../key-context.ts";
import { Keys } from "../keys.ts";
import { put } from "../operations.ts";
import { ValueError } from "../pair.ts";
import { warnOnce } from "../warn-once.ts";
import { isClaimed, NO_CLAIMS, nearClaim, parseClaims, timeInPeriod, withClaim } from "./claimed-runs.ts";
import { Retries, type RetryOptions } from "./retries.ts";

/** The last claim of each job. The claims that gather during an outage take turns, because all of them change one key. */
const lastClaims = new WeakMap<Connection, Map<string, Promise<unknown>>>();

/** The jobs for which a call has succeeded. Their later calls wait out a denial. */
const knownJobs = new WeakMap<Connection, Set<string>>();
const MAX_KNOWN_JOBS = 10_000;

/** With `periodMs`, the time is that of a start, and need not be the same in all instances. */
export async function claimRun(
  context: KeyContext<string>,
  name: string,
  scheduled: Date | number,
  options: RetryOptions,
  periodMs?: number,
): Promise<boolean> {
  const time = types.isDate(scheduled) ? scheduled.getTime() : scheduled;
  if (!Number.isSafeInteger(time)) {
    throw new TypeError(`the scheduled time must be a Date or whole milliseconds, not ${inspect(scheduled)}`);
  }
  const key = context.prefix.key(name);
  const id = randomBytes(9).toString("base64");
  const retries = new Retries("claimRun()", context.connection, options);
  const claim = () => retries.run(() => tryClaim(new Keys(context), name, time, periodMs, id, retries.signal));
  const known = knownJobs.get(context.connection) ?? new Set<string>();
  knownJobs.set(context.connection, known);
  if (known.has(key)) retries.began();
  try {
    const hasWon = await abortable(inTurn(context.connection, key, claim), retries.signal);
    if (known.size < MAX_KNOWN_JOBS) known.add(key);
    return hasWon === true;
  } finally {
    retries.stop();
  }
}

function inTurn<Result>(connection: Connection, key: string, claim: () => Promise<Result>): Promise<Result> {
  const last = lastClaims.get(connection) ?? new Map<string, Promise<unknown>>();
  lastClaims.set(connection, last);
  const own: Promise<Result> = (last.get(key) ?? Promise.resolve()).then(claim, claim).finally(() => {
    if (last.get(key) === own) last.delete(key);
  });
  last.set(key, own);
  return own;
}

async function tryClaim(
  keys: Keys<string>,
  name: string,
  time: number,
  periodMs: number | undefined,
  id: string,
  signal: AbortSignal,
): Promise<boolean> {
  for (;;) {
    const pair = await keys.get(name, { signal });
    const claims = pair ? parseClaims(pair.value) : NO_CLAIMS;
    if (claims === undefined) {
      throw new ValueError(name, pair?.modRevision ?? 0, "it is no record of claims, so give the job another name");
    }
    const recorded = periodMs === undefined ? time : timeInPeriod(claims, time, periodMs);
    if (recorded === undefined || isClaimed(claims, time)) return claims.winners.includes(id);
    // After a restore, the same revision can have another value.
    const { succeeded } = await keys
      .transaction()
      .if(pair ? compareValue(name, "=", pair.value) : isMissing(name))
      .do(put(name, JSON.stringify(withClaim(claims, recorded, id))))
      .commit({ signal, repeat: true });
    if (!succeeded) continue;
    const near = periodMs === undefined ? nearClaim(claims, time) : undefined;
    if (near !== undefined) warnOfNearClaims(name, Math.abs(time - near));
    return true;
  }
}

function warnOfNearClaims(name: string, distanceMs: number): void {
  warnOnce(
    `claimRun() has probably given one run of ${JSON.stringify(name)} to several instances`,
    `Two claims are only ${distanceMs} ms apart. Pass the scheduled time, not the time of firing. ` +
      "For a job that runs each minute, round the time: Math.round(time / 60_000) * 60_000.",
    "QUORATE_UNSCHEDULED_TIME",
  );
}
