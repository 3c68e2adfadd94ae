/** Gives a command its connection to a running cluster. */
import { createProgress } from "../../../platform/logging/progress.ts";
import type { Invocation, Run } from "../command.ts";
import { type Flag, type Flags, readEnvironment, variableOf } from "../flags.ts";
import { globalFlags } from "../shared-flags.ts";
import { Input } from "../terminal/input.ts";
import { Printer } from "../terminal/printer.ts";
import { Session, type SessionDeps } from "./session.ts";

export interface Call extends Invocation, SessionDeps {
  readonly session: Session;
  readonly printer: Printer;
}

/** Rejects with a CommandFailure after an error. */
export type Action<Result = void> = (call: Call) => Promise<Result>;

/** The exit code is 0 unless the action rejects. A result of the type void can be any value, so it is never used. */
export const onCluster = (action: Action): Run =>
  onClusterWithCode(async (call) => {
    await action(call);
    return 0;
  });

/** For an action that resolves with its exit code. */
export const onClusterWithCode =
  (action: Action<number>): Run =>
  async (invocation) => {
    const { program, command, flags, deps } = invocation;
    const withVariables = [...(command.flags ?? []).filter(({ hasVariable }) => hasVariable), ...globalFlags];
    readEnvironment(flags, withVariables);
    if (flags.bool("debug")) deps.err(withVariables.map((flag) => settingLine(flag, flags)).join(""));
    const format = flags.text("write-out");
    const printer = new Printer(format === command.ownFormat ? "simple" : format, flags.bool("hex"), deps.out);
    const input = new Input(() => process.stdin, command.printsFile ? deps.err : deps.out);
    const { log } = createProgress(deps.err, deps.now);
    const session = new Session(flags, { input, log }, program);
    try {
      return await action({ ...invocation, session, printer, input, log });
    } finally {
      session.close();
      input.close();
    }
  };

/** Returns the line of --debug for a flag. */
function settingLine(flag: Flag, flags: Flags): string {
  const isSecret = ["user", "password", "auth-jwt-token"].includes(flag.name) && flags.isGiven(flag.name);
  return `${variableOf(flag)}=${isSecret ? "(hidden)" : flags.text(flag.name)}\n`;
}
