import type { SoftState } from "../../../raft/types.ts";
import { mvccValues, wouldWait } from "../../../storage/mvcc-values.ts";
import { withLimits } from "../../api/call-limits.ts";
import { promised } from "../../api/waiter.ts";
import type { Archiver } from "../archive/member/archiver.ts";
import type { KnownPeers } from "../replication/known-peers.ts";
import type { Part } from "../replication/part.ts";
import type { Replicator } from "../replication/replicator.ts";
import type { AuditTrail } from "./audit/audit-trail.ts";
import type { AccessControl } from "./auth/access-control.ts";
import { catchUp } from "./catch-up.ts";
import { ClientWrites } from "./client-writes.ts";
import type { ClusterKeeper } from "./cluster/cluster-keeper.ts";
import { downgrade } from "./cluster/downgrade.ts";
import type { Reconnections } from "./cluster/reconnections.ts";
import type { SettingsCheck } from "./cluster/settings-check.ts";
import { versionsOf } from "./cluster/versions.ts";
import type { LeaseKeeper } from "./leases/lease-keeper.ts";
import { measure } from "./measurements.ts";
import type { PrefixQuotas } from "./prefix-quotas.ts";
import type { Rescue } from "./repair/rescue.ts";
import type { Scrubber } from "./repair/scrubber.ts";
import type { RestartCheck } from "./restart-check.ts";
import type { Server } from "./server.ts";
import { problemsOf, statusOf } from "./status.ts";
import type { Upkeep } from "./upkeep/upkeep.ts";
import type { Watches } from "./watches.ts";

export interface MemberParts {
  readonly replicator: Replicator;
  readonly access: AccessControl;
  readonly audit: AuditTrail | undefined;
  readonly archiver: Archiver | undefined;
  readonly watches: Watches;
  readonly leases: LeaseKeeper;
  readonly upkeep: Upkeep;
  readonly prefixQuotas: PrefixQuotas | undefined;
  readonly scrubber: Scrubber;
  readonly cluster: ClusterKeeper;
  readonly rescue: Rescue;
  readonly restart: RestartCheck;
  readonly reconnections: Reconnections;
  readonly peers: KnownPeers;
  readonly settings: SettingsCheck;
  readonly roles: RoleListeners;
}

/** Notifies services when the leader, the term or the role of this member changes. */
export class RoleListeners implements Part {
  readonly #callbacks = new Set<(state: SoftState) => void>();

  add(callback: (state: SoftState) => void): () => void {
    this.#callbacks.add(callback);
    return () => this.#callbacks.delete(callback);
  }

  roleChanged(state: SoftState): void {
    for (const callback of this.#callbacks) callback(state);
  }
}

/** Connects the interface of the services with the parts of the member. */
export function createServer(parts: MemberParts): Server {
  const { replicator, access, watches, leases, upkeep, cluster, roles } = parts;
  const { config, env, log, machine, backend, reads } = replicator;
  const writes = new ClientWrites(env, log, replicator, access, upkeep, parts.prefixQuotas);
  const propose: Server["propose"] = (command, limits) => promised((waiter) => writes.submit(command, limits, waiter));
  const versions: Server["versions"] = () => versionsOf(machine.cluster, config.etcdVersion);
  const readBarrier: Server["readBarrier"] = (limits) => {
    const { refusal } = cluster.readiness;
    return refusal === undefined ? reads.barrier(limits) : Promise.reject(refusal);
  };
  const lowestReported = () => cluster.version.lowestReported();
  const downgradeDeps = { log, cluster: machine.cluster, versions, lowestReported, readBarrier, propose };
  return {
    memberId: replicator.memberId,
    clusterId: replicator.clusterId,
    state: machine,
    watch: watches.hub,
    access,
    audit: parts.audit,
    versions,
    header: (revision) => writes.header(revision),
    submit: writes.submit,
    propose,
    values: (versions) => mvccValues(backend, versions),
    wouldWait: (version) => wouldWait(backend, version),
    awaitReadBarrier: reads.wait,
    readBarrier,
    catchUp: (limits) => catchUp(readBarrier, limits, env.now() + config.limits.readRetryMs),
    membership: cluster.membership,
    moveLeader: (target, limits) => withLimits(env, cluster.priorities.moveAndHold(target), limits),
    nextLeaseId: () => {
      for (;;) {
        const id = (BigInt(env.random(2 ** 26)) << 26n) | BigInt(env.random(2 ** 26));
        if (id !== 0n && machine.leases.get(id) === undefined) return id;
      }
    },
    leaseIds: (meter) => leases.ids(meter),
    leaseKeepAlive: (id, limits, waiter) => leases.requests.keepAlive(id, limits, waiter),
    leaseTimeToLive: (id, withKeys, limits) => leases.requests.timeToLive(id, withKeys, limits),
    hashKv: (revision, limits) => withLimits(env, upkeep.hashes.ask(revision), limits),
    hashStore: (limits) => withLimits(env, upkeep.hashes.askStore(), limits),
    openDatabase: (signal, takesSegments) => parts.rescue.openDatabase(signal, takesSegments),
    compactionFinished: (limits) => withLimits(env, upkeep.compacted(), limits),
    defragment: (limits) => withLimits(env, upkeep.defragmenter.defragment(), limits),
    downgrade: (action, version, limits) => downgrade(downgradeDeps, action, version, limits),
    isCorrupt: () => upkeep.corruptionAlarm.isCorrupt,
    onCorrupt: (callback) => upkeep.corruptionAlarm.onCorrupt(callback),
    restartObstacles: () => parts.restart.obstacles(),
    movedTo: () => {
      const listed = machine.cluster.member(replicator.memberId)?.peerURLs;
      const urls = config.advertisePeerUrls;
      return listed === undefined || urls.some((url) => listed.includes(url)) ? undefined : urls;
    },
    settings: parts.settings,
    replicaLagMs: () => cluster.readiness.replicaLagMs,
    readiness: cluster.readiness,
    withdrawn: replicator.withdrawn,
    status: () => statusOf(replicator, upkeep, cluster.resignation),
    problems: () => problemsOf(upkeep, cluster.resignation),
    measure: () => measure(replicator, watches, upkeep, cluster.timeline, parts.archiver),
    prefixUses: () => parts.prefixQuotas?.uses() ?? [],
    onLeaderChange: (callback) => roles.add(callback),
  };
}
