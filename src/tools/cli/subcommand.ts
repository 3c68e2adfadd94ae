import type { Backend } from "../../../storage/backend.ts";
import type { Disk } from "../../../storage/disk/disk.ts";
import type { Past, PastRequest } from "./key-space/past.ts";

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
}

/** Access to the data of members. */
export interface Stores {
  readonly disk: Disk;
  readonly readOnlyDisk: Disk;
  readonly openBackend: (path: string) => Promise<Backend>;
}

export interface SubcommandDeps extends Terminal, Stores {}

/** Commands for running clusters seldom need the stores, which take time to load. */
export interface ClientDeps extends Terminal {
  readonly loadStores: () => Promise<Stores>;
  /** Opens an archive or a snapshot file. `loadStores` must come before any effect or question. */
  readonly openPast: (request: PastRequest, deps: ClientDeps, signal: AbortSignal) => Promise<Past>;
  /** Loads the program that has the commands of bundled-commands.ts. `program` is its name in messages. */
  readonly loadBundled: (program: string) => Promise<Run<ClientDeps>>;
}

export const withStores =
  (load: () => Promise<Run>): (() => Promise<Run<ClientDeps>>) =>
  async () =>
  async (words, deps) => {
    // In the single executable, this makes the native modules available, so it comes first.
    const stores = await deps.loadStores();
    return await (await load())(words, { ...deps, ...stores });
  };

/** Runs a subcommand with its arguments. Prints the result or the error, and resolves with the exit code. */
export type Run<Deps = SubcommandDeps> = (words: readonly string[], deps: Deps) => Promise<number>;
