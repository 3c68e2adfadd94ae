import { decode } from "../../proto/codec.ts";
import {
  AlarmMember,
  type AlarmRequest,
  AlarmRequestAlarmAction,
  AlarmType,
} from "../../proto/generated/etcdserverpb.ts";
import type { Backend } from "../../storage/backend.ts";
import { ALARM_VALUE, alarmKey } from "../../storage/schema.ts";
import { type ApiError, errors } from "../api/errors.ts";
import type { Alarms } from "./machine.ts";

/** The replicated list of alarms. The key of an alarm in the store holds all of its fields. */
export class AlarmList implements Alarms {
  readonly #backend: Backend;
  /** By key in the store. */
  readonly #alarms = new Map<string, AlarmMember>();

  constructor(backend: Backend, rows: Iterable<readonly [key: string, value: Uint8Array]>) {
    this.#backend = backend;
    for (const [key] of rows) this.#alarms.set(key, decode(AlarmMember, Buffer.from(key, "latin1")));
  }

  list(type: number): readonly AlarmMember[] {
    return [...this.#alarms.values()]
      .filter(({ alarm }) => type === AlarmType.NONE || alarm === type)
      .sort((a, b) => a.alarm - b.alarm || (a.memberID < b.memberID ? -1 : 1));
  }

  isActive(type: number): boolean {
    for (const { alarm } of this.#alarms.values()) {
      if (alarm === type) return true;
    }
    return false;
  }

  /** Returns the alarms that a GET selects, or the alarm that was raised or cleared. */
  apply({ action, alarm, memberID }: AlarmRequest): readonly AlarmMember[] | ApiError {
    const key = alarmKey(memberID, alarm);
    const known = this.#alarms.get(key);
    switch (action) {
      case AlarmRequestAlarmAction.GET:
        return this.list(alarm);
      case AlarmRequestAlarmAction.ACTIVATE:
        if (alarm === AlarmType.NONE) return [];
        if (known === undefined) {
          this.#alarms.set(key, { memberID, alarm });
          this.#backend.put("alarm", key, ALARM_VALUE);
        }
        return [{ memberID, alarm }];
      case AlarmRequestAlarmAction.DEACTIVATE:
        if (known === undefined) return [];
        this.#alarms.delete(key);
        this.#backend.delete("alarm", key);
        return [known];
      default:
        return errors.unknownAlarmAction;
    }
  }
}
