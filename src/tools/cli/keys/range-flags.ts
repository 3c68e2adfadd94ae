/** The flags that several commands for keys share. */
import { flag } from "../flags.ts";

export const RANGE_NOTE = "A range has the keys from KEY up to END, without END itself.";

export const prefixFlag = flag("prefix", "all keys that begin with KEY");
export const fromKeyFlag = flag("from-key", "all keys from KEY on");
export const prevKvFlag = flag("prev-kv", "also print the previous values");
export const consistencyFlag = flag(
  "consistency",
  "linearizable (l), or serializable (s): from the member's own data, also without a leader",
  "text",
  "l",
);
