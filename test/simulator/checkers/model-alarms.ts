import type { Alarm, AlarmRequest, Command, TxnOp } from "../history.ts";

const [GET, ACTIVATE] = [0, 1];
export const DEACTIVATE = 2;
const [ANY, NOSPACE, CORRUPT] = [0, 1, 2];

/** Parts of the error messages. */
export const ALARM_REFUSAL = { noSpace: "database space exceeded", corrupt: "corrupt cluster" } as const;

export function isAlarmRefusal(message: string): boolean {
  return Object.values(ALARM_REFUSAL).some((reason) => message.includes(reason));
}

/** The alarms of the model (N-10), and the commands that they refuse (N-11, N-13). */
export class ModelAlarms {
  #active: readonly Alarm[] = [];

  /** Returns the alarms that were listed, raised or cleared. */
  execute({ action, memberID, alarm }: AlarmRequest): readonly Alarm[] {
    if (action === GET) return this.#active.filter((each) => alarm === ANY || each.alarm === alarm);
    const named = this.#active.filter((each) => each.alarm === alarm && each.memberID === memberID);
    const raised = action === ACTIVATE ? [{ memberID, alarm }] : [];
    this.#active = [...this.#active.filter((each) => !named.includes(each)), ...raised].sort(
      (a, b) => a.alarm - b.alarm || Number(a.memberID - b.memberID),
    );
    return action === ACTIVATE ? raised : named;
  }

  refusalOf(command: Command) {
    if (command.kind === "alarm") return undefined;
    if (this.#active.some(({ alarm }) => alarm === CORRUPT)) return ALARM_REFUSAL.corrupt;
    return this.#active.some(({ alarm }) => alarm === NOSPACE) && needsSpace(command)
      ? ALARM_REFUSAL.noSpace
      : undefined;
  }
}

/** A put counts in any branch and on any level. */
function needsSpace(op: Command | TxnOp): boolean {
  if (op.kind === "txn") return [...op.success, ...op.failure].some(needsSpace);
  return op.kind === "put" || op.kind === "leaseGrant";
}
