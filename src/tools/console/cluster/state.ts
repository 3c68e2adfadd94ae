import { majority } from "../../../../raft/quorum.ts";
import type { RoleFigures } from "../../doctor/roles.ts";
import type { Setup } from "../../doctor/setup.ts";
import type { SurveyedMember } from "../../doctor/survey.ts";
import { counted } from "../../doctor/wording.ts";

/** A member at one moment. Figures are undefined if the member does not tell them. */
export interface MemberState
  extends Pick<SurveyedMember, "id" | "peerUrls" | "clientUrls" | "address" | "role" | "isSuperseded">,
    RoleFigures {
  /** Empty until the member has started. */
  readonly name: string;
  readonly isLeader: boolean;
  readonly isReachable: boolean;
  /** The member answers, and follows the leader. Only such voters are counted for a majority. */
  readonly isWorking: boolean;
  readonly program: Program | undefined;
  readonly version: string | undefined;
  /** The index of the last entry that it has applied. */
  readonly applied: number | undefined;
  /** Entries that another member has applied, and this one has not. Only a lower bound unless the member works. */
  readonly lag: number | undefined;
  readonly size: number | undefined;
  readonly sizeInUse: number | undefined;
  readonly quota: number | undefined;
  /** Higher than `quota` if the disk limits that. */
  readonly configuredQuota?: number | undefined;
}

export type Program = "quorate" | "etcd";

export interface AlarmState {
  /** The id of the member, which may have left the cluster. */
  readonly member: string;
  readonly kind: "NOSPACE" | "CORRUPT";
}

export interface ClusterState {
  readonly members: readonly MemberState[];
  /** What the members that answer have in common. */
  readonly setup?: Setup;
  readonly alarms: readonly AlarmState[];
  readonly revision: number | undefined;
  /** The oldest revision that can be read, or 0 before the first compaction. */
  readonly compacted: number | undefined;
}

/** Members are asked at slightly different times, so a busy cluster always shows some lag. */
const CAUGHT_UP_ENTRIES = 1_000;

/** Members promote a learner that has nine tenths of the log. In a long log, that can still be far behind. */
export const hasCaughtUp = ({ isWorking, lag, applied = 0 }: MemberState): boolean =>
  isWorking && lag !== undefined && lag <= Math.min(CAUGHT_UP_ENTRIES, applied / 9);

export const nameOf = ({ name, id }: Pick<MemberState, "name" | "id">): string => name || `member ${id}`;

export const entriesText = (count: number): string => counted(count, "entry", "entries");

export const entriesBehind = ({ lag, isWorking }: MemberState): string | undefined =>
  lag === undefined ? undefined : `${isWorking ? "" : "at least "}${entriesText(lag)}`;

export function alarmText({ members }: ClusterState, { kind, member }: AlarmState): string {
  const known = members.find(({ id }) => id === member);
  return `the alarm ${kind}${member === "0" ? "" : ` of ${nameOf(known ?? { name: "", id: member })}`}`;
}

/** The size that the quota limits. */
export const countedSize = ({ program, size, sizeInUse }: MemberState): number | undefined =>
  program === "quorate" ? sizeInUse : size;

export function neededText(voters: readonly MemberState[]): string {
  const needed = majority(voters.length);
  return `${needed} ${needed === 1 ? "is" : "are"} needed`;
}

/** Says why the members cannot be changed now. */
export function obstacleOf({ members }: ClusterState): string | undefined {
  const voters = members.filter(({ role }) => role === "voter");
  if (voters.some(({ isLeader }) => isLeader)) return undefined;
  const reason = "No leader answers, so members cannot be added, replaced or removed.";
  // A learner of etcd keeps the id of a leader that is gone.
  if (members.some((member) => member.isWorking && member.role !== "learner")) {
    return `${reason} A member reports a leader, but the console cannot reach that leader.`;
  }
  const answering = voters.filter(({ isReachable }) => isReachable).length;
  if (voters.length === 0 || answering >= majority(voters.length)) return reason;
  return `${reason} A leader needs a majority: ${answering} of ${voters.length} voters answer, and ${neededText(voters)}.`;
}
