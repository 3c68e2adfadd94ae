import type { OptionNames } from "../known-options.ts";
import { RETRY_OPTIONS, type RetryOptions } from "./retries.ts";

export interface HoldOptions extends RetryOptions {
  /** If this program dies or is partitioned, its key disappears after this time. Default: 30. */
  readonly ttlSeconds?: number;
}

export const HOLD_OPTIONS: OptionNames<HoldOptions> = { ...RETRY_OPTIONS, ttlSeconds: true };

/** A program that stops waits this long for the end of its lease. During an outage, the lease expires later. */
export const REVOKE_MS = 2_000;
