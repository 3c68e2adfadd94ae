/** What the decisions need to know about the member. The driver collects it anew before each step. */
export interface Facts {
  /** The monotonic clock. */
  readonly now: number;
  /** The wall clock on which most members agree. */
  readonly time: number;
  /** Undefined unless this member leads. */
  readonly leadingTerm: number | undefined;
  readonly hasTimelineId: boolean;
  readonly appliedIndex: number;
  readonly storeBytes: number;
  /** The store of this member differs from those of the others. */
  readonly isCorrupt: boolean;
  /** See `Seal.keys`. */
  readonly keys: string;
  readonly intervalMs: number;
  /** The longest retention that a member is known to have. */
  readonly retentionMs: number;
}
