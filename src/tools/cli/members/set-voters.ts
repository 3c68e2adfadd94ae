/** `quorate set-voters`: makes the named members the voters, and all other voters replicas. It asks the leader for one step at a time. */

import type { Env } from "../../../platform/env.ts";
import { TOO_OLD } from "../../../platform/version.ts";
import { ConfigError } from "../../../server/config/flag-values.ts";
import { type Channel, memberUrlsOf } from "../../../server/lifecycle/joining/channel.ts";
import { NoReply, type Verdict, type View } from "../../../server/lifecycle/joining/messages.ts";
import {
  answersText,
  isSameCluster,
  isTooOld,
  presencesIn,
  type Running,
  runningMembers,
} from "../../../server/lifecycle/joining/presences.ts";
import { sleep } from "../../../server/replication/timers.ts";

const POLL_MS = 200;
const STEP_MS = 30_000;
/** The command gives up after this time without a step. It waits longer for a member that reads or fetches a large state. */
const PATIENCE_MS = 60_000;
const LOADING_MS = 1_800_000;
/** A shorter wait, as for an election, is not worth a line. */
const QUIET_MS = 2_000;
/** Two commands with different names would undo each other's steps without end. */
const MAX_STEPS = 64;

export interface VoterMove {
  readonly env: Env;
  readonly channel: Channel;
  /** Peer URLs of some members. */
  readonly urls: readonly string[];
  readonly names: readonly string[];
  readonly say: (line: string) => void;
}

/** `known` is a member of the cluster, if the caller has one. Throws ConfigError. */
export async function setVoters(move: VoterMove, known?: Running): Promise<void> {
  const { env, names, say } = move;
  let member = known ?? (await findCluster(move));
  let [steps, steppedAt, toldReason] = [0, env.now(), ""];
  while (steps < MAX_STEPS) {
    const leader = await findLeader(move, member);
    member = leader ?? member;
    const verdict = leader ? await askForStep(move, leader) : { refusal: "no leader answers" };
    const { step, refusal = "the leader has made no step" } = verdict;
    if (verdict.isComplete) return say(`The voters are ${names.join(", ")}.`);
    if (verdict.isFinal) throw new ConfigError(refusal);
    if (step !== undefined) {
      say(step);
      [steps, steppedAt] = [steps + 1, env.now()];
      continue;
    }
    const waitedMs = env.now() - steppedAt;
    const givesUp =
      waitedMs >= LOADING_MS || (waitedMs >= PATIENCE_MS && !(leader && (await isAnyLoading(move, leader))));
    if (givesUp) throw new ConfigError(`${refusal}. To continue later, run ${commandFor(names)}`);
    if (waitedMs >= QUIET_MS && refusal !== toldReason) {
      say(`Waiting (${refusal}).`);
      toldReason = refusal;
    }
    await sleep(env, POLL_MS);
  }
  throw new ConfigError(`the roles keep changing: stop any other \`quorate set-voters\`, and run ${commandFor(names)}`);
}

export const commandFor = (names: readonly string[]): string => `\`quorate set-voters --voters ${names.join()}\``;

async function findCluster({ channel, urls }: VoterMove): Promise<Running> {
  const answers = await channel.surveyAll(urls);
  const running = runningMembers(answers);
  const led = running.filter(({ view }) => view.leaderId !== undefined);
  const first = led[0] ?? running[0];
  if (first === undefined)
    throw new ConfigError(`no member with data answers (${answersText(answers)}); nothing was changed`);
  const rival = led.find(({ view }) => !isSameCluster(view, first.view));
  if (rival === undefined) return first;
  throw new ConfigError(
    `${first.name} and ${rival.name} have different timelines: stop the unwanted one; nothing was changed`,
  );
}

/** Asks all members only if the last known one does not lead, because a site that is down makes each survey slow. */
async function findLeader({ channel }: VoterMove, known: Running): Promise<Running | undefined> {
  // Just after a failover, `known` may be a replica that has not followed the promoted member yet.
  const isWanted = (view: View): boolean =>
    isSameCluster(view, known.view) || (view.promotion?.supersedes ?? []).some((id) => id === known.view.historyId);
  const leads = ({ view }: Running): boolean => view.leaderId === view.memberId && isWanted(view);
  const same = runningMembers(await channel.survey([known.url])).find(leads);
  return same ?? runningMembers(await channel.surveyAll(memberUrlsOf(known))).find(leads);
}

/** Whether all future voters answer, and one of them has not caught up since its start. */
async function isAnyLoading({ channel, names }: VoterMove, { view }: Running): Promise<boolean> {
  const urls = view.records.flatMap((record) => (names.includes(record.name) ? record.urls : []));
  const presences = presencesIn(await channel.survey(urls));
  const haveAllAnswered = names.every((name) => presences.some((each) => each.name === name));
  return haveAllAnswered && presences.some(({ phase }) => phase === "starting");
}

async function askForStep({ channel, names }: VoterMove, leader: Running): Promise<Verdict> {
  const { url, name, processId, orders = 0 } = leader;
  if (isTooOld(leader)) return { refusal: `${name} ${TOO_OLD}`, isFinal: true };
  const reply = await channel.ask(url, { voters: { processId, orders, names } }, STEP_MS);
  return reply instanceof NoReply ? { refusal: `${url} ${reply.text}` } : reply;
}
