/** Turns the plan into the operator's next step. Pure. */
import { type Continuation, isSameTimeline, planRecovery, type Quorum, type Serving } from "./plan.ts";
import { labelOfListed, type Source, sourceText } from "./source.ts";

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

export interface NextStep {
  readonly step: Step;
  /** Whole sentences that give the reason for the step, and describe it. */
  readonly text: string;
  /** For a step that starts members without which the cluster has no quorum: what to do if they cannot be started. */
  readonly ifLost?: NextStep | undefined;
}

const IF_IT_EXITS =
  "If a member exits because of its data, run `quorate heal` with its settings, and let it run: it repairs the member, or " +
  "shows the doctor what the member has.";

/** Returns undefined if no step would help now. `silentMachines` are the endpoints at which no process answers. */
export function nextStep(processes: readonly Source[], silentMachines: readonly string[]): NextStep | undefined {
  const sources = [...processes, ...archivedRivalIn(processes)];
  const plan = planRecovery(sources);
  if (plan.kind === "serving") {
    if (isAddingMember(plan, processes)) {
      const start = plan.silent.flatMap(({ name }) => (processes.some((each) => each.name === name) ? [] : name || []));
      return start.length === 0 ? undefined : { step: { stop: [], start }, text: IF_IT_EXITS };
    }
    const healing = healingOf(plan.leftOut, plan.cluster);
    if (healing !== undefined) return healing;
  } else if (sources.some(({ kind }) => kind === "busy" || kind === "unknown")) return undefined;
  else if (plan.kind === "quorum") {
    const election = electionOf(plan, processes);
    if (election !== undefined || processes.some(({ isHealCommand }) => isHealCommand)) return election;
  }

  const isAnswering = (name: string): boolean => sources.some((source) => source.name === name);
  const listed = plan.silent.map(labelOfListed).filter((name) => !isAnswering(name));
  const isNamed = plan.silent.every(({ name }) => name !== "") && listed.length >= silentMachines.length;
  const silent = isNamed ? listed : silentMachines;
  const recovery =
    plan.kind === "continue" ? continuationOf(plan, sources) : plan.kind === "no data" ? restoreOf(sources) : undefined;
  if (silent.length === 0) return recovery;
  const [only] = sources.length === 0 && silent.length === 1 ? silent : [];
  return { step: { stop: [], start: silent }, text: IF_IT_EXITS, ifLost: only ? restoreOfOnly(only) : recovery };
}

/** The doctor does not read the archive. A member tells it about another timeline there that these machines have written. */
function archivedRivalIn(processes: readonly Source[]): Source[] {
  const rival = processes.find(({ archivedRival }) => archivedRival)?.archivedRival;
  if (rival === undefined) return [];
  const extent = { revision: rival.revision, index: 0, unapplied: 0, lacks: [] };
  return [
    { kind: "archive", name: "of the former cluster", extent, timeline: { id: rival.timeline }, hasOwnPeerUrls: true },
  ];
}

/**
 * Members come back one at a time. A cluster takes only one learner, which an operator promotes unless it has --join. And
 * `quorate heal` refuses while a second cluster has a leader.
 */
function isAddingMember({ cluster, leftOut }: Serving, processes: readonly Source[]): boolean {
  const isLearner = (source: Source): boolean =>
    source.kind === "running" &&
    !source.joins &&
    !leftOut.includes(source) &&
    !cluster.members?.some(({ id }) => id === source.memberId);
  const hasRival = leftOut.some(({ hasLeader }) => hasLeader);
  return processes.some((source) => isLearner(source) || (source.isHealCommand && !hasRival));
}

function healingOf(leftOut: readonly Source[], cluster: Source): NextStep | undefined {
  // A member whose files were deleted must not stop before the operator knows that the others have its data.
  const candidates = leftOut.filter(({ hasLostFiles }) => !hasLostFiles);
  const rivals = candidates.filter(({ hasLeader }) => hasLeader);
  const source = candidates.find(({ isHealCommand }) => isHealCommand) ?? rivals[0] ?? candidates[0];
  if (source === undefined) return undefined;
  const { name } = source;
  const stop = [...new Set([source, ...rivals].map((each) => each.name))];
  const isLater = (source.extent?.revision ?? 0) > (cluster.extent?.revision ?? 0);
  const login = cluster.hasAuth && !source.joins ? " It also needs root's --user or certificate." : "";
  const choice = isLater
    ? ` To keep its data instead, stop all members, and run \`quorate restore\` with the settings of ${name}.`
    : "";
  return {
    step: { stop, run: { machine: name, command: "heal" }, start: [name] },
    text:
      `${sourceText(source)}, and does not return by itself to the cluster that serves, where ${sourceText(cluster)}. Stop ` +
      `${stop.join(", ")}, run \`quorate heal\` with the settings of ${name}, and start ${name}. The command keeps the former ` +
      `data, and asks before it gives up any writes.${login}${choice}`,
  };
}

/** A voter that has met a later timeline during its start begins no election until it restarts. */
function electionOf({ source, voters }: Quorum, processes: readonly Source[]): NextStep | undefined {
  const rivals = processes.filter((each) => each.kind === "running" && !isSameTimeline(each, source));
  const [rival] = rivals;
  if (rival === undefined) return undefined;
  const restart = voters.map(({ name }) => name);
  const stop = [...rivals.map(({ name }) => name), ...restart];
  return {
    step: { stop, run: { machine: rival.name, command: "heal" }, start: [...restart, rival.name] },
    text:
      `${sourceText(source)}, and its timeline has a majority. But ${sourceText(rival)} on another timeline, which keeps that ` +
      `majority from electing a leader. Stop ${stop.join(", ")}. Run \`quorate heal\` with the settings of ${rival.name}, and start ` +
      `${restart.join(", ")} while it waits. Then start ${rival.name}. To keep the timeline of ${rival.name} instead, run ` +
      "`quorate heal --discard-own-data` on the others.",
  };
}

function continuationOf(plan: Continuation, sources: readonly Source[]): NextStep {
  const { source, member = source, command, rivals } = plan;
  const isArchive = source.kind === "archive";
  const { name } = isArchive ? member : source;
  // They would take writes beside the new cluster.
  const others = rivals.filter(({ kind }) => kind === "running").map((rival) => rival.name);
  const bootstrapped = rivals.filter(({ hasLeader }) => hasLeader).map((rival) => rival.name);
  const keep = isArchive
    ? "choose its timeline with `quorate archive choose`"
    : `run \`quorate heal --discard-own-data\` on ${name}`;
  const mistake =
    bootstrapped.length === 0
      ? ""
      : `Another cluster has begun on ${bootstrapped.join(", ")}, from empty disks or older data. If you wanted that, ${keep} instead of this step. `;
  const own = command === "restore" ? [name] : [];
  const stop = [...new Set([...own, ...others])];
  const flags = command === "force-new-cluster" ? votersFlagOf(member, sources) : undefined;
  const actions = [
    stop.length > 0 ? `Stop ${stop.join(", ")}.` : "Leave all members running.",
    `Run \`quorate ${[command, ...(flags ?? [])].join(" ")}\` with the settings of ${name}${own.length > 0 ? `, and start ${name}` : ""}.`,
  ];
  return {
    step: { stop, run: { machine: name, command, ...(flags && { flags }) }, start: own },
    text:
      `${mistake}The cluster must continue from one member, and ${isArchive ? "the archive" : name} has the best data: ${sources.map(sourceText).join("; ")}. ` +
      `${actions.join(" ")} The command also looks at the archive, shows its plan, and names each loss. Then run the doctor again.`,
  };
}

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
    step: { stop: [], run: { machine, command: "restore" }, start: [machine] },
    text: "If it is the only member, and its data is damaged or lost, run `quorate restore` with its settings, and start it.",
  };
}

function restoreOf(sources: readonly Source[]): NextStep | undefined {
  const name = sources.find(({ awaitsRestore }) => awaitsRestore)?.name;
  if (name === undefined) return undefined;
  return {
    step: { stop: [name], run: { machine: name, command: "restore" }, start: [name] },
    text: `No member has data, but the archive has. Stop ${name}, run \`quorate restore\` with its settings, and start it. The others then join it.`,
  };
}
