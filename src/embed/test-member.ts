/** A member of a test cluster. */
export interface TestMember {
  readonly name: string;
  /** The URL for clients. It stays the same after a restart. */
  readonly endpoint: string;
  readonly isRunning: boolean;
  /** Ends the member without warning: its connections break, and it hands over nothing. Its data remains. */
  kill(): Promise<void>;
  /** Cuts the member off from the others. Its clients can still reach it. */
  isolate(): void;
  /**
   * Starts the member again after `kill`, and connects it again after `isolate`. Resolves when it serves clients and has
   * caught up. That needs a majority. Without one, it resolves when the member waits for the others, and the call that brings
   * the majority back waits for all of them.
   */
  revive(): Promise<void>;
}
