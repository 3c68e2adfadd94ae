/** Turns the plan into the operator's next step. Pure. */
import { type Awaiting, type Continuation, type Holder, isRecovered, planRecovery, type Serving } from "./plan.ts";
import { isUnborn } from "./rules.ts";
import { isSameTimeline, labelOfListed, type Source, sourceText } from "./source.ts";

/** Three things to do, in this order. A machine is the name of a member, or its endpoint if the name is unknown. */
export interface Step {
  readonly stop: readonly string[];
  /** The command takes the settings of the member on that machine. */
  readonly run?: {
    readonly machine: string;
    readonly command: "heal" | "force-new-cluster" | "restore";
    readonly flags?: readonly string[];
  };
  readonly start: readonly string[];
}

/** One thing to do, for an operator. It has a `step`, a `command`, or only its text. */
export interface Instruction {
  /** Whole sentences that give the reason, or the condition. */
  readonly text: string;
  readonly step?: Step | undefined;
  /** A line for a POSIX shell. */
  readonly command?: string | undefined;
  /** Where `command` runs, if not on the machine of the doctor. */
  readonly machine?: string | undefined;
}

export interface NextStep extends Instruction {
  readonly step: Step;
  /** For a step that starts members without which the cluster has no quorum: what to do if they cannot be started. */
  readonly ifLost?: NextStep | undefined;
  /** What to do instead, in a case that only the operator can tell. */
  readonly otherwise?: Instruction | undefined;
}

const IF_IT_EXITS: Instruction = {
  text: "If a member exits because of its data, let `quorate heal` run. It repairs the member, or shows the doctor what the member has.",
  step: { stop: [], run: { machine: "that member", command: "heal" }, start: [] },
};

const LEFT_OUT =
  "The cluster was recovered, and lists no member at these addresses. Start the members that should return. If you have " +
  "removed a member, take its address out of the endpoints instead.";

/** Returns undefined if no step would help now. `silentMachines` are the endpoints at which no process answers. */
export function nextStep(processes: readonly Source[], silentMachines: readonly string[]): NextStep | undefined {
  const next = plannedStep(processes, silentMachines);
  // The command would take members for lost that it only cannot reach.
  return next?.step.run && processes.some(({ hasTlsFailure }) => hasTlsFailure) ? undefined : next;
}

function plannedStep(processes: readonly Source[], silentMachines: readonly string[]): NextStep | undefined {
  const sources = [...processes, ...archivedRivalIn(processes)];
  const plan = planRecovery(sources);
  if (plan.kind === "serving") {
    if (plan.ahead !== undefined) return returnTo(plan.ahead, plan.cluster, processes);
    if (isAddingMember(plan, processes))
      return startOf(
        plan.silent.flatMap(({ name }) => (processes.some((each) => each.name === name) ? [] : name || [])),
      );
    const healing = healingOf(plan, processes);
    if (healing !== undefined) return healing;
  } else if (sources.some(({ kind }) => kind === "busy" || kind === "unknown")) return undefined;
  else if (plan.kind === "birth") return birthOf(plan, processes, silentMachines);
  else if (plan.kind === "quorum" && processes.some(({ isHealCommand }) => isHealCommand)) return undefined;

  const isAnswering = (name: string): boolean => sources.some((source) => source.name === name);
  const listed = plan.silent.map(labelOfListed).filter((name) => !isAnswering(name));
  // A recovery leaves members out of the list. Any other cluster that had them has removed the members that it does not list.
  const mayBeUnlisted = plan.kind !== "serving" || isRecovered(plan.cluster) || plan.cluster.missesMembers;
  const isNamed = plan.silent.every(({ name }) => name !== "");
  const silent = isNamed && (listed.length >= silentMachines.length || !mayBeUnlisted) ? listed : silentMachines;
  const recovery =
    plan.kind === "continue" ? continuationOf(plan, sources) : plan.kind === "no data" ? restoreOf(sources) : undefined;
  const [only] = sources.length === 0 && silent.length === 1 ? silent : [];
  const start = startOf(silent, only ? restoreOfOnly(only) : recovery && withWord(recovery));
  if (start === undefined) return recovery;
  const isLeftOut = plan.kind === "serving" && isRecovered(plan.cluster) && plan.silent.length === 0;
  return isLeftOut ? { ...start, text: LEFT_OUT } : start;
}

function startOf(start: readonly string[], ifLost?: NextStep): NextStep | undefined {
  if (start.length === 0) return undefined;
  const text = "First start the members that do not answer. If they run already, repair the network to them.";
  return { step: { stop: [], start: start.toSorted() }, text, otherwise: IF_IT_EXITS, ifLost };
}

/** The members that do not answer are lost, so a restored member must not wait for them. */
function withWord(next: NextStep): NextStep {
  const { run } = next.step;
  if (run?.command !== "restore") return next;
  return { ...next, step: { ...next.step, run: { ...run, flags: [...(run.flags ?? []), "--confirm-lost"] } } };
}

export const healStep = (name: string, stop: readonly string[] = [name], flags?: readonly string[]): Step => ({
  stop,
  run: { machine: name, command: "heal", ...(flags && { flags }) },
  start: [name],
});

const restoreStep = (name: string, stop: readonly string[], flags?: readonly string[]): Step => ({
  stop,
  run: { machine: name, command: "restore", ...(flags && { flags }) },
  start: [name],
});

/** The doctor does not read the archive. A member tells it about another timeline there that these machines have written. */
function archivedRivalIn(processes: readonly Source[]): Source[] {
  const rival = processes.find(({ archivedRival }) => archivedRival)?.archivedRival;
  if (rival === undefined) return [];
  const extent = { revision: rival.revision, index: 0, unapplied: 0, lacks: [] };
  return [
    { kind: "archive", name: "of these members", extent, timeline: { id: rival.timeline }, hasOwnPeerUrls: true },
  ];
}

/**
 * Members come back one at a time. A cluster takes only one learner, and `quorate heal` refuses while a second cluster has
 * a leader.
 */
function isAddingMember({ cluster, leftOut }: Serving, processes: readonly Source[]): boolean {
  const isLearner = (source: Source): boolean =>
    source.kind === "running" &&
    !source.joins &&
    !leftOut.includes(source) &&
    !cluster.members?.some(({ id }) => id === source.memberId);
  const hasRival = leftOut.some(({ hasLeader }) => hasLeader);
  return processes.some(
    (source) => isLearner(source) || source.follows !== undefined || (source.isHealCommand && !hasRival),
  );
}

/** The cluster that serves would hand out revisions again that clients have seen at `ahead`. */
function returnTo(ahead: Holder, cluster: Source, processes: readonly Source[]): NextStep {
  const { name } = ahead;
  return {
    step: restoreStep(name, [...new Set(processes.map((each) => each.name))]),
    text:
      `${sourceText(ahead)}, but the cluster that serves is behind it: ${sourceText(cluster)}. Continue from ${name}, so that ` +
      "the revision does not fall. The other members keep their data on their disks. Then run the doctor again.",
    otherwise: {
      text: `To keep the cluster that serves, give up the writes that only ${name} has.`,
      step: healStep(name),
    },
  };
}

function healingOf({ leftOut, cluster }: Serving, processes: readonly Source[]): NextStep | undefined {
  // A member whose files were deleted must not stop before the operator knows that the others have its data.
  const candidates = leftOut.filter(({ hasLostFiles }) => !hasLostFiles);
  const rivals = candidates.filter(({ hasLeader }) => hasLeader);
  const source = candidates.find(({ isHealCommand }) => isHealCommand) ?? rivals[0] ?? candidates[0];
  if (source === undefined) return undefined;
  const { name } = source;
  const isRival = source.extent !== undefined && !isSameTimeline(source, cluster);
  const loss = isRival ? ` That gives up the writes that only ${name} has.` : "";
  const login = cluster.hasAuth && !source.joins ? " It also needs root's --user or certificate." : "";
  const isLater = (source.extent?.revision ?? 0) > (cluster.extent?.revision ?? 0);
  const choice = {
    text: `To keep the data of ${name} instead, restore it. That gives up the writes that only the cluster of ${cluster.name} has.`,
    step: restoreStep(name, [...new Set(processes.map((each) => each.name))]),
  };
  return {
    step: healStep(name, [...new Set([source, ...rivals].map((each) => each.name))]),
    text:
      `${sourceText(source)}, and does not return by itself to the cluster that serves, where ${sourceText(cluster)}. ` +
      `Heal ${name}.${loss} The command keeps the former data, and asks before it gives up any writes.${login}`,
    otherwise: isRival || isLater ? choice : undefined,
  };
}

/** Returns undefined if enough machines have offered themselves. */
function birthOf({ source, silent }: Awaiting, processes: readonly Source[], silentMachines: readonly string[]) {
  const { name, lacksMachines: lacks, birth } = source;
  if (!lacks) return undefined;
  const isOutside = (each: Source) =>
    !isUnborn(each) || (each.birth?.stage === "gathering" && (each.isSuperseded || !isSameTimeline(each, source)));
  const isReplaced = (each: Source) => birth?.replaces.some((voter) => [each.name, ""].includes(voter.name));
  const holder = processes.find((each) => each.extent && isOutside(each) && !each.isHealCommand && isReplaced(each));
  const missing = silent.some((voter) => voter.name === "") ? silentMachines : silent.map(labelOfListed);
  const machine = holder?.name ?? missing[0];
  const alone: NextStep = {
    step: restoreStep(name, [name], ["--confirm-lost"]),
    text: `If the other voters are lost for good, make sure that they never start with their data, and let ${name} continue alone.`,
  };
  if (machine === undefined) return undefined;
  const loss = holder
    ? `${sourceText(holder)}. Healing gives up the writes that only ${machine} has.`
    : `Healing gives up any data on ${machine}.`;
  const former = holder
    ? {
        text: `To keep the data of ${machine} instead, stop ${name}, and run the doctor again. That gives up the writes that only ${name} has.`,
      }
    : {
        text: `To keep the former cluster instead, start a majority of its members. That gives up the writes that only ${name} has.`,
      };
  return {
    step: healStep(machine, holder ? [machine] : []),
    text:
      `${sourceText(source)}, and serves when ${lacks} more of the former voters ${lacks === 1 ? "has" : "have"} joined it. ` +
      `Heal ${machine}, or run the same restore there. ${loss} The command keeps the former data, and asks first.`,
    otherwise: former,
    ifLost: holder ? undefined : alone,
  };
}

function continuationOf(plan: Continuation, sources: readonly Source[]): NextStep {
  const { source, member = source, command, rivals } = plan;
  const isArchive = source.kind === "archive";
  const { name } = isArchive ? member : source;
  // They would take writes beside the new cluster.
  const others = rivals.filter(({ kind }) => kind === "running").map((rival) => rival.name);
  const bootstrapped = rivals.filter(({ hasLeader }) => hasLeader).map((rival) => rival.name);
  const mistake = `Another cluster has begun on ${bootstrapped.join(", ")}, from empty disks. This step gives up its writes.`;
  const choice: Instruction = isArchive
    ? {
        text: "If you wanted that cluster, give up the archived writes.",
        command: "quorate archive choose URL --timeline ID",
      }
    : {
        text: `If you wanted that cluster, give up the data of ${name}.`,
        step: healStep(name, [name], ["--discard-own-data"]),
      };
  const rival = rivals.find(({ kind }) => kind !== "archive");
  const cause = bootstrapped.length > 0 ? `${mistake} ` : isArchive && member.extent ? `${CLONE_WARNING} ` : "";
  const own = command === "restore" ? [name] : [];
  const flags = command === "force-new-cluster" ? votersFlagOf(member, sources) : undefined;
  return {
    step: {
      stop: [...new Set([...own, ...others])],
      run: { machine: name, command, ...(flags && { flags }) },
      start: own,
    },
    text:
      `${cause}The cluster must continue from one member, and ${isArchive ? "the archive" : name} has the best data: ` +
      `${sources.map(sourceText).join("; ")}. The command also looks at the archive, shows its plan, and names each loss. Then run the doctor again.`,
    otherwise:
      bootstrapped.length > 0
        ? choice
        : isArchive && member.extent
          ? olderStateOf(name)
          : rival && otherSideOf(rival, name),
  };
}

const CLONE_WARNING =
  "The archive has writes that no member has. Either the disks were rolled back, or a clone of them has used this archive. " +
  "After a clone, take the other way below.";

const otherSideOf = ({ name }: Source, chosen: string): Instruction => ({
  text: `That gives up the writes that only ${name} has. To keep those instead, stop all members, and restore ${name}. That gives up the writes that only ${chosen} has.`,
  step: restoreStep(name, [name]),
});

const olderStateOf = (name: string): Instruction => ({
  text: "If you want the older state on the disks, give up the writes that only the archive has.",
  step: restoreStep(name, [name], ["--skip-archived-writes"]),
});

/** A failover asks for the new voters if the cluster has more replicas than voters. */
function votersFlagOf(member: Source, sources: readonly Source[]): string[] | undefined {
  const { members = [] } = member;
  const voters = members.filter(({ isVoter }) => isVoter).map(({ name }) => name);
  const own = sources.filter((source) => isSameTimeline(source, member));
  const hasVoter = own.some(({ kind, name }) => voters.includes(name) && (kind === "running" || kind === "empty"));
  if (hasVoter || members.length <= 2 * voters.length) return undefined;
  const replicas = own.filter(({ kind }) => kind === "running");
  const names = new Set([member, ...replicas].map(({ name }) => name));
  return [`--voters=${[...names].slice(0, voters.length)}`];
}

/** A member without peers cannot heal, and no process then tells what it has. The command makes its own survey. */
function restoreOfOnly(machine: string): NextStep {
  return {
    step: restoreStep(machine, []),
    text: "If it is the only member, and its data is damaged or lost, restore it.",
  };
}

function restoreOf(sources: readonly Source[]): NextStep | undefined {
  const name = sources.find(({ awaitsRestore }) => awaitsRestore)?.name;
  if (name === undefined) return undefined;
  return {
    step: restoreStep(name, [name]),
    text: `No member has data, but the archive has. Restore ${name}. The others then join it.`,
  };
}
