/** The versions of etcd that people run, and settings like those of common installers. */
import { userFlags } from "../oracle/tokens.ts";
import { etcdBinary, newerEtcdBinary, newestEtcdBinary } from "../support/etcdctl.ts";

export const ETCDS = {
  "3.4": process.env["OLD_ETCD_BIN"] || "no OLD_ETCD_BIN: use npm test -- FILE",
  "3.5": etcdBinary,
  "3.6": newerEtcdBinary,
  "3.7": newestEtcdBinary,
};

export type Version = keyof typeof ETCDS;

export interface Setup {
  /** All ports require certificates. */
  readonly hasTls?: boolean;
  readonly hasUsers?: boolean;
  /** The probes go to a port of their own, without TLS. */
  readonly hasMetricsPort?: boolean;
  readonly env?: Readonly<Record<string, string>>;
  readonly flags?: readonly string[];
  readonly probes: readonly string[];
}

export const SETUPS = {
  Kubespray: (): Setup => ({
    hasTls: true,
    env: {
      // etcd 3.6 and newer ignore the first two.
      ETCD_ENABLE_V2: "true",
      ETCD_PROXY: "off",
      ETCD_ELECTION_TIMEOUT: "5000",
      ETCD_HEARTBEAT_INTERVAL: "250",
      ETCD_AUTO_COMPACTION_RETENTION: "8",
      ETCD_METRICS: "basic",
      ETCD_QUOTA_BACKEND_BYTES: "2147483648",
      // Far below the real value, so that etcd writes snapshot files during the test.
      ETCD_SNAPSHOT_COUNT: "50",
    },
    probes: ["/health"],
  }),
  kubeadm: (version: Version): Setup => ({
    hasTls: true,
    hasMetricsPort: true,
    flags: [
      "--snapshot-count=10000",
      ...(version < "3.6"
        ? ["--experimental-initial-corrupt-check=true", "--experimental-watch-progress-notify-interval=5s"]
        : ["--feature-gates=InitialCorruptCheck=true", "--watch-progress-notify-interval=5s"]),
    ],
    probes: version === "3.4" ? ["/health"] : ["/health?exclude=NOSPACE&serializable=true", "/livez", "/readyz"],
  }),
  Debian: (): Setup => ({ probes: ["/health"] }),
  Bitnami: (): Setup => ({
    hasUsers: true,
    env: { ETCD_LOG_LEVEL: "info", ETCD_ON_K8S: "yes", ETCD_DISASTER_RECOVERY: "no", ETCD_START_FROM_SNAPSHOT: "no" },
    flags: userFlags("signed"),
    probes: ["/health"],
  }),
};

export type Installer = keyof typeof SETUPS;
