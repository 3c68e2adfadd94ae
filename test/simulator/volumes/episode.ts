/** One visit of the neighbours, and the rules for it. They follow from the plan, and not from what the members measure. */
import { AlarmType, PutRequest } from "../../../proto/generated/etcdserverpb.ts";
import { must } from "../../../raft/assert.ts";
import { majority } from "../../../raft/quorum.ts";
import { PATIENT } from "../../../src/api/call-limits.ts";
import { ApiError, errors } from "../../../src/api/errors.ts";
import type { Pod } from "../joining/fleet.ts";
import { converge, type Stage, until, writeAt } from "../joining/stage.ts";
import { type Episode, FULL_BYTES, ROOMY_BYTES } from "./plan.ts";
import type { Volume } from "./volume.ts";

export const CHECKS = {
  undisturbed: "volumes: no alarm and no compaction",
  besideSilence: "volumes: the same beside a silent voter",
  served: "volumes: writes beside a full member",
  alarmed: "volumes: an alarm without a majority with room",
  refused: "volumes: NOSPACE without a majority that can write",
  recovered: "volumes: writes after room has returned",
} as const;

const BRIEF_MS = 4_000;
/** Members take a loss of space seriously after ten seconds, and a compaction may wait for five more. */
const LASTING_MS = 20_000;
/** Every member has asked the others again after this time, or has given up on an answer. */
const ASKED_MS = 3_000;
/** A member keeps its own alarm for longer. */
const LOOK_MS = 250;

export async function playEpisode(stage: Stage, volumes: readonly Volume[], episode: Episode): Promise<void> {
  const { fleet, world, checked, sleep } = stage;
  const { leftBytes, isBrief, fault } = episode;
  const victim = fault && must(fleet.members[fault.member], "a member");
  const silent = fault?.kind === "restart" ? undefined : victim;
  const leftOf = (pod: Pod): number => {
    const volume = must(pod.volume, "a volume");
    return Math.min(volume.sizeBytes, leftBytes[volumes.indexOf(volume)] ?? volume.sizeBytes);
  };
  const voters = fleet.wanted;
  const isMajority = (pods: readonly Pod[]): boolean => pods.length >= majority(voters.length);
  const roomy = voters.filter((pod) => pod !== silent && leftOf(pod) >= ROOMY_BYTES);
  const full = voters.filter((pod) => pod !== silent && leftOf(pod) <= FULL_BYTES);
  // A partitioned voter still knows its own disk, which decides if no majority exists without it.
  const isUnheard = fault?.kind === "down" || isMajority(voters.filter((pod) => pod !== silent));
  const mustNotDecide = isMajority(voters.filter((pod) => (pod === silent && isUnheard) || roomy.includes(pod)));
  // An alarm needs a quorum that can still write to its logs.
  const mustAlarm =
    !isMajority(voters.filter((pod) => !full.includes(pod))) &&
    isMajority(voters.filter((pod) => pod !== silent)) &&
    voters.every((pod) => leftOf(pod) > 0);

  world.note("world", "episode", JSON.stringify(episode));
  const endWatch = mustNotDecide ? forbidDecisions(stage) : undefined;
  const endSilence = silent && silence(stage, silent, fault?.kind === "down");
  await sleep(ASKED_MS);
  for (const [i, left] of leftBytes.entries()) if (left !== undefined) volumes[i]?.fill(left);
  const stayMs = isBrief ? BRIEF_MS : LASTING_MS;
  await sleep(stayMs / 2);
  if (fault?.kind === "restart") victim?.process?.stop();
  await sleep(stayMs / 2);
  if (!isBrief && isMajority(roomy)) {
    await until(stage, "no full member leads", () => !full.some(isLeader));
    await writeAt(stage, roomy);
    checked.add(CHECKS.served);
  }
  if (!isBrief && mustAlarm) {
    await until(stage, "the alarm NOSPACE is active", () => voters.some((pod) => alarmsAt(pod) > 0));
    checked.add(CHECKS.alarmed);
  }
  if (!isBrief && fault === undefined && !isMajority(voters.filter((pod) => leftOf(pod) > 0))) {
    for (const pod of voters) await until(stage, `${pod.name} refuses a put with NOSPACE`, () => refusesPut(pod));
    checked.add(CHECKS.refused);
  }

  world.note("world", "the neighbours leave");
  for (const volume of volumes) volume.release();
  await sleep(ASKED_MS);
  endSilence?.();
  await converge(stage, "the neighbours have left");
  await until(stage, "no alarm is left", () => fleet.members.every((pod) => alarmsAt(pod) === 0));
  checked.add(CHECKS.recovered);
  await sleep(ASKED_MS);
  endWatch?.();
  if (mustNotDecide) checked.add(CHECKS.undisturbed);
  if (mustNotDecide && !isMajority(roomy)) checked.add(CHECKS.besideSilence);
}

/** Fails the run at an alarm or a compaction, until the returned function is called. */
function forbidDecisions({ fleet, sleep, fail }: Stage): () => void {
  const compacted = (): number =>
    Math.max(0, ...fleet.members.map(({ process }) => process?.applied?.mvcc.compactRevision ?? 0));
  const applied = (pod: Pod): number => pod.process?.server?.status().raftAppliedIndex ?? 0;
  const before = { compacted: compacted(), index: Math.max(...fleet.members.map(applied)) };
  let isWatching = true;
  const watch = async (): Promise<void> => {
    for (; isWatching; await sleep(LOOK_MS)) {
      // A member that restarts may apply the alarm of an earlier episode again.
      const alarmed = fleet.members.find((pod) => applied(pod) >= before.index && alarmsAt(pod) > 0);
      if (alarmed) fail("volumes", `${alarmed.name} has the alarm NOSPACE, although a majority is not full`);
      if (compacted() > before.compacted) fail("volumes", "the history was compacted, although a majority is not full");
    }
  };
  void watch();
  return () => {
    isWatching = false;
  };
}

/** Returns the function that brings the member back. */
function silence({ fleet, network }: Stage, pod: Pod, isDown: boolean): () => void {
  if (isDown) {
    fleet.powerOff(pod);
    return () => fleet.switchOn(pod);
  }
  const links = (action: "cut" | "mend"): void => {
    for (const { number } of fleet.members.filter((other) => other !== pod)) {
      network[action](pod.number, number);
      network[action](number, pod.number);
    }
  };
  links("cut");
  return () => links("mend");
}

async function refusesPut({ process }: Pod): Promise<boolean> {
  try {
    await process?.server?.propose({ put: PutRequest.create({ key: "history" }) }, PATIENT);
    return false;
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    return error === errors.noSpace;
  }
}

function isLeader({ process }: Pod): boolean {
  const server = process?.server;
  return server !== undefined && server.status().leader === server.memberId;
}

function alarmsAt({ process }: Pod): number {
  return process?.server?.state.alarms.list(AlarmType.NOSPACE).length ?? 0;
}
