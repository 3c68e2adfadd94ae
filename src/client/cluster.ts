import type { Member as WireMember } from "../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../proto/generated/services.ts";
import { onAbort } from "../platform/abortable.ts";
import { CALL_OPTIONS, type CallOptions, type Connection } from "./connection.ts";
import { withJsonForm } from "./json-form.ts";
import { checkOptions } from "./known-options.ts";
import { idOfName } from "./member-names.ts";
import { RequestError, requestErrorOf } from "./request-error.ts";

export interface Member {
  readonly id: bigint;
  /** Empty until the member has started. */
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
  /** A learner receives all data, but does not count for majorities. */
  readonly isLearner: boolean;
  /** A replica is a learner that serves all requests of clients. */
  readonly isReplica: boolean;
}

export interface MemberStatus {
  readonly endpoint: string;
  readonly id: bigint;
  readonly version: string;
  /** 0n if the member knows no leader. */
  readonly leader: bigint;
  readonly isLearner: boolean;
  readonly dbSizeBytes: number;
  readonly raftTerm: number;
  readonly raftIndex: number;
  /** Problems that restrict the member, such as alarms. */
  readonly errors: readonly string[];
}

export interface Alarm {
  readonly member: bigint;
  readonly kind: "noSpace" | "corrupt";
}

const ALARM_KINDS = ["noSpace", "corrupt"] as const;
const LIST = 0;
const DISARM = 2;

/** Manages the members of a cluster, and their maintenance. */
export class Cluster {
  readonly #connection: Connection;

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  async members(options?: CallOptions): Promise<readonly Member[]> {
    checkOptions("members()", options, CALL_OPTIONS);
    return (await this.#list(options)).map(memberOf);
  }

  async #list(options?: CallOptions): Promise<readonly WireMember[]> {
    const kind = { ...options, isRepeatable: true };
    const { members } = await this.#connection.call(rpcs.ClusterMemberList, { linearizable: true }, kind);
    return members;
  }

  async #idOf(member: bigint | string, options?: CallOptions): Promise<bigint> {
    if (typeof member !== "string") return member;
    // Programs in plain JavaScript also pass ids as strings, because JSON has no bigint.
    if (/^(\d{15,20}|0x[\da-f]{13,16})$/i.test(member)) return BigInt(member);
    return idOfName(await this.#list(options), member, "0x");
  }

  /** The new member must then be started with these URLs. */
  async add(
    peerUrls: readonly string[],
    options: CallOptions & { readonly isLearner?: boolean } = {},
  ): Promise<Member> {
    checkOptions("add()", options, { isLearner: true, ...CALL_OPTIONS });
    const { member } = await this.#connection.call(
      rpcs.ClusterMemberAdd,
      { peerURLs: peerUrls, isLearner: options.isLearner ?? false },
      options,
    );
    if (member === undefined) throw new RequestError("Internal", "the response has no member");
    return memberOf(member);
  }

  /** `member` is an id or a unique name. The same holds for `update`, `promote` and `moveLeader`. */
  async remove(member: bigint | string, options?: CallOptions): Promise<void> {
    checkOptions("remove()", options, CALL_OPTIONS);
    await this.#connection.call(rpcs.ClusterMemberRemove, { ID: await this.#idOf(member, options) }, options);
  }

  async update(member: bigint | string, peerUrls: readonly string[], options?: CallOptions): Promise<void> {
    checkOptions("update()", options, CALL_OPTIONS);
    await this.#connection.call(
      rpcs.ClusterMemberUpdate,
      { ID: await this.#idOf(member, options), peerURLs: peerUrls },
      options,
    );
  }

  /** Makes a learner a full member. */
  async promote(member: bigint | string, options?: CallOptions): Promise<void> {
    checkOptions("promote()", options, CALL_OPTIONS);
    await this.#connection.call(rpcs.ClusterMemberPromote, { ID: await this.#idOf(member, options) }, options);
  }

  /** The state of each member that this client was given, or why it does not answer. */
  async status(
    options?: CallOptions,
  ): Promise<readonly (MemberStatus | { readonly endpoint: string; readonly error: RequestError })[]> {
    checkOptions("status()", options, CALL_OPTIONS);
    return await Promise.all(
      this.#connection.endpoints.map(async (at) => {
        const endpoint = at.address;
        try {
          const status = await this.#connection.callAt(at, rpcs.MaintenanceStatus, {}, options);
          const { version, leader, isLearner, dbSize, raftTerm, raftIndex, errors, header } = status;
          const id = header?.memberId ?? 0n;
          return withJsonForm({
            endpoint,
            id,
            version,
            leader,
            isLearner,
            dbSizeBytes: dbSize,
            raftTerm,
            raftIndex,
            errors,
          });
        } catch (error) {
          options?.signal?.throwIfAborted();
          return { endpoint, error: requestErrorOf(error) };
        }
      }),
    );
  }

  async alarms(options?: CallOptions): Promise<readonly Alarm[]> {
    checkOptions("alarms()", options, CALL_OPTIONS);
    const { alarms } = await this.#connection.call(rpcs.MaintenanceAlarm, { action: LIST }, options);
    return alarms.flatMap(({ memberID, alarm }) => {
      const kind = ALARM_KINDS[alarm - 1];
      return kind === undefined ? [] : [withJsonForm({ member: memberID, kind })];
    });
  }

  /** Lets the cluster accept writes again after the reason of the alarm is gone. */
  async disarm({ member, kind }: Alarm, options?: CallOptions): Promise<void> {
    checkOptions("disarm()", options, CALL_OPTIONS);
    const request = { action: DISARM, memberID: member, alarm: ALARM_KINDS.indexOf(kind) + 1 };
    await this.#connection.call(rpcs.MaintenanceAlarm, request, options);
  }

  /** Deletes the history before this revision. */
  async compact(revision: number, options?: CallOptions): Promise<void> {
    checkOptions("compact()", options, CALL_OPTIONS);
    await this.#connection.call(rpcs.KVCompact, { revision }, options);
  }

  /** Reclaims the disk space of deleted data, at one member after the other. */
  async defragment(options?: CallOptions): Promise<void> {
    checkOptions("defragment()", options, CALL_OPTIONS);
    for (const endpoint of this.#connection.endpoints) {
      await this.#connection.callAt(endpoint, rpcs.MaintenanceDefragment, {}, options);
    }
  }

  /** Makes another member the leader. Needs the address of the present one. */
  async moveLeader(to: bigint | string, options?: CallOptions): Promise<void> {
    checkOptions("moveLeader()", options, CALL_OPTIONS);
    const targetID = await this.#idOf(to, options);
    const states = await this.status(options);
    const at = states.findIndex((state) => "id" in state && state.id === state.leader);
    const leader = this.#connection.endpoints[at];
    if (leader === undefined) throw new RequestError("Unavailable", "none of the client's endpoints is the leader");
    await this.#connection.callAt(leader, rpcs.MaintenanceMoveLeader, { targetID }, options);
  }

  /** All data of a member, as a file that `restore` accepts. */
  async *snapshot(options: { readonly signal?: AbortSignal } = {}): AsyncGenerator<Uint8Array, void, undefined> {
    checkOptions("snapshot()", options, { signal: true });
    const { signal } = options;
    for (let attempt = 0, hasBegun = false; ; attempt++) {
      const { call, credentials } = await this.#connection.read(rpcs.MaintenanceSnapshot, {}, signal);
      const removeListener = onAbort(signal, () => call.cancel());
      try {
        for await (const { blob } of call) {
          hasBegun = true;
          yield blob as Uint8Array;
        }
        return;
      } catch (thrown) {
        signal?.throwIfAborted();
        const error = requestErrorOf(thrown);
        if (hasBegun || attempt > 0 || !this.#connection.renewsLogin(error, credentials)) throw error;
      } finally {
        removeListener();
        call.cancel();
      }
    }
  }
}

function memberOf({ ID, name, peerURLs, clientURLs, isLearner, isReplica }: WireMember): Member {
  return withJsonForm({ id: ID, name, peerUrls: peerURLs, clientUrls: clientURLs, isLearner, isReplica });
}
