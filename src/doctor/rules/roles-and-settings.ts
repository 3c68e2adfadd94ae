/** Compares --join and --replica with the roles, which a move or a promotion changes. */
import { namesOf, type Rule } from "../evidence.ts";
import { commonSetup, hasReplicaFlag, isListedIn, settingOf } from "../setup.ts";
import { listed } from "../wording.ts";

const MANUAL = "sites.md#the-same-files-at-both-sites";

/** With an archive, empty founders see there that the cluster runs. */
export const votersOutsideJoin: Rule = ({ answering, majority, members, replicas, survey, voters }) => {
  const { join } = commonSetup(answering);
  if (!join || !survey.isListed || !replicas.some((each) => isListedIn(join, each))) return [];
  const unlisted = namesOf(voters.filter((each) => !isListedIn(join, each)));
  if (unlisted.length < majority || !answering.some((each) => settingOf(each, "archive") === "none")) return [];
  const wanted = members.filter((each) => each.role === "voter" || isListedIn(join, each));
  return {
    kind: "voters-outside-join",
    severity: "warning",
    title: `--join lacks the voters of the cluster: ${listed(unlisted)}`,
    meaning: "The members in --join do not ask these voters before they found a cluster, and there is no archive.",
    ifIgnored: "If the members in --join are installed again while their link is down, they found a second cluster.",
    nextStep: `Set --join to ${wanted.map(({ peerUrls }) => peerUrls[0]).join()} on all members, and restart them one at a time. That list stays right after further moves.`,
    manual: MANUAL,
    members: unlisted,
  };
};

export const onlyReplicasInJoin: Rule = ({ answering, members }) => {
  const { join } = commonSetup(answering);
  if (!join) return [];
  const founders = members.filter((each) => isListedIn(join, each));
  if (founders.length < join.split(",").length || !founders.every(hasReplicaFlag)) return [];
  const voting = founders.filter(({ role }) => role === "voter");
  const names = namesOf(voting.length > 0 ? voting : founders);
  return {
    kind: "only-replicas-in-join",
    severity: "notice",
    title: "All members in --join have --replica",
    meaning: "A member with --replica neither founds a cluster nor restores the archive.",
    ifIgnored: "After the loss of all disks, the members wait for an operator.",
    nextStep: `Remove --replica from the settings of ${listed(names)}. Their roles stay as they are.`,
    manual: MANUAL,
    members: names,
  };
};
