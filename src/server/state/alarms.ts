import { decode } from "../../../proto/codec.ts";
import {
  AlarmMember,
  type AlarmRequest,
  AlarmRequestAlarmAction,
  AlarmType,
} from "../../../proto/generated/etcdserverpb.ts";
import type { Backend } from "../../../storage/backend.ts";
import { ALARM_VALUE, alarmKey } from "../../../storage/schema.ts";
import { type ApiError, errors } from "../../api/errors.ts";
import type { Alarms, Cluster } from "./machine.ts";

/**
 * The alarm of a replica is *local*: it stops no writes of the cluster. In the log and the store, its type is higher by this number.
 * If only the role made the difference, a version without replicas would refuse writes that the other members apply.
 */
const LOCAL = 50_000;
const TYPES: readonly number[] = [AlarmType.NOSPACE, AlarmType.CORRUPT];
const isLocal = (storedType: number): boolean => TYPES.includes(storedType - LOCAL);

/** For a key of the store. */
export const isLocalAlarm = (key: string): boolean => isLocal(decode(AlarmMember, Buffer.from(key, "latin1")).alarm);

/** Returns the request as it must be proposed. */
export function alarmProposal(request: AlarmRequest, cluster: Pick<Cluster, "member">): AlarmRequest {
  const { action, alarm, memberID } = request;
  const isRaised = action === AlarmRequestAlarmAction.ACTIVATE && TYPES.includes(alarm);
  return isRaised && cluster.member(memberID)?.role === "replica" ? { ...request, alarm: alarm + LOCAL } : request;
}

/** The replicated list of alarms. The key of an alarm in the store holds all of its fields. */
export class AlarmList implements Alarms {
  readonly #backend: Backend;
  readonly #cluster: Cluster;
  /** By key in the store, with the stored types. */
  readonly #alarms = new Map<string, AlarmMember>();

  constructor(backend: Backend, cluster: Cluster, rows: Iterable<readonly [key: string, value: Uint8Array]>) {
    this.#backend = backend;
    this.#cluster = cluster;
    for (const [key] of rows) {
      const stored = decode(AlarmMember, Buffer.from(key, "latin1"));
      if (!this.#isObsolete(stored)) this.#alarms.set(key, stored);
    }
  }

  list(type: number, seenBy?: bigint): readonly AlarmMember[] {
    return [...this.#alarms.values()]
      .filter(({ alarm, memberID }) => seenBy === undefined || memberID === seenBy || !isLocal(alarm))
      .map(withPublicType)
      .filter(({ alarm }) => type === AlarmType.NONE || alarm === type)
      .sort((a, b) => a.alarm - b.alarm || (a.memberID < b.memberID ? -1 : 1));
  }

  isActive(type: number, seenBy?: bigint): boolean {
    for (const { alarm, memberID } of this.#alarms.values()) {
      if (alarm === type || (alarm === type + LOCAL && memberID === seenBy)) return true;
    }
    return false;
  }

  /** Returns the alarms that a GET selects, or the alarm that was raised or cleared. */
  apply({ action, alarm, memberID }: AlarmRequest): readonly AlarmMember[] | ApiError {
    const named = { memberID, alarm };
    switch (action) {
      case AlarmRequestAlarmAction.GET:
        return this.list(alarm);
      case AlarmRequestAlarmAction.ACTIVATE:
        if (alarm === AlarmType.NONE || this.#isObsolete(named)) return [];
        this.#raise(memberID, alarm);
        return [withPublicType(named)];
      case AlarmRequestAlarmAction.DEACTIVATE: {
        const wasLocal = TYPES.includes(alarm) && this.#clear(memberID, alarm + LOCAL);
        return this.#clear(memberID, alarm) || wasLocal ? [named] : [];
      }
      default:
        return errors.unknownAlarmAction;
    }
  }

  /** Called after the change of the member list. */
  roleChanged(kind: "promote" | "demote" | "remove", id: bigint): void {
    for (const type of TYPES) {
      if (kind === "demote") {
        if (this.#clear(id, type)) this.#raise(id, type + LOCAL);
      } else {
        const wasLocal = this.#clear(id, type + LOCAL);
        if (wasLocal && kind === "promote") this.#raise(id, type);
      }
    }
  }

  /** The replica was promoted or removed after the proposal, or belongs to the cluster whose backup was restored. */
  #isObsolete({ alarm, memberID }: AlarmMember): boolean {
    return isLocal(alarm) && this.#cluster.member(memberID)?.role !== "replica";
  }

  #raise(memberID: bigint, alarm: number): void {
    const key = alarmKey(memberID, alarm);
    if (this.#alarms.has(key)) return;
    this.#alarms.set(key, { memberID, alarm });
    this.#backend.put("alarm", key, ALARM_VALUE);
  }

  /** Returns whether the alarm was active. */
  #clear(memberID: bigint, alarm: number): boolean {
    const key = alarmKey(memberID, alarm);
    if (!this.#alarms.delete(key)) return false;
    this.#backend.delete("alarm", key);
    return true;
  }
}

function withPublicType({ memberID, alarm }: AlarmMember): AlarmMember {
  return { memberID, alarm: isLocal(alarm) ? alarm - LOCAL : alarm };
}
