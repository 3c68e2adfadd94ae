/**
 * Turns the texts of members into facts, so that no rule reads them. etcd has no other form of these
 * facts. Neither has a member whose HTTP pages are out of reach.
 */
import type { ErrorKind } from "../../api/condition.ts";
import { DATA_LOST, isWithdrawal } from "../../api/data-lost.ts";
import { errors } from "../../api/errors.ts";
import { hexId } from "../../api/ids.ts";
import { type MemberState, type StateName, stateInText, stateText } from "../../platform/member-state.ts";

export interface Alarm {
  readonly type: string;
  /** Undefined if the alarm names no member, or if the member is unknown. */
  readonly memberId: string | undefined;
}

/** Some states share a text. `metric` is the state of a later request, and decides among them. */
export function stateInRefusal(text: string, metric?: StateName): MemberState | undefined {
  const told = stateInText(text);
  if (told === undefined || metric === undefined) return told;
  const exact = { ...told, name: metric };
  return stateText(exact) === stateText(told) ? exact : told;
}

/** Sorts the field `errors` of a status. A missing leader is left out, because the status has a field for the leader. */
export function readStatusErrors(texts: readonly string[]) {
  const alarms: Alarm[] = [];
  const others: string[] = [];
  let isWithdrawn = false;
  let isStarting = false;
  for (const text of texts) {
    const [, id, type] = /^(?:memberID:(\d+)\s+)?alarm:(\w+)/.exec(text) ?? [];
    if (type !== undefined) alarms.push({ type, memberId: id && hexId(BigInt(id)) });
    else if (isWithdrawal(text)) isWithdrawn = true;
    else if (stateInText(text) !== undefined) isStarting = true;
    else if (text !== errors.noLeader.message) others.push(text.replace(/^etcdserver: /, ""));
  }
  return { alarms, others, isWithdrawn, isStarting, hasLostData: texts.includes(DATA_LOST.message) };
}

export function errorKindInText(text: string): ErrorKind | undefined {
  if (text.includes("out of memory")) return "out-of-memory";
  return text.startsWith("gave up the leadership") ? "resigned" : undefined;
}

/** Reads the body of /health, which names at most one alarm. */
export function alarmsInHealth(body: string): Alarm[] {
  const [, type] = /"ALARM (\w+)[":]/.exec(body) ?? [];
  return type === undefined ? [] : [{ type, memberId: undefined }];
}
