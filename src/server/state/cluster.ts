import { Member } from "../../../proto/generated/etcdserverpb.ts";
import { type ConfChange, ConfChangeType } from "../../../proto/generated/raftpb.ts";
import { must } from "../../../raft/assert.ts";
import type { Backend } from "../../../storage/backend.ts";
import { type MemberRole, withRoleFlags } from "../../../storage/member-role.ts";
import {
  CLUSTER_VERSION,
  DOWNGRADE,
  memberKey,
  parseMemberKey,
  REMOVED_MEMBER,
  STORAGE_VERSION,
} from "../../../storage/schema.ts";
import {
  booleanOf,
  downgradeJson,
  maxLearnersOf,
  memberJson,
  memberOf,
  parseDowngradeJson,
  parseMemberJson,
  parseObject,
  StoredJsonError,
} from "../../../storage/stored-json.ts";
import { type ApiError, errors } from "../../api/errors.ts";
import { compareVersions, NEWEST_ETCD_VERSION } from "../../api/versions.ts";
import type { Cluster, ClusterMember } from "./machine.ts";
import { UnknownCommandError } from "./unknown-command.ts";

const ADDED_ROLES: Readonly<Record<number, MemberRole>> = {
  [ConfChangeType.ConfChangeAddNode]: "voter",
  [ConfChangeType.ConfChangeAddLearnerNode]: "learner",
  [ConfChangeType.ConfChangeAddReplica]: "replica",
};

/** The effect of a ConfChange entry on the member list, after the entry was found valid. */
export type MemberChange =
  | { readonly kind: "add"; readonly member: ClusterMember }
  | { readonly kind: "promote"; readonly id: bigint; readonly isExtra: boolean }
  | { readonly kind: "demote"; readonly id: bigint }
  | { readonly kind: "update"; readonly id: bigint; readonly peerURLs: readonly string[] }
  | { readonly kind: "remove"; readonly id: bigint; readonly endsExtra?: boolean };

export type MemberChangePlan =
  | { readonly kind: "valid"; readonly change: MemberChange }
  | { readonly kind: "error"; readonly error: ApiError }
  /** `what` names the change in messages to the operator. */
  | { readonly kind: "unknown"; readonly what: string };

const CHANGE_TYPES: ReadonlySet<number> = new Set([
  ConfChangeType.ConfChangeAddNode,
  ConfChangeType.ConfChangeRemoveNode,
  ConfChangeType.ConfChangeUpdateNode,
  ConfChangeType.ConfChangeAddLearnerNode,
  ConfChangeType.ConfChangeAddReplica,
  ConfChangeType.ConfChangeDemote,
]);

/** From this cluster version on, the store records the version of its format. */
const FIRST_VERSION_WITH_STORAGE_VERSION = [3, 6] as const;

/** The replicated list of members and removed members, and the version of the cluster. */
export class ClusterState implements Cluster {
  readonly #backend: Backend;
  /**
   * Used only if the entry that adds a learner contains no limit. Members of etcd write
   * such entries. In a cluster with them, the limit must be the same on every member.
   */
  readonly #maxLearners: number;
  readonly #members = new Map<bigint, ClusterMember>();
  readonly #removed = new Set<bigint>();
  #sorted: readonly ClusterMember[] | undefined;
  version: string | undefined;
  downgrade: Cluster["downgrade"];

  constructor(
    backend: Backend,
    maxLearners: number,
    members: Iterable<readonly [key: string, value: Uint8Array]>,
    removed: Iterable<readonly [key: string, value: Uint8Array]>,
  ) {
    this.#backend = backend;
    this.#maxLearners = maxLearners;
    for (const [key, value] of members) {
      this.#members.set(parseMemberKey(key), parseMemberJson(text(value)));
    }
    for (const [key] of removed) this.#removed.add(parseMemberKey(key));
    const version = backend.get("cluster", CLUSTER_VERSION);
    this.version = version && text(version);
    const downgrade = backend.get("cluster", DOWNGRADE);
    this.downgrade =
      downgrade === undefined ? { enabled: false, targetVersion: "" } : parseDowngradeJson(text(downgrade));
  }

  members(): readonly ClusterMember[] {
    this.#sorted ??= [...this.#members.values()].sort((a, b) => (a.id < b.id ? -1 : 1));
    return this.#sorted;
  }

  member(id: bigint): ClusterMember | undefined {
    return this.#members.get(id);
  }

  removed(): readonly bigint[] {
    return [...this.#removed].sort((a, b) => (a < b ? -1 : 1));
  }

  isRemoved(id: bigint): boolean {
    return this.#removed.has(id);
  }

  isAtLeast(major: number, minor: number): boolean {
    if (this.version === undefined) return false;
    const [ownMajor = 0, ownMinor = 0] = this.version.split(".").map(Number);
    return ownMajor > major || (ownMajor === major && ownMinor >= minor);
  }

  /** Checks a change of the membership without applying it. All members make the same checks, in etcd's order. */
  plan(change: ConfChange): MemberChangePlan {
    const id = change.nodeId;
    if (!CHANGE_TYPES.has(change.type)) return unknown(change);
    if (this.#removed.has(id)) return refused(errors.memberNotFound);
    const known = this.#members.get(id);
    switch (change.type) {
      case ConfChangeType.ConfChangeAddNode:
      case ConfChangeType.ConfChangeAddReplica:
      case ConfChangeType.ConfChangeAddLearnerNode: {
        const context = parseContext(change);
        if (context === undefined) return unknown(change);
        const role = ADDED_ROLES[change.type];
        if (context.isPromote) {
          if (known === undefined) return refused(errors.memberNotFound);
          if (known.role === "voter") return refused(errors.memberNotLearner);
          return role !== "voter"
            ? unknown(change)
            : valid({ kind: "promote", id, isExtra: context.member.isExtra === true });
        }
        if (known !== undefined) return refused(errors.memberExists);
        const { member } = context;
        if (member.role !== role) return unknown(change);
        if (this.#isPeerUrlOfOther(id, member.peerURLs)) return refused(errors.peerUrlExists);
        if (role === "learner" && this.#learnerCount() >= (context.maxLearners ?? this.#maxLearners))
          return refused(errors.tooManyLearners);
        return valid({ kind: "add", member });
      }
      case ConfChangeType.ConfChangeRemoveNode:
      case ConfChangeType.ConfChangeDemote:
        if (known === undefined) return refused(errors.memberNotFound);
        // A cluster without voters could never commit anything again.
        if (known.role === "voter" && this.#voterCount() === 1) return refused(errors.notEnoughStartedMembers);
        if (change.type === ConfChangeType.ConfChangeDemote) return valid({ kind: "demote", id });
        // The removals of a forced cluster have no request id. Those voters will join again.
        return valid({ kind: "remove", id, endsExtra: known.role === "voter" && change.id !== 0n });
      case ConfChangeType.ConfChangeUpdateNode: {
        if (known === undefined) return refused(errors.memberNotFound);
        const context = parseContext(change);
        if (context === undefined) return unknown(change);
        const { peerURLs } = context.member;
        if (this.#isPeerUrlOfOther(id, peerURLs)) return refused(errors.peerUrlExists);
        return valid({ kind: "update", id, peerURLs });
      }
      default:
        return unknown(change);
    }
  }

  perform(change: MemberChange): void {
    switch (change.kind) {
      case "add":
        this.#store(change.member);
        break;
      case "promote":
        this.#store({ ...promoted(this.#known(change.id)), ...(change.isExtra && { isExtra: true }) });
        break;
      case "demote":
        this.#endExtra();
        this.#store(demoted(this.#known(change.id)));
        break;
      case "update":
        this.#store({ ...this.#known(change.id), peerURLs: change.peerURLs });
        break;
      case "remove":
        if (change.endsExtra) this.#endExtra();
        this.#members.delete(change.id);
        this.#removed.add(change.id);
        this.#sorted = undefined;
        this.#backend.delete("members", memberKey(change.id));
        this.#backend.put("members_removed", memberKey(change.id), REMOVED_MEMBER);
        break;
    }
  }

  /**
   * Stores the name and the client URLs that a member publishes. Returns an error if the member is unknown or removed.
   */
  setAttributes(id: bigint, name: string, clientURLs: readonly string[]): ApiError | undefined {
    const known = this.#members.get(id);
    if (known === undefined) return errors.memberNotFound;
    this.#store({ ...known, name, clientURLs });
    return undefined;
  }

  setVersion(version: string): ApiError | undefined {
    if (!isVersion(version) || compareVersions(version, NEWEST_ETCD_VERSION) > 0) {
      throw new UnknownCommandError(`the cluster version "${version}"`);
    }
    if (this.version === version) return undefined;
    this.version = version;
    this.#backend.put("cluster", CLUSTER_VERSION, Buffer.from(version));
    if (this.isAtLeast(...FIRST_VERSION_WITH_STORAGE_VERSION)) {
      this.#backend.put("meta", STORAGE_VERSION, Buffer.from(version));
    } else if (this.#backend.get("meta", STORAGE_VERSION) !== undefined) {
      this.#backend.delete("meta", STORAGE_VERSION);
    }
    return undefined;
  }

  setDowngrade(enabled: boolean, targetVersion: string): ApiError | undefined {
    if (enabled && !isVersion(targetVersion)) {
      throw new UnknownCommandError(`a downgrade to the version "${targetVersion}"`);
    }
    this.downgrade = { enabled, targetVersion: enabled ? targetVersion : "" };
    this.#backend.put("cluster", DOWNGRADE, Buffer.from(downgradeJson(this.downgrade)));
    return undefined;
  }

  #endExtra(): void {
    for (const { isExtra, ...member } of this.members()) if (isExtra) this.#store(member);
  }

  #known(id: bigint): ClusterMember {
    return must(this.#members.get(id), `member ${id} left between plan and change`);
  }

  #store(member: ClusterMember): void {
    this.#members.set(member.id, member);
    this.#sorted = undefined;
    this.#backend.put("members", memberKey(member.id), Buffer.from(memberJson(member)));
  }

  #isPeerUrlOfOther(id: bigint, urls: readonly string[]): boolean {
    return this.members().some((member) => member.id !== id && member.peerURLs.some((url) => urls.includes(url)));
  }

  /** Includes the replicas, as in versions that take them for learners. The proposer has added them to the limit. */
  #learnerCount(): number {
    return this.members().filter((member) => member.role !== "voter").length;
  }

  #voterCount(): number {
    return this.#members.size - this.#learnerCount();
  }
}

/** Returns the member as the API lists it. */
export function listedMember({ id, ...member }: ClusterMember): Member {
  return Member.create({ ID: id, ...withRoleFlags(member) });
}

function promoted({ role, ...member }: ClusterMember): ClusterMember {
  return { ...member, role: "voter", ...(role === "replica" && { roleChanges: (member.roleChanges ?? 0) + 1 }) };
}

function demoted(member: ClusterMember): ClusterMember {
  if (member.role === "replica") return member;
  return { ...member, role: "replica", roleChanges: (member.roleChanges ?? 0) + 1 };
}

function valid(change: MemberChange): MemberChangePlan {
  return { kind: "valid", change };
}

function unknown({ type, nodeId }: ConfChange): MemberChangePlan {
  return { kind: "unknown", what: `an unknown change (type ${type}) of member ${nodeId.toString(16)}` };
}

function refused(error: ApiError): MemberChangePlan {
  return { kind: "error", error };
}

interface ChangeContext {
  readonly member: ClusterMember;
  readonly isPromote: boolean;
  readonly maxLearners: number | undefined;
}

/** Returns undefined if the context describes no member, or a different member than the change. */
function parseContext(change: ConfChange): ChangeContext | undefined {
  try {
    const fields = parseObject(text(change.context));
    const member = memberOf(fields);
    if (member.id !== change.nodeId || member.id === 0n) return undefined;
    const isPromote = booleanOf(fields["isPromote"], "isPromote");
    return { member, isPromote, maxLearners: maxLearnersOf(fields) };
  } catch (error) {
    if (error instanceof StoredJsonError) return undefined;
    throw error;
  }
}

function isVersion(version: string): boolean {
  return /^(?:0|[1-9]\d{0,5})(?:\.(?:0|[1-9]\d{0,5})){2}$/.test(version);
}

function text(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString();
}
