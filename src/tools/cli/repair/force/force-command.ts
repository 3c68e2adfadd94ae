/** `quorate force-new-cluster`: after the loss of quorum, makes the running member with the latest log continue alone. */

import type { AskOnce, Loss } from "../../../../platform/loss.ts";
import { TOO_OLD } from "../../../../platform/version.ts";
import { ConfigError } from "../../../../server/config/flag-values.ts";
import { LEAST_RAISE } from "../../../../server/datadir/timeline/raised-revision.ts";
import type { Channel } from "../../../../server/lifecycle/joining/channel.ts";
import {
  type Answers,
  isPresence,
  isSilent,
  NoReply,
  type Presence,
  type View,
} from "../../../../server/lifecycle/joining/messages.ts";
import {
  answersText,
  hasMemberData,
  isAt,
  isReplica,
  isSameCluster,
  isTooOld,
  presencesIn,
  type Running,
  runningMembers,
  withdrawnAdvice,
} from "../../../../server/lifecycle/joining/presences.ts";
import { KEEP_ARCHIVED } from "../../../../server/recovery/force/archived-writes.ts";
import type { ForceOrder } from "../../../../server/recovery/force/force-new-cluster.ts";
import {
  type Continuation,
  lossesOf,
  newerAdvice,
  newerInArchive,
  planRecovery,
} from "../../../../server/recovery/plan.ts";
import { verdictOf } from "../../../../server/recovery/rules.ts";
import { CORRUPT_LACK, labelOfListed, type Source, sourceText } from "../../../../server/recovery/source.ts";
import { highestKnownRevision } from "../../../../server/recovery/survey.ts";
import { sleep } from "../../../../server/replication/timers.ts";
import { commandFor, setVoters } from "../../members/set-voters.ts";
import { type ArchiveAccess, type ArchivePlan, planArchive } from "./archive-plan.ts";
import {
  ageText,
  areOnlyReplicasLeft,
  hasReplicas,
  newVoters,
  PARTITION_WARNING,
  removedReplicas,
  stalemateAdvice,
} from "./failover.ts";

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
  /** Gets the losses whose flags are missing. Without it, such a loss is a refusal. */
  readonly askOnce?: AskOnce | undefined;
}

/** Throws ConfigError. */
export async function recover(recovery: Recovery): Promise<void> {
  const { keepsRevision, say } = recovery;
  const survey = (await surveyStandby(recovery)) ?? (await surveyPatiently(recovery));
  const { answers } = survey;
  // Each outcome below may lead the operator to stop such a member.
  for (const advice of withdrawnAdvice(answers)) say(`Warning: ${advice}`);
  const tooOld = presencesIn(answers).find(isTooOld);
  if (tooOld !== undefined) throw refusal(`${tooOld.name} ${TOO_OLD}`);
  const { chosen, others, continuation } = chooseSurvivor(answers, recovery.voters, survey.idle);
  const { name, view } = chosen;
  const plan = await showPlan(recovery, survey, chosen, continuation);
  const newer = newerInArchive(continuation.source, plan.sources ?? []);
  if (newer !== undefined && !recovery.skipsArchived) throw new ConfigError(newerAdvice(newer));
  const voters = newVoters(chosen, answers, recovery.voters);
  if (typeof voters === "string") throw refusal(voters);
  if (voters !== undefined) say(`New voters: ${voters.join(", ")}.`);
  await accept(recovery, [...lossesInArchive(plan), ...lossesOf(continuation)]);
  if (plan.isLoss)
    say(
      `Warning: ${plan.writes}. \`quorate recover ${recovery.archive?.url} --timeline ${view.historyId}\` can read them.`,
    );
  const knownRevision = highestKnownRevision([...runningMembers(answers).map(sourceOf), ...survey.idle], plan.overview);
  say(
    `${name} has the latest log, up to entry ${view.lastIndex} of term ${view.lastTerm}. Restarting it as the only ${hasReplicas(view) ? "voter" : "member"}.`,
  );
  const forced = await restartAlone(recovery, chosen, survey, {
    keepsRevision,
    knownRevision,
    keepsRoles: voters === undefined,
    archived: plan.end,
    answering: presencesIn(answers).flatMap(({ urls }) => urls),
  });
  if (typeof forced === "string") return say(`${name} does not serve yet: ${forced}.`);
  say(`${name} leads. Writes that only the lost members had are gone. Empty members now join by themselves.`);
  const leftOut = [...others, ...removedReplicas(forced, answers)];
  if (leftOut.length > 0)
    say(`To let ${leftOut.join(", ")} join, stop each, run \`quorate heal\` with its settings, and start it.`);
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
async function showPlan(
  recovery: Recovery,
  { answers, askedAt, idle }: Survey,
  chosen: Running,
  { silent }: Continuation,
): Promise<ArchivePlan> {
  const { env, overridesLife = false, say } = recovery;
  const { name, view } = chosen;
  const mayLive = silent.length > 0;
  const plan = await planArchive(recovery, chosen, mayLive && !overridesLife);
  const age = isReplica(chosen) ? ` ${ageText(chosen, answers, askedAt, env.wallClock())}` : "";
  for (const source of idle.filter(({ extent }) => extent)) say(`Found: ${sourceText(source)}.`);
  say(`Source: ${name}, up to entry ${view.lastIndex}.${age}`);
  say(`Archive: ${plan.writes}.`);
  say(`Signs of life: ${mayLive ? plan.life : "none. All members answer, and none has a leader"}.`);
  if (hasReplicas(view)) say(`Warning: ${PARTITION_WARNING}.`);
  for (const replica of silent.filter(({ isVoter }) => !isVoter)) {
    say(`Warning: the replica ${labelOfListed(replica)} does not answer, and may have later writes.`);
  }
  return plan;
}

function lossesInArchive({ isAlive, life, isLoss, writes }: ArchivePlan): Loss[] {
  const alive =
    `the members that do not answer are alive: ${life}. Repair the network, or stop them. If they have failed just now, run ` +
    "this command again. Otherwise the new cluster replaces one that runs, and loses its further writes";
  return [
    ...(isAlive ? [{ text: alive, flag: "--even-if-alive" }] : []),
    ...(isLoss ? [{ text: `${writes}. ${KEEP_ARCHIVED}`, flag: "--skip-archived-writes" }] : []),
  ];
}

async function accept({ askOnce, isLossConfirmed, skipsArchived }: Recovery, losses: readonly Loss[]): Promise<void> {
  const isAccepted: Record<string, boolean | undefined> = {
    "--confirm-lost": isLossConfirmed,
    "--skip-archived-writes": skipsArchived,
  };
  const open = losses.filter(({ flag }) => !isAccepted[flag]);
  if (askOnce !== undefined) return await askOnce(open);
  if (open.length > 0) throw refusal(open.map(({ text, flag }) => `${text}. To accept that, add ${flag}`).join(". "));
}

async function promoteReplicas(
  recovery: Recovery,
  leader: Running,
  wanted: readonly string[] | undefined,
): Promise<void> {
  const { say } = recovery;
  const { name, view } = leader;
  if (view.promotion === undefined) {
    return say(
      `Warning: ${name} has another address than the member list had for it, so the other members take it for a copy. None of ` +
        "them stops or follows by itself. Run `quorate heal` on the replicas, and then run `quorate set-voters`.",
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
  // Another command may have been first.
  if (revision < knownRevision + LEAST_RAISE) {
    throw new ConfigError(
      `${name} has not raised the revision, so fencing tokens may repeat: take a snapshot, and restore it with --bump-revision=auto`,
    );
  }
  say(`The revision is now ${revision}, and all former ones are compacted. Watchers must read their keys again.`);
}

interface Survey {
  readonly answers: Answers;
  /** What the processes that take no part in Raft have. */
  readonly idle: readonly Source[];
  /** A time of the wall clock before the first answer. */
  readonly askedAt: number;
}

async function surveyOnce({ env, channel, urls }: Recovery, timeoutMs: number): Promise<Survey> {
  const askedAt = env.wallClock();
  const answers = await channel.surveyAll(urls, timeoutMs);
  const running = runningMembers(answers).map(({ url }) => url);
  const others = [...answers].filter(([url, answer]) => !running.includes(url) && !isSilent(answer));
  const described = await Promise.all(others.map(([url]) => channel.describe(url, timeoutMs)));
  // A member that has begun to run since is not in the answers, and a process with another token is no member.
  const idle = described.filter((source, at) => {
    const answer = others[at]?.[1];
    return source?.kind !== "running" && (isPresence(answer) || answer?.kind === "withdrawn");
  });
  return { answers, askedAt, idle: idle.flatMap((source) => source ?? []) };
}

/** Returns the name of a member that is still reading its data, and may have the latest log. */
function openingIn({ answers, idle }: Survey): string | undefined {
  const kindOf = (name: string) => idle.find((source) => source.name === name)?.kind;
  const isOpening = ({ name, phase, view }: Presence): boolean => {
    const kind = kindOf(name) ?? "unknown";
    return view === undefined && phase !== "empty" && (kind === "busy" || (kind === "unknown" && phase === "starting"));
  };
  return presencesIn(answers).find(isOpening)?.name;
}

/** A lost site does not even refuse connections. So if the operator has confirmed the loss, only the replicas are awaited. */
async function surveyStandby(recovery: Recovery): Promise<Survey | undefined> {
  if (!recovery.isLossConfirmed) return undefined;
  const survey = await surveyOnce(recovery, STANDBY_ANSWER_MS);
  return areOnlyReplicasLeft(survey.answers) && openingIn(survey) === undefined ? survey : undefined;
}

async function surveyPatiently(recovery: Recovery): Promise<Survey> {
  const { env, say } = recovery;
  const end = env.now() + OPENING_MS;
  for (let round = 0; ; round++) {
    const survey = await surveyOnce(recovery, ANSWER_MS);
    const opening = openingIn(survey);
    if (opening === undefined || env.now() >= end) return survey;
    if (round === 0) say(`Waiting for ${opening}, which is starting.`);
    await sleep(env, POLL_MS);
  }
}

/** Returns the view of the survivor when it leads the forced cluster, or the reason for which it waits. */
async function restartAlone(
  { env, channel, say }: Recovery,
  survivor: Running,
  { answers, idle }: Survey,
  order: ForceOrder,
): Promise<View | string> {
  const { url, name, processId, view } = survivor;
  const force = { ...order, processId, lastIndex: view.lastIndex };
  const reply = await channel.ask(url, { force }, ANSWER_MS);
  let saidAt = env.now();
  for (let end = env.now() + RESTART_MS; env.now() < end; await sleep(env, POLL_MS)) {
    const answer = await channel.ask(url, {}, ANSWER_MS);
    if (answer instanceof NoReply) continue;
    const now = answer.from.view;
    const hasOrder = answer.from.processId === processId;
    if (now === undefined) {
      const source = await channel.describe(url, ANSWER_MS);
      const verdict = source?.lacksMachines ? verdictOf(source, idle, true) : undefined;
      if (verdict?.kind === "wait") return verdict.reason;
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

/** `idle` are the sources of the processes that take no part in Raft, as far as they tell them. */
export function chooseSurvivor(answers: Answers, voters: readonly string[] = [], idle: readonly Source[] = []) {
  const survivors = new Map(runningMembers(answers).map((member) => [sourceOf(member), member]));
  const told = idle.filter(({ kind }) => kind !== "busy" && kind !== "unknown");
  // If a process has not told its source, its presence still shows whether it has the data of a member.
  const isEmpty = (presence: Presence): boolean =>
    presence.phase === "empty" ||
    (presence.phase === "waiting" && !hasMemberData(presence) && !idle.some(({ name }) => name === presence.name));
  const empty = presencesIn(answers)
    .filter((presence) => isEmpty(presence) && !told.some(({ name }) => name === presence.name))
    .map(({ name }): Source => ({ kind: "empty", name }));
  const members = [...survivors.values()];
  refuseLed(members);
  const preferred = voters.filter((name) => members.some((member) => member.name === name));
  const plan = planRecovery([...survivors.keys(), ...told, ...empty], preferred);
  if (plan.kind === "no data" || plan.kind === "serving")
    throw refusal(`no member with data answers (${answersText(answers)}): start one, or run \`quorate restore\``);
  if (plan.kind === "birth")
    throw refusal(`${plan.source.name} was recovered already. \`quorate doctor\` has the next step`);
  const chosen = survivors.get(plan.source);
  if (plan.kind === "quorum") {
    const names = plan.voters.map(({ name }) => name).sort();
    const advice = chosen ? stalemateAdvice(chosen, answers) : "";
    throw refusal(`the majority is not lost: ${names.join(", ")} have their data, and must reach each other${advice}`);
  }
  if (chosen === undefined) {
    const { name } = plan.source;
    throw refusal(
      `${sourceText(plan.source)}, and no running member has as much. Stop ${name}, run \`quorate restore\` with its settings, and start it`,
    );
  }
  const rival = members.find(({ view }) => !isSameCluster(view, chosen.view));
  if (rival !== undefined)
    throw refusal(`${chosen.name} and ${rival.name} have different timelines: stop the unwanted one`);
  const leftOut = [...members.filter((each) => !isReplica(each)), ...told.filter(({ extent }) => extent)];
  const others = new Set(leftOut.map(({ name }) => name).filter((name) => name !== chosen.name));
  return { chosen, others: [...others], continuation: plan };
}

function refuseLed(members: readonly Running[]): void {
  const led = members.find(({ view }) => view.leaderId !== undefined);
  if (led === undefined) return;
  const advice = hasReplicas(led.view) ? ". To make replicas voters, run `quorate set-voters`" : "";
  const hasLeaderAnswered = members.some(({ view }) => view.memberId === led.view.leaderId);
  const doubt = hasLeaderAnswered
    ? ""
    : ". That leader does not answer: if it has just failed, run this command again in a few seconds";
  throw refusal(`the majority is not lost: ${led.name} has a leader${advice}${doubt}`);
}

/** Uses the view, because it is signed with the token. */
function sourceOf({ name, view }: Running): Source {
  const { revision = 0, lastTerm: term, lastIndex: index, clusterId, memberId, historyId, hasAlarm } = view;
  const unapplied = Math.max(0, index - (view.appliedIndex ?? 0));
  return {
    kind: "running",
    name,
    extent: { revision, term, index, unapplied, lacks: view.isCorrupt ? [CORRUPT_LACK] : [] },
    clusterId,
    memberId,
    timeline: historyId === undefined ? undefined : { id: historyId },
    members: view.records
      .filter(({ role }) => role !== "learner")
      .map(({ id, name, urls, role }) => ({ id, name, urls, isVoter: role === "voter" })),
    hasAlarm,
    hasAuth: view.hasAuth,
    joins: true,
  };
}
