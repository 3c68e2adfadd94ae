import type { Input, SnapshotMetadata } from "../../../../raft/types.ts";
import type { Wal } from "../../../../storage/wal/wal.ts";

export interface LogCutterDeps {
  readonly wal: Pick<Wal, "cut" | "segmentCount" | "firstIndex">;
  /** Segments that are kept for followers that were down, even if this member does not need them. */
  readonly keepSegments: number;
  /** Entries above this index are in memory. The log on disk must contain them, too. */
  readonly windowStart: () => number;
  /** Entries above this index are needed by parts, or by followers that receive a snapshot. A call releases those that have caught up. */
  readonly floor: () => number;
  /** The current position of the state machine, at which a snapshot can be created. */
  readonly point: () => SnapshotMetadata;
  readonly enqueue: (input: Input) => void;
  readonly onFatal: (error: unknown) => void;
}

/** Deletes log segments whose entries are in the state store on disk. */
export class LogCutter {
  readonly #deps: LogCutterDeps;
  #cutting: Promise<void> | undefined;
  #flushed = 0;
  /** The index of the flush before the last one. */
  #through = 0;
  #stopped = false;

  constructor(deps: LogCutterDeps) {
    this.#deps = deps;
  }

  /** Called at the start. If the log was cut before, Raft must know of a snapshot. */
  start(): void {
    if (this.#deps.wal.firstIndex > 1) this.offer();
  }

  /**
   * Called when the state store has everything up to `index` on disk. The log keeps the entries of this last flush. If
   * its rows are damaged later, the store mistakes them for a write that a crash interrupted, and opens without them.
   */
  flushed(index: number): void {
    this.#through = this.#flushed;
    this.#flushed = index;
    this.#cut(this.#deps.keepSegments);
  }

  /** Called while the disk is full. Deletes the segments that are only kept for followers that were down. That takes no room. */
  makeRoom(): void {
    this.#cut(Math.min(this.#deps.keepSegments, 1));
  }

  #cut(keepSegments: number): void {
    const through = this.#through;
    const { wal, windowStart, floor, onFatal } = this.#deps;
    // Asked at every flush. Otherwise the log stays for a follower that catches up and goes down between two cuts.
    const held = floor();
    if (this.#stopped || this.#cutting !== undefined || keepSegments === 0 || wal.segmentCount <= keepSegments) return;
    const before = wal.firstIndex;
    this.#cutting = wal
      .cut(Math.min(through, windowStart(), held), keepSegments)
      .then(() => {
        this.#cutting = undefined;
        if (wal.firstIndex > before && !this.#stopped) this.offer();
      })
      .catch(onFatal);
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#cutting;
  }

  /** Tells Raft how far back the log goes, and that the current state can be sent as a snapshot. */
  offer(): void {
    const { wal, windowStart, point, enqueue } = this.#deps;
    // A received snapshot has replaced the log, and the member is about to restart from it.
    if (windowStart() > point().index) return;
    // The term of the entry before a cut may be unknown. A follower that needs the first entry then gets a snapshot.
    const storedFrom = Math.min(wal.firstIndex, windowStart() + 1);
    enqueue({ kind: "snapshotAvailable", metadata: point(), storedFrom });
  }
}
