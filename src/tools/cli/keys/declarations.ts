/** The commands for keys whose code is in console.js. Every command reads all of main.js, so that file stays small. */

import { type Command, type Form, inConsoleBundle } from "../command.ts";
import { flag } from "../flags.ts";
import { anyPrefixFlag } from "./range-flags.ts";

export const exitCodeFlag = flag(
  "exit-code",
  "with --dry-run: exit with 1 if there is a difference, and higher after an error",
);
export const yesFlag = flag("yes", "do not ask");
/** The flag counts even if the command line has a mistake. */
export const formWithExitCode = (words: readonly string[]): Form | undefined =>
  words.some((word) => word.startsWith("--exit-code")) ? { hasResultCode: true } : undefined;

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
    "The file is a flat map in YAML, which people can read and edit. Its keys are",
    "relative to the prefix. With -w json, it has whole keys with their revisions,",
    "in base64, and fits only the same prefix.",
  ],
  flags: [
    flag("rev", "print the keys as they were at this revision", "number"),
    flag("with-leased", "also keys with a lease, such as locks and registrations"),
    anyPrefixFlag,
  ],
  examples: ["/config/", "/config/ --rev 120"],
  ownFormat: "yaml",
  printsFile: true,
  run: inConsoleBundle("dump"),
};

export const apply: Command = {
  args: "PREFIX FILE",
  about: "give the keys of a prefix the values in a file",
  notes: [
    'FILE has a line such as "db/port: 8080" for each key below the prefix, as after',
    "`dump`. It can also be the JSON of `dump -w json` or `get -w json`. The FILE -",
    "is the standard input.",
    "",
    "It shows the difference and asks, and refuses if the keys change meanwhile.",
    "It writes one transaction, or says that the cluster's limits need several.",
    "It prints values only to a terminal, or in a dry run without --exit-code.",
  ],
  flags: [
    flag("delete", "also delete the keys of the prefix that the file lacks"),
    flag("max-deletes", "let --delete delete so many keys (default: as many as the file keeps in place)", "number"),
    flag("dry-run", "show the whole difference and its revision, and write nothing"),
    flag("if-unchanged-since", "write nothing if the prefix has changed since this revision of a dry run", "number"),
    exitCodeFlag,
    yesFlag,
    flag("with-leased", "also write and delete keys with a lease; written keys never expire"),
    anyPrefixFlag,
  ],
  examples: ["/config/ config.yaml", "/config/ config.yaml --delete --dry-run --exit-code"],
  formFor: formWithExitCode,
  run: inConsoleBundle("apply"),
};
