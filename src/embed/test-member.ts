/** A member of a test cluster. */
export interface TestMember {
  readonly name: string;
  /** The URL for clients. It stays the same after a restart. */
  readonly endpoint: string;
  readonly isRunning: boolean;
  /** Ends the member without warning: its connections break, and it hands over nothing. Its data remains. */
  kill(): Promise<void>;
  /** Partitions the member from the others. Its clients can still reach it. */
  isolate(): void;
  /**
   * Starts the member again after `kill`, and connects it again after `isolate`. Resolves when it serves clients and has
   * caught up. That needs a majority. Without a majority, the call resolves once the member has started. The later call
   * that restores the majority waits until all revived members serve clients.
   */
  revive(): Promise<void>;
}
