// Made by scripts/generate/member-flags.ts from src/server/config/flags.ts. Do not edit.

/**
 * The flags of a member (docs/flags.md) in camel case. A duration is text such as "1m30s", or a number of milliseconds.
 */
export interface MemberFlags {
  /** Member name; the key of this member in --initial-cluster. Default: `default` */
  readonly name?: string | undefined;
  /** Where this member keeps its data (default: NAME.etcd) */
  readonly dataDir?: string | undefined;
  /** Where this member keeps its log (default: DATA-DIR/member/wal) */
  readonly walDir?: string | undefined;
  /** Addresses to listen on for other members. Default: `http://localhost:2380` */
  readonly listenPeerUrls?: string | readonly string[] | undefined;
  /** Addresses to listen on for clients (gRPC and HTTP). Default: `http://localhost:2379` */
  readonly listenClientUrls?: string | readonly string[] | undefined;
  /** Addresses for HTTP (health, JSON API); --listen-client-urls then serves only gRPC */
  readonly listenClientHttpUrls?: string | readonly string[] | undefined;
  /** Further addresses for /metrics, /health, /livez and /readyz */
  readonly listenMetricsUrls?: string | readonly string[] | undefined;
  /** Addresses that other members connect to; if listening on 0.0.0.0, the default route's address replaces localhost. Default: `http://localhost:2380` */
  readonly initialAdvertisePeerUrls?: string | readonly string[] | undefined;
  /** Addresses that clients connect to; if listening on 0.0.0.0, the default route's address replaces localhost. Default: `http://localhost:2379` */
  readonly advertiseClientUrls?: string | readonly string[] | undefined;
  /** Certificate (PEM) for the https:// addresses in --listen-client-urls */
  readonly certFile?: string | undefined;
  /** Private key (PEM) of --cert-file */
  readonly keyFile?: string | undefined;
  /** Clients must present a trusted certificate (https:// only). Default: `false` */
  readonly clientCertAuth?: boolean | undefined;
  /** CA bundle (PEM) for client certificates; clients must then present a certificate */
  readonly trustedCaFile?: string | undefined;
  /** Certificate (PEM) that 'endpoint health --local' presents; the member only validates it */
  readonly clientCertFile?: string | undefined;
  /** Private key (PEM) of --client-cert-file */
  readonly clientKeyFile?: string | undefined;
  /** Revocation list (PEM or DER): clients with a revoked certificate are refused */
  readonly clientCrlFile?: string | undefined;
  /** Common names that client certificates may have (not in etcd) */
  readonly clientCertAllowedCn?: string | undefined;
  /** Host names, one of which a client certificate must have */
  readonly clientCertAllowedHostname?: string | undefined;
  /** Serve clients with a certificate that this member creates, if none is given. Default: `false` */
  readonly autoTls?: boolean | undefined;
  /** Certificate (PEM) of this member for the https:// addresses of members */
  readonly peerCertFile?: string | undefined;
  /** Private key (PEM) of --peer-cert-file */
  readonly peerKeyFile?: string | undefined;
  /** Other members must present a trusted certificate (https:// only). Default: `false` */
  readonly peerClientCertAuth?: boolean | undefined;
  /** CA bundle (PEM) for members, which must then present a certificate */
  readonly peerTrustedCaFile?: string | undefined;
  /** Certificate that this member presents to others (default: --peer-cert-file) */
  readonly peerClientCertFile?: string | undefined;
  /** Private key (PEM) of --peer-client-cert-file */
  readonly peerClientKeyFile?: string | undefined;
  /** Revocation list (PEM or DER): members with a revoked certificate are refused */
  readonly peerCrlFile?: string | undefined;
  /** Common names that certificates of members may have */
  readonly peerCertAllowedCn?: string | undefined;
  /** Host names, one of which a member's certificate must have */
  readonly peerCertAllowedHostname?: string | undefined;
  /** Accept a member's certificate even if it does not name the address that the member connects from. Default: `false` */
  readonly peerSkipClientSanVerification?: boolean | undefined;
  /** Use TLS between members with certificates that they create, if none is given. Default: `false` */
  readonly peerAutoTls?: boolean | undefined;
  /** Lifetime in years of this member's self-signed certificates. Default: `1` */
  readonly selfSignedCertValidity?: number | undefined;
  /** Lowest version of TLS: 'TLS1.2' or 'TLS1.3'. Default: `TLS1.2` */
  readonly tlsMinVersion?: string | undefined;
  /** Highest version of TLS: 'TLS1.2' or 'TLS1.3' (default: 1.3) */
  readonly tlsMaxVersion?: string | undefined;
  /** Allowed cipher suites of TLS 1.2, by Go's names (default: those of Node) */
  readonly cipherSuites?: string | undefined;
  /** Tokens of users: 'simple', or 'jwt,sign-method=M,priv-key=FILE,pub-key=FILE,ttl=5m'. Default: `simple` */
  readonly authToken?: string | undefined;
  /** A new cluster enables authentication, with this password for root (not in etcd) */
  readonly rootPasswordFile?: string | undefined;
  /** Seconds until an unused simple token expires. Default: `300` */
  readonly authTokenTtl?: number | undefined;
  /** Cost of hashing a password, from 4 to 31; each step doubles the time. Default: `10` */
  readonly bcryptCost?: number | undefined;
  /** Serve the API as JSON over HTTP under /v3/. Default: `true` */
  readonly enableGrpcGateway?: boolean | undefined;
  /** Host names that HTTP requests without TLS may be sent to; '*' allows all. Default: `*` */
  readonly hostWhitelist?: string | undefined;
  /** Origins of web pages that may send requests, such as http://example.com:8080; '*' allows all, as in etcd */
  readonly cors?: string | undefined;
  /** All members: n1=url,n2=url (default: NAME=advertised peer URLs) */
  readonly initialCluster?: string | undefined;
  /** 'new', or 'existing' to join a cluster after 'member add'. Default: `new` */
  readonly initialClusterState?: string | undefined;
  /** Must differ between clusters, so that their ids differ. Default: `etcd-cluster` */
  readonly initialClusterToken?: string | undefined;
  /** DNS domain whose SRV records name the members of a new cluster */
  readonly discoverySrv?: string | undefined;
  /** Suffix of the service in these records: _etcd-server-NAME */
  readonly discoverySrvName?: string | undefined;
  /** Client URLs of another cluster, where the members of a new one find each other */
  readonly discoveryEndpoints?: string | undefined;
  /** Name of the new cluster at --discovery-endpoints; also used as --initial-cluster-token */
  readonly discoveryToken?: string | undefined;
  /** Time to connect to one of --discovery-endpoints. Default: `2s` */
  readonly discoveryDialTimeout?: string | number | undefined;
  /** Time to wait for a response from a discovery endpoint. Default: `5s` */
  readonly discoveryRequestTimeout?: string | number | undefined;
  /** Idle time before a discovery endpoint is pinged; values below 10s count as 10s. Default: `2s` */
  readonly discoveryKeepaliveTime?: string | number | undefined;
  /** Time that a discovery endpoint has to answer a ping. Default: `6s` */
  readonly discoveryKeepaliveTimeout?: string | number | undefined;
  /** False: use TLS for --discovery-endpoints without a scheme. Default: `true` */
  readonly discoveryInsecureTransport?: boolean | undefined;
  /** Accept any certificate of --discovery-endpoints. Default: `false` */
  readonly discoveryInsecureSkipTlsVerify?: boolean | undefined;
  /** Certificate (PEM) that this member presents to --discovery-endpoints */
  readonly discoveryCert?: string | undefined;
  /** Private key (PEM) of --discovery-cert */
  readonly discoveryKey?: string | undefined;
  /** CA bundle (PEM) for --discovery-endpoints */
  readonly discoveryCacert?: string | undefined;
  /** User at --discovery-endpoints: NAME, or NAME:PASSWORD */
  readonly discoveryUser?: string | undefined;
  /** Password of --discovery-user */
  readonly discoveryPassword?: string | undefined;
  /** If the others are lost for good: continue alone, with a raised revision; acts once. Default: `false` */
  readonly forceNewCluster?: boolean | undefined;
  /** Continue as the member of the stopped etcd whose data is in --data-dir (not in etcd). Default: `false` */
  readonly adoptEtcd?: boolean | undefined;
  /** Peer URLs of the initial members; replaces the --initial-cluster flags, includes --heal (not in etcd) */
  readonly join?: string | readonly string[] | undefined;
  /** Shared secret for --join, unless members have certificates (not in etcd) */
  readonly joinTokenFile?: string | undefined;
  /** With --join: members beyond this number leave; 0 means any number (not in etcd). Default: `0` */
  readonly clusterSize?: number | undefined;
  /** With --join: join as a member that serves clients and never votes (not in etcd). Default: `false` */
  readonly replica?: boolean | undefined;
  /** With --join: peer URLs of the replicas that may become the voters; a new cluster needs them to be empty too (not in etcd) */
  readonly standby?: string | readonly string[] | undefined;
  /** 0 to 1000; the leader hands over to a healthy voter with a higher one (not in etcd). Default: `1` */
  readonly leaderPriority?: number | undefined;
  /** With --cluster-size, or if given with --replica: how long a stopping member keeps serving while the majority needs it (not in etcd). Default: `20s` */
  readonly stopWait?: string | number | undefined;
  /** Repair damaged or lost data from the other members, instead of refusing to start (not in etcd). Default: `false` */
  readonly heal?: boolean | undefined;
  /** Pause between two checks of all data on the disk; 0 is never (not in etcd). Default: `1h` */
  readonly scrubInterval?: string | number | undefined;
  /** Version of etcd to report: 3.5, 3.6 or 3.7; changes the cluster version (default: the cluster version; not in etcd) */
  readonly etcdVersion?: string | undefined;
  /** Milliseconds between a leader's heartbeats. Default: `100` */
  readonly heartbeatInterval?: number | undefined;
  /** Milliseconds without a leader before an election. Default: `1000` */
  readonly electionTimeout?: number | undefined;
  /** Shorten the first election timeout after a start. Default: `true` */
  readonly initialElectionTickAdvance?: boolean | undefined;
  /** Ask whether an election could be won before starting one. Default: `true` */
  readonly preVote?: boolean | undefined;
  /** Refuse membership changes that would cost the cluster its majority. Default: `true` */
  readonly strictReconfigCheck?: boolean | undefined;
  /** Maximum number of learners in the cluster (the same on every member). Default: `1` */
  readonly maxLearners?: number | undefined;
  /** Maximum number of operations in a transaction. Default: `128` */
  readonly maxTxnOps?: number | undefined;
  /** Maximum size of a request in bytes. Default: `1572864` */
  readonly maxRequestBytes?: number | undefined;
  /** Maximum number of concurrent gRPC streams per connection. Default: `4294967295` */
  readonly maxConcurrentStreams?: number | undefined;
  /** Minimum time that a client must wait between two pings. Default: `5s` */
  readonly grpcKeepaliveMinTime?: string | number | undefined;
  /** Silence of a client after which it is pinged; 0 is never. Default: `2h` */
  readonly grpcKeepaliveInterval?: string | number | undefined;
  /** Time that a client has to answer this ping; 0 turns the pings off. Default: `20s` */
  readonly grpcKeepaliveTimeout?: string | number | undefined;
  /** Applied log entries kept in memory for slow followers. Default: `5000` */
  readonly snapshotCatchupEntries?: number | undefined;
  /** Files of the log that are kept for members that were away (0: all). Default: `5` */
  readonly maxWals?: number | undefined;
  /** Size of a file of the log in bytes; less on a small disk (not in etcd). Default: `64000000` */
  readonly walSegmentBytes?: number | undefined;
  /** Memory to stay within, such as 512MiB (default: the container's; not in etcd) */
  readonly memoryLimit?: string | undefined;
  /** Maximum size of the state store in bytes; 0 is 2 GiB, negative is no limit. Default: `0` */
  readonly quotaBackendBytes?: number | undefined;
  /** Limits of the current keys of prefixes: /a/=100MB,/a/=5000keys; may be repeated (not in etcd) */
  readonly prefixQuota?: string | undefined;
  /** Clear NOSPACE alarms once space is free (default: only alarms that members have raised themselves; not in etcd) */
  readonly autoDisarmNospace?: boolean | undefined;
  /** Continuous backup to file:///DIRECTORY or s3://BUCKET/PREFIX (not in etcd) */
  readonly archive?: string | undefined;
  /** How often new writes go to the archive (not in etcd). Default: `5s` */
  readonly archiveInterval?: string | number | undefined;
  /** How far back the archive reaches (not in etcd). Default: `168h` */
  readonly archiveRetention?: string | number | undefined;
  /** Public keys (in the format of the tool 'age') that encrypt the archive (not in etcd) */
  readonly archiveRecipient?: string | undefined;
  /** With --join: restore the archive if the initial members have no data (not in etcd). Default: `false` */
  readonly archiveRestore?: boolean | undefined;
  /** With --archive-restore: never write to the archive (not in etcd). Default: `false` */
  readonly archiveReadOnly?: boolean | undefined;
  /** Private keys (in the format of the tool 'age') to restore and verify the archive (not in etcd) */
  readonly archiveIdentityFile?: string | undefined;
  /** 'periodic' or 'revision'. Default: `periodic` */
  readonly autoCompactionMode?: string | undefined;
  /** History to keep: 90m, 2 (hours) or a number of revisions; 0 is all. Default: `0` */
  readonly autoCompactionRetention?: string | undefined;
  /** Compact the oldest history before the disk or memory quota is reached (not in etcd). Default: `false` */
  readonly autoCompactionBeforeQuota?: boolean | undefined;
  /** How often the leader compares the stores of all members; 0 is never. Default: `1m` */
  readonly corruptCheckTime?: string | number | undefined;
  /** How often hashes of compactions are compared; 0 is never. Default: `1m` */
  readonly compactHashCheckTime?: string | number | undefined;
  /** Keys that a compaction processes at a time; up to ten times as many under heavy writes. Default: `1000` */
  readonly compactionBatchLimit?: number | undefined;
  /** Pause of a compaction after each of these batches. Default: `10ms` */
  readonly compactionSleepInterval?: string | number | undefined;
  /** How often idle watchers are notified of progress. Default: `10m` */
  readonly watchProgressNotifyInterval?: string | number | undefined;
  /** Log a warning if applying a request takes longer. Default: `100ms` */
  readonly warningApplyDuration?: string | number | undefined;
  /** Log a warning if a request of a client takes longer. Default: `300ms` */
  readonly warningUnaryRequestDuration?: string | number | undefined;
  /** Maximum time until applied changes are in the state store. Default: `1500ms` */
  readonly backendBatchInterval?: string | number | undefined;
  /** Features of etcd to turn on or off: CompactHashCheck=false */
  readonly featureGates?: string | undefined;
  /** Serve profiles of CPU and memory at /debug/pprof/ on client addresses. Default: `false` */
  readonly enablePprof?: boolean | undefined;
  /** 'basic', or 'extensive' for /metrics with the durations of gRPC calls. Default: `basic` */
  readonly metrics?: string | undefined;
  /** Do not sync writes: a crash of the machine loses data (for tests only). Default: `false` */
  readonly unsafeNoFsync?: boolean | undefined;
  /** Has no effect, because a member can always listen on a port that was just closed. Default: `false` */
  readonly socketReuseAddress?: boolean | undefined;
  /** Let other processes listen on the same ports, if they allow it, too; needs Node 22.12 or newer. Default: `false` */
  readonly socketReusePort?: boolean | undefined;
  /** Debug, info, warn, error, panic or fatal. Default: `info` */
  readonly logLevel?: string | undefined;
  /** File that records each change, administrative call and denial (not in etcd) */
  readonly auditLog?: string | undefined;
}
