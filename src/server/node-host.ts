import { promises as dns } from "node:dns";
import { readFileSync } from "node:fs";
import type { Backend } from "../../storage/backend.ts";
import { nodeDiskUsage } from "../../storage/disk/disk-usage.ts";
import { nodeDisk } from "../../storage/disk/node-disk.ts";
import { hasOpenFilesIn, lockHolder } from "../../storage/disk/node-lock.ts";
import { withoutSync } from "../../storage/disk/unsynced-disk.ts";
import { openLevelBackend } from "../../storage/store/level-backend.ts";
import type { NextSlice } from "../../storage/store/table.ts";
import type { Env } from "../platform/env.ts";
import type { AuditLog } from "../platform/logging/audit-log.ts";
import type { Logger } from "../platform/logging/log.ts";
import { CurrentState } from "../platform/member-state.ts";
import { heapHeadroomKeeper } from "../platform/memory/heap-headroom.ts";
import { MemoryPressure } from "../platform/memory/pressure.ts";
import { processMemory } from "../platform/memory/process-memory.ts";
import { Observer } from "../platform/metrics/observer.ts";
import { createNodeEnv } from "../platform/node-env.ts";
import { heapLimitBytes } from "../platform/process/heap-limit.ts";
import { type ConnectionRoom, connectionRoom, openFilesLimit } from "../platform/process/open-files.ts";
import { tuneEngine } from "../platform/process/tune-engine.ts";
import { claimSlice } from "../platform/scheduling/job.ts";
import { watchExpiries } from "../platform/tls/expiry.ts";
import { createMissingCertificate } from "../platform/tls/self-signed.ts";
import type { TlsConfig } from "../platform/tls/tls-config.ts";
import { TlsFiles } from "../platform/tls/tls-files.ts";
import type { TokenSigner } from "../platform/token-signer.ts";
import { ThreadedArchive } from "./archive/thread/threaded-archive.ts";
import { MemberPorts } from "./client-port/member-ports.ts";
import { withCertificateMetrics } from "./client-port/metrics/certificate-metrics.ts";
import { withDiskMetrics } from "./client-port/metrics/disk-metrics.ts";
import { withMemoryMetrics } from "./client-port/metrics/memory-metrics.ts";
import type { ReadMetrics } from "./client-port/metrics/process-metrics.ts";
import { readIdentities } from "./config/archive.ts";
import type { Config } from "./config/config.ts";
import type { RegistryConfig } from "./config/discovery.ts";
import { ConfigError } from "./config/flag-values.ts";
import { sharedSettings } from "./config/shared-settings.ts";
import { DataWatch } from "./datadir/files/data-watch.ts";
import { measureDiskUse } from "./datadir/files/disk-use.ts";
import { FullDisk } from "./datadir/files/full-disk.ts";
import { EntryDeaths } from "./datadir/start/entry-deaths.ts";
import { nextStartCheck } from "./datadir/start/next-start.ts";
import { waitForPredecessor } from "./datadir/start/predecessor.ts";
import type { Host } from "./lifecycle/host.ts";
import { createPasswords, passwordThreads } from "./member/auth/passwords.ts";
import { openPeerTransport } from "./peer/http-transport.ts";
import { DEFAULT_PEER_LIMITS, timeoutsFor } from "./peer/limits.ts";
import { PeerListener } from "./peer/peer-listener.ts";
import { peerAccess } from "./peer-access.ts";
import type { Source } from "./recovery/source.ts";

/** The time between two log lines while a store of an earlier version is converted. */
const COPY_REPORT_MS = 5_000;

/** The connections to --listen-metrics-urls. They are taken from those of clients. */
const METRICS_CONNECTIONS = 64;

export interface NodeHost extends Host {
  readonly state: CurrentState;
  readonly auditLog?: AuditLog | undefined;
  /** See src/server/datadir/start/predecessor.ts. */
  waitForPredecessor(): Promise<void>;
  /** Tunes V8, and keeps the process within the memory of the member. Not for a member within another program. */
  watchMemory(): void;
  /** Ends the threads of the host, and closes its ports. Only a process that continues without its member needs that. */
  close(): Promise<void>;
}

/**
 * Creates the host for a member on this machine. Rejects if a member cannot run with its certificates or limits. `readConfig`
 * returns the settings that a new start would have.
 */
export async function createNodeHost(
  config: Config,
  log: Logger,
  ofProcess: ReadMetrics,
  readConfig = (): Config => config,
): Promise<NodeHost> {
  const env = createNodeEnv();
  const rootPassword = await openRootPassword(config, log);
  const { clientTls, peerTls } = config;
  const peers = await openTlsFiles(peerTls, log);
  const clients = clientTls && (await openTlsFiles(clientTls, log));
  const room = roomForConnections(config, log);
  const signer = await openTokenSigner(config);
  const auditLog =
    config.auditLog &&
    (await (await import("../platform/logging/audit-log.ts")).AuditLog.open(config.auditLog, config.name, log));
  const archive = await openArchive(config);
  let reportAt = Number.NEGATIVE_INFINITY;
  const onCopied = (rows: number): void => {
    if (env.now() < reportAt) return;
    reportAt = env.now() + COPY_REPORT_MS;
    log.info({ rows }, "copying the state store, row by row");
  };
  const forMetrics = config.listenMetricsUrls.length === 0 ? 0 : Math.min(METRICS_CONNECTIONS, room.clients >> 2);
  const state = new CurrentState();
  const observer = new Observer({ hasCallSeconds: config.hasExtensiveMetrics });
  const { limits } = config;
  const pressure = new MemoryPressure(config.memoryBytes);
  /** Only the store that was opened last serves reads. */
  let store: Backend | undefined;
  const certificates = clients ? [clients, peers] : [peers];
  const withFiles = withDiskMetrics(ofProcess, () => measureDiskUse(config), log);
  const processMetrics = withCertificateMetrics(withMemoryMetrics(withFiles, pressure, limits), certificates, env);
  const maxConnections = { clients: room.clients - forMetrics, metrics: forMetrics };
  const common = { env, logger: log, auditLog };
  let describe: (() => Source) | undefined;
  const ports = new MemberPorts(config, {
    ...common,
    describe: () => describe?.(),
    tls: clients,
    state,
    observer,
    pressure,
    processMetrics,
    maxConnections,
  });
  const passwords = createPasswords(config.bcryptCost, passwordThreads(limits.passwordThreads));
  const listener = new PeerListener({
    ...common,
    listenUrls: config.listenPeerUrls,
    loneUrl: config.lonePeerUrl,
    sharesPorts: config.sharesPorts,
    tls: peers,
    limits: {
      ...timeoutsFor(config.electionMs),
      connections: room.peers,
      callSockets: room.calls,
      streamQueueBytes: limits.peerQueueBytes,
      receivingBytes: limits.peerReceivingBytes,
    },
  });
  const openPorts = async (): Promise<void> => {
    await listener.open();
    await ports.open();
  };
  // Shared ports would take connections away from the predecessor.
  const checkAddresses = config.sharesPorts ? async () => undefined : openPorts;
  const dataWatch = new DataWatch(config, env);
  const disk = dataWatch.guard(nodeDisk);
  const fullDisk = new FullDisk(log);
  const nextSlice: NextSlice = (kind) => claimSlice(env.scheduler.lanes[kind]);
  const { closeConnections, ...access } = peerAccess(config, env, peers);
  // A generated certificate has its own warning, with other advice.
  const expiryWatches = certificates
    .filter((files) => files.config.selfSigned === undefined && files.current().expiries.length > 0)
    .map((files) => watchExpiries(() => files.current().expiries, env, log));
  if (clients) expiryWatches.push(clients.clients.watch(env));
  return {
    env,
    log,
    state,
    observer,
    disk: config.unsafeNoFsync ? withoutSync(disk) : disk,
    dataWatch,
    fullDisk,
    openEntryDeaths: (data) => EntryDeaths.open(config, data, log),
    sharedSettings: () => sharedSettings(config, clients, peers),
    checkNextStart: nextStartCheck(config, { log, readConfig, openTokenSigner }),
    heapBytes: heapLimitBytes(),
    adoption: { usage: nodeDiskUsage, now: env.now, checkAddresses: openPorts },
    passwords,
    rootPassword,
    waitForPredecessor: () => waitForPredecessor(config, { env, log, lockHolder, hasOpenFilesIn, checkAddresses }),
    watchMemory() {
      tuneEngine();
      const memory = processMemory(log);
      if (memory === undefined) return;
      const keepHeapHeadroom = heapHeadroomKeeper(pressure.limitBytes);
      pressure.watch(memory, env, log, (areKept, residentBytes) => {
        store?.keepCache?.(areKept);
        memory.collectIfBuffersGrew();
        keepHeapHeadroom();
        memory.returnIfIdle(residentBytes);
      });
    },
    async close() {
      pressure.stop();
      for (const watch of expiryWatches) watch.cancel();
      archive?.close();
      closeConnections();
      await Promise.all([passwords.close(), listener.close(), ports.close(0)]);
      await auditLog?.close();
    },
    signer,
    auditLog,
    archive,
    replayBudget: {
      openBackend: (path) =>
        openLevelBackend(path, {
          disk: nodeDisk,
          nextSlice,
          cacheBytes: limits.cacheBytes,
          loadBytes: limits.flushAtBytes,
        }),
      freeBytes: nodeDiskUsage.freeBytes,
      hasMemory: () => pressure.level === 0,
    },
    // The store is always synced: it would be damaged by a crash otherwise.
    async openBackend(path, onFailure, isForRepair) {
      const { cacheBytes, listCacheBytes, flushAtBytes: loadBytes } = limits;
      const opened = await openLevelBackend(path, {
        disk,
        nextSlice,
        onCopied,
        onFailure,
        isForRepair,
        cacheBytes,
        listCacheBytes,
        loadBytes,
        largeBytes: isForRepair ? Number.POSITIVE_INFINITY : limits.largeStoreBytes,
        onMuchCopied: pressure.checkNow,
        ...(onFailure !== undefined && { repeatWrite: fullDisk.repeatWrite }),
        onKeyFileError: (error) =>
          log.warn({ error: String(error) }, "could not use a key file; starts and hashes take longer"),
      });
      // A store that is being received has no reads.
      if (onFailure !== undefined) store = opened;
      return opened;
    },
    freeBytes: nodeDiskUsage.freeBytes,
    resolveHost,
    discover: (given, signal) => discoverMembers(given, env, log, signal),
    ...access,
    createTransport: (identity, callbacks) =>
      openPeerTransport({ listener, identity, ownAddress: config.ownAddress, callbacks }),
    answerPeers: (handler) => {
      listener.handle = handler;
    },
    answerDoctor: (handler) => {
      describe = handler;
    },
    clientCounts: () => ports.clientCounts(),
    sendClientsOn: () => ports.sendClientsOn(),
    openPorts,
    attachPorts: ({ server }, stopping, isReplayed) => ports.attach(server, stopping, isReplayed),
  };
}

/**
 * Reads the password of root once, because its file may be a pipe. A bad one stops a new member before it creates data. A member
 * with data seldom needs it, and fails only then.
 */
async function openRootPassword(config: Config, log: Logger): Promise<Host["rootPassword"]> {
  try {
    const password = config.rootPassword?.();
    return password === undefined ? undefined : () => password;
  } catch (error) {
    const hasLog = (await nodeDisk.list(config.walDir)).some((name) => name.endsWith(".wal"));
    if (!hasLog || !(error instanceof ConfigError)) throw error;
    log.warn({ error: error.message }, "the root password cannot be used; only a new member needs it");
    return () => {
      throw error;
    };
  }
}

/** Rejects if a key is invalid. An archive that is away does not prevent a start. */
async function openArchive({ archive: settings }: Config): Promise<ThreadedArchive | undefined> {
  if (settings === undefined) return undefined;
  const { place, recipients } = settings;
  const identities = readIdentities("archive-identity-file", settings.identityFile);
  const archive = new ThreadedArchive({ place, recipients, identities });
  if (recipients.length + identities.length > 0) await archive.check();
  return archive;
}

async function openTlsFiles(config: TlsConfig, log: Logger): Promise<TlsFiles> {
  await createMissingCertificate(config, log);
  return new TlsFiles(config, log);
}

/** Divides the connections that the limit of open files allows. Throws if that is too low for a member. */
function roomForConnections({ limits, join }: Config, log: Logger): ConnectionRoom {
  const { connections: peers, callSockets, replicaCallSockets } = DEFAULT_PEER_LIMITS;
  const calls = join?.asReplica ? replicaCallSockets : callSockets;
  const wanted = { clients: limits.clientConnections, peers, calls };
  const openFiles = openFilesLimit();
  const room = connectionRoom(openFiles, wanted);
  if (room.clients < wanted.clients) {
    log.warn(
      { "open-files": openFiles, "client-connections": room.clients, "peer-connections": room.peers },
      `few open files: with more than ${openFiles} (ulimit -n) this member would take more connections`,
    );
  }
  return room;
}

/** Rejects if the keys are missing or invalid. */
async function openTokenSigner({ authToken }: Config): Promise<TokenSigner | undefined> {
  if (authToken.kind === "simple") return undefined;
  const { privateKeyFile, publicKeyFile } = authToken;
  const { createTokenSigner } = await import("../platform/token-signer.ts");
  try {
    const read = (path?: string) => (path === undefined ? undefined : readFileSync(path));
    return createTokenSigner({ ...authToken, privateKey: read(privateKeyFile), publicKey: read(publicKeyFile) });
  } catch (error) {
    throw new ConfigError(`--auth-token: ${error instanceof Error ? error.message : error}`);
  }
}

/** Only a new member needs these modules. */
async function discoverMembers(config: Config, env: Env, log: Logger, signal: AbortSignal): Promise<Config> {
  const { discover } = await import("./datadir/discovery/discover.ts");
  const { resolveService } = await import("../platform/network/service-records.ts");
  const { GrpcRegistry } = await import("./client-port/rpc/grpc-registry.ts");
  const openRegistry = (given: RegistryConfig) =>
    new GrpcRegistry(given, new TlsFiles(given.tls, log).current().client);
  return await discover(config, { env, log, signal, resolveHost, resolveService, openRegistry });
}

/** Returns one address of the host. Prefers IPv4, like etcd. */
async function resolveHost(host: string): Promise<string> {
  return (await dns.lookup(host.replace(/^\[(.*)\]$/, "$1"), { order: "ipv4first" })).address;
}
