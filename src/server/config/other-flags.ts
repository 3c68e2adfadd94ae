/**
 * Flags of etcd 3.5 to 3.7 that a member does not support. To support one, move it to flags.ts.
 *
 * - ignored: it has no meaning in Quorate. It is accepted with a warning, so that existing start scripts work.
 * - refused: ignoring it could break what the user relies on. It is accepted only with a value that changes nothing.
 */
import type { FlagKind } from "./flags.ts";

export interface OtherFlag {
  readonly name: string;
  /** "anything": etcd accepts the flag without a value, or with any value after "=", and ignores it. */
  readonly kind: FlagKind | "anything";
  /** etcd's default. */
  readonly fallback: string;
  readonly treatment: "ignored" | "refused";
  /** For docs/flags.md. */
  readonly reason: string;
}

const flagWith =
  (treatment: OtherFlag["treatment"]) =>
  (name: string, kind: OtherFlag["kind"], fallback: string, reason: string): OtherFlag => ({
    name,
    kind,
    fallback,
    treatment,
    reason,
  });
const ignored = flagWith("ignored");
const refused = flagWith("refused");

const NO_BBOLT = "the state store is not bbolt";
const NO_SNAPSHOT_FILES = "the state is flushed continuously, not in snapshots";
const NO_TRACING = "requests are not traced";
const NO_V2 = "there is no API v2";
const NO_EFFECT = "has no effect in etcd either";

export const otherFlags: readonly OtherFlag[] = [
  ignored("snapshot-count", "int", "10000", NO_SNAPSHOT_FILES),
  ignored("max-snapshots", "int", "5", NO_SNAPSHOT_FILES),
  ignored("backend-bbolt-freelist-type", "text", "", NO_BBOLT),
  ignored("backend-batch-limit", "int", "0", "the size of the changes decides when they are flushed"),
  ignored("bootstrap-defrag-threshold-megabytes", "int", "0", "disk space is reclaimed while the member runs"),
  ignored("memory-mlock", "bool", "false", NO_BBOLT),
  ignored("raft-read-timeout", "durationMs", "5s", "heartbeats find broken connections between members"),
  ignored("raft-write-timeout", "durationMs", "5s", "heartbeats find broken connections between members"),
  ignored("downgrade-check-time", "durationMs", "5s", "the leader checks a downgrade every 4 seconds"),
  ignored("logger", "text", "zap", "there is one logger"),
  ignored("enable-distributed-tracing", "bool", "false", NO_TRACING),
  ignored("distributed-tracing-address", "text", "localhost:4317", NO_TRACING),
  ignored("distributed-tracing-service-name", "text", "etcd", NO_TRACING),
  ignored("distributed-tracing-instance-id", "text", "", NO_TRACING),
  ignored("distributed-tracing-sampling-rate", "int", "0", NO_TRACING),
  ignored("enable-v2", "bool", "false", NO_V2),
  ignored("experimental-enable-v2v3", "text", "", NO_V2),
  ignored("v2-deprecation", "text", "", NO_V2),
  ignored("discovery-fallback", "text", "exit", NO_V2),
  ignored("discovery-proxy", "text", "", NO_V2),
  ignored("proxy-failure-wait", "int", "5000", NO_V2),
  ignored("proxy-refresh-interval", "int", "30000", NO_V2),
  ignored("proxy-dial-timeout", "int", "1000", NO_V2),
  ignored("proxy-write-timeout", "int", "5000", NO_V2),
  ignored("proxy-read-timeout", "int", "0", NO_V2),
  ...[
    "cluster-active-size",
    "cluster-remove-delay",
    "cluster-sync-interval",
    "config",
    "force",
    "max-result-buffer",
    "max-retry-attempts",
    "peer-heartbeat-interval",
    "peer-election-timeout",
    "retry-interval",
    "snapshot",
    "v",
    "vv",
  ].map((name) => ignored(name, "anything", "", NO_EFFECT)),

  refused("proxy", "text", "off", "there is no proxy for API v2"),
  refused("discovery", "text", "", "its protocol needs API v2: use --discovery-endpoints and --discovery-token"),
];

export const otherFlagsByName: ReadonlyMap<string, OtherFlag> = new Map(otherFlags.map((flag) => [flag.name, flag]));
