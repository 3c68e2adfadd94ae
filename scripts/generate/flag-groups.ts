/** The sections of docs/flags.md. */
import { type Flag, flags } from "../../src/server/config/flags.ts";

/** Each pattern matches whole names. A flag must match exactly one. */
const GROUPS: Readonly<Record<string, string>> = {
  "Name and files": "name|data-dir|wal-dir|config-file",
  Addresses: "listen-.*|.*advertise-.*|socket-.*",
  "Joining and healing": "join.*|cluster-size|heal|stop-wait|max-learners|strict-reconfig-check",
  "Replicas and sites": "replica|standby|leader-priority",
  "Disk and memory":
    "memory-limit|quota-.*|prefix-quota|auto-disarm-.*|max-wals|wal-segment-.*|backend-.*|unsafe-no-fsync",
  Compaction: "(auto-)?compaction-.*",
  "Continuous backup": "archive.*",
  "TLS for clients": "cert-file|key-file|trusted-ca-file|client-.*|auto-tls",
  "TLS between members": "peer-.*",
  "TLS on all ports": "tls-.*|cipher-suites|self-signed-.*",
  Authentication: "auth-.*|root-password-file|bcrypt-cost",
  "Requests and connections": "max-(txn|request|concurrent)-.*|.*grpc-.*|host-whitelist|cors|watch-.*",
  "Elections and replication": "heartbeat-.*|.*election-.*|pre-vote|snapshot-.*",
  "Checks of the data": "scrub-.*|.*-check-time",
  "Logs and metrics": "(enable-)?log-.*|audit-log|warning-.*|metrics|enable-pprof",
  "Bootstrap without --join": "initial-cluster.*|force-new-cluster",
  Discovery: "discovery-.*",
  "Versions and features of etcd": "adopt-etcd|etcd-version|feature-gates",
};

function titleOf({ name }: Flag): string {
  const titles = Object.keys(GROUPS).filter((title) => new RegExp(`^(${GROUPS[title]})$`).test(name));
  const [title] = titles;
  if (title === undefined || titles.length > 1) {
    throw new Error(`--${name} is in ${titles.length} groups: give it one in scripts/generate/flag-groups.ts`);
  }
  return title;
}

export const flagGroups = Object.keys(GROUPS).map((title) => ({
  title,
  flags: flags.filter((flag) => titleOf(flag) === title),
}));
