import type { Reason, RequestError } from "../../client/request-error.ts";

/** etcdctl's exit codes. */
export const Exit = {
  failed: 1,
  noConnection: 2,
  invalidInput: 3,
  badFeature: 4,
  interrupted: 5,
  badArguments: 128,
} as const;

/** Ends the command. The message is printed after "Error: ". If it is empty, the command has already reported the error. */
export class CommandFailure extends Error {
  override readonly name = "CommandFailure";
  readonly exitCode: number;
  /** What the user can do, on a line of its own. */
  readonly advice: string | undefined;

  constructor(exitCode: number, message: string, advice?: string) {
    super(message);
    this.exitCode = exitCode;
    this.advice = advice;
  }

  /** Each bundle has its own copy of this class, so `instanceof` would miss the errors of the other bundles. */
  static is(error: unknown): error is CommandFailure {
    return error instanceof Error && error.name === "CommandFailure";
  }
}

/** A mistake in the command line. A line about --help follows the message, and the command's declaration has the exit code. */
export class UsageError extends Error {
  override readonly name = "UsageError";

  static is(error: unknown): boolean {
    return error instanceof Error && error.name === "UsageError";
  }
}

/** Returns the result of `read`, which checks the flags and arguments of a command. Its errors become UsageErrors. */
export function checkedUsage<Value>(read: () => Value): Value {
  try {
    return read();
  } catch (error) {
    throw new UsageError(messageOf(error));
  }
}

export const badArguments = (message: string): CommandFailure => new CommandFailure(Exit.badArguments, message);

export const messageOf = (error: unknown): string => (error instanceof Error ? error.message : String(error));

export function refuseArguments([first]: readonly string[]): void {
  if (first !== undefined) throw new UsageError(`unexpected argument "${first}": this command takes only flags`);
}

/** Returns the only argument of a command. If there is none or more than one, fails with the message `usage`. */
export function onlyArgument([first, ...more]: readonly string[], usage: string): string {
  if (first === undefined || more.length > 0) throw badArguments(usage);
  return first;
}

/** Returns the result of `parse`. If that throws, fails with the message that `describe` makes of the reason. */
export function parsedArgument<Value>(parse: () => Value, describe = (why: string): string => why): Value {
  try {
    return parse();
  } catch (error) {
    throw badArguments(describe(messageOf(error)));
  }
}

/** A check of the class would load the code for requests, which some commands do not need. */
export const isRequestError = (error: unknown): error is RequestError =>
  error instanceof Error && "reason" in error && "mayBeApplied" in error;

const UNREACHABLE = /^No connection established\. Last error: (?:Error: )?(.+?)\.?(?: Resolution note.*)?$/;

/** Returns the message of a failed request as Go's client reports it. */
export function requestMessage(error: unknown): string {
  if (!isRequestError(error)) return messageOf(error);
  // Go's client does not know the errors of RangeStream, and prints them with their code.
  const isKnown = error.reason !== undefined && !error.reason.startsWith("rangeStream");
  if (isKnown || /^etcdserver: |^no member can be reached/.test(error.message)) return error.message;
  const [, why] = UNREACHABLE.exec(error.message) ?? [];
  if (why !== undefined) return `the member cannot be reached: ${why}`;
  if (error.code === "DeadlineExceeded") return "context deadline exceeded";
  return `rpc error: code = ${error.code} desc = ${error.message}`;
}

const ADVICE: Readonly<Partial<Record<Reason, string>>> = {
  userEmpty: "This cluster requires a user: use --user NAME, or ETCDCTL_USER.",
  permissionDenied: "`user get NAME --detail` shows what a user may do, and `role grant-permission` changes it.",
  noSpace: "Make room: `compaction REVISION`, then `defrag --cluster`, then `alarm disarm`.",
  compacted: "The older history is deleted. Use a later --rev, or none.",
  noLeader:
    "The cluster has no quorum. `endpoint status` with the --endpoints of all members shows which are reachable.",
  noProgress: "The disk or the link of this member is stuck. Use the --endpoints of all members, and run `doctor`.",
  peerUrlExists: "`member list` shows which member has this URL.",
  learnerNotReady: "The learner is still receiving the data. Try again later.",
};

/** What the user can do about an error of the cluster. Scripts get only the error, as from etcdctl. */
export const adviceFor = (error: unknown): string | undefined =>
  process.stderr.isTTY && isRequestError(error) && error.reason !== undefined ? ADVICE[error.reason] : undefined;

const NO_LOGIN: ReadonlySet<Reason | undefined> = new Set(["authFailed", "noLeader", "noProgress"]);

/** The exit code after a request that needs no leader itself. etcdctl treats a failed login as a failed connection. */
export const exitCodeAfter = (error: unknown): number =>
  isRequestError(error) && NO_LOGIN.has(error.reason) ? Exit.noConnection : Exit.failed;
