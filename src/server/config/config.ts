import { win32 } from "node:path";
import { ETCD_RELEASES } from "../../api/versions.ts";
import { sharesOf } from "../../platform/memory/shares.ts";
import { isLocal, isSamePlace, isSecureUrl } from "../../platform/network/address.ts";
import { defaultRouteAddress } from "../../platform/network/default-route.ts";
import { canSharePorts } from "../../platform/network/shared-ports.ts";
import { requireAdvertisedClientUrls, withAdvertisedHost } from "./advertised.ts";
import { archiveConfig } from "./archive.ts";
import { parseAuthToken } from "./auth-token.ts";
import { readConfigFile } from "./config-file.ts";
import { discoveryConfig } from "./discovery.ts";
import { hasDrillData, withoutProduction } from "./drill.ts";
import { leaseCheckpointsOf, parseFeatureGates } from "./feature-gates.ts";
import { FlagReader } from "./flag-reader.ts";
import {
  ConfigError,
  checkListenUrl,
  FlagValueError,
  type PeerSpec,
  parseAutoCompaction,
  parseBool,
  parseInitialCluster,
  parseOrigins,
} from "./flag-values.ts";
import { lonePeerUrlOf, withImagePeerUrl } from "./image-peer-port.ts";
import { withImageDataDir } from "./image-volumes.ts";
import { joinConfig } from "./join.ts";
import { DEFAULT_LIMITS, type Limits } from "./limits.ts";
import { auditSettings, logSettings } from "./logging.ts";
import { memoryBytesOf } from "./memory.ts";
import { checkOtherFlags } from "./other-values.ts";
import { ownAddressOf } from "./own-address.ts";
import { parsePrefixQuotas } from "./prefix-quotas.ts";
import { type ProtectionSource, protectionGaps } from "./protection.ts";
import { rootPasswordOf } from "./root-password.ts";
import { publicFlags } from "./secret-values.ts";
import { type Ignored, labelOf, type Notes, type Settings, valueError, withPresentNames } from "./settings.ts";
import { configFileOf, type Environment, readCommandLine, readEnvironment } from "./sources.ts";
import { clientTlsConfig, peerTlsConfig, withPeerHosts } from "./tls.ts";
import { tlsProtocols } from "./tls-protocols.ts";
import { usage } from "./usage.ts";

/** The settings of a member. Frozen. Durations are in milliseconds and sizes in bytes. `build` explains the fields. */
export type Config = ReturnType<typeof build>;

const MIN_BCRYPT_COST = 4;
const MAX_BCRYPT_COST = 31;

/** Used if --quota-backend-bytes is 0. */
const DEFAULT_QUOTA_BYTES = 2 * 1024 ** 3;
const MAX_ADVISED_QUOTA_BYTES = 8 * 1024 ** 3;

export type ParsedConfig =
  | { readonly kind: "run"; readonly config: Config }
  | { readonly kind: "version" }
  | { readonly kind: "help"; readonly text: string };

/**
 * Reads --config-file with `readFile`. `findHost` returns the address of this machine, and `availableBytes` is its memory.
 * Throws ConfigError.
 */
export function parseConfig(
  argv: readonly string[],
  env: Environment,
  readFile: (path: string) => string,
  findHost: () => string | undefined = defaultRouteAddress,
  availableBytes = Number.POSITIVE_INFINITY,
  isOfDrill: (dataDir: string) => boolean = hasDrillData,
): ParsedConfig {
  const commandLine = readCommandLine(argv);
  if (commandLine.has("help")) return { kind: "help", text: usage() };
  if (parseBool({ name: "version" }, commandLine.get("version")?.value ?? "false")) return { kind: "version" };
  const warnings: string[] = [];
  const configFile = configFileOf(commandLine, env);
  const ignored: Ignored[] = [];
  const given = readSettings(commandLine, env, { configFile, readFile }, { warnings, ignored });
  const settings = withImageDataDir(withPresentNames(given), env, warnings);
  try {
    const isDrill = isOfDrill(dataDirOf(new FlagReader(settings)));
    const used = isDrill ? withoutProduction(settings, warnings) : settings;
    const config = build(
      withAdvertisedHost(withImagePeerUrl(used, env), findHost, warnings),
      { env, given, ignored, commandLine },
      isDrill,
      availableBytes,
      warnings,
    );
    if (configFile === "") requireAdvertisedClientUrls(settings);
    return { kind: "run", config };
  } catch (error) {
    const wrong = error instanceof FlagValueError ? settings.get(error.flag) : undefined;
    throw wrong === undefined ? error : valueError(error as FlagValueError, wrong);
  }
}

/** As in etcd, a configuration file replaces all other flags and variables. */
function readSettings(
  commandLine: Settings,
  env: Environment,
  { configFile, readFile }: { readonly configFile: string; readonly readFile: (path: string) => string },
  notes: Notes,
): Settings {
  if (configFile === "") return new Map([...commandLine, ...readEnvironment(env, commandLine, notes)]);
  const { warnings, ignored } = notes;
  const others = [...commandLine, ...readEnvironment(env, new Map(), { warnings: [], ignored })]
    .filter(
      ([name, { source }]) => name !== "config-file" && name !== "version" && source !== "ETCD_ROOT_PASSWORD_FILE",
    )
    .map(([, setting]) => setting);
  const why = "--config-file replaces all other settings";
  for (const other of others) ignored.push({ path: [other.name], value: other.value, label: labelOf(other), why });
  if (others.length > 0) {
    warnings.push(
      `ignored because --config-file ${configFile} replaces all other settings: ${others.map(labelOf).join(", ")}`,
    );
  }
  if (commandLine.has("root-password-file")) {
    throw new ConfigError(`--config-file replaces all other flags: set root-password-file in ${configFile}`);
  }
  return readConfigFile(configFile, readFile, notes);
}

function build(
  settings: Settings,
  written: Omit<ProtectionSource, "flags"> & { readonly commandLine: Settings },
  isDrill: boolean,
  availableBytes: number,
  warnings: string[],
) {
  checkOtherFlags(settings, warnings);
  const flags = new FlagReader(settings);
  if (flags.bool("unsafe-no-fsync")) {
    warnings.push("--unsafe-no-fsync: a crash of this machine can lose or damage the data of this member");
  }
  const dataDir = dataDirOf(flags);
  const addresses = addressConfig(flags, dataDir, warnings);
  const cluster = clusterConfig(flags, addresses.advertisePeerUrls);
  const gates = parseFeatureGates(flags.text("feature-gates"), warnings);
  const maxRequestBytes = flags.int("max-request-bytes", 1, 256 << 20);
  const memoryBytes = memoryBytesOf(flags.text("memory-limit"), availableBytes, warnings);
  const shares = sharesOf(memoryBytes, maxRequestBytes + DEFAULT_LIMITS.grpcOverheadBytes);
  return Object.freeze({
    ...addresses,
    ...cluster,
    /** See drill.ts. */
    isDrill,
    listenPeerUrls: isDrill ? [] : addresses.listenPeerUrls,
    /** Replaces `listenPeerUrls` until the cluster has another member. */
    lonePeerUrl: isDrill ? undefined : lonePeerUrlOf(withPresentNames(written.given), written.env),
    peerTls: withPeerHosts(addresses.peerTls, cluster.initialCluster, cluster.join),
    ...authConfig(flags, written.env, warnings),
    ...timingConfig(flags),
    ...quotaConfig(flags, warnings),
    log: logSettings(flags),
    auditLog: auditSettings(flags),
    archive: archiveConfig(flags),
    /** The memory from which `limits` has its shares. Infinity if it is unknown. */
    memoryBytes,
    /** The value of each flag, for the log. */
    settings: flags.effective(),
    publicFlags: publicFlags(written.commandLine),
    dataDir,
    walDir: directoryOf(flags.text("wal-dir")) || `${dataDir}/member/wal`,
    initialElectionTickAdvance: flags.bool("initial-election-tick-advance"),
    preVote: flags.bool("pre-vote"),
    strictReconfigCheck: flags.bool("strict-reconfig-check"),
    leaderPriority: flags.int("leader-priority", 0, 1_000),
    maxLearners: flags.int("max-learners", 0, 1_000),
    maxTxnOps: flags.int("max-txn-ops", 1, 1_000_000),
    maxRequestBytes,
    maxConcurrentStreams: flags.int("max-concurrent-streams", 1, 4_294_967_295),
    /** Applied entries that stay in memory for slow followers. */
    windowEntries: flags.int("snapshot-catchup-entries", 1, 10_000_000),
    /** Files of the log that are kept for members that were away. 0 keeps all. */
    keepSegments: flags.int("max-wals", 0, 1_000_000),
    walSegmentBytes: flags.int("wal-segment-bytes", 4_096, 1 << 30),
    compactionBatchKeys: flags.int("compaction-batch-limit", 1, 1_000_000),
    compactionPauseMs: flags.ms("compaction-sleep-interval"),
    progressNotifyMs: Math.max(100, flags.ms("watch-progress-notify-interval")),
    keepaliveMinTimeMs: flags.ms("grpc-keepalive-min-time"),
    /** If this or `keepaliveTimeoutMs` is 0, clients are not pinged. */
    keepaliveIntervalMs: flags.ms("grpc-keepalive-interval"),
    keepaliveTimeoutMs: flags.ms("grpc-keepalive-timeout"),
    /** A request whose entry takes longer to apply is logged. */
    slowApplyMs: flags.ms("warning-apply-duration"),
    /** A unary request that takes longer is logged. */
    slowRequestMs: flags.ms("warning-unary-request-duration"),
    /** Writes are not synced. A crash of the machine can lose data. */
    unsafeNoFsync: flags.bool("unsafe-no-fsync"),
    /** The member compares its data with the other members before it serves clients. */
    initialCorruptCheck: gates.get("InitialCorruptCheck") === true,
    /** How a leader stores the remaining time of leases for the next one (member/leases/checkpoint-marks.ts). */
    leaseCheckpoints: leaseCheckpointsOf(gates),
    /** Connections to other members come from this IP address. */
    ownAddress: gates.get("SetMemberLocalAddr") ? ownAddressOf(addresses.advertisePeerUrls, warnings) : undefined,
    backendFlushMs: Math.max(1, flags.ms("backend-batch-interval")),
    isGatewayEnabled: flags.bool("enable-grpc-gateway"),
    /** In both lists, "*" allows all. */
    allowedHosts: flags.list("host-whitelist"),
    allowedOrigins: flags.isSet("cors") ? parseOrigins(flags.text("cors")) : [],
    hasProfiles: flags.bool("enable-pprof"),
    hasExtensiveMetrics: isExtensive(flags.text("metrics"), warnings),
    /**
     * Which NOSPACE alarms the member clears. Undefined: one that it has raised itself, and those of removed members. True:
     * also those that an operator has raised for it or for an unknown id. False: none, as etcd.
     */
    autoDisarmNospace: flags.isSet("auto-disarm-nospace") ? flags.bool("auto-disarm-nospace") : undefined,
    autoCompaction: parseAutoCompaction(flags.text("auto-compaction-mode"), flags.text("auto-compaction-retention")),
    compactsBeforeQuota: flags.bool("auto-compaction-before-quota"),
    /** 0 turns the check off. */
    scrubIntervalMs: flags.ms("scrub-interval"),
    /** 0 turns the check off. */
    corruptCheckMs: flags.ms("corrupt-check-time"),
    /** 0 turns the check off. */
    compactHashCheckMs: gates.get("CompactHashCheck") === false ? 0 : flags.ms("compact-hash-check-time"),
    limits: Object.freeze<Limits>({ ...DEFAULT_LIMITS, ...shares }),
    protectionGaps: protectionGaps({ ...written, flags }),
    /** Logged when the member starts. */
    warnings: warnings as readonly string[],
  });
}

/** As in etcd, every other value means 'basic'. */
function isExtensive(metrics: string, warnings: string[]): boolean {
  if (metrics !== "basic" && metrics !== "extensive") {
    warnings.push(`--metrics '${metrics}' is neither basic nor extensive: using basic`);
  }
  return metrics === "extensive";
}

function addressConfig(flags: FlagReader, dataDir: string, warnings: string[]) {
  const listenPeerUrls = flags.urls("listen-peer-urls");
  const listenClientUrls = flags.urls("listen-client-urls");
  const isSplit = flags.text("listen-client-http-urls") !== "";
  const listenClientHttpUrls = isSplit ? flags.urls("listen-client-http-urls") : [];
  for (const url of listenPeerUrls) checkListenUrl("listen-peer-urls", url);
  for (const url of listenClientUrls) checkListenUrl("listen-client-urls", url);
  for (const url of listenClientHttpUrls) {
    checkListenUrl("listen-client-http-urls", url);
    if (!listenClientUrls.some((other) => isSamePlace(url, other))) continue;
    throw new ConfigError(`cannot bind both --listen-client-urls and --listen-client-http-urls on the same url ${url}`);
  }
  const listenMetricsUrls = metricsUrls(flags, [...listenClientUrls, ...listenClientHttpUrls, ...listenPeerUrls]);
  // A metrics port serves no keys. Without TLS, it is a gap in the protection only if other machines can reach it.
  const tlsMetricsUrls = listenMetricsUrls.filter((url) => isSecureUrl(url) || !isLocal(url));
  // Node always allows this, so the flag has no field.
  flags.bool("socket-reuse-address");
  const source = { flags, protocols: tlsProtocols(flags, warnings), dataDir, warnings };
  return {
    listenPeerUrls,
    listenClientUrls,
    /** If not empty, plain HTTP is served here, and the other client URLs serve only gRPC. */
    listenClientHttpUrls,
    /** Further addresses for metrics and health checks. */
    listenMetricsUrls,
    /** Other processes may listen on the ports of this member. */
    sharesPorts: sharesPorts(flags),
    /** Undefined if no client URL uses TLS. */
    clientTls: clientTlsConfig(source, [...listenClientUrls, ...listenClientHttpUrls, ...tlsMetricsUrls]),
    peerTls: peerTlsConfig(source, listenPeerUrls),
    advertisePeerUrls: flags.urls("initial-advertise-peer-urls"),
    // Sorted as in etcd, because scripts use the first one of a member.
    advertiseClientUrls: [...flags.urls("advertise-client-urls")].sort() as readonly string[],
  };
}

function dataDirOf(flags: FlagReader): string {
  return directoryOf(flags.text("data-dir")) || `${flags.text("name")}.etcd`;
}

/** A member joins paths by the rules of POSIX. For those, C:\app\src is one name, all of which a "/.." would remove. */
function directoryOf(path: string): string {
  return process.platform === "win32" && path.includes("\\") ? win32.normalize(path) : path;
}

function sharesPorts(flags: FlagReader): boolean {
  const isWanted = flags.bool("socket-reuse-port");
  if (!isWanted || canSharePorts()) return isWanted;
  throw new ConfigError(
    `--socket-reuse-port needs Node 22.12 or newer, and this is ${process.versions.node}: start without it`,
  );
}

function metricsUrls(flags: FlagReader, others: readonly string[]): readonly string[] {
  const urls = flags.text("listen-metrics-urls") === "" ? [] : flags.urls("listen-metrics-urls");
  for (const url of urls) {
    checkListenUrl("listen-metrics-urls", url);
    if (isSecureUrl(url) && flags.text("cert-file") === "" && !flags.bool("auto-tls")) {
      throw new ConfigError(
        `client TLS key/cert (--cert-file, --key-file) must be provided for metrics secure url ${url}: ` +
          "give both, or use http in --listen-metrics-urls",
      );
    }
    if (!others.some((other) => isSamePlace(url, other))) continue;
    throw new ConfigError(`--listen-metrics-urls: ${url} is used for clients or members too: choose another port`);
  }
  return urls;
}

function authConfig(flags: FlagReader, env: Environment, warnings: string[]) {
  let bcryptCost = flags.int("bcrypt-cost", 0, 1_000);
  if (bcryptCost < MIN_BCRYPT_COST || bcryptCost > MAX_BCRYPT_COST) {
    warnings.push(`--bcrypt-cost ${bcryptCost} is not from ${MIN_BCRYPT_COST} to ${MAX_BCRYPT_COST}: using 10`);
    bcryptCost = 10;
  }
  return {
    authToken: parseAuthToken(flags.text("auth-token")),
    // Like etcd, treat 0 as the default.
    authTokenTtlMs: (flags.int("auth-token-ttl", 0, 1_000_000_000) || 300) * 1_000,
    bcryptCost,
    rootPassword: rootPasswordOf(flags.text("root-password-file"), env, warnings),
    /** Whether the common name of a client certificate is a user name. */
    areCertificatesUsers: flags.bool("client-cert-auth"),
  };
}

function clusterConfig(flags: FlagReader, advertisePeerUrls: readonly string[]) {
  const name = flags.text("name");
  const state = flags.text("initial-cluster-state");
  if (state !== "new" && state !== "existing") {
    throw new FlagValueError("initial-cluster-state", state, "neither new nor existing");
  }
  const join = joinConfig(flags);
  const discovery = discoveryConfig(flags);
  const initialCluster: readonly PeerSpec[] = flags.isSet("initial-cluster")
    ? parseInitialCluster(flags.text("initial-cluster"))
    : [{ name, urls: [...advertisePeerUrls].sort() }];
  return {
    name,
    join,
    discovery,
    /** Whether `initialCluster` has the members that `discovery` has led to. */
    isDiscovered: false,
    /** Only this member if `join` or `discovery` tells where to find the others. */
    initialCluster,
    initialClusterState: state as "new" | "existing",
    initialClusterToken: discovery?.kind === "registry" ? discovery.token : flags.text("initial-cluster-token"),
    forceNewCluster: flags.bool("force-new-cluster"),
    /** Whether the member may continue with the data of an etcd. */
    adoptEtcd: flags.bool("adopt-etcd"),
    /** Whether the member replaces damaged or lost data by that of another member. */
    heal: flags.bool("heal") || join !== undefined,
    /** The lowest version of etcd that this member reports, as X.Y. Undefined: that of the cluster. */
    etcdVersion: etcdVersion(flags.text("etcd-version")),
  };
}

function etcdVersion(value: string): string | undefined {
  if (value === "" || ETCD_RELEASES.has(value)) return value || undefined;
  throw new FlagValueError("etcd-version", value, `must be one of ${[...ETCD_RELEASES.keys()].join(", ")}`);
}

function timingConfig(flags: FlagReader) {
  const heartbeatMs = flags.int("heartbeat-interval", 1, 50_000);
  const electionMs = flags.int("election-timeout", 1, 50_000);
  if (5 * heartbeatMs > electionMs) {
    throw new ConfigError(
      `--election-timeout[${electionMs}ms] should be at least as 5 times as --heartbeat-interval[${heartbeatMs}ms]`,
    );
  }
  return { heartbeatMs, electionMs };
}

function quotaConfig(flags: FlagReader, warnings: string[]) {
  const given = flags.int("quota-backend-bytes", -Number.MAX_SAFE_INTEGER, Number.MAX_SAFE_INTEGER);
  const bytes = given || DEFAULT_QUOTA_BYTES;
  if (bytes > MAX_ADVISED_QUOTA_BYTES) {
    warnings.push(`--quota-backend-bytes ${bytes} is above ${MAX_ADVISED_QUOTA_BYTES}, the largest that is advised`);
  }
  return {
    /** Undefined if there is no limit. */
    quotaBytes: bytes < 0 ? undefined : bytes,
    /** The quota in responses to Status. Negative if there is no limit, as in etcd. */
    reportedQuotaBytes: bytes,
    prefixQuotas: parsePrefixQuotas(flags.list("prefix-quota")),
  };
}

/**
 * Checks the settings that create or join a cluster. They only matter while the member has no data:
 *
 * - This member is in --initial-cluster. If the cluster is new, it is there with exactly its advertised URLs.
 * - No URL is there twice.
 */
export function checkInitialCluster(config: Config): void {
  const own = config.initialCluster.find((peer) => peer.name === config.name);
  if (own === undefined) {
    throw new ConfigError(
      `couldn't find local name "${config.name}" in the initial cluster configuration: add ` +
        `${config.name}=${config.advertisePeerUrls.join(`,${config.name}=`)} to --initial-cluster`,
    );
  }
  const advertised = [...config.advertisePeerUrls].sort();
  if (config.initialClusterState === "new" && own.urls.join() !== advertised.join()) {
    throw new ConfigError(
      `--initial-cluster has ${own.name}=${own.urls.join()} but missing from --initial-advertise-peer-urls=${advertised.join()}`,
    );
  }
  const all = config.initialCluster.flatMap((peer) => peer.urls);
  if (new Set(all).size !== all.length) {
    throw new ConfigError(`--initial-cluster holds the same peer URL twice: ${all.join()}`);
  }
}

/** The timeout of a client's request: 5 seconds and two election timeouts, as in etcd. */
export function requestTimeoutMs(config: Pick<Config, "electionMs">): number {
  return 5_000 + 2 * config.electionMs;
}
