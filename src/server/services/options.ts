import type { Env } from "../../platform/env.ts";
import type { MemoryPressure } from "../../platform/memory/pressure.ts";
import type { Shares } from "../../platform/memory/shares.ts";
import type { Observer } from "../../platform/metrics/observer.ts";
import type { ReadBudget } from "./ranges/read-budget.ts";
import type { Accounting } from "./usage/accounting.ts";

export interface ServiceOptions {
  readonly env: Env;
  readonly observer?: Observer;
  readonly accounting?: Accounting;
  /** Aborted when the member begins to stop. */
  readonly stopping: AbortSignal;
  /** True until the member is ready. It serves few methods before that (guards/methods.ts). */
  readonly isStarting?: () => boolean;
  readonly heartbeatMs: number;
  readonly electionMs: number;
  readonly requestTimeoutMs: number;
  readonly maxTxnOps: number;
  /** Interval of progress notifications (W-12). Up to a tenth is added at random, so that members do not act in step. */
  readonly progressNotifyMs: number;
  /** A shorter time-to-live is raised to this value before the grant goes into the log (L-1). */
  readonly minTtlSeconds: number;
  /**
   * The minimum speed of a client that receives a snapshot or a range stream. The call fails when the member has waited
   * for the client for `waitMs` in total, and the client received less than `bytes` meanwhile.
   */
  readonly slowestClient: { readonly bytes: number; readonly waitMs: number };
  /** Default: the largest. */
  readonly shares?: Shares;
  readonly pressure?: MemoryPressure;
  /** Tests set smaller values. */
  readonly sliceWork?: number;
  readonly budget?: ReadBudget;
  readonly streamBudget?: ReadBudget;
}
