/** The rules that `apply` and `auth apply` share. */
import type { Call } from "../connection/on-cluster.ts";
import { badArguments, CommandFailure, Exit, messageOf } from "../failure.ts";
import { commandLineWith } from "../terminal/ask-once.ts";
import { numberText } from "../terminal/count-text.ts";
import { clamped } from "../terminal/go-text.ts";
import { QuotingError } from "./file-content.ts";

/** Throws if the flags do not fit each other or the file. Returns the value of --max-deletes. */
export function checkApplyFlags({ flags, printer }: Call, path: string): number | undefined {
  if (printer.format !== "simple") {
    throw new CommandFailure(Exit.badFeature, `${printer.format} not supported as output format`);
  }
  if (flags.bool("exit-code") && !flags.bool("dry-run")) throw badArguments("--exit-code needs --dry-run");
  if (path === "-" && !flags.bool("dry-run") && !flags.bool("yes"))
    throw badArguments("apply cannot ask if the file is the standard input: add --dry-run or --yes");
  if (path === "-" && /^[^:]+$/.test(flags.text("user")) && flags.text("password") === "")
    throw badArguments(
      "apply cannot ask for a password if the file is the standard input: set ETCDCTL_USER=NAME:PASSWORD",
    );
  const maxDeletes = flags.isGiven("max-deletes") ? clamped(flags.number("max-deletes")) : undefined;
  if (maxDeletes !== undefined && !flags.bool("delete")) throw badArguments("--max-deletes needs --delete");
  if (maxDeletes !== undefined && maxDeletes < 0) throw badArguments("--max-deletes must be 0 or more");
  return maxDeletes;
}

/** Values can be secrets, and the output of a pipeline goes to its log. --exit-code is the sign of a pipeline. */
export const showsValues = ({ flags }: Call, stream: NodeJS.WriteStream = process.stdout): boolean =>
  (flags.bool("dry-run") && !flags.bool("exit-code")) || stream.isTTY === true;

export function refuseFile(call: Call, path: string, error: unknown): never {
  if (error instanceof CommandFailure) throw error;
  const name = path === "-" ? "the standard input" : path;
  if (error instanceof QuotingError && !showsValues(call, process.stderr)) {
    const advice = `--dry-run shows the details${call.flags.bool("exit-code") ? ", if you leave out --exit-code" : ""}.`;
    throw new CommandFailure(Exit.invalidInput, `${name}: ${error.withoutQuote}`, advice);
  }
  throw new CommandFailure(Exit.invalidInput, `${name}: ${messageOf(error)}`);
}

/** A wrong prefix, a wrong file and a file that was cut all show in the same way: few keys stay, and many go. */
export function refusalOfDeletions(
  length: number,
  inPlace: number,
  maxDeletes: number | undefined,
  countText: (count: number) => string,
  suspects: string,
) {
  if (length <= (maxDeletes ?? inPlace)) return undefined;
  const limit =
    maxDeletes === undefined
      ? `the file keeps only ${numberText(inPlace)} in place`
      : `--max-deletes allows only ${numberText(maxDeletes)}`;
  return new CommandFailure(
    Exit.invalidInput,
    `--delete would delete ${countText(length)}, but ${limit}`,
    `Nothing was written. Check ${suspects}. If they are right, run:\n  ${commandLineWith(["--max-deletes", String(length)])}`,
  );
}
