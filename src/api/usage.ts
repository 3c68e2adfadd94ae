/** What members and commands agree on about the usage of clients. proto/quoratepb.proto explains the amounts and paths. */

export const AMOUNTS = ["requests", "receivedBytes", "sentBytes", "timeMs", "delayMs", "watches", "leases"] as const;
export type Amounts = Record<(typeof AMOUNTS)[number], number>;

export const CLIENT_SEPARATOR = "\n";
export const KEY_SEPARATOR = "/";
/** The path of ranges that begin before the first key. */
export const ALL_KEYS = "(all keys)";

export function addAmounts(sum: Amounts, part: Amounts, factor = 1): void {
  sum.requests += factor * part.requests;
  sum.receivedBytes += factor * part.receivedBytes;
  sum.sentBytes += factor * part.sentBytes;
  sum.timeMs += factor * part.timeMs;
  sum.delayMs += factor * part.delayMs;
  sum.watches += part.watches;
  sum.leases += part.leases;
}

export function noAmounts(): Amounts {
  return { requests: 0, receivedBytes: 0, sentBytes: 0, timeMs: 0, delayMs: 0, watches: 0, leases: 0 };
}

/**
 * One number by which clients are ranked. No single amount finds every greedy client: sorted ranges only take time, watches
 * only bytes, and renewals only requests. A millisecond counts like 10 kB, 10 requests, or 100 watches or leases.
 */
export function loadOf({ requests, receivedBytes, sentBytes, timeMs, watches, leases }: Amounts): number {
  return timeMs + (receivedBytes + sentBytes) / 10_000 + requests / 10 + (watches + leases) / 100;
}

/** Removes the last part of a path. A separator at the start ends no part. */
export function parentOf(path: string, separator: string): string {
  const at = path.lastIndexOf(separator, path.length - 2);
  return at < 1 ? "" : path.slice(0, at + 1);
}
