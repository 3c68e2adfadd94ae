/** The commands for keys whose code is in console.js. Every command reads all of main.js, so that file stays small. */

import { type Command, inConsoleBundle } from "../command.ts";
import { flag } from "../flags.ts";

export const edit: Command = {
  args: "KEY",
  about: "change a value in your editor ($VISUAL or $EDITOR)",
  notes: [
    "Another client's change in the meantime is not overwritten.",
    "A value that was JSON is checked before it is saved.",
  ],
  examples: ["/config/color"],
  run: inConsoleBundle("edit"),
};

export const dump: Command = {
  args: "PREFIX",
  about: "print the keys of a prefix as a file for `apply`",
  notes: ["The file is JSON, with keys and values in base64."],
  flags: [flag("with-leased", "also keys with a lease, such as locks and registrations")],
  examples: ["/config/"],
  run: inConsoleBundle("dump"),
};

export const apply: Command = {
  args: "PREFIX FILE",
  about: "give the keys of a prefix the values in a file",
  notes: [
    "FILE is from `dump`, `get -w json` or the console's export.",
    "It shows the difference and asks, and refuses if the keys change meanwhile.",
    "It writes one transaction, or says that the cluster's limits need several.",
  ],
  flags: [
    flag("delete", "also delete the keys of the prefix that the file lacks"),
    flag("dry-run", "show the whole difference, and write nothing"),
    flag("yes", "do not ask"),
    flag("with-leased", "also write and delete keys with a lease; written keys never expire"),
  ],
  examples: ["/config/ config.json", "/config/ config.json --delete --dry-run"],
  run: inConsoleBundle("apply"),
};
