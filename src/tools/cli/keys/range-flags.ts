/** The flags that several commands for keys share. */
import { prefixFault } from "../../../api/prefix-rule.ts";
import { badArguments, CommandFailure, Exit } from "../failure.ts";
import { type Flags, flag } from "../flags.ts";

export const RANGE_NOTE = "A range has the keys from KEY up to END, without END itself.";

export const prefixFlag = flag("prefix", "all keys that begin with KEY");
export const anyPrefixFlag = flag("any-prefix", "allow a prefix that is empty, or ends with a letter or digit");
export const fromKeyFlag = flag("from-key", "all keys from KEY on");
export const rangeFlag = flag("range", "all keys from KEY up to END, without END itself");
export const prevKvFlag = flag("prev-kv", "also print the previous values");
export const consistencyFlag = flag(
  "consistency",
  "linearizable (l), or serializable (s): from the member's own data, also without a leader",
  "text",
  "l",
);

/** Returns the prefix if it obeys the rule for prefixes, or if the command has --any-prefix. `name` is its flag, if it has one. */
export function checkedPrefix(prefix: string, flags: Flags, name = "the prefix"): string {
  const fault = flags.bool("any-prefix") ? undefined : prefixFault(prefix, name);
  if (fault === undefined) return prefix;
  throw new CommandFailure(Exit.badArguments, fault, "If you mean this prefix, add --any-prefix.");
}

/** Keeps a second key, an empty variable or a missing separator from widening a deletion or a permission. `words` are KEY and END. */
export function refuseUnnamedRange([key, end, ...more]: readonly string[], flags: Flags, verb: "delete" | "grant") {
  if (more.length > 0) throw badArguments(`too many keys: a command can ${verb} one key, or one range`);
  const hasOwnEnd = flags.bool("prefix") || flags.bool("from-key");
  const isRange = flags.bool("range") && !hasOwnEnd;
  if (end !== undefined && !isRange && !hasOwnEnd) {
    throw badArguments(
      `two keys are a range. To ${verb} all keys in it, add --range. Otherwise use one command for each key`,
    );
  }
  if (flags.bool("prefix")) checkedPrefix(key ?? "", flags);
  else if (key === "" && !flags.bool("from-key"))
    throw badArguments(`the key is empty. To ${verb} all keys, use --from-key ""`);
  if (isRange && !end) throw badArguments("--range needs KEY and END. For a range without an end, use --from-key");
}
