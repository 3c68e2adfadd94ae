import type { ClientDeps, Run } from "../subcommand.ts";
import type { Flag, Flags, ParsedWords } from "./flags.ts";
import type { Printer } from "./printer.ts";
import type { Session, SessionDeps } from "./session.ts";

export interface Call extends ParsedWords, SessionDeps {
  /** The name of the program that was called, for messages. */
  readonly program: string;
  readonly commands: readonly Command[];
  readonly session: Session;
  readonly printer: Printer;
  readonly deps: ClientDeps;
}

/** Rejects with a CommandFailure if the exit code is not 0. */
export type Action = (call: Call) => Promise<void>;

export interface Description {
  /** One word, or two for a command in a group. */
  readonly name: string;
  readonly args: string;
  readonly about: string;
  /** More lines for --help. */
  readonly notes?: readonly string[];
  readonly flags?: readonly Flag[];
}

export interface ClientCommand extends Description {
  readonly load: () => Promise<Action>;
  /** Another command with the same name, which needs no cluster. */
  readonly local?: Pick<LocalCommand, "loadLocal" | "flagWords"> & {
    readonly isMeant: (parsed: ParsedWords) => boolean;
  };
}

/** A subcommand of Quorate that needs no cluster. It prints its own help. */
export interface LocalCommand extends Description {
  readonly loadLocal: () => Promise<Run<ClientDeps>>;
  /** Returns the flags that the subcommand gets. Scripts may also name a cluster, which it does not use. */
  readonly flagWords: (flags: Flags) => readonly string[];
}

/** A command for clusters whose code is in another bundle. That bundle has a program of its own, with this command. */
interface BundledCommand extends Description {
  readonly isBundled: true;
}

export type Command = ClientCommand | LocalCommand | BundledCommand;
