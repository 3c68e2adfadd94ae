import { AlarmType } from "../../../../proto/generated/etcdserverpb.ts";
import { NONE } from "../../../../raft/types.ts";
import { hexId } from "../../../api/ids.ts";
import type { Logger } from "../../../platform/logging/log.ts";
import type { MemberData } from "../../datadir/start/member-data.ts";
import type { Alarms } from "../../state/machine.ts";

/**
 * Knows whether the alarm CORRUPT is active for this member or for all members. The store of this member may then
 * differ from the others, and it must not serve reads (N-13).
 */
export class CorruptionAlarm {
  readonly #log: Logger;
  readonly #memberId: bigint;
  readonly #alarms: Alarms;
  readonly #callbacks = new Set<() => void>();
  #isCorrupt: boolean;

  constructor(log: Logger, memberId: bigint, alarms: Alarms) {
    this.#log = log;
    this.#memberId = memberId;
    this.#alarms = alarms;
    this.#isCorrupt = this.#isAlarmed();
    if (this.#isCorrupt) this.#logAlarm();
  }

  get isCorrupt(): boolean {
    return this.#isCorrupt;
  }

  /** Called when an entry was applied. */
  applied(): void {
    const isCorrupt = this.#isAlarmed();
    if (isCorrupt === this.#isCorrupt) return;
    this.#isCorrupt = isCorrupt;
    if (isCorrupt) {
      this.#logAlarm();
      for (const callback of [...this.#callbacks]) callback();
    } else {
      this.#log.warn(
        { "local-member-id": hexId(this.#memberId) },
        "the alarm CORRUPT of this member is gone; reading is served",
      );
    }
  }

  /** Calls `callback` each time `isCorrupt` becomes true, until the returned function is called. */
  onCorrupt(callback: () => void): () => void {
    this.#callbacks.add(callback);
    return () => this.#callbacks.delete(callback);
  }

  #isAlarmed(): boolean {
    if (!this.#alarms.isActive(AlarmType.CORRUPT, this.#memberId)) return false;
    return this.#alarms
      .list(AlarmType.CORRUPT)
      .some(({ memberID }) => memberID === this.#memberId || memberID === NONE);
  }

  #logAlarm(): void {
    this.#log.error(
      { "local-member-id": hexId(this.#memberId) },
      this.#alarms.list(AlarmType.CORRUPT).some(({ memberID }) => memberID === this.#memberId)
        ? "the store of this member was found to differ from the others': it answers no reads. Do not delete its data. Stop it, " +
            "run `quorate heal` with its settings, and start it. The command asks first if this member has data that the others " +
            "lack, and disarms the alarm CORRUPT. With --heal, the member does all this by itself"
        : "the stores of members were found to differ, and no majority shows which are wrong: no member answers reads. Do not " +
            "delete any data. If a member is down, start it and disarm the alarm CORRUPT: the next comparison then finds the " +
            "member that differs. Otherwise choose the right store: the log of the leader says which member has more " +
            "data, and quorate status counts the keys in a backup of each. Give its store to the others " +
            "(quorate heal --endpoints CLIENT-URL, with the settings of each), then disarm the alarm",
    );
  }
}

export function isNamedCorrupt({ machine, memberId }: Pick<MemberData, "machine" | "memberId">): boolean {
  return machine.alarms.list(AlarmType.CORRUPT).some(({ memberID }) => memberID === memberId);
}
