/**
 * Chooses the revision with which a cluster continues after a recovery. Clients may have seen revisions that the recovered data
 * lacks, and may hold them as fencing tokens. The new revisions must be above those.
 */

/** More than a cluster writes while a member or its archive is away for hours. */
export const LEAST_RAISE = 1e9;

/** A higher revision leaves no room for a raise. */
export const MAX_RAISABLE = Number.MAX_SAFE_INTEGER - 4 * LEAST_RAISE;

const CLOCK_START_MS = Date.UTC(2025, 0, 1);
/** More than a cluster writes on average. */
const REVISIONS_PER_MS = 100;
/**
 * Lua's cjson rounds numbers of more than 14 digits, and a revision never falls again. So the clock's revision grows more slowly
 * from this time on. It ends at 8.1e13, which leaves room for sixty years of 10,000 writes a second.
 */
const CLOCK_SLOWS_MS = Date.UTC(2045, 0, 1);
const SLOW_REVISIONS_PER_MS = 10;
/** A later time is taken for a wrong clock. */
const CLOCK_END_MS = Date.UTC(2100, 0, 1);

/**
 * For a recovery on one machine. `known` is the highest revision of which the recovery knows. The result is at least LEAST_RAISE
 * above it, whatever the clock says.
 *
 * The clock covers an earlier recovery that has left no trace in this data:
 *
 * 1. A recovery continues with a copy at revision 10, and clients use the new cluster.
 * 2. That cluster is lost too, and a second recovery continues with another copy at revision 10.
 * 3. A fixed distance would give both clusters the same revisions. The time has grown faster than those of the first cluster.
 */
export function raisedByClock(known: number, wallClockMs: number): number {
  const ofClock = revisionAt(Math.floor(wallClockMs));
  return Math.max(known + LEAST_RAISE + offsetAt(ofClock - known), wallClockMs < CLOCK_END_MS ? ofClock : 0);
}

function revisionAt(timeMs: number): number {
  const slowMs = Math.max(0, Math.min(timeMs, CLOCK_END_MS) - CLOCK_SLOWS_MS);
  return (timeMs - CLOCK_START_MS - slowMs) * REVISIONS_PER_MS + slowMs * SLOW_REVISIONS_PER_MS;
}

/**
 * Separates two recoveries of the same data, even if the clock is behind its revision. `lead` is the clock's revision minus the
 * data's. Data is a little ahead of the clock for some hours after a recovery, and the offset then grows steadily with the time. If the
 * clock is far off, the offset only differs. It is below LEAST_RAISE.
 */
function offsetAt(lead: number): number {
  const steady = Math.floor((lead + 8 * LEAST_RAISE) / 10);
  if (steady >= 0 && steady < LEAST_RAISE) return steady;
  return ((lead % LEAST_RAISE) + LEAST_RAISE) % LEAST_RAISE;
}

/**
 * For a restore of a cluster with this many members. Several members are restored one by one and must get the same revision, so
 * they cannot use their clocks. Their revision is rounded, so that they also agree while their archive still grows.
 */
export function raisedForRestore(known: number, members: number, wallClockMs: number): number {
  if (members === 1) return raisedByClock(known, wallClockMs);
  return LEAST_RAISE * (2 + Math.floor(known / LEAST_RAISE));
}
