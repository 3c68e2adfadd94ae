/** The default of --election-timeout. */
const USUAL_ELECTION_MS = 1_000;

/**
 * Adapts a timeout for a call to another member to the distance between the members. `ms` is the timeout with the default
 * election timeout. A round trip takes at most an election timeout, so the timeout grows in proportion to a longer one.
 */
export function forDistance(ms: number, electionMs: number): number {
  return Math.ceil(ms * Math.max(1, electionMs / USUAL_ELECTION_MS));
}
