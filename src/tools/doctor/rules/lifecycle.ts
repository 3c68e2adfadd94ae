/** Members that run without serving, or that have lost their address. */

import { savingWrites, WITHOUT_REPLICA } from "../advice.ts";
import {
  commandOf,
  type Evidence,
  type Finding,
  isMoved,
  isPartitioned,
  isStuckBehind,
  type Patient,
  type Rule,
} from "../evidence.ts";
import { wordsFor } from "../states.ts";
import { MINUTE_MS, spanText } from "../wording.ts";
import { reserveText } from "./quorum.ts";

const LONG_START_MS = 10 * MINUTE_MS;

/** Returns a sentence if the member waits, or makes no progress. */
function delayOf(evidence: Evidence, member: Patient): string | undefined {
  const { survey } = evidence;
  const { state, vitals, metrics } = member;
  if (state?.reason !== undefined) return `It reports: ${state.reason}.`;
  if (vitals === undefined || (state?.name !== "joining" && state?.name !== "starting")) return undefined;
  if (isStuckBehind(evidence, member)) {
    const hasFailed = metrics?.series("etcd_network_snapshot_receive_failures").some(({ value }) => value > 0);
    return hasFailed
      ? "It is behind, and has failed to receive a snapshot. That needs a working link, and room for a second copy of the store."
      : "It is behind, and applies no entries at the moment.";
  }
  const ageMs = survey.at - (vitals.measured?.startedAt ?? survey.at);
  return ageMs > LONG_START_MS ? `Its process has run for ${spanText(ageMs)}.` : undefined;
}

export const lifecycleStates: Rule = (evidence) =>
  evidence.members.flatMap((member): Finding | [] => {
    const { name, state, vitals, role, isAlive } = member;
    const words = wordsFor(state);
    if (state === undefined || words === undefined) return [];
    const isWithdrawn = state.name === "withdrawn";
    // Other rules know the cause in these cases.
    if (
      isWithdrawn
        ? vitals?.hasLostData
        : !evidence.hasLeader || isPartitioned(member) || isMoved(member) || member.fault
    )
      return [];
    const delay = delayOf(evidence, member);
    // A voter in such a state costs the cluster a vote.
    const isNew =
      state.name === "joining" ? role !== "voter" || isAlive : state.name === "starting" && role !== "voter";
    const meaning =
      role === "replica" && state.name === "joining" ? "A new replica first gets a copy of the data." : words.meaning;
    return {
      kind: `member-${state.name}`,
      severity: isWithdrawn ? "critical" : isNew && delay === undefined ? "notice" : "warning",
      title: `${name} ${words.does}`,
      meaning: delay === undefined ? meaning : `${meaning} ${delay}`,
      ifIgnored: isWithdrawn
        ? "Clients do not see the writes that only this member has."
        : `It serves no clients in this state.${isNew ? "" : ` ${role === "replica" ? WITHOUT_REPLICA : reserveText(evidence)}`}`,
      ...(isWithdrawn
        ? savingWrites(evidence, name, member.address ?? member.clientUrls[0])
        : { nextStep: words.nextStep }),
      manual: words.manual,
      members: [name],
    };
  });

export const movedMembers: Rule = (evidence) =>
  evidence.members.filter(isMoved).map(({ id, name, peerUrls }) => ({
    kind: "member-moved",
    severity: "warning",
    title: `Another member has taken the peer address of ${name}`,
    meaning: `The member list has the placeholder ${peerUrls[0]} until ${name} tells its new address. It is still a member.`,
    ifIgnored: `The other members cannot connect to ${name}.`,
    nextStep: `Start ${name} with its data at its new address. With --join, it tells that address by itself, or logs why it cannot.`,
    laterSteps: [
      {
        text: "Without --join, tell the cluster the new address.",
        command: commandOf(evidence, ["member", "update", id, "--peer-urls=URL"]),
      },
    ],
    manual: "monitor.md#states-of-a-member",
    members: [name],
  }));
