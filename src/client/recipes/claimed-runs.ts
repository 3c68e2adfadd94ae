/** The value of the key that records the claims of one job. Its size is limited, and yet it never forgets a claim. Pure. */

/** All times from the first to the second count as claimed. */
type Span = readonly [from: number, to: number];

export interface ClaimedRuns {
  /** In ascending order. */
  readonly spans: readonly Span[];
  /** The random ids of the latest calls that have won. A call that has lost its answer looks for its id here. */
  readonly winners: readonly string[];
}

const MAX_SPANS = 16;
const MAX_WINNERS = 32;
/** A longer list is no record of claims. */
const MAX_ITEMS = 128;

export const NO_CLAIMS: ClaimedRuns = { spans: [], winners: [] };

/** Returns undefined for any other text. A schema would add a package to `quorate-client` for these two fields. */
export function parseClaims(json: string): ClaimedRuns | undefined {
  const isList = (value: unknown): value is unknown[] => Array.isArray(value) && value.length <= MAX_ITEMS;
  const isSpan = (value: unknown): boolean => isList(value) && value.length === 2 && value.every(Number.isSafeInteger);
  try {
    const claims = JSON.parse(json);
    const hasSpans = isList(claims?.spans) && claims.spans.every(isSpan);
    const hasWinners = isList(claims?.winners) && claims.winners.every((id: unknown) => typeof id === "string");
    return hasSpans && hasWinners ? claims : undefined;
  } catch (error) {
    if (error instanceof SyntaxError) return undefined;
    throw error;
  }
}

export function isClaimed({ spans }: ClaimedRuns, time: number): boolean {
  return spans.some(([from, to]) => from <= time && time <= to);
}

/** The part of its period by which a run may be early. It covers varying delays of a start, and a day of 23 hours. */
const EARLY = 1 / 4;
/** The part by which the record catches up with early runs. Without it, one run by hand would use up EARLY for good. */
const CATCH_UP = 1 / 32;

/**
 * Returns the time to record for a run that starts at `time`, or undefined if its period has a claim already.
 *
 * A period begins with a claim. Periods with fixed limits would split the starts of one run whenever its schedule is at a limit.
 * An early run is recorded near the time at which it was due, so frequent attempts still win about once for each period.
 */
export function timeInPeriod({ spans }: ClaimedRuns, time: number, periodMs: number): number | undefined {
  const distance = periodMs * (1 - EARLY);
  if (spans.some(([from, to]) => from - distance < time && time < to + distance)) return undefined;
  return Math.max(
    time,
    ...spans.filter(([, to]) => to < time).map(([, to]) => to + Math.round(periodMs * (1 - CATCH_UP))),
  );
}

/** Schedules that run several times a second have round intervals. */
const ROUND_MS = 50;

/** Returns a claimed time that is probably the same run, as another instance has read it from its clock. */
export function nearClaim({ spans }: ClaimedRuns, time: number): number | undefined {
  return spans.flat().find((other) => Math.abs(time - other) < 1_000 && (time - other) % ROUND_MS !== 0);
}

/**
 * Makes room by joining the two nearest spans, which are usually consecutive runs. Keeping only the latest time would be simpler,
 * but one instance whose clock is a year ahead would then stop the job for a year.
 */
export function withClaim(claims: ClaimedRuns, time: number, winner: string): ClaimedRuns {
  const spans = [...claims.spans, [time, time] as const].sort(([a], [b]) => a - b);
  if (spans.length > MAX_SPANS) {
    const at = (place: number) => spans[place] as Span;
    const gaps = spans.slice(1).map(([from], place) => from - at(place)[1]);
    const nearest = gaps.indexOf(Math.min(...gaps));
    spans.splice(nearest, 2, [at(nearest)[0], at(nearest + 1)[1]]);
  }
  return { spans, winners: [...claims.winners, winner].slice(-MAX_WINNERS) };
}
