/** The commands for checking a cluster whose code is in console.js or local.js. */

import { identityFlag, timelineFlag } from "../backup/archive-flags.ts";
import { type Command, inConsoleBundle, type Run } from "../command.ts";
import { type Flag, flag } from "../flags.ts";

/** They differ from the codes of failed commands, so that a script cannot mistake a wrong flag for a mere warning. */
export const DOCTOR_EXIT_CODES = { ok: 0, notice: 0, warning: 10, critical: 20 } as const;

export const doctorFlags: readonly Flag[] = [
  flag("backups", "directory with the backups of the cluster, or one backup", "text"),
  flag("backup-age", "age from which the newest backup is too old", "duration", "26h"),
  flag("certificate-warning", "warn this long before a certificate expires", "duration", "336h"),
  flag("metrics-urls", "further addresses at which members serve /metrics", "list"),
];

export const archiveFlags: readonly Flag[] = [
  flag("archive", "the cluster's archive, with which an undo reaches beyond the history", "text"),
  timelineFlag,
  identityFlag,
];

export const doctor: Command = {
  about: "say what is wrong with the cluster, and what to do next",
  notes: [
    "It changes nothing, and also works without quorum. A member has 2s to answer, and 8s if nothing else explains its silence.",
    "--command-timeout replaces both limits.",
    `Exit code: 0 if it found no problem or only notices, ${DOCTOR_EXIT_CODES.warning} for warnings, ${DOCTOR_EXIT_CODES.critical} for critical problems.`,
  ],
  flags: doctorFlags,
  examples: ["", "--backups /var/backups/quorate"],
  run: inConsoleBundle("doctor"),
};

export const webConsole: Command = {
  args: "[NAME]",
  about: "see the cluster and repair it, in the browser",
  notes: [
    "The page is served on 127.0.0.1 until Ctrl-C, and has the permissions of these flags. NAME is shown in the page.",
    "Further clusters follow after --, each with its name and its own flags. Variables apply only to the first:",
    "  quorate console test --endpoints test1:2379 -- live --endpoints live1:2379 --user root",
  ],
  flags: [
    flag("port", "port of the page (default: 2378, or any free one if that is in use)", "number"),
    flag("no-browser", "only print the address"),
    ...archiveFlags,
    ...doctorFlags,
  ],
  examples: ["", "production --no-browser"],
  run: inConsoleBundle("console"),
};

/** Runs `endpoint health --local`. */
export const localHealth: Run = async (invocation) => (await import("./local-health.ts")).localHealth(invocation);
