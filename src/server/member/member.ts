import { decode } from "../../../proto/codec.ts";
import { AlarmType } from "../../../proto/generated/etcdserverpb.ts";
import * as raftpb from "../../../proto/generated/raftpb.ts";
import { unappliedMarked } from "../../../raft/raft.ts";
import type { NodeId } from "../../../raft/types.ts";
import { readDigest } from "../../../storage/wal/wal-digest.ts";
import { limitsOf, PATIENT } from "../../api/call-limits.ts";
import type { Env } from "../../platform/env.ts";
import type { AuditOutput } from "../../platform/logging/audit-line.ts";
import { QuietLog } from "../../platform/logging/quiet-log.ts";
import type { TokenSigner } from "../../platform/token-signer.ts";
import type { Archive } from "../archive/archive.ts";
import { Archiver } from "../archive/member/archiver.ts";
import type { ArchiverDeps, ReplayBudget } from "../archive/member/context.ts";
import { type Config, requestTimeoutMs } from "../config/config.ts";
import { openGaps } from "../config/protection.ts";
import type { RootPassword } from "../config/root-password.ts";
import { sharedSettings } from "../config/shared-settings.ts";
import { memberDirOf } from "../datadir/files/state-files.ts";
import { refuseLostDisk } from "../datadir/start/join.ts";
import { type MemberData, release } from "../datadir/start/member-data.ts";
import { ask } from "../peer/question.ts";
import type { PeerCallbacks, PeerHttpHandler, PeerIdentity, PeerTransport } from "../peer/transport.ts";
import type { Source } from "../recovery/source.ts";
import { KnownPeers } from "../replication/known-peers.ts";
import { LostDiskCheck } from "../replication/lost-disk-check.ts";
import type { Part } from "../replication/part.ts";
import { PeerInbox } from "../replication/peer-inbox.ts";
import { Replicator, type ReplicatorDeps } from "../replication/replicator.ts";
import { AS_ROOT } from "../state/auth/access.ts";
import type { Command } from "../state/command.ts";
import { AuditTrail } from "./audit/audit-trail.ts";
import { AccessControl } from "./auth/access-control.ts";
import type { Passwords } from "./auth/passwords.ts";
import { RootSetup } from "./auth/root-setup.ts";
import { ClusterKeeper } from "./cluster/cluster-keeper.ts";
import { type ClientCounts, Reconnections } from "./cluster/reconnections.ts";
import { ReleaseCheck } from "./cluster/release-check.ts";
import { diskDelayText } from "./cluster/resignation.ts";
import { promoteIfMarked } from "./cluster/self-promotion.ts";
import { SettingsCheck } from "./cluster/settings-check.ts";
import { versionsOf } from "./cluster/versions.ts";
import { CountedChanges } from "./counted-changes.ts";
import { LeaseKeeper } from "./leases/lease-keeper.ts";
import { createServer, type MemberParts, RoleListeners } from "./member-server.ts";
import { createPeerRoutes } from "./peer-routes.ts";
import { PrefixQuotas } from "./prefix-quotas.ts";
import { Copies } from "./repair/copies.ts";
import { Donor } from "./repair/donor.ts";
import { Rescue, type RescueDeps } from "./repair/rescue.ts";
import { Scrubber, type ScrubberDeps } from "./repair/scrubber.ts";
import { RestartCheck, type RestartDeps } from "./restart-check.ts";
import { sourceOfRunning } from "./running-source.ts";
import type { Server } from "./server.ts";
import { KnownTimeline } from "./timeline/known-timeline.ts";
import { TimelineKeeper } from "./timeline/timeline-keeper.ts";
import { positionOf } from "./upkeep/store-comparison.ts";
import { Upkeep } from "./upkeep/upkeep.ts";
import { watchLimits } from "./watch-limits.ts";
import { Watches } from "./watches.ts";

/**
 * A former leader keeps running this long. Its clients get the responses to requests that waited for the transfer, and the other
 * members need not handle its closed connections while they commit the first entries of the new term.
 */
const AFTER_HANDOVER_MS = 100;

/** The member is ready only when such a part is. */
type Gate = Part & { readonly ready: Promise<void> };

export interface MemberDeps extends ReplicatorDeps, RestartDeps {
  /** The clock of leases, simple tokens and automatic compaction, which tests move forward. The default is `env`. */
  readonly clock?: Env;
  readonly createTransport: (identity: PeerIdentity, callbacks: PeerCallbacks) => Promise<PeerTransport>;
  readonly passwords: Passwords;
  readonly auditLog?: AuditOutput | undefined;
  readonly entryDeaths?: Part | undefined;
  /** Only for a real client port. */
  readonly clientCounts?: () => ClientCounts;
  /** The default has the settings of the configuration, without certificate authorities. */
  readonly sharedSettings?: SettingsCheck["own"];
  /** That of `config.archive`. */
  readonly archive?: Archive | undefined;
  /** Without it, a verification of the archive only compares checksums. */
  readonly replayBudget?: ReplayBudget | undefined;
  readonly stopIfOutdated?: ArchiverDeps["stopIfOutdated"];
  readonly retirement?: RescueDeps["retirement"];
  readonly rootPassword?: RootPassword | undefined;
  /** Signs the tokens of users. Without it, logins give simple tokens. */
  readonly signer?: TokenSigner | undefined;
  /** Heap limit of this process; none by default. */
  readonly heapBytes?: number;
  /** The member was removed from the cluster. The caller must stop it, which is not an error. Called once. */
  readonly onRemoved: () => void;
  /** The alarm CORRUPT was raised for this member or for all members. */
  readonly onCorrupt?: (() => void) | undefined;
  readonly onDamagedLog?: ScrubberDeps["onDamagedLog"];
  /** For --join (src/server/lifecycle/joining/autopilot.ts). */
  readonly createAutopilot?: (replicator: Replicator, cluster: ClusterKeeper) => Gate;
  /** See src/server/lifecycle/recovery-poll.ts. */
  readonly createRecoveryPoll?: (replicator: Replicator, cluster: ClusterKeeper) => Gate;
}

export interface Member {
  readonly server: Server;
  /** Resolves when this member has announced itself and knows the cluster version. Then it can serve clients. */
  readonly ready: Promise<void>;
  /** Replicates a command of the program that contains this member. The command has all permissions. */
  propose(command: Command): Promise<void>;
  /** Asks the other members for their votes now instead of after an election timeout. */
  campaign(): void;
  /** Counts the time-to-live of a lease anew, at once. Returns false if this member does not lead, or the lease has expired. */
  extendLease(id: bigint): boolean;
  /** If this member leads, revokes the leases that have expired. Resolves when that is done. */
  expireLeases(): Promise<void>;
  readonly withdraw: Replicator["withdraw"];
  /** What this member has, for a survey. See `describeData` for the `callers`. */
  describe(callers?: readonly string[]): Source;
  /** Resolves when the other members can take over the clients of this member, or after a time limit. */
  readonly awaitReconnections: Reconnections["wait"];
  /**
   * First half of a stop. Transfers the leadership if possible, and ends the removal of compacted revisions together with
   * the calls that wait for it. All other calls are still served.
   */
  handOver(): Promise<void>;
  /** Second half. Resolves when all callers are answered, all data is on disk, and all work has ended. */
  stop(): Promise<void>;
}

/**
 * Creates a member from the replicator and its parts, and starts it. The member owns `data`, and closes it when it stops or
 * when this function rejects.
 */
export async function startMember(config: Config, data: MemberData, deps: MemberDeps): Promise<Member> {
  /** Closes all that is open so far. */
  let close = (): Promise<void> => release(data);
  try {
    const before = { ...data.restored.before, digest: await readDigest(data.wal, data.restored.before.index) };
    const restored = { ...data.restored, before, isBehind: data.isBehind };
    const inbox = new PeerInbox(data);
    const known = new KnownTimeline(deps, config, data.timeline);
    const transport = await deps.createTransport(identityOf(config, data, known), inbox);
    close = () => transport.close().finally(() => release(data));
    const parts = createParts(config, { ...data, restored }, deps, transport, inbox, known);
    close = () => parts.replicator.stop();
    return run(parts, deps.createAutopilot?.(parts.replicator, parts.cluster), deps);
  } catch (error) {
    await close().catch((reason: unknown) => deps.log.warn({ error: String(reason) }, "could not clean up"));
    throw error;
  }
}

/** Creates the replicator and its parts, and connects them with the messages of other members. Starts nothing. */
function createParts(
  config: Config,
  data: MemberData,
  deps: MemberDeps,
  transport: PeerTransport,
  inbox: PeerInbox,
  known: KnownTimeline,
): MemberParts {
  const { env, clock = env, log, onFatal, heapBytes = Number.POSITIVE_INFINITY } = deps;
  const { machine } = data;
  const isCorrupt = (): boolean => upkeep.corruptionAlarm.isCorrupt;
  const replicator: Replicator = new Replicator(config, data, deps, transport, isCorrupt);
  const lostDiskCheck = createLostDiskCheck(replicator, data, onFatal);
  const limitsOfWatches = watchLimits(config.limits, config.maxRequestBytes);
  const rootSetup = deps.rootPassword && new RootSetup(replicator, deps.passwords, deps.rootPassword);
  const access = new AccessControl({
    ...deps,
    scope: replicator.scope,
    machine,
    rootSetup,
    tokenTtlMs: config.authTokenTtlMs,
    areCertificatesUsers: config.areCertificatesUsers,
    caughtUp: () => replicator.reads.sharedBarrier(),
    requestTimeoutMs: requestTimeoutMs(config),
  });
  const watches = new Watches({ env, scope: replicator.scope, mvcc: machine.mvcc, limits: limitsOfWatches, onFatal });
  const peers = new KnownPeers(replicator);
  const takesNoRenewals = (): boolean => cluster.readiness.whyNotReady !== undefined || timeline.isUnborn;
  const leases = new LeaseKeeper(replicator, clock, takesNoRenewals);
  const upkeep: Upkeep = new Upkeep(replicator, {
    clock,
    heapBytes,
    nospaceNote: data.nospaceNote,
    freeBytes: deps.disk.freeBytes?.bind(deps.disk, memberDirOf(config)),
    transferLeadership: (to) => cluster.leadership.transferTo(to),
    onFatal,
  });
  if (deps.onCorrupt !== undefined) upkeep.corruptionAlarm.onCorrupt(deps.onCorrupt);
  const timeline: TimelineKeeper = new TimelineKeeper(replicator, data, known, () =>
    cluster.departure.leave("refused"),
  );
  const cluster = new ClusterKeeper(replicator, data, lostDiskCheck, timeline, rootSetup, deps.onRemoved, isCorrupt);
  const roles = new RoleListeners();
  const copies = createCopies(replicator, upkeep, deps);
  const scrubber = new Scrubber(replicator, { ...deps, wal: data.wal, fetchRows: copies.fetchRows });
  const restart = new RestartCheck(replicator, deps);
  const isServing = (): boolean =>
    !cluster.departure.isLeaving &&
    cluster.readiness.refusal === undefined &&
    cluster.readiness.sendingAway === undefined;
  const settings = new SettingsCheck(replicator, peers, deps.sharedSettings ?? (() => sharedSettings(config)));
  const isWaiting = (id: bigint): boolean => replicator.proposals.isWaiting(id);
  const audit = deps.auditLog && new AuditTrail({ output: deps.auditLog, cluster: machine.cluster, isWaiting });
  const archiver =
    deps.archive && config.archive && !config.archive.isReadOnly
      ? new Archiver(replicator, {
          archive: deps.archive,
          settings: config.archive,
          peers,
          disk: deps.disk,
          replayBudget: deps.replayBudget,
          freeHeapBytes: () => upkeep.memory.quotaBytes * (1 - upkeep.memory.share),
          wal: data.wal,
          databases: upkeep.databases,
          isCorrupt,
          stopIfOutdated: deps.stopIfOutdated,
          timeline: () => known.timeline,
          ready: cluster.born,
        })
      : undefined;
  const parts = {
    replicator,
    rescue: new Rescue(replicator, { wal: data.wal, databases: upkeep.databases, retirement: deps.retirement }),
    restart,
    reconnections: new Reconnections(replicator, isServing, deps.clientCounts),
    peers,
    settings,
    audit,
    archiver,
    access,
    watches,
    leases,
    upkeep,
    prefixQuotas: createPrefixQuotas(replicator, onFatal),
    scrubber,
    cluster,
    roles,
  };
  inbox.open({
    lostDiskCheck,
    log: new QuietLog(env, log),
    isNospace: () => replicator.machine.alarms.isActive(AlarmType.NOSPACE),
    enqueue: (input) => {
      if (input.kind !== "message" || timeline.firstElection.admits(input.message)) replicator.enqueue(input);
    },
    routes: routesOf(parts, copies),
    receiveSnapshot: async (message, file) => {
      await timeline.branches.checkSnapshot(message);
      await replicator.snapshotReceiver.receive(message, file);
    },
    onRefused: () => cluster.departure.leave("refused"),
  });
  return parts;
}

function run(parts: MemberParts, autopilot: Gate | undefined, deps: MemberDeps): Member {
  const { entryDeaths, disk, onFatal } = deps;
  const { replicator, access, watches, leases, upkeep, cluster, roles } = parts;
  const poll = deps.createRecoveryPoll?.(replicator, cluster);
  replicator.run([
    access,
    watches,
    leases,
    upkeep,
    cluster.timeline,
    cluster.timeline.branches,
    cluster.timeline.firstElection,
    cluster.readiness,
    cluster,
    cluster.priorities,
    roles,
    parts.scrubber,
    new CountedChanges(replicator.observer),
    parts.peers,
    parts.settings,
    new ReleaseCheck(replicator),
    ...(parts.prefixQuotas ? [parts.prefixQuotas] : []),
    ...(parts.audit ? [parts.audit] : []),
    ...(parts.archiver ? [parts.archiver] : []),
    ...(autopilot ? [autopilot] : []),
    ...(poll ? [poll] : []),
    ...(entryDeaths ? [entryDeaths] : []),
  ]);
  const { ready: isListed } = autopilot ?? cluster;
  const isMember = Promise.all([isListed, poll?.ready, cluster.born]).then(() => undefined);
  const { archiver } = parts;
  const joined = archiver ? isMember.then(() => archiver.checked) : isMember;
  const checkOwnStore = () => upkeep.corruptionCheck.checkOwnStore();
  const ready = replicator.config.initialCorruptCheck ? joined.then(checkOwnStore) : joined;
  // If the member stops before it is ready, only callers that await `ready` get the error.
  ready.then(
    () => {
      cluster.readiness.ready();
      cluster.priorities.ready();
      logMissingProtections(replicator);
    },
    () => undefined,
  );
  // The birth of the timeline may wait for this promotion.
  cluster.ready.then(
    () => promoteIfMarked(replicator, cluster, disk).catch(onFatal),
    () => undefined,
  );
  return {
    server: createServer(parts),
    ready,
    propose: (command) => replicator.propose(command),
    campaign: () => replicator.enqueue({ kind: "campaign" }),
    extendLease: (id) => leases.clock.extend(id),
    expireLeases: () => leases.expire(),
    awaitReconnections: (signalAt) => parts.reconnections.wait(signalAt),
    handOver: async () => {
      upkeep.stopCompacting();
      cluster.priorities.stop();
      if (!replicator.isLeader) return;
      await cluster.leadership.handOver("before stopping");
      if (!replicator.isLeader) await replicator.scope.sleep(AFTER_HANDOVER_MS);
    },
    withdraw: (reason, refusal) => replicator.withdraw(reason, refusal),
    describe: (callers) => ({
      ...sourceOfRunning(replicator, cluster.timeline.record, callers),
      archivedRival: archiver?.localRival,
    }),
    stop: () => replicator.stop(),
  };
}

function logMissingProtections({ config, machine, log }: Replicator): void {
  for (const reason of openGaps(config.protectionGaps, machine.auth.isEnabled)) {
    log.error({ reason }, "a setting asks for protection that this member does not give");
  }
}

function identityOf(
  config: Config,
  { memberId, clusterId, machine }: MemberData,
  timeline: KnownTimeline,
): PeerIdentity {
  return {
    timeline,
    memberId,
    clusterId,
    get serverVersion() {
      return versionsOf(machine.cluster, config.etcdVersion).server;
    },
    peerUrls: config.advertisePeerUrls,
  };
}

function createPrefixQuotas(replicator: Replicator, onFatal: MemberDeps["onFatal"]): PrefixQuotas | undefined {
  const { config, env, scope, machine, reads } = replicator;
  if (config.prefixQuotas.length === 0) return undefined;
  return new PrefixQuotas(config.prefixQuotas, {
    env,
    scope,
    machine,
    caughtUp: () => reads.sharedBarrier(),
    requestTimeoutMs: requestTimeoutMs(config),
    queueBytes: config.limits.pendingProposalBytes,
    onFatal,
  });
}

function createLostDiskCheck(replicator: Replicator, data: MemberData, onFatal: MemberDeps["onFatal"]): LostDiskCheck {
  const { config, scope, log, transport } = replicator;
  const { memberId, isBootstrapping } = data;
  return new LostDiskCheck({
    scope,
    log,
    transport,
    electionMs: config.electionMs,
    isBootstrapping,
    peers: isBootstrapping ? initialMembers(data).filter((id) => id !== memberId) : [],
    check: (members) => refuseLostDisk(config, members, memberId),
    onRefused: onFatal,
  });
}

/** The first members of the cluster. Their entries may not be applied yet. */
function initialMembers({ machine, restored }: MemberData): NodeId[] {
  const applied = machine.cluster.members().map(({ id }) => id);
  return [...applied, ...Array.from(restored.entries, ({ data }) => decode(raftpb.ConfChange, data).nodeId)];
}

function createCopies(replicator: Replicator, { corruptionAlarm }: Upkeep, { disk }: MemberDeps): Copies {
  const { env, config, clusterId, memberId, machine, backend } = replicator;
  const others = () => machine.cluster.members().filter(({ id }) => id !== memberId);
  return new Copies({
    env,
    disk,
    config,
    clusterId,
    peers: () =>
      others().map(
        ({ id }) =>
          (question, argument) =>
            ask(replicator, id, question, { argument }),
      ),
    integrity: () => (corruptionAlarm.isCorrupt || replicator.isStopping ? undefined : backend.integrity),
  });
}

function routesOf(
  { replicator, access, leases, upkeep, cluster, archiver, audit, settings, reconnections }: MemberParts,
  copies: Copies,
): PeerHttpHandler {
  const { config, env } = replicator;
  const { cluster: members } = replicator.machine;
  const donor = new Donor(replicator, cluster.ready, () => upkeep.corruptionAlarm.isCorrupt);
  return createPeerRoutes({
    settings,
    reconnections,
    archiver,
    donate: (to, neededIndex) => donor.donate(to, neededIndex),
    copies: (path) => copies.handle(path),
    memberId: replicator.memberId,
    clusterId: replicator.clusterId,
    cluster: members,
    announcements: () => unappliedMarked(replicator.raft),
    leases: leases.requests,
    promote: async (id, caller, address) => {
      const limits = limitsOf(PATIENT.signal, env.now() + requestTimeoutMs(config));
      await access.awaitLogin({ ...limits, ...caller });
      const serve = async (listeners = {}) => {
        access.check({ ...caller, ...listeners }, AS_ROOT);
        return await cluster.membership.promoteHere(id, { ...limits, ...listeners });
      };
      const call = { user: access.nameOf(caller), address, operation: "MemberPromote" };
      return await (audit?.forwarded(call, { ID: id }, serve) ?? serve());
    },
    readBarrier: () => replicator.reads.barrier(PATIENT),
    hashKv: (revision, isFresh) => upkeep.hashes.ask(revision, isFresh),
    timeline: (question) => cluster.timeline.answer(question),
    standing: (request) => cluster.priorities.standings.answer(request),
    readiness: cluster.readiness,
    diskDelay: () => diskDelayText(replicator),
    capacity: () => upkeep.disk.answer(),
    receivedFiles: () => replicator.snapshotReceiver.receivedFiles,
    position: () => positionOf(replicator.machine),
    versions: () => versionsOf(members, config.etcdVersion),
  });
}
