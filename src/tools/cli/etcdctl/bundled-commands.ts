/** Describes the commands whose code is in console.js. Every command reads all of main.js, so that file stays small. */
import { HISTORY_FLAG, IDENTITY_FLAG } from "../archive/flags.ts";
import type { Description } from "./command.ts";
import type { Flag } from "./flags.ts";

/** They differ from the codes of failed commands, so that a script cannot mistake a wrong flag for a mere warning. */
export const DOCTOR_EXIT_CODES = { ok: 0, notice: 0, warning: 10, critical: 20 } as const;

export const doctorFlags: readonly Flag[] = [
  { name: "backups", kind: "text", help: "directory with the backups of the cluster, or one backup" },
  { name: "backup-age", kind: "duration", fallback: "26h", help: "age from which the newest backup is too old" },
  {
    name: "certificate-warning",
    kind: "duration",
    fallback: "336h",
    help: "warn this long before a certificate expires",
  },
  { name: "metrics-urls", kind: "list", help: "further addresses at which members serve /metrics" },
];

export const doctorDescription: Description = {
  name: "doctor",
  args: "",
  about: "say what is wrong with the cluster, and what to do next",
  notes: [
    "It changes nothing, and also works without a majority. A member has 2s to answer, and 8s if nothing else explains its silence.",
    "--command-timeout replaces both limits.",
    `Exit code: 0 if it found no problem or only notices, ${DOCTOR_EXIT_CODES.warning} for warnings, ${DOCTOR_EXIT_CODES.critical} for critical problems.`,
  ],
  flags: doctorFlags,
};

export const archiveFlags: readonly Flag[] = [
  { name: "archive", kind: "text", help: "the cluster's archive, with which an undo reaches beyond the history" },
  HISTORY_FLAG,
  IDENTITY_FLAG,
];

export const consoleDescription: Description = {
  name: "console",
  args: "[NAME]",
  about: "see the cluster and repair it, in the browser",
  notes: [
    "The page is served on 127.0.0.1 until Ctrl-C, and has the permissions of these flags. NAME is shown in the page.",
    "Further clusters follow after --, each with its name and its own flags. Variables apply only to the first:",
    "  quorate console test --endpoints test1:2379 -- live --endpoints live1:2379 --user root",
  ],
  flags: [
    { name: "port", kind: "number", help: "port of the page (default: 2378, or any free one if that is in use)" },
    { name: "no-browser", kind: "bool", help: "only print the address" },
    ...archiveFlags,
    ...doctorFlags,
  ],
};

export const editDescription: Description = {
  name: "edit",
  args: "KEY",
  about: "change a value in your editor ($VISUAL or $EDITOR)",
  notes: [
    "Another client's change in the meantime is not overwritten.",
    "A value that was JSON is checked before it is saved.",
  ],
};

export const dumpDescription: Description = {
  name: "dump",
  args: "PREFIX",
  about: "print the keys of a prefix as a file for `apply`",
  notes: ["The file is JSON, with keys and values in base64."],
  flags: [{ name: "with-leased", kind: "bool", help: "also keys with a lease, such as locks and registrations" }],
};

export const applyDescription: Description = {
  name: "apply",
  args: "PREFIX FILE",
  about: "give the keys of a prefix the values in a file",
  notes: [
    "FILE is from `dump`, `get -w json` or the console's export.",
    "It shows the difference and asks, and refuses if the keys change meanwhile.",
    "It writes one transaction, or says that the cluster's limits need several.",
  ],
  flags: [
    { name: "delete", kind: "bool", help: "also delete the keys of the prefix that the file lacks" },
    { name: "dry-run", kind: "bool", help: "show the whole difference, and write nothing" },
    { name: "yes", kind: "bool", help: "do not ask" },
    { name: "with-leased", kind: "bool", help: "also write and delete keys with a lease; written keys never expire" },
  ],
};
