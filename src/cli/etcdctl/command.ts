import type { Logger } from "../../platform/log.ts";
import type { ClientDeps, Run } from "../subcommand.ts";
import type { Flag, ParsedWords } from "./flags.ts";
import type { Input } from "./input.ts";
import type { Printer } from "./printer.ts";
import type { Session } from "./session.ts";

/** What a command works with. */
export interface Call extends ParsedWords {
  /** The name of the program that was called, for messages. */
  readonly program: string;
  /** All commands of the program. */
  readonly commands: readonly Command[];
  readonly session: Session;
  readonly printer: Printer;
  readonly input: Input;
  readonly log: Logger;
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
  /** Loads the file of the command. */
  readonly load: () => Promise<Action>;
  /** Another command with the same name, which needs no cluster. */
  readonly local?: Pick<LocalCommand, "loadLocal"> & { readonly isMeant: (parsed: ParsedWords) => boolean };
}

/** A subcommand of Quorate that needs no cluster, and reads its own flags. */
export interface LocalCommand extends Description {
  readonly loadLocal: () => Promise<Run<ClientDeps>>;
}

/** A command for clusters whose code is in another bundle. That bundle has a program of its own, with this command. */
export interface BundledCommand extends Description {
  readonly loadProgram: (program: string) => Promise<Run<ClientDeps>>;
}

export type Command = ClientCommand | LocalCommand | BundledCommand;
