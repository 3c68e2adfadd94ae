import type { Stores, Terminal } from "./deps.ts";
import type { Flag, ParsedWords } from "./flags.ts";
import type { Past, PastRequest } from "./key-space/past.ts";
import type { HealOnce } from "./repair/heal/operator.ts";

/** The names under which the program has commands. Under any other name, such as `etcd`, it has those of `quorate`. */
export type Program = "quorate" | "etcdctl" | "etcdutl";

/** The declaration of a command. Its parsing, help, completion and section of docs/commands.md all come from here. */
export interface Command {
  /** The arguments and required flags, as the usage line shows them. */
  readonly args?: string;
  /** One line for the list of commands. */
  readonly about: string;
  /** More lines for --help. */
  readonly notes?: readonly string[];
  readonly flags?: readonly Flag[];
  /** For each example, the words that follow the name of the command. */
  readonly examples: readonly string[];
  /** The command receives all words except its own flags as arguments, and reads them as the flags of a member. */
  readonly takesMemberFlags?: true;
  /** The position of the argument that names a program to run. The flags of the command end there. */
  readonly programAt?: number;
  /** The command accepts the global flags only because scripts for etcdctl pass them, so its help leaves them out. */
  readonly ignoresGlobalFlags?: true;
  /** The exit code after a UsageError. By default it is 1, as in etcdctl. */
  readonly usageExitCode?: 2;
  /** The exit code 1 is a result of the command, so the errors that would have it get 2. */
  readonly hasResultCode?: true;
  /** Its output is a file, so it asks for a password on the standard error. etcdctl asks on the standard output. */
  readonly printsFile?: true;
  /** A value of --write-out that only this command has. */
  readonly ownFormat?: string;
  /** Returns another way to parse and run the command, if these words need that. */
  readonly formFor?: (words: readonly string[]) => Form | undefined;
  readonly run: Run;
}

export type Form = Partial<Pick<Command, "flags" | "takesMemberFlags" | "hasResultCode" | "run">>;

/** A line of the catalog. */
export interface Entry {
  /** One word, or two for a command in a group. */
  readonly name: string;
  readonly task: string;
  readonly programs: readonly Program[];
  /** It also runs under the name etcdctl, although etcd's own etcdctl lacks it. No script for etcd depends on its syntax. */
  readonly isAddition: boolean;
  readonly load: () => Promise<Command>;
}

export type LoadedCommand = Entry & Command;

export const loadCommand = async (entry: Entry): Promise<LoadedCommand> => ({ ...entry, ...(await entry.load()) });

export type BundledName = "console" | "doctor" | "edit" | "dump" | "apply" | "authDump" | "authApply";

/** The code of the other bundles takes time to load, and most commands need none of it. */
export interface ClientDeps extends Terminal {
  readonly loadStores: () => Promise<Stores>;
  /** Opens an archive or a snapshot file. `loadStores` must come before any effect or question. */
  readonly openPast: (request: PastRequest, deps: ClientDeps, signal: AbortSignal) => Promise<Past>;
  readonly loadBundled: (name: BundledName) => Promise<Run>;
  /** Prepares the process as for a member with these flags, and returns heal-process.ts. */
  readonly loadHeal: (flags: readonly string[]) => Promise<HealOnce>;
}

export interface Invocation<Deps = ClientDeps> extends ParsedWords {
  readonly program: Program;
  readonly command: Command;
  /** All commands of the program. */
  readonly catalog: readonly Entry[];
  readonly deps: Deps;
}

/** Resolves with the exit code. If it rejects, the program prints the error, and a CommandFailure sets the exit code. */
export type Run<Deps = ClientDeps> = (invocation: Invocation<Deps>) => Promise<number>;

export type RunWithStores = Run<ClientDeps & Stores>;

/** Runs a command that opens the data of a member. */
export const withStores =
  (load: () => Promise<RunWithStores>): Run =>
  async (invocation) => {
    // In the single executable, this makes the native modules available, so it comes first.
    const stores = await invocation.deps.loadStores();
    return await (await load())({ ...invocation, deps: { ...invocation.deps, ...stores } });
  };

/** Runs a command whose code is in console.js. */
export const inConsoleBundle =
  (name: BundledName): Run =>
  async (invocation) =>
    (await invocation.deps.loadBundled(name))(invocation);
