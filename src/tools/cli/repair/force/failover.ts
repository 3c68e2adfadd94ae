/** What `quorate force-new-cluster` decides and says in a cluster with replicas. Pure. */
import { type Answers, type MemberRecord, NoReply, type View } from "../../../../server/lifecycle/joining/messages.ts";
import {
  attendanceOf,
  isAt,
  isReplica,
  labelOf,
  presencesIn,
  type Running,
  runningMembers,
} from "../../../../server/lifecycle/joining/presences.ts";
import { mistakeIn } from "../../../../server/lifecycle/sites/next-role-change.ts";

export const PARTITION_WARNING =
  "If the old site is only partitioned, it goes on serving its clients, and its writes and locks conflict with those of the new " +
  "cluster. The old site will stop when it reaches the new cluster, which will not have those writes";

export const hasReplicas = ({ records }: View): boolean => records.some((record) => record.role === "replica");

/** The replicas that have not said whether they have data. One of them may have the latest log. */
export function silentReplicas({ records }: View, answers: Answers): MemberRecord[] {
  const hasAnswered = (record: MemberRecord): boolean =>
    presencesIn(answers).some(({ view, urls, phase }) =>
      view ? view.memberId === record.id : isAt(record, urls) && phase !== "starting",
    );
  return records.filter((record) => record.role === "replica" && !hasAnswered(record));
}

/** Whether all replicas have answered, and no other member with data. A member that has accepted the connection may only be slow. */
export function areOnlyReplicasLeft(answers: Answers): boolean {
  if ([...answers.values()].some((answer) => answer instanceof NoReply && answer.isConnected)) return false;
  const running = runningMembers(answers);
  return (
    running.length > 0 && running.every((each) => isReplica(each) && silentReplicas(each.view, answers).length === 0)
  );
}

/**
 * The voters of the new cluster. Without `named`, these are the replicas that have answered. But if the machine of a voter has
 * answered, the voters will join again, and the result is undefined. A string says why the operator has to name others.
 */
export function newVoters(
  chosen: Running,
  answers: Answers,
  named: readonly string[] | undefined,
): readonly string[] | string | undefined {
  const { records, memberId } = chosen.view;
  const staying = records.filter((record) => record.role === "replica" || record.id === memberId);
  const silent = silentReplicas(chosen.view, answers);
  const present = staying.filter((record) => !silent.includes(record));
  const names = present.map(({ name }) => name).sort();
  if (named !== undefined) {
    return mistakeIn(named, present) === undefined
      ? named
      : `--voters must name some of ${names.join(", ")}, each once`;
  }
  const voters = attendanceOf(chosen.view, answers);
  if (!isReplica(chosen) || voters.running.length + voters.lost.length > 0) return undefined;
  if (names.length <= voters.silent.length) return names;
  return `there are more replicas than the cluster had voters: choose among ${names.join(", ")} with --voters NAME,NAME,...`;
}

/** The replicas that a failover has removed with the voters. The latest log made them voters, which they have not learned. */
export function removedReplicas({ promotion, records }: View, answers: Answers): string[] {
  if (promotion === undefined) return [];
  const replicas = runningMembers(answers).filter(isReplica);
  const removed = replicas.filter(({ view }) => !records.some(({ id }) => id === view.memberId));
  return [...new Set(removed.map(({ name }) => name))];
}

/**
 * Continues a refusal because a majority answers. The voters may be a majority only after a demotion, and not know that it is
 * committed. They then elect no leader. The chosen member has the latest log, so the others can be stopped. But one survey may
 * have met an ordinary election, after which they acknowledge further writes.
 */
export function stalemateAdvice({ view }: Running, answers: Answers): string {
  const { running, lost, silent } = attendanceOf(view, answers);
  const others = running.filter(({ id }) => id !== view.memberId).map(labelOf);
  const hasMoved = view.records.some(({ roleChanges }) => roleChanges);
  if (!hasMoved || others.length === 0 || lost.length + silent.length === 0) return "";
  const steps = `stop ${others.join(", ")}, run this command again, and after its success run \`quorate heal\` on each and start it`;
  return `. If a site was lost during \`quorate set-voters\`, the remaining voters reach each other, and a second run of this command also finds no leader: ${steps}`;
}

/** Says how old the state of a replica is. It has the latest log, so the smallest lag of all replicas also holds for it. */
export function ageText({ name, view }: Running, answers: Answers, surveyedAt: number, now: number): string {
  const lagMs = Math.min(...runningMembers(answers).map((each) => each.view.lagMs ?? Number.POSITIVE_INFINITY));
  const state = `The state of ${name} is at revision ${view.revision}`;
  if (!(lagMs >= 0 && lagMs <= surveyedAt)) {
    return `${state}. Its age is unknown, because no replica has been up to date since its start.`;
  }
  const time = new Date(surveyedAt - lagMs).toISOString().replace(/\.\d+/, "");
  return `${state}, and at most ${Math.ceil((now - surveyedAt + lagMs) / 1_000)} s old: it has all writes until ${time}.`;
}
