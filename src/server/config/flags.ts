/**
 * The flags that a member supports. The command line, the environment, the configuration file, the usage text and
 * docs/flags.md are derived from this table. other-flags.ts lists etcd's other flags.
 */

export type FlagKind = "text" | "bool" | "int" | "durationMs" | "urls";

export interface Flag {
  readonly name: string;
  readonly kind: FlagKind;
  /** The value if the flag is not set, as on the command line. */
  readonly fallback: string;
  readonly help: string;
}

const flag = (name: string, kind: FlagKind, fallback: string, help: string): Flag => ({ name, kind, fallback, help });

export const flags: readonly Flag[] = [
  flag("name", "text", "default", "member name; the key of this member in --initial-cluster"),
  flag("data-dir", "text", "", "where this member keeps its data (default: NAME.etcd)"),
  flag("wal-dir", "text", "", "where this member keeps its log (default: DATA-DIR/member/wal)"),
  flag("listen-peer-urls", "urls", "http://localhost:2380", "addresses to listen on for other members"),
  flag("listen-client-urls", "urls", "http://localhost:2379", "addresses to listen on for clients (gRPC and HTTP)"),
  flag(
    "listen-client-http-urls",
    "urls",
    "",
    "addresses for HTTP (health, JSON API); --listen-client-urls then serves only gRPC",
  ),
  flag("listen-metrics-urls", "urls", "", "further addresses for /metrics, /health, /livez and /readyz"),
  flag(
    "initial-advertise-peer-urls",
    "urls",
    "http://localhost:2380",
    "addresses that other members connect to; if listening on 0.0.0.0, the default route's address replaces localhost",
  ),
  flag(
    "advertise-client-urls",
    "urls",
    "http://localhost:2379",
    "addresses that clients connect to; if listening on 0.0.0.0, the default route's address replaces localhost",
  ),
  flag("cert-file", "text", "", "certificate (PEM) for the https:// addresses in --listen-client-urls"),
  flag("key-file", "text", "", "private key (PEM) of --cert-file"),
  flag("client-cert-auth", "bool", "false", "clients must present a trusted certificate (https:// only)"),
  flag(
    "trusted-ca-file",
    "text",
    "",
    "CA bundle (PEM) for client certificates; clients must then present a certificate",
  ),
  flag(
    "client-cert-file",
    "text",
    "",
    "certificate (PEM) that 'endpoint health --local' presents; the member only validates it",
  ),
  flag("client-key-file", "text", "", "private key (PEM) of --client-cert-file"),
  flag("client-crl-file", "text", "", "revocation list (PEM or DER): clients with a revoked certificate are refused"),
  flag("client-cert-allowed-cn", "text", "", "common names that client certificates may have (not in etcd)"),
  flag("client-cert-allowed-hostname", "text", "", "host names, one of which a client certificate must have"),
  flag("auto-tls", "bool", "false", "serve clients with a certificate that this member creates, if none is given"),
  flag("peer-cert-file", "text", "", "certificate (PEM) of this member for the https:// addresses of members"),
  flag("peer-key-file", "text", "", "private key (PEM) of --peer-cert-file"),
  flag("peer-client-cert-auth", "bool", "false", "other members must present a trusted certificate (https:// only)"),
  flag("peer-trusted-ca-file", "text", "", "CA bundle (PEM) for members, which must then present a certificate"),
  flag(
    "peer-client-cert-file",
    "text",
    "",
    "certificate that this member presents to others (default: --peer-cert-file)",
  ),
  flag("peer-client-key-file", "text", "", "private key (PEM) of --peer-client-cert-file"),
  flag("peer-crl-file", "text", "", "revocation list (PEM or DER): members with a revoked certificate are refused"),
  flag("peer-cert-allowed-cn", "text", "", "common names that certificates of members may have"),
  flag("peer-cert-allowed-hostname", "text", "", "host names, one of which a member's certificate must have"),
  flag(
    "peer-skip-client-san-verification",
    "bool",
    "false",
    "accept a member's certificate even if it does not name the address that the member connects from",
  ),
  flag(
    "peer-auto-tls",
    "bool",
    "false",
    "use TLS between members with certificates that they create, if none is given",
  ),
  flag("self-signed-cert-validity", "int", "1", "lifetime in years of this member's self-signed certificates"),
  flag("tls-min-version", "text", "TLS1.2", "lowest version of TLS: 'TLS1.2' or 'TLS1.3'"),
  flag("tls-max-version", "text", "", "highest version of TLS: 'TLS1.2' or 'TLS1.3' (default: 1.3)"),
  flag("cipher-suites", "text", "", "allowed cipher suites of TLS 1.2, by Go's names (default: those of Node)"),
  flag(
    "auth-token",
    "text",
    "simple",
    "tokens of users: 'simple', or 'jwt,sign-method=M,priv-key=FILE,pub-key=FILE,ttl=5m'",
  ),
  flag(
    "root-password-file",
    "text",
    "",
    "a new cluster enables authentication, with this password for root (not in etcd)",
  ),
  flag("auth-token-ttl", "int", "300", "seconds until an unused simple token expires"),
  flag("bcrypt-cost", "int", "10", "cost of hashing a password, from 4 to 31; each step doubles the time"),
  flag("enable-grpc-gateway", "bool", "true", "serve the API as JSON over HTTP under /v3/"),
  flag("host-whitelist", "text", "*", "host names that HTTP requests without TLS may be sent to; '*' allows all"),
  flag(
    "cors",
    "text",
    "",
    "origins of web pages that may send requests, such as http://example.com:8080; '*' allows all, as in etcd",
  ),
  flag("initial-cluster", "text", "", "all members: n1=url,n2=url (default: NAME=advertised peer URLs)"),
  flag("initial-cluster-state", "text", "new", "'new', or 'existing' to join a cluster after 'member add'"),
  flag("initial-cluster-token", "text", "etcd-cluster", "must differ between clusters, so that their ids differ"),
  flag("discovery-srv", "text", "", "DNS domain whose SRV records name the members of a new cluster"),
  flag("discovery-srv-name", "text", "", "suffix of the service in these records: _etcd-server-NAME"),
  flag(
    "discovery-endpoints",
    "text",
    "",
    "client URLs of another cluster, where the members of a new one find each other",
  ),
  flag(
    "discovery-token",
    "text",
    "",
    "name of the new cluster at --discovery-endpoints; also used as --initial-cluster-token",
  ),
  flag("discovery-dial-timeout", "durationMs", "2s", "time to connect to one of --discovery-endpoints"),
  flag("discovery-request-timeout", "durationMs", "5s", "time to wait for a response from a discovery endpoint"),
  flag(
    "discovery-keepalive-time",
    "durationMs",
    "2s",
    "idle time before a discovery endpoint is pinged; values below 10s count as 10s",
  ),
  flag("discovery-keepalive-timeout", "durationMs", "6s", "time that a discovery endpoint has to answer a ping"),
  flag("discovery-insecure-transport", "bool", "true", "false: use TLS for --discovery-endpoints without a scheme"),
  flag("discovery-insecure-skip-tls-verify", "bool", "false", "accept any certificate of --discovery-endpoints"),
  flag("discovery-cert", "text", "", "certificate (PEM) that this member presents to --discovery-endpoints"),
  flag("discovery-key", "text", "", "private key (PEM) of --discovery-cert"),
  flag("discovery-cacert", "text", "", "CA bundle (PEM) for --discovery-endpoints"),
  flag("discovery-user", "text", "", "user at --discovery-endpoints: NAME, or NAME:PASSWORD"),
  flag("discovery-password", "text", "", "password of --discovery-user"),
  flag(
    "force-new-cluster",
    "bool",
    "false",
    "if the others are lost for good: continue alone, with a raised revision; acts once",
  ),
  flag(
    "adopt-etcd",
    "bool",
    "false",
    "continue as the member of the stopped etcd whose data is in --data-dir (not in etcd)",
  ),
  flag(
    "join",
    "urls",
    "",
    "peer URLs of the initial members; replaces the --initial-cluster flags, includes --heal (not in etcd)",
  ),
  flag("join-token-file", "text", "", "shared secret for --join, unless members have certificates (not in etcd)"),
  flag("cluster-size", "int", "0", "with --join: members beyond this number leave; 0 means any number (not in etcd)"),
  flag("replica", "bool", "false", "with --join: join as a member that serves clients and never votes (not in etcd)"),
  flag(
    "standby",
    "urls",
    "",
    "with --join: peer URLs of the replicas that may become the voters; a new cluster needs them to be empty too (not in etcd)",
  ),
  flag(
    "leader-priority",
    "int",
    "1",
    "0 to 1000; the leader hands over to a healthy voter with a higher one (not in etcd)",
  ),
  flag(
    "stop-wait",
    "durationMs",
    "20s",
    "with --cluster-size, or if given with --replica: how long a stopping member keeps serving while the majority needs it (not in etcd)",
  ),
  flag(
    "heal",
    "bool",
    "false",
    "repair damaged or lost data from the other members, instead of refusing to start (not in etcd)",
  ),
  flag(
    "scrub-interval",
    "durationMs",
    "1h",
    "pause between two checks of all data on the disk; 0 is never (not in etcd)",
  ),
  flag(
    "etcd-version",
    "text",
    "",
    "version of etcd to report: 3.5, 3.6 or 3.7; changes the cluster version (default: the cluster version; not in etcd)",
  ),
  flag("heartbeat-interval", "int", "100", "milliseconds between a leader's heartbeats"),
  flag("election-timeout", "int", "1000", "milliseconds without a leader before an election"),
  flag("initial-election-tick-advance", "bool", "true", "shorten the first election timeout after a start"),
  flag("pre-vote", "bool", "true", "ask whether an election could be won before starting one"),
  flag("strict-reconfig-check", "bool", "true", "refuse membership changes that would cost the cluster its majority"),
  flag("max-learners", "int", "1", "maximum number of learners in the cluster (the same on every member)"),
  flag("max-txn-ops", "int", "128", "maximum number of operations in a transaction"),
  flag("max-request-bytes", "int", "1572864", "maximum size of a request in bytes"),
  flag("max-concurrent-streams", "int", "4294967295", "maximum number of concurrent gRPC streams per connection"),
  flag("grpc-keepalive-min-time", "durationMs", "5s", "minimum time that a client must wait between two pings"),
  flag("grpc-keepalive-interval", "durationMs", "2h", "silence of a client after which it is pinged; 0 is never"),
  flag(
    "grpc-keepalive-timeout",
    "durationMs",
    "20s",
    "time that a client has to answer this ping; 0 turns the pings off",
  ),
  flag("snapshot-catchup-entries", "int", "5000", "applied log entries kept in memory for slow followers"),
  flag("max-wals", "int", "5", "files of the log that are kept for members that were away (0: all)"),
  flag(
    "wal-segment-bytes",
    "int",
    "64000000",
    "size of a file of the log in bytes; less on a small disk (not in etcd)",
  ),
  flag("memory-limit", "text", "", "memory to stay within, such as 512MiB (default: the container's; not in etcd)"),
  flag("quota-backend-bytes", "int", "0", "maximum size of the state store in bytes; 0 is 2 GiB, negative is no limit"),
  flag(
    "prefix-quota",
    "text",
    "",
    "limits of the current keys of prefixes: /a/=100MB,/a/=5000keys; may be repeated (not in etcd)",
  ),
  flag(
    "auto-disarm-nospace",
    "bool",
    "",
    "clear NOSPACE alarms once space is free (default: only alarms that members have raised themselves; not in etcd)",
  ),
  flag("archive", "text", "", "continuous backup to file:///DIRECTORY or s3://BUCKET/PREFIX (not in etcd)"),
  flag("archive-interval", "durationMs", "5s", "how often new writes go to the archive (not in etcd)"),
  flag("archive-retention", "durationMs", "168h", "how far back the archive reaches (not in etcd)"),
  flag(
    "archive-recipient",
    "text",
    "",
    "public keys (in the format of the tool 'age') that encrypt the archive (not in etcd)",
  ),
  flag(
    "archive-restore",
    "bool",
    "false",
    "with --join: restore the archive if the initial members have no data (not in etcd)",
  ),
  flag("archive-read-only", "bool", "false", "with --archive-restore: never write to the archive (not in etcd)"),
  flag(
    "archive-identity-file",
    "text",
    "",
    "private keys (in the format of the tool 'age') to restore and verify the archive (not in etcd)",
  ),
  flag("auto-compaction-mode", "text", "periodic", "'periodic' or 'revision'"),
  flag("auto-compaction-retention", "text", "0", "history to keep: 90m, 2 (hours) or a number of revisions; 0 is all"),
  flag(
    "auto-compaction-before-quota",
    "bool",
    "false",
    "compact the oldest history before the disk or memory quota is reached (not in etcd)",
  ),
  flag("corrupt-check-time", "durationMs", "1m", "how often the leader compares the stores of all members; 0 is never"),
  flag("compact-hash-check-time", "durationMs", "1m", "how often hashes of compactions are compared; 0 is never"),
  flag(
    "compaction-batch-limit",
    "int",
    "1000",
    "keys that a compaction processes at a time; up to ten times as many under heavy writes",
  ),
  flag("compaction-sleep-interval", "durationMs", "10ms", "pause of a compaction after each of these batches"),
  flag("watch-progress-notify-interval", "durationMs", "10m", "how often idle watchers are notified of progress"),
  flag("warning-apply-duration", "durationMs", "100ms", "log a warning if applying a request takes longer"),
  flag("warning-unary-request-duration", "durationMs", "300ms", "log a warning if a request of a client takes longer"),
  flag("backend-batch-interval", "durationMs", "1500ms", "maximum time until applied changes are in the state store"),
  flag("feature-gates", "text", "", "features of etcd to turn on or off: CompactHashCheck=false"),
  flag("enable-pprof", "bool", "false", "serve profiles of CPU and memory at /debug/pprof/ on client addresses"),
  flag("metrics", "text", "basic", "'basic', or 'extensive' for /metrics with the durations of gRPC calls"),
  flag("unsafe-no-fsync", "bool", "false", "do not sync writes: a crash of the machine loses data (for tests only)"),
  flag(
    "socket-reuse-address",
    "bool",
    "false",
    "has no effect, because a member can always listen on a port that was just closed",
  ),
  flag(
    "socket-reuse-port",
    "bool",
    "false",
    "let other processes listen on the same ports, if they allow it, too; needs Node 22.12 or newer",
  ),
  flag("log-level", "text", "info", "debug, info, warn, error, panic or fatal"),
  flag("log-outputs", "text", "default", "stderr, stdout, files, or systemd/journal; 'default' is stderr"),
  flag("log-format", "text", "json", "'json' or 'console'"),
  flag("enable-log-rotation", "bool", "false", "begin a new log file when the one in --log-outputs is full"),
  flag(
    "log-rotation-config-json",
    "text",
    '{"maxsize": 100, "maxage": 0, "maxbackups": 0, "localtime": false, "compress": false}',
    "maxsize: MB per log file; maxage: days to keep old files; maxbackups: number of old files to keep",
  ),
  flag("audit-log", "text", "", "file that records each change, administrative call and denial (not in etcd)"),
  flag(
    "config-file",
    "text",
    "",
    "YAML file; other flags and ETCD_* variables are then ignored, except ETCD_ROOT_PASSWORD and ETCD_ROOT_PASSWORD_FILE",
  ),
];

export const flagsByName: ReadonlyMap<string, Flag> = new Map(flags.map((flag) => [flag.name, flag]));

export function flagOf(name: string): Flag {
  const flag = flagsByName.get(name);
  if (flag === undefined) throw new Error(`no flag ${name} in the table`);
  return flag;
}

/** Whether the flag is in the table, and etcd does not have it. */
export const isOwnFlag = (name: string): boolean => flagsByName.get(name)?.help.endsWith("not in etcd)") === true;
