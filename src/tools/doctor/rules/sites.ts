/** Problems of replicas, of moves between sites, and of preferred leaders. */
import { healing, savingWrites, WITHOUT_REPLICA } from "../advice.ts";
import {
  commandOf,
  type Evidence,
  type Finding,
  isPartitioned,
  namesOf,
  type Patient,
  type Rule,
} from "../evidence.ts";
import { leftBehindIn } from "../look.ts";
import { isUpToDate, lagText, outranks } from "../roles.ts";
import { commonSetup } from "../setup.ts";
import { wordsFor } from "../states.ts";
import { isSuperseded } from "../survey.ts";
import { listed } from "../wording.ts";
import { sinceText } from "./addresses.ts";
import { checkPeers, isSilent, linksOf, whyMissing } from "./quorum.ts";

const REPLICAS = "sites.md#replicas";

export const replicasDown: Rule = (evidence) => {
  const { replicas } = evidence;
  const down = replicas.filter(isSilent);
  if (down.length === 0) return [];
  const names = listed(namesOf(down));
  return {
    kind: "replica-down",
    severity: "warning",
    title: `${down.length} of ${replicas.length} replicas unreachable${sinceText(evidence, down)}: ${names}`,
    meaning: down.map(whyMissing).join(" "),
    ifIgnored: WITHOUT_REPLICA,
    nextStep: `Check the network, the machine and the process of ${names}. A replica catches up by itself, also on an empty disk.`,
    laterSteps: down.slice(0, 1).map(({ id, name }) => ({
      text: `If ${name} is no longer needed, remove it.`,
      command: commandOf(evidence, ["member", "remove", id]),
    })),
    manual: REPLICAS,
    members: namesOf(down),
  };
};

export const staleReplicas: Rule = (evidence) =>
  evidence.replicas.flatMap((replica): Finding | [] => {
    const { name, metrics, state, lagMs } = replica;
    const common = { severity: "warning", ifIgnored: WITHOUT_REPLICA, manual: REPLICAS, members: [name] } as const;
    if (isPartitioned(replica)) {
      return {
        ...common,
        kind: "replica-cut-off",
        title: `The replica ${name} is partitioned from the leader`,
        meaning: `Writes and linearizable reads through it fail. The age of its data is ${lagText(replica)}.`,
        nextStep: checkPeers(evidence, linksOf(evidence, replica)),
      };
    }
    // Missing metrics count as a failed check, and the rules in lifecycle.ts explain the other states.
    if (metrics === undefined || wordsFor(state) || isUpToDate(replica)) return [];
    return {
      ...common,
      kind: "replica-lag",
      title: `The lag of the replica ${name} is ${lagText(replica)}`,
      meaning: `It has a leader, but has not caught up ${lagMs === undefined ? "since its start" : "in that time"}. Its clients wait, or read old data.`,
      nextStep: `Read the log of ${name}. Check its disk, its processor, and the bandwidth between it and the leader.`,
    };
  });

export const replicasLeftBehind: Rule = ({ answering, replicas, survey, hasLeader }) => {
  // Without a leader, the member list is that of the replicas, and the new cluster answers at the addresses of their voters.
  const reported = hasLeader
    ? answering.flatMap(({ metrics }) => leftBehindIn(metrics))
    : survey.looks
        .flatMap(({ leftByStranger, metrics }) => leftByStranger ?? leftBehindIn(metrics))
        .filter((name) => namesOf(replicas).includes(name));
  const names = [...new Set(reported)].sort();
  const [first] = names;
  if (first === undefined) return [];
  return {
    kind: "replica-left-behind",
    severity: hasLeader ? "warning" : "critical",
    title: `The cluster has a new timeline without its replicas: ${listed(names)}`,
    meaning:
      "The voters were restored or bootstrapped again. The replicas keep their data, which may have later writes.",
    ifIgnored: "These replicas get no writes, so they are no standby, and their clients read the former data.",
    ...healing(
      first,
      "Heal each of these replicas. Keep their former data until you know that the cluster lacks none of its writes.",
    ),
    manual: REPLICAS,
  };
};

/** Returns the types. The status of other members leaves out these alarms, but their metrics have them. */
function alarmsOfReplica({ leader }: Evidence, { id, vitals }: Patient): string[] {
  const series = leader?.metrics?.series("etcd_debugging_server_alarms") ?? [];
  const measured = series.filter(({ labels, value }) => labels["server_id"] === id && value > 0);
  const own = (vitals?.alarms ?? []).filter(({ memberId }) => memberId === id);
  return [
    ...new Set([...measured.flatMap(({ labels }) => labels["alarm_type"] ?? []), ...own.map(({ type }) => type)]),
  ];
}

export const replicaAlarms: Rule = (evidence) =>
  evidence.replicas.flatMap((replica) =>
    alarmsOfReplica(evidence, replica).map(
      (type): Finding => ({
        kind: "replica-alarm",
        severity: "warning",
        title: `The replica ${replica.name} has the alarm ${type}`,
        meaning: "The alarm of a replica does not stop the other members.",
        ifIgnored: "The replica refuses requests, and `quorate set-voters` does not make it a voter.",
        nextStep:
          type === "CORRUPT"
            ? `Wait for ${replica.name} to repair its data and clear the alarm. If the alarm stays, its log says why.`
            : `Give ${replica.name} as much memory and quota as the voters have. If the alarm stays, send \`alarm disarm\` to this replica.`,
        manual: REPLICAS,
        members: [replica.name],
      }),
    ),
  );

/** The promoted cluster does not list these members, so most of them are known only by their addresses. */
export const superseded: Rule = (evidence) => {
  const { survey, members, hasLeader } = evidence;
  const named = members.filter((member) => member.isSuperseded);
  const unlisted = survey.looks.filter(
    (look) => isSuperseded(look) && !named.some(({ address }) => address === look.url),
  );
  const all = [...namesOf(named), ...unlisted.map(({ url }) => url)];
  const [first] = all;
  if (first === undefined) return [];
  const saving = savingWrites(evidence, first, named[0]?.address ?? unlisted[0]?.url);
  return {
    kind: "member-superseded",
    severity: hasLeader ? "warning" : "critical",
    title: `The cluster has continued without ${listed(all)}`,
    meaning:
      "An operator has promoted the replicas, or has recovered the cluster on another member. These members have stopped. They keep their data, and serve only backups.",
    ifIgnored: "Clients that have only the addresses of these members can neither read nor write.",
    ...saving,
    nextStep: `Give the clients the addresses of the cluster that serves, and do not force another one. ${saving.nextStep}`,
    manual: "sites.md#when-the-old-site-returns",
    members: namesOf(named),
  };
};

/** The cluster keeps no record of a move. So this returns a sentence if the roles look as they do between two steps. */
function signOfMove({ voters, replicas, answering }: Evidence): string | undefined {
  if (voters.length % 2 === 0) return "An even number of voters is no safer than one voter less.";
  const { join } = commonSetup(answering);
  if (!join) return undefined;
  const initialMembers = join.split(",");
  const isInitialMember = ({ peerUrls }: Patient): boolean => peerUrls.some((url) => initialMembers.includes(url));
  if (voters.length === 1 && initialMembers.length > 1) return "The cluster stops when its only voter fails.";
  return voters.some(isInitialMember) && replicas.some(isInitialMember)
    ? "Only some of the members in --join vote."
    : undefined;
}

export const unfinishedMove: Rule = (evidence) => {
  const { members, voters, replicas, survey } = evidence;
  if (replicas.length === 0 || !survey.isListed || members.some(({ role }) => role === "learner")) return [];
  const sign = signOfMove(evidence);
  if (sign === undefined) return [];
  return {
    kind: "unfinished-move",
    severity: "notice",
    title: "A change of the voters seems to be unfinished",
    meaning: `Voters: ${listed(namesOf(voters))}. Replicas: ${listed(namesOf(replicas))}. ${sign}`,
    ifIgnored: "The cluster may survive fewer failures than you have planned, and writes may wait for a distant site.",
    nextStep: "If a move or a failover was interrupted, name the voters that you want, in an odd number.",
    command: "quorate set-voters --voters NAME,NAME,...",
    machine: "the machine of any member, with the flags or the --config-file of the member",
    manual: "sites.md#move-to-the-other-site",
  };
};

export const leaderNotPreferred: Rule = ({ leader, voters }) => {
  if (leader === undefined) return [];
  const preferred = namesOf(voters.filter((voter) => voter.vitals?.hasLeader && outranks(voter, leader)));
  if (preferred.length === 0) return [];
  return {
    kind: "leader-not-preferred",
    severity: "notice",
    title: `${leader.name} leads, but has a lower priority than ${listed(preferred)}`,
    meaning:
      "A preferred voter takes over when it has been healthy for a while. A `move-leader` holds for ten minutes.",
    ifIgnored: "Requests may take longer than with the preferred leader.",
    nextStep: `Wait. If this lasts, search the log of ${listed(preferred)} for restarts, lost connections and a slow disk.`,
    manual: "sites.md#preferred-leaders",
    members: [leader.name],
  };
};
