import type { Flag } from "../cli/etcdctl/flags.ts";

/** They differ from the codes of failed commands, so that a script cannot mistake a wrong flag for a mere warning. */
export const EXIT_CODES = { ok: 0, notice: 0, warning: 10, critical: 20 } as const;

export const doctorFlags: readonly Flag[] = [
  { name: "backups", kind: "text", help: "directory with the backups of the cluster, or one backup" },
  { name: "backup-age", kind: "duration", fallback: "26h", help: "age from which the newest backup is too old" },
  {
    name: "certificate-warning",
    kind: "duration",
    fallback: "336h",
    help: "time before the end of a certificate from which it is a problem",
  },
  { name: "metrics-urls", kind: "list", help: "further addresses at which members serve /metrics" },
];
