/** The list of all commands. A command is loaded only when it is used, so that each command starts quickly. */
import type { Entry, Program } from "./command.ts";

/** The programs that have a command. `quorate` has all commands. */
const QUORATE: readonly Program[] = ["quorate"];
const ETCDCTL: readonly Program[] = ["quorate", "etcdctl"];
/** Like ETCDCTL, for a command that etcd's own etcdctl lacks. */
const ADDITION: readonly Program[] = [...ETCDCTL];
const ETCDUTL: readonly Program[] = ["quorate", "etcdutl"];
const ALL: readonly Program[] = ["quorate", "etcdctl", "etcdutl"];

type Row = readonly [name: string, programs: Entry["programs"], load: Entry["load"]];

/** The help lists the commands in this order. Each task has a folder. */
const TASKS: Readonly<Record<string, readonly Row[]>> = {
  "Read and write keys": [
    ["put", ETCDCTL, async () => (await import("./keys/keys.ts")).put],
    ["get", ETCDCTL, async () => (await import("./keys/keys.ts")).get],
    ["del", ETCDCTL, async () => (await import("./keys/keys.ts")).del],
    ["edit", ADDITION, async () => (await import("./keys/declarations.ts")).edit],
    ["txn", ETCDCTL, async () => (await import("./keys/txn.ts")).txn],
    ["watch", ETCDCTL, async () => (await import("./keys/watch.ts")).watch],
    ["diff", ADDITION, async () => (await import("./keys/diff.ts")).diff],
    ["dump", ADDITION, async () => (await import("./keys/declarations.ts")).dump],
    ["apply", ADDITION, async () => (await import("./keys/declarations.ts")).apply],
  ],
  "Use leases, locks and elections": [
    ["lease grant", ETCDCTL, async () => (await import("./leases/lease.ts")).grant],
    ["lease keep-alive", ETCDCTL, async () => (await import("./leases/lease.ts")).keepAlive],
    ["lease timetolive", ETCDCTL, async () => (await import("./leases/lease.ts")).timeToLive],
    ["lease list", ETCDCTL, async () => (await import("./leases/lease.ts")).list],
    ["lease revoke", ETCDCTL, async () => (await import("./leases/lease.ts")).revoke],
    ["lock", ETCDCTL, async () => (await import("./leases/locks.ts")).lock],
    ["elect", ETCDCTL, async () => (await import("./leases/locks.ts")).elect],
  ],
  "Check a cluster": [
    ["doctor", ADDITION, async () => (await import("./monitor/declarations.ts")).doctor],
    ["console", ADDITION, async () => (await import("./monitor/declarations.ts")).webConsole],
    ["top", ADDITION, async () => (await import("./monitor/top.ts")).top],
    ["endpoint health", ETCDCTL, async () => (await import("./monitor/endpoints.ts")).health],
    ["endpoint status", ETCDCTL, async () => (await import("./monitor/endpoints.ts")).status],
    ["endpoint hashkv", ETCDCTL, async () => (await import("./monitor/endpoints.ts")).hashKv],
    ["alarm list", ETCDCTL, async () => (await import("./monitor/alarms.ts")).listAlarms],
    ["check perf", ETCDCTL, async () => (await import("./monitor/check.ts")).perf],
    ["check datascale", ETCDCTL, async () => (await import("./monitor/check.ts")).datascale],
  ],
  "Change the members": [
    ["member list", ETCDCTL, async () => (await import("./members/members.ts")).list],
    ["member add", ETCDCTL, async () => (await import("./members/members.ts")).add],
    ["member promote", ETCDCTL, async () => (await import("./members/members.ts")).promote],
    ["member update", ETCDCTL, async () => (await import("./members/members.ts")).update],
    ["member remove", ETCDCTL, async () => (await import("./members/members.ts")).remove],
    ["move-leader", ETCDCTL, async () => (await import("./members/move-leader.ts")).moveLeader],
  ],
  "Back up and restore": [
    ["backup", ADDITION, async () => (await import("./backup/backup.ts")).backup],
    ["recover", ADDITION, async () => (await import("./backup/recover/recover.ts")).recover],
    ["restore", QUORATE, async () => (await import("./backup/declarations.ts")).restore],
    ["archive list", QUORATE, async () => (await import("./backup/declarations.ts")).archiveList],
    ["archive verify", QUORATE, async () => (await import("./backup/declarations.ts")).archiveVerify],
    ["archive choose", QUORATE, async () => (await import("./backup/declarations.ts")).archiveChoose],
    ["snapshot save", ETCDCTL, async () => (await import("./backup/snapshots.ts")).save],
    ["snapshot status", ALL, async () => (await import("./backup/declarations.ts")).snapshotStatus],
    ["snapshot restore", ALL, async () => (await import("./backup/declarations.ts")).snapshotRestore],
  ],
  "Free space": [
    ["space", ADDITION, async () => (await import("./space/space.ts")).space],
    ["compaction", ETCDCTL, async () => (await import("./space/compaction.ts")).compaction],
    ["defrag", ALL, async () => (await import("./space/declarations.ts")).defrag],
    ["alarm disarm", ETCDCTL, async () => (await import("./monitor/alarms.ts")).disarm],
  ],
  "Examine and repair data": [
    ["inspect", QUORATE, async () => (await import("./repair/declarations.ts")).inspect],
    ["status", QUORATE, async () => (await import("./repair/declarations.ts")).status],
    ["hashkv", ETCDUTL, async () => (await import("./repair/declarations.ts")).hashKv],
    ["heal", QUORATE, async () => (await import("./repair/declarations.ts")).heal],
    ["force-new-cluster", QUORATE, async () => (await import("./repair/declarations.ts")).forceNewCluster],
    ["set-voters", QUORATE, async () => (await import("./repair/declarations.ts")).setVoters],
  ],
  "Control access": [
    ["certs", QUORATE, async () => (await import("./access/declarations.ts")).certs],
    ["audit", QUORATE, async () => (await import("./access/declarations.ts")).audit],
    ["auth enable", ETCDCTL, async () => (await import("./access/auth.ts")).enable],
    ["auth disable", ETCDCTL, async () => (await import("./access/auth.ts")).disable],
    ["auth status", ETCDCTL, async () => (await import("./access/auth.ts")).status],
    ["auth dump", ADDITION, async () => (await import("./access/auth.ts")).dump],
    ["auth apply", ADDITION, async () => (await import("./access/auth.ts")).apply],
    ["user add", ETCDCTL, async () => (await import("./access/users.ts")).add],
    ["user get", ETCDCTL, async () => (await import("./access/users.ts")).get],
    ["user list", ETCDCTL, async () => (await import("./access/users.ts")).list],
    ["user passwd", ETCDCTL, async () => (await import("./access/users.ts")).changePassword],
    ["user grant-role", ETCDCTL, async () => (await import("./access/users.ts")).grantRole],
    ["user revoke-role", ETCDCTL, async () => (await import("./access/users.ts")).revokeRole],
    ["user delete", ETCDCTL, async () => (await import("./access/users.ts")).remove],
    ["role add", ETCDCTL, async () => (await import("./access/roles.ts")).add],
    ["role get", ETCDCTL, async () => (await import("./access/roles.ts")).get],
    ["role list", ETCDCTL, async () => (await import("./access/roles.ts")).list],
    ["role grant-permission", ETCDCTL, async () => (await import("./access/roles.ts")).grantPermission],
    ["role revoke-permission", ETCDCTL, async () => (await import("./access/roles.ts")).revokePermission],
    ["role delete", ETCDCTL, async () => (await import("./access/roles.ts")).remove],
  ],
  "Move from or to etcd": [
    ["adopt", QUORATE, async () => (await import("./migration/declarations.ts")).adopt],
    ["import", QUORATE, async () => (await import("./migration/declarations.ts")).importEtcd],
    ["make-mirror", ETCDCTL, async () => (await import("./migration/mirror.ts")).makeMirror],
    ["downgrade validate", ETCDCTL, async () => (await import("./migration/downgrade.ts")).validate],
    ["downgrade enable", ETCDCTL, async () => (await import("./migration/downgrade.ts")).enable],
    ["downgrade cancel", ETCDCTL, async () => (await import("./migration/downgrade.ts")).cancel],
  ],
  "About this program": [
    ["version", ALL, async () => (await import("./about/version.ts")).version],
    ["completion", ALL, async () => (await import("./about/completion.ts")).completion],
    ["options", ETCDCTL, async () => (await import("./about/help.ts")).options],
  ],
};

const ENTRIES: readonly Entry[] = Object.entries(TASKS).flatMap(([task, rows]) =>
  rows.map(([name, programs, load]) => ({ name, task, programs, isAddition: programs === ADDITION, load })),
);

export const catalogOf = (program: Program): readonly Entry[] =>
  ENTRIES.filter(({ programs }) => programs.includes(program));
