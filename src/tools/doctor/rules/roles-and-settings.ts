/** Compares --join, --standby and --replica with the roles, which a move or a failover changes. */
import { isSamePlace } from "../../../platform/network/address.ts";
import { isMoved, namesOf, type Patient, type Rule } from "../evidence.ts";
import { commonSetup, hasReplicaFlag, isListedIn, settingOf } from "../setup.ts";
import { listed } from "../wording.ts";

const MANUAL = "sites.md#the-same-files-at-both-sites";

/** With an archive, empty initial members see there that the cluster runs. */
export const votersOutsideJoin: Rule = ({ answering, majority, replicas, survey, voters }) => {
  const { join } = commonSetup(answering);
  if (!join || !survey.isListed || !replicas.some((each) => isListedIn(join, each))) return [];
  const isAsked = (voter: Patient) => answering.every((each) => isListedIn(settingOf(each, "standby") ?? "", voter));
  const wanted = voters.filter((each) => !isListedIn(join, each));
  const unlisted = namesOf(wanted.filter((each) => !isAsked(each)));
  if (unlisted.length < majority || !answering.some((each) => settingOf(each, "archive") === "none")) return [];
  return {
    kind: "voters-outside-join",
    severity: "warning",
    title: `--join and --standby lack the voters of the cluster: ${listed(unlisted)}`,
    meaning: "The members in --join do not ask these voters before they bootstrap a cluster, and there is no archive.",
    ifIgnored:
      "If the members in --join are installed again while their link is down, they bootstrap a second cluster.",
    nextStep: `Set --standby to ${wanted.map(({ peerUrls }) => peerUrls[0]).join()} on all members, and restart them one at a time. That list stays right after further moves.`,
    manual: MANUAL,
    members: unlisted,
  };
};

export const initialMembersWithReplicaFlag: Rule = ({ answering, members }) => {
  const { join } = commonSetup(answering);
  if (!join) return [];
  const names = namesOf(members.filter((each) => isListedIn(join, each) && hasReplicaFlag(each)));
  if (names.length === 0) return [];
  return {
    kind: "founder-with-replica-flag",
    severity: "notice",
    title: `Members in --join have --replica: ${listed(names)}`,
    meaning:
      "The members in --join neither bootstrap a cluster nor restore the archive while one of them has --replica.",
    ifIgnored: "After the loss of all disks, the members wait for an operator.",
    nextStep: `Remove --replica from the settings of ${listed(names)}. Their roles stay as they are.`,
    manual: MANUAL,
    members: names,
  };
};

export const removedMembersInJoin: Rule = ({ answering, members, survey, voters }) => {
  const { join } = commonSetup(answering);
  // A member shortens a very long list. The address of a moved member has its own finding.
  if (!join || join.includes("... (hash ") || !survey.isListed || members.some(isMoved)) return [];
  const known = members.flatMap(({ peerUrls }) => peerUrls);
  const gone = join.split(",").filter((url) => !known.some((each) => each === url || isSamePlace(each, url)));
  if (gone.length === 0) return [];
  return {
    kind: "join-lists-removed-member",
    severity: "notice",
    title: `--join lists addresses without a member: ${listed(gone)}`,
    meaning: "The member at such an address was removed, has moved, or has not joined yet.",
    ifIgnored:
      "A member that loses its disk may not find the cluster. After the loss of all disks, the members wait for these addresses.",
    nextStep: `Unless a member will run there, set --join to the peer URLs of current voters (${voters.map(({ peerUrls }) => peerUrls[0]).join()}) on all members, and restart them one at a time.`,
    manual: "change.md#remove-a-member",
  };
};
