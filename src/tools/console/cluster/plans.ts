import * as v from "valibot";
import { majority } from "../../../../raft/quorum.ts";
import { temporaryLeadText } from "../../cli/members/leader-priority.ts";
import { sizeText } from "../../cli/terminal/size-text.ts";
import { isUpToDate, lagText, outranks } from "../../doctor/roles.ts";
import { counted } from "../../doctor/wording.ts";
import { hexId, integer, Refusal } from "../route.ts";
import { announced, joinOf, mistakeOf, type NewMember, newMember, uses } from "./new-member.ts";
import {
  alarmText,
  type ClusterState,
  countedSize,
  entriesBehind,
  hasCaughtUp,
  type MemberState,
  nameOf,
  neededText,
} from "./state.ts";

export const change = v.variant("kind", [
  v.strictObject({ kind: v.literal("add"), added: newMember }),
  v.strictObject({ kind: v.literal("replace"), member: hexId, added: newMember }),
  v.strictObject({ kind: v.picklist(["promote", "remove", "lead"]), member: hexId }),
  v.strictObject({ kind: v.literal("compact"), revision: integer() }),
  v.strictObject({ kind: v.picklist(["defragment", "disarm"]) }),
]);
/** `isOwnState`: the user accepts the data of the member, although it may lack the latest writes. */
export const backupFields = { member: hexId, isOwnState: v.optional(v.boolean(), false) };
export const anyOperation = v.variant("kind", [change, v.strictObject({ kind: v.literal("backup"), ...backupFields })]);
export type Change = v.InferOutput<typeof change>;
export type Operation = v.InferOutput<typeof anyOperation>;

/** What an operation will do, in sentences. */
export interface Plan {
  readonly steps: readonly string[];
  readonly effects: readonly string[];
  readonly warnings: readonly string[];
}

/** Throws a Refusal if the operation is impossible or would cost the majority. */
export function planOf(operation: Operation, state: ClusterState): Plan {
  if (operation.kind === "backup") return backup(state, memberOf(state, operation.member), operation.isOwnState);
  if (operation.kind === "defragment") return defragment(state);
  if (!state.members.some(({ isLeader }) => isLeader)) {
    const voters = votersOf(state.members);
    throw new Refusal(
      `This needs a leader, and none answers. ${voters.filter(({ isReachable }) => isReachable).length} of ${voters.length} voters answer, and ${neededText(voters)}. Start the others; the Health page has the steps.`,
    );
  }
  switch (operation.kind) {
    case "add":
      return add(state, operation.added);
    case "replace":
      return replace(state, memberOf(state, operation.member), operation.added);
    case "promote":
      return promote(state, memberOf(state, operation.member));
    case "remove":
      return remove(state, memberOf(state, operation.member));
    case "lead":
      return lead(state, memberOf(state, operation.member));
    case "compact":
      return compact(state, operation.revision);
    case "disarm":
      return disarm(state);
  }
}

/** The facts on which a plan rests. It is carried out only while they are the same. */
export function factsOf({ members, alarms }: ClusterState): string[] {
  const roleText = (member: MemberState): string => (member.isLeader ? "the leader" : `a ${member.role}`);
  const conditionOf = ({ isWorking, isReachable }: MemberState): string =>
    isWorking ? "works" : isReachable ? "has no leader" : "does not answer";
  return [
    `the cluster has ${counted(members.length, "member")}`,
    ...members.map((member) =>
      `${member.name} (${member.id}) is ${roleText(member)} and ${conditionOf(member)}`.trim(),
    ),
    `${alarms.length === 0 ? "no alarm is" : `${alarms.map(({ kind, member }) => `${kind} of ${member}`).sort()} is`} active`,
  ];
}

/** Throws a Refusal unless the operation can be carried out as a preview with these facts has shown it. */
export function confirm(operation: Operation, facts: readonly string[], state: ClusterState): void {
  const news = factsOf(state).filter((fact) => !facts.includes(fact));
  if (news.length > 0) {
    throw new Refusal(`Nothing was done, because the cluster has changed since the preview: ${news.join("; ")}.`);
  }
  planOf(operation, state);
}

export function memberOf({ members }: ClusterState, id: string): MemberState {
  const member = members.find((each) => each.id === id);
  if (member === undefined) throw new Refusal(`The cluster has no member ${id}. It may have been removed.`);
  return member;
}

const votersOf = (members: readonly MemberState[]): MemberState[] => members.filter(({ role }) => role === "voter");
const namesOf = (members: readonly MemberState[]): string => members.map(nameOf).join(", ");
const present = (...texts: readonly (string | false | undefined)[]): string[] =>
  texts.filter((text) => typeof text === "string");

/** False unless the member is known to lag. */
const behindText = (member: MemberState): string | false =>
  member.lag !== undefined && !hasCaughtUp(member) && `${nameOf(member)} is ${entriesBehind(member)} behind`;

/** Describes the majority with these voters. Refuses if too few of them work. */
function majorityOf(voters: readonly MemberState[], noun: string): Pick<Plan, "effects" | "warnings"> {
  const needed = majority(voters.length);
  const down = voters.filter(({ isWorking }) => !isWorking);
  const spare = voters.length - down.length - needed;
  const need = `${needed} of ${counted(voters.length, noun)} will be needed for a majority`;
  if (spare < 0) {
    throw new Refusal(
      `The cluster would lose quorum: ${need}, and only ${voters.length - down.length} would work. First start or remove ${namesOf(down)}.`,
    );
  }
  return {
    effects: present(`${need}.`, spare > 0 && `The cluster will survive the failure of ${counted(spare, "voter")}.`),
    warnings: present(
      down.length > 0 && `Not working now: ${namesOf(down)}.`,
      spare === 0 && "The failure of one more voter will stop the cluster.",
    ),
  };
}

function addSteps(state: ClusterState, added: NewMember, others: readonly MemberState[]): string[] {
  const waiting = announced({ ...state, members: others }, added);
  const mistake = mistakeOf(
    added,
    others.filter((other) => other !== waiting),
  );
  if (mistake !== undefined) throw new Refusal(mistake);
  if (others.some(({ role }) => role === "replica") && joinOf(added.program, state.setup) === undefined) {
    throw new Refusal(
      "A cluster with replicas takes only members of Quorate with --join. Start such a member, and it joins by itself.",
    );
  }
  const size = state.members.find(({ isLeader }) => isLeader)?.sizeInUse;
  return [
    waiting === undefined
      ? `Add ${added.name} at ${added.peerUrl} as a learner, which has no vote.`
      : `Continue with ${nameOf(waiting)}, which was added at ${added.peerUrl} and has not started.`,
    `Show the command with which you start ${added.name}.`,
    `Wait until it has copied the data${size === undefined ? "" : ` (${sizeText(size)})`}.`,
  ];
}

function otherLearners(others: readonly MemberState[], added: NewMember): string[] {
  const learners = others.filter((other) => other.role === "learner" && !uses(other, added.peerUrl));
  if (learners.length === 0) return [];
  return [`By default a cluster takes only one learner. Promote or remove ${namesOf(learners)} first.`];
}

function setupWarnings({ members, setup }: ClusterState, added: NewMember, replaced?: MemberState): string[] {
  const leavingFirst = replaced?.isReachable ? undefined : replaced;
  const count =
    members.filter((member) => member.role !== "replica" && member !== leavingFirst && !uses(member, added.peerUrl))
      .length + 1;
  const lacksTls = (url: string, key: "peerUrls" | "clientUrls"): boolean =>
    !url.startsWith("https") && members.flatMap((member) => member[key]).every((own) => own.startsWith("https"));
  return present(
    setup?.size !== undefined &&
      count > setup.size &&
      `The members declare a cluster size of ${setup.size}, and may remove a member beyond it. First raise cluster-size to ${count} in their settings.`,
    setup?.size !== undefined &&
      replaced?.isReachable &&
      `After ${nameOf(replaced)} is removed, stop it, and set cluster-size to ${count - 1} on all members, including ${added.name}.`,
    lacksTls(added.peerUrl, "peerUrls") && "The members use TLS between them. Begin the peer URL with https://.",
    lacksTls(added.clientUrl, "clientUrls") && "The members use TLS for clients. Begin the client URL with https://.",
  );
}

function add(state: ClusterState, added: NewMember): Plan {
  const steps = addSteps(state, added, state.members);
  const voters = votersOf(state.members);
  const down = voters.filter(({ isWorking }) => !isWorking);
  const joins = joinOf(added.program, state.setup) !== undefined;
  return {
    steps: present(...steps, joins && `Wait until ${added.name} has promoted itself to a voter.`),
    effects: [
      `Until ${joins ? "it has a vote" : "you promote it"}, ${majority(voters.length)} of ${counted(voters.length, "voter")} will be needed for a majority, as now.`,
      ...present(joins && `Then ${majority(voters.length + 1)} of ${voters.length + 1} will be needed.`),
    ],
    warnings: present(
      down.length > 0 && `Not working now: ${namesOf(down)}. The cluster may refuse a new member; use Replace instead.`,
      ...otherLearners(state.members, added),
      ...setupWarnings(state, added),
    ),
  };
}

function promote({ members }: ClusterState, member: MemberState): Plan {
  const name = nameOf(member);
  if (member.role === "replica")
    throw new Refusal(`${name} is a replica. To change the voters, run \`quorate set-voters\`.`);
  if (member.role === "voter") throw new Refusal(`${name} already has a vote.`);
  if (!member.isWorking) throw new Refusal(`${name} does not work yet. Start it, and wait until it has caught up.`);
  if (behindText(member)) throw new Refusal(`${behindText(member)}. Wait until it has caught up.`);
  const voters = [...votersOf(members), member];
  const { effects, warnings } = majorityOf(voters, "voter");
  const isEven = voters.length % 2 === 0;
  return {
    steps: [`Give ${name} a vote.`],
    effects: present(
      ...effects,
      isEven && `${voters.length} voters survive no more failures than ${voters.length - 1}.`,
    ),
    warnings,
  };
}

const isCorrupt = ({ alarms }: ClusterState, { id }: MemberState): boolean =>
  alarms.some(({ kind, member }) => kind === "CORRUPT" && member === id);

const corruptText = (member: MemberState): string =>
  `${nameOf(member)} has the alarm CORRUPT, and may have data that the others lack. Heal it instead; the Health page has the steps.`;

/** The voter that takes over from a leader that is removed. */
export const successorOf = (state: ClusterState): MemberState | undefined =>
  votersOf(state.members)
    .filter((voter) => voter.isWorking && !voter.isLeader && !isCorrupt(state, voter))
    .sort(
      (a, b) =>
        Number(hasCaughtUp(b)) - Number(hasCaughtUp(a)) ||
        Number(outranks(b, a)) - Number(outranks(a, b)) ||
        (b.applied ?? 0) - (a.applied ?? 0),
    )[0];

const removalSteps = (member: MemberState): string[] =>
  present(
    member.isLeader && `Move the leadership from ${nameOf(member)} to another voter.`,
    `Remove ${nameOf(member)}. It cannot come back with its data.`,
  );

const clientsWarning = ({ isReachable, clientUrls }: MemberState): string | false =>
  isReachable && `The removed member stops. Take ${clientUrls.join(" and ")} out of the lists of your clients first.`;

function remove(state: ClusterState, member: MemberState): Plan {
  const remaining = votersOf(state.members).filter((voter) => voter !== member);
  if (remaining.length === 0) throw new Refusal(`${nameOf(member)} is the only voter. Add and promote another first.`);
  const { effects, warnings } = majorityOf(remaining, member.role !== "voter" ? "voter" : "remaining voter");
  const corrupt = remaining.filter((voter) => isCorrupt(state, voter));
  if (corrupt.length > 0 && remaining.every((voter) => corrupt.includes(voter) || !voter.isWorking)) {
    throw new Refusal(
      `Only voters with the alarm CORRUPT would work. First heal ${namesOf(corrupt)}; the Health page has the steps.`,
    );
  }
  return {
    steps: removalSteps(member),
    effects,
    warnings: present(...warnings, clientsWarning(member), isCorrupt(state, member) && corruptText(member)),
  };
}

/**
 * A member that does not answer is removed first, because it only raises the majority. One that runs keeps its vote until the
 * new member has one.
 */
function replace(state: ClusterState, old: MemberState, added: NewMember): Plan {
  const name = nameOf(old);
  if (old.role === "replica")
    throw new Refusal(`${name} is a replica. Stop it, and start its replacement with the same name.`);
  if (old.role !== "voter") throw new Refusal(`${name} is a learner. Remove it, and add a new member.`);
  if (isCorrupt(state, old)) throw new Refusal(corruptText(old));
  if (old.isReachable && (old.name === added.name || uses(old, added.peerUrl) || uses(old, added.clientUrl))) {
    throw new Refusal(
      `${name} still runs. Give the new member another name and other addresses. To keep them, stop ${name}, and run quorate heal with its settings instead.`,
    );
  }
  const others = state.members.filter((member) => member !== old);
  const joining = [...addSteps(state, added, others), `Give ${added.name} a vote.`];
  const remaining = votersOf(others);
  const fresh = { ...old, isWorking: true };
  const meanwhile = old.isReachable
    ? majorityOf([...remaining, old, fresh], "voter")
    : majorityOf(remaining, "remaining voter");
  const atEnd = majorityOf([...remaining, fresh], "voter");
  return {
    steps: old.isReachable ? [...joining, ...removalSteps(old)] : [...removalSteps(old), ...joining],
    effects: [`In between, ${meanwhile.effects[0]}`, `At the end, ${atEnd.effects.join(" ")}`],
    warnings: present(
      ...meanwhile.warnings,
      clientsWarning(old),
      ...otherLearners(others, added),
      ...setupWarnings(state, added, old),
    ),
  };
}

function lead(state: ClusterState, member: MemberState): Plan {
  const { members } = state;
  const name = nameOf(member);
  if (member.isLeader) throw new Refusal(`${name} is the leader already.`);
  if (member.role === "replica") throw new Refusal(`${name} is a replica, which cannot lead. Choose a voter.`);
  if (member.role !== "voter") throw new Refusal(`${name} is a learner, which cannot lead. Promote it first.`);
  if (!member.isWorking) throw new Refusal(`${name} does not work. Start it, or choose another voter.`);
  // A leader sends its store to members that are new or far behind.
  if (isCorrupt(state, member)) throw new Refusal(`${name} has the alarm CORRUPT. Choose another voter.`);
  const preferred = votersOf(members).filter((voter) => outranks(voter, member));
  return {
    steps: [`Move the leadership from ${namesOf(members.filter(({ isLeader }) => isLeader))} to ${name}.`],
    effects: ["Writes wait during the handover, usually for less than a second. Some may fail and must be repeated."],
    warnings: present(
      behindText(member) && `${behindText(member)}, so the handover may time out.`,
      preferred.length > 0 && temporaryLeadText(name, preferred.map(nameOf)),
    ),
  };
}

function compact({ revision: current, compacted }: ClusterState, revision: number): Plan {
  if (current !== undefined && revision > current) {
    throw new Refusal(`The newest revision is ${current}. Choose that or an older one.`);
  }
  const oldest = Math.max(1, compacted ?? 0);
  if (revision <= oldest) {
    throw new Refusal(
      oldest === current
        ? `There is no history to delete: revision ${current} is the only one.`
        : `The history already begins at revision ${oldest}. Choose a later one.`,
    );
  }
  const amount = compacted === undefined ? "" : `: ${counted(revision - oldest, "revision")}`;
  return {
    steps: [`Delete the history before revision ${revision} on all members${amount}.`],
    effects: present(
      "All keys keep their current values.",
      current !== undefined && `${counted(current - revision + 1, "revision")} will remain readable.`,
      "Defragment afterwards to give the space back to the disk.",
    ),
    warnings: [
      `This cannot be undone. Values that were overwritten or deleted up to revision ${revision} cannot be restored, and watches that are further behind fail.`,
    ],
  };
}

/** Learners refuse the request. */
export const defragmentOrderOf = ({ members }: ClusterState): MemberState[] =>
  members
    .filter((member) => member.isReachable && member.role !== "learner")
    .sort((a, b) => Number(a.isLeader) - Number(b.isLeader));

function defragment(state: ClusterState): Plan {
  const order = defragmentOrderOf(state);
  if (order.length === 0) throw new Refusal("No voter answers. Start the members; the Health page has the steps.");
  const voters = votersOf(state.members);
  const down = voters.filter(({ isWorking }) => !isWorking);
  const needed = majority(voters.length);
  const pausing = order.filter(({ program, role }) => program !== "quorate" && role !== "replica");
  const stops = voters.length - down.length === needed && pausing.some(({ isWorking }) => isWorking);
  if (stops && down.length > 0) {
    throw new Refusal(
      `A member of etcd serves nothing while it is defragmented, and the cluster would lose quorum: ${needed} of ${voters.length} voters are needed, and only ${needed - 1} would work. First start or remove ${namesOf(down)}.`,
    );
  }
  const skipped = state.members.filter((member) => !order.includes(member));
  const stepOf = ({ size, sizeInUse, ...member }: MemberState): string => {
    const sizes =
      size === undefined || sizeInUse === undefined
        ? ""
        : `: ${sizeText(size)}, of which ${sizeText(sizeInUse)} are in use`;
    return `Defragment ${nameOf(member)}${member.isLeader ? ", the leader" : ""}${sizes}.`;
  };
  return {
    steps: order.map(stepOf),
    effects: present(
      "Each member starts when the one before has finished and caught up. No data is deleted.",
      pausing.length === 0 && "All members continue to serve.",
      skipped.length > 0 && `Left out, as learners or because they do not answer: ${namesOf(skipped)}.`,
    ),
    warnings: present(
      pausing.length > 0 &&
        "A member of etcd serves nothing during its turn, and needs disk space for a copy of its data.",
      stops && `The cluster needs ${needed} of ${counted(voters.length, "voter")}, so it pauses meanwhile.`,
    ),
  };
}

function disarm(state: ClusterState): Plan {
  const { alarms, members } = state;
  if (alarms.length === 0) throw new Refusal("No alarm is active.");
  const full = members.flatMap((member) => {
    const [limited, quota] = [countedSize(member) ?? 0, member.quota || Infinity];
    if (limited < 0.9 * quota) return [];
    return `${nameOf(member)} still has ${sizeText(limited)} with a quota of ${sizeText(quota)}, so NOSPACE will soon return. Delete keys, compact and defragment first.`;
  });
  const areLocal = alarms.every((alarm) => members.some(({ id, role }) => role === "replica" && id === alarm.member));
  return {
    steps: alarms.map((alarm) => `Disarm ${alarmText(state, alarm)}.`),
    effects: [areLocal ? "The replicas accept all requests again." : "The cluster accepts writes again."],
    warnings: present(
      ...full,
      alarms.some(({ kind }) => kind === "CORRUPT") &&
        "Disarm CORRUPT only after the member was healed. Otherwise it serves wrong data to clients.",
    ),
  };
}

export const unconfirmedText = (member: MemberState): string =>
  `${nameOf(member)} cannot confirm that it has the latest writes. Choose another member, or restore the quorum. To rescue the data that it has, choose "Accept an outdated state".`;

function backup(state: ClusterState, member: MemberState, isOwnState: boolean): Plan {
  const name = nameOf(member);
  if (!member.isReachable) throw new Refusal(`${name} does not answer. Choose another member.`);
  if (isCorrupt(state, member)) throw new Refusal(`${name} has the alarm CORRUPT. Choose another member.`);
  if (!isOwnState && !member.isWorking) throw new Refusal(unconfirmedText(member));
  const size = member.size === undefined ? "" : ` Its store has ${sizeText(member.size)}.`;
  return {
    steps: [
      ...present(!isOwnState && `Confirm with the quorum that ${name} has the latest writes.`),
      `Copy all data of ${name}, which continues to serve.${size}`,
      "Verify its checksum. The download completes only if the checksum is right.",
    ],
    effects: [
      "Your browser saves it as a new file.",
      "Keep the file safe: it has all values, and the hashes of all passwords.",
    ],
    warnings: isOwnState ? ownStateWarnings(member) : [],
  };
}

const ownStateWarnings = (member: MemberState): string[] =>
  present(
    'The backup may lack the latest writes, so its name ends with "unconfirmed".',
    behindText(member) && `${behindText(member)}.`,
    member.role !== "replica" && member.lag === undefined && `It is not known how far ${nameOf(member)} is behind.`,
    // The count of entries is 0 if only replicas answer.
    member.role === "replica" && !isUpToDate(member) && `The age of this replica's data is ${lagText(member)}.`,
  );
