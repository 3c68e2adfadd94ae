/** Turns the plan into the operator's next step. Pure. */
import { type Continuation, isSameTimeline, planRecovery } from "./plan.ts";
import { labelOfListed, type Source, sourceText } from "./source.ts";

/** Three things to do, in this order. A machine is the name of a member, or its endpoint if the name is unknown. */
export interface Step {
  readonly stop: readonly string[];
  /** The command takes the settings of the member on that machine. */
  readonly run?: { readonly machine: string; readonly command: "heal" | "force-new-cluster" | "restore" };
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
export function nextStep(sources: readonly Source[], silentMachines: readonly string[]): NextStep | undefined {
  const plan = planRecovery(sources);
  if (plan.kind === "serving") {
    const healing = healingOf(plan.leftOut, plan.cluster);
    if (healing !== undefined) return healing;
  } else if (sources.some(({ kind }) => kind === "busy" || kind === "unknown")) return undefined;

  const isAnswering = (name: string): boolean => sources.some((source) => source.name === name);
  const listed = plan.silent.map(labelOfListed).filter((name) => !isAnswering(name));
  const isNamed = plan.silent.every(({ name }) => name !== "") && listed.length >= silentMachines.length;
  const silent = isNamed ? listed : silentMachines;
  const recovery =
    plan.kind === "continue" ? continuationOf(plan, sources) : plan.kind === "no data" ? restoreOf(sources) : undefined;
  if (silent.length === 0) return recovery;
  return { step: { stop: [], start: silent }, text: IF_IT_EXITS, ifLost: recovery };
}

function healingOf(leftOut: readonly Source[], cluster: Source): NextStep | undefined {
  // A member whose files were deleted must not stop before the operator knows that the others have its data.
  const source = leftOut.find(({ hasLostFiles }) => !hasLostFiles);
  if (source === undefined) return undefined;
  const { name } = source;
  const fellows = source.hasLeader
    ? leftOut.filter((each) => each.hasLeader && isSameTimeline(each, source))
    : [source];
  const stop = fellows.map((each) => each.name);
  const isLater = (source.extent?.revision ?? 0) > (cluster.extent?.revision ?? 0);
  const choice = isLater
    ? ` To keep its data instead, stop all members, and run \`quorate restore\` with the settings of ${name}.`
    : "";
  return {
    step: { stop, run: { machine: name, command: "heal" }, start: [name] },
    text:
      `${sourceText(source)}, and does not return by itself to the cluster that serves, where ${sourceText(cluster)}. Stop ` +
      `${stop.join(", ")}, run \`quorate heal\` with the settings of ${name}, and start ${name}. The command keeps the former ` +
      `data, and asks before it gives up any writes.${choice}`,
  };
}

function continuationOf(plan: Continuation, sources: readonly Source[]): NextStep {
  const { source, command, rivals } = plan;
  const { name } = source;
  // They would take writes beside the new cluster.
  const others = rivals.filter(({ kind }) => kind === "running").map((rival) => rival.name);
  const bootstrapped = rivals.filter(({ hasLeader }) => hasLeader).map((rival) => rival.name);
  const mistake =
    bootstrapped.length === 0
      ? ""
      : `${bootstrapped.join(", ")} have bootstrapped a new cluster on empty disks. If you wanted that, run \`quorate heal\` on ${name} instead of this step. `;
  const own = command === "restore" ? [name] : [];
  const stop = [...own, ...others];
  const actions = [
    stop.length > 0 ? `Stop ${stop.join(", ")}.` : "Leave all members running.",
    `Run \`quorate ${command}\` with the settings of ${name}${own.length > 0 ? `, and start ${name}` : ""}.`,
  ];
  return {
    step: { stop, run: { machine: name, command }, start: own },
    text:
      `${mistake}The cluster must continue from one member, and ${name} has the best data: ${sources.map(sourceText).join("; ")}. ` +
      `${actions.join(" ")} The command also looks at the archive, shows its plan, and names each loss. Then run the doctor again.`,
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
