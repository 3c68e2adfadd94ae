/** `quorate force-new-cluster`: after the loss of quorum, makes the running member with the latest log continue alone. */
import { majority } from "../../../../../raft/quorum.ts";
import { ConfigError } from "../../../config/flag-values.ts";
import type { ForceOrder } from "../../../datadir/recovery/force-new-cluster.ts";
import { LEAST_RAISE } from "../../../datadir/recovery/raised-revision.ts";
import { sleep } from "../../../replication/timers.ts";
import { type ArchiveAccess, type ArchivePlan, planArchive } from "../sites/archive-plan.ts";
import {
  ageText,
  areOnlyReplicasLeft,
  bestSource,
  hasReplicas,
  newVoters,
  PARTITION_WARNING,
  removedReplicas,
  silentReplicas,
  stalemateAdvice,
  WITHOUT_ARCHIVED,
} from "../sites/failover.ts";
import { commandFor, setVoters } from "../sites/set-voters.ts";
import type { Channel } from "./channel.ts";
import { type Answers, NoReply, type View } from "./messages.ts";
import {
  answersText,
  attendanceOf,
  isAt,
  isReplica,
  isSameCluster,
  labelOf,
  presencesIn,
  runningMembers,
  withdrawnAdvice,
} from "./presences.ts";

const POLL_MS = 500;
/** An overloaded member takes many seconds to accept a connection and to answer. It must not pass for a lost one. */
const ANSWER_MS = 15_000;
/** The first survey of a failover. The chosen member asks the voters again. */
const STANDBY_ANSWER_MS = 1_000;
/** A member that heals also says that it is starting, and does so until there is a majority. */
const OPENING_MS = 20_000;
/** The time in which the member must lead. It does not run while the member applies archived writes. */
const RESTART_MS = 120_000;
const PROGRESS_MS = 10_000;

export interface Recovery extends ArchiveAccess {
  readonly channel: Channel;
  readonly urls: readonly string[];
  /** The operator knows that the voters that do not answer will not return. */
  readonly isLossConfirmed: boolean;
  /** New writes reuse the revisions of the lost ones, as in etcd. */
  readonly keepsRevision?: boolean;
  /** The names of the new voters. */
  readonly voters?: readonly string[] | undefined;
  /** --even-if-alive: signs of life of the former cluster do not stop the command. */
  readonly overridesLife?: boolean;
}

type Survivor = ReturnType<typeof chooseSurvivor>["chosen"];

/** Throws ConfigError. */
export async function recover(recovery: Recovery): Promise<void> {
  const { isLossConfirmed, keepsRevision, say } = recovery;
  const survey = (await surveyStandby(recovery)) ?? (await surveyPatiently(recovery));
  const { answers } = survey;
  // Each outcome below may lead the operator to stop such a member.
  for (const advice of withdrawnAdvice(answers)) say(`Warning: ${advice}`);
  const { chosen, others } = chooseSurvivor(answers, recovery.voters);
  const { name, view } = chosen;
  const plan = await showPlan(recovery, survey, chosen);
  refuseByArchive(recovery, plan, view);
  if (view.revision === undefined && !keepsRevision) {
    throw refusal(
      `${name} has the latest log, but runs a release that cannot raise the revision. Upgrade that member first. To continue ` +
        "with revisions and fencing tokens that clients may have seen before, add --keep-revision",
    );
  }
  const voters = newVoters(chosen, answers, recovery.voters);
  if (typeof voters === "string") throw refusal(voters);
  if (voters !== undefined) say(`New voters: ${voters.join(", ")}.`);
  if (!isLossConfirmed) refuseSilentMembers(view, answers);
  const revisions = runningMembers(answers).map((survivor) => survivor.view.revision ?? 0);
  const knownRevision = Math.max(...revisions, plan.revision);
  say(
    `${name} has the latest log, up to entry ${view.lastIndex} of term ${view.lastTerm}. Restarting it as the only ${hasReplicas(view) ? "voter" : "member"}.`,
  );
  const forced = await restartAlone(recovery, chosen, answers, {
    keepsRevision,
    knownRevision,
    keepsRoles: voters === undefined,
    archived: plan.end,
  });
  say(`${name} leads. Writes that only the lost members had are gone. Empty members now join by themselves.`);
  const leftOut = [...others, ...removedReplicas(forced, answers)];
  if (leftOut.length > 0) say(`To let ${leftOut.join(", ")} join, restart each with an empty data directory.`);
  // The new cluster calls only its members and the initial members, and all initial members may be at the lost site.
  const hasRemovedJoiner = view.records.some(
    (record) => !isAt(record, chosen.founders) && !forced.records.some(({ id }) => id === record.id),
  );
  if (forced.promotion && hasRemovedJoiner && !isAt(chosen, chosen.founders))
    say(`If an empty member does not find the new cluster, add ${chosen.url} to its --standby.`);
  if (!keepsRevision) reportRaise(recovery, name, forced, knownRevision);
  if (hasReplicas(view)) await promoteReplicas(recovery, { ...chosen, view: forced }, voters);
}

/** Says what the command would do, and what speaks against it. */
async function showPlan(recovery: Recovery, { answers, askedAt }: Survey, chosen: Survivor): Promise<ArchivePlan> {
  const { env, overridesLife = false, say } = recovery;
  const { name, view } = chosen;
  const mayLive = attendanceOf(view, answers).silent.length + silentReplicas(view, answers).length > 0;
  const plan = await planArchive(recovery, chosen, mayLive && !overridesLife);
  const age = isReplica(chosen) ? ` ${ageText(chosen, answers, askedAt, env.wallClock())}` : "";
  say(`Source: ${name}, up to entry ${view.lastIndex}.${age}`);
  say(`Archive: ${plan.writes}.`);
  say(`Signs of life: ${mayLive ? plan.life : "none. All members answer, and none has a leader"}.`);
  if (hasReplicas(view)) say(`Warning: ${PARTITION_WARNING}.`);
  for (const silent of silentReplicas(view, answers)) {
    say(`Warning: the replica ${labelOf(silent)} does not answer, and may have later writes.`);
  }
  return plan;
}

function refuseByArchive({ archive, skipsArchived, say }: Recovery, plan: ArchivePlan, view: View): void {
  if (plan.isAlive) {
    throw refusal(
      `the members that do not answer are alive: ${plan.life}. Repair the network, or stop them. If they have failed just now, ` +
        "run this command again. To replace a cluster that runs, and to lose its further writes, add --even-if-alive",
    );
  }
  if (!plan.isLoss) return;
  if (!skipsArchived) throw refusal(`${plan.writes}. ${WITHOUT_ARCHIVED}`);
  say(`Warning: ${plan.writes}. \`quorate recover ${archive?.url} --timeline ${view.historyId}\` can read them.`);
}

async function promoteReplicas(
  recovery: Recovery,
  leader: Survivor,
  wanted: readonly string[] | undefined,
): Promise<void> {
  const { say } = recovery;
  const { name, view } = leader;
  if (view.promotion === undefined) {
    return say(
      `Warning: ${name} has another address than the member list had for it, so the other members take it for a copy. None of ` +
        "them stops or follows by itself. Restart the replicas with empty data directories, and then run `quorate set-voters`.",
    );
  }
  say(
    "Restart the programs that take their endpoints from the member list, such as Vault, unless the lost voters advertised a name " +
      "that leads here.",
  );
  const names = wanted?.filter((each) => view.records.some((record) => record.name === each)) ?? [];
  if (names.length === 0) {
    return say(
      `${name} is the only voter for now. When the members have joined, choose the voters with \`quorate set-voters\`.`,
    );
  }
  say(
    `The replicas now fetch the state of ${name}. If this command is interrupted, continue with ${commandFor(names)}.`,
  );
  await setVoters({ ...recovery, names }, leader);
}

function reportRaise({ say }: Recovery, name: string, { revision = 0 }: View, knownRevision: number): void {
  // Another command may have been first, or the member may have restarted with an earlier release.
  if (revision < knownRevision + LEAST_RAISE) {
    throw new ConfigError(
      `${name} has not raised the revision, so fencing tokens may repeat: take a snapshot, and restore it with --bump-revision=auto`,
    );
  }
  say(`The revision is now ${revision}, and all former ones are compacted. Watchers must read their keys again.`);
}

/** `askedAt` is a time of the wall clock before the first answer. */
type Survey = { readonly answers: Answers; readonly askedAt: number };

const openingIn = (answers: Answers) =>
  presencesIn(answers).find(({ phase, view }) => phase === "starting" && view === undefined);

/** A lost site does not even refuse connections. So if the operator has confirmed the loss, only the replicas are awaited. */
async function surveyStandby({ env, channel, urls, isLossConfirmed }: Recovery): Promise<Survey | undefined> {
  if (!isLossConfirmed) return undefined;
  const askedAt = env.wallClock();
  const answers = await channel.surveyAll(urls, STANDBY_ANSWER_MS);
  return areOnlyReplicasLeft(answers) && openingIn(answers) === undefined ? { answers, askedAt } : undefined;
}

/** Waits for members that are still reading their data, because one of them may have the latest log. */
async function surveyPatiently({ env, channel, urls, say }: Recovery): Promise<Survey> {
  const end = env.now() + OPENING_MS;
  for (let round = 0; ; round++) {
    const askedAt = env.wallClock();
    const answers = await channel.surveyAll(urls, ANSWER_MS);
    const opening = openingIn(answers);
    if (opening === undefined || env.now() >= end) return { answers, askedAt };
    if (round === 0) say(`Waiting for ${opening.name}, which is starting.`);
    await sleep(env, POLL_MS);
  }
}

/** Returns the view of the survivor when it leads the forced cluster. */
async function restartAlone(
  { env, channel, say }: Recovery,
  survivor: Survivor,
  answers: Answers,
  order: ForceOrder,
): Promise<View> {
  const { url, name, processId, view } = survivor;
  const force = { ...order, processId, lastIndex: view.lastIndex, overridesLife: true };
  const reply = await channel.ask(url, { force }, ANSWER_MS);
  let saidAt = env.now();
  for (let end = env.now() + RESTART_MS; env.now() < end; await sleep(env, POLL_MS)) {
    const answer = await channel.ask(url, {}, ANSWER_MS);
    if (answer instanceof NoReply) continue;
    const now = answer.from.view;
    const hasOrder = answer.from.processId === processId;
    if (now === undefined) {
      if (order.archived && hasOrder && env.now() - saidAt >= PROGRESS_MS) {
        saidAt = env.now();
        end = saidAt + RESTART_MS;
        say(`Waiting for ${name}, which applies the archived writes. Its log shows the progress.`);
      }
      continue;
    }
    // If a reply is lost, the request is sent again, and the member refuses it because it follows the first one. So a refusal
    // counts only when the member runs with its former timeline.
    const reason = reply instanceof NoReply ? undefined : (reply.refusal ?? answer.refusal);
    if (reason !== undefined && now.historyId === view.historyId) {
      const advice = reason.includes("the quorum is not lost") ? stalemateAdvice(survivor, answers) : "";
      throw refusal(`${name} refuses: ${reason}${advice}`);
    }
    if (!hasOrder && now.historyId === view.historyId)
      throw new ConfigError(`${name} has restarted before it could continue alone: run this command again`);
    if (now.leaderId === undefined) continue;
    if (now.historyId === view.historyId) throw refusal("the cluster has found a leader meanwhile");
    return now;
  }
  const advice =
    reply instanceof NoReply
      ? `the request to restart failed, because ${url} ${reply.text}. Run this command again`
      : "see its log";
  throw new ConfigError(`${name} does not lead after ${RESTART_MS / 1_000} s: ${advice}`);
}

const refusal = (why: string): ConfigError => new ConfigError(`${why}; nothing was changed`);

export function refuseSilentMembers(view: View, answers: Answers): void {
  const { silent } = attendanceOf(view, answers);
  if (silent.length > 0) {
    throw refusal(
      `${silent.map(labelOf).join(", ")} may still have data, or run behind a broken network. Start them, or make sure that ` +
        "they never start with their data again and add --confirm-lost",
    );
  }
  const replicas = silentReplicas(view, answers).map(labelOf).join(", ");
  if (replicas !== "") {
    throw refusal(
      `these replicas do not answer, and may have later writes: ${replicas}. Start them, or add --confirm-lost`,
    );
  }
}

export function chooseSurvivor(answers: Answers, voters: readonly string[] = []) {
  const survivors = runningMembers(answers);
  const chosen = bestSource(survivors, voters);
  if (chosen === undefined) {
    throw refusal(`no member with data answers (${answersText(answers)}): start one, or restore a backup`);
  }
  const led = survivors.find(({ view }) => view.leaderId !== undefined);
  if (led !== undefined) {
    const advice = hasReplicas(led.view) ? ". To make replicas voters, run `quorate set-voters`" : "";
    const hasLeaderAnswered = survivors.some(({ view }) => view.memberId === led.view.leaderId);
    const doubt = hasLeaderAnswered
      ? ""
      : ". That leader does not answer: if it has just failed, run this command again in a few seconds";
    throw refusal(`the majority is not lost: ${led.name} has a leader${advice}${doubt}`);
  }
  const rival = survivors.find(({ view }) => !isSameCluster(view, chosen.view));
  if (rival !== undefined)
    throw refusal(`${chosen.name} and ${rival.name} have different timelines: stop the unwanted one`);
  const { running, lost, silent } = attendanceOf(chosen.view, answers);
  if (running.length >= majority(running.length + lost.length + silent.length)) {
    throw refusal(
      `the majority is not lost: ${running.map(labelOf).join(", ")} have their data, and must reach each other` +
        stalemateAdvice(chosen, answers),
    );
  }
  if (chosen.view.isCorrupt && survivors.some(({ view }) => !view.isCorrupt)) {
    throw refusal(
      `${chosen.name} has the latest log, but also the alarm CORRUPT: stop it, so that another member is chosen`,
    );
  }
  const leftOut = survivors.filter((each) => each.name !== chosen.name && !isReplica(each));
  return { chosen, others: [...new Set(leftOut.map(({ name }) => name))] };
}
