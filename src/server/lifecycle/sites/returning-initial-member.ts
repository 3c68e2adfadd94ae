/**
 * The settings describe the sites as they were at the bootstrap: the members without --replica vote. After a failover, the members with
 * --replica vote instead. An initial member that returns then belongs to the standby, although its settings have not changed.
 */
import type { Channel } from "../joining/channel.ts";
import { withoutReplicas } from "../joining/member-records.ts";
import type { MemberRecord, Presence, View } from "../joining/messages.ts";
import { isAt, presencesIn } from "../joining/presences.ts";

/**
 * Whether this applicant becomes a replica without --replica. A member that is still listed keeps its role instead. Returns undefined
 * if too few voters answer to tell.
 */
export async function returnsToStandby(
  channel: Channel,
  view: View,
  applicant: Presence,
): Promise<boolean | undefined> {
  const { records, promotion } = view;
  const { founders, name, urls } = applicant;
  const hasChangedRoles = promotion !== undefined || records.some(({ roleChanges }) => roleChanges);
  const isListed = records.some((record) => record.name === name || isAt(record, urls));
  if (!hasChangedRoles || isListed || !isAt(applicant, founders)) return false;
  const voters = withoutReplicas(records);
  // This replica only stands in for voters that have lost their disks.
  if (voters.every(({ isExtra }) => isExtra)) return false;

  const presences = presencesIn(await channel.survey(voters.flatMap((voter) => voter.urls)));
  const answerOf = (voter: MemberRecord) => presences.find((each) => isAt(voter, each.urls));
  const hasReplicaFlag = (voter: MemberRecord) => answerOf(voter)?.hasReplicaFlag;
  // A voter that does not tell its flag may be at the second site only if it has been a replica.
  const isAtFirstSite = (voter: MemberRecord) => isAt(voter, founders) && !(hasReplicaFlag(voter) ?? voter.roleChanges);
  if (voters.some(isAtFirstSite)) return false;
  if (voters.some(hasReplicaFlag)) return true;
  return 2 * voters.filter(answerOf).length > voters.length ? false : undefined;
}
