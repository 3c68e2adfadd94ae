import type { Backend } from "../../../storage/backend.ts";
import type { Disk } from "../../../storage/disk/disk.ts";

/** Where a subcommand prints, and what it knows of its process. */
export interface Terminal {
  /** The time in milliseconds, for reports of progress. */
  readonly now: () => number;
  /** The current time in the format of ISO 8601. */
  readonly wallTime: () => string;
  readonly out: (text: string | Uint8Array) => void;
  readonly err: (text: string) => void;
  /**
   * Returns a signal that is aborted when the user interrupts the subcommand. Only subcommands that have to clean up call
   * this. Without a call, the interrupt ends the process immediately. An interrupt that the parent process ignores, as
   * shells do for the background jobs of a script, has no effect, except with `evenIfIgnored`.
   */
  readonly interruption: (evenIfIgnored?: boolean) => AbortSignal;
  /** Replaces the exit code 1 for an output that cannot be written. */
  readonly setFailureCode?: (code: number) => void;
}

/** Access to the data of members. */
export interface Stores {
  readonly disk: Disk;
  readonly readOnlyDisk: Disk;
  readonly openBackend: (path: string) => Promise<Backend>;
}

export interface SubcommandDeps extends Terminal, Stores {}
