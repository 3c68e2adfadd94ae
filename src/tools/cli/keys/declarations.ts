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
  notes: [
    "With -w yaml, the file is a flat map that people can read and edit. Its keys",
    "are relative to the prefix. Without it, the file is JSON with whole keys, with",
    "revisions, and in base64.",
  ],
  flags: [flag("with-leased", "also keys with a lease, such as locks and registrations")],
  examples: ["/config/ -w yaml"],
  ownFormat: "yaml",
  printsFile: true,
  run: inConsoleBundle("dump"),
};

export const apply: Command = {
  args: "PREFIX FILE",
  about: "give the keys of a prefix the values in a file",
  notes: [
    'FILE has a line such as "db/port: 8080" for each key below the prefix, as after',
    "`dump -w yaml`. It can also be the JSON of `dump` or `get -w json`. The FILE -",
    "is the standard input.",
    "",
    "It shows the difference and asks, and refuses if the keys change meanwhile.",
    "It writes one transaction, or says that the cluster's limits need several.",
  ],
  flags: [
    flag("delete", "also delete the keys of the prefix that the file lacks"),
    flag("dry-run", "show the whole difference, and write nothing"),
    flag("exit-code", "with --dry-run: exit with 1 if there is a difference, and higher after an error"),
    flag("yes", "do not ask"),
    flag("with-leased", "also write and delete keys with a lease; written keys never expire"),
  ],
  examples: ["/config/ config.yaml", "/config/ config.yaml --delete --dry-run --exit-code"],
  // The flag counts even if the command line has a mistake.
  formFor: (words) => (words.some((word) => word.startsWith("--exit-code")) ? { hasResultCode: true } : undefined),
  run: inConsoleBundle("apply"),
};
