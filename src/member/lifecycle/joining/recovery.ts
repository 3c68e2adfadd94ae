/** `quorate force-new-cluster`: after the loss of a majority, makes the running member with the latest log continue alone. */
import { majority } from "../../../../raft/quorum.ts";
import { messageOf } from "../../../../storage/is-error.ts";
import type { Archive } from "../../../archive/archive.ts";
import { pointText } from "../../../archive/catalog.ts";
import { historyIdOf } from "../../../archive/objects.ts";
import { openHistories, readOverview } from "../../../archive/overview.ts";
import { ConfigError } from "../../../config/flag-values.ts";
import type { Env } from "../../../platform/env.ts";
import { sleep } from "../../../replica/timers.ts";
import type { Channel } from "./channel.ts";
import type { Answers, View } from "./messages.ts";
import { attendanceOf, isSameCluster, labelOf, runningMembers, withdrawnAdvice } from "./presences.ts";

const POLL_MS = 250;
/** The member reads its data again. */
const RESTART_MS = 120_000;

export interface Recovery {
  readonly env: Env;
  readonly channel: Channel;
  readonly urls: readonly string[];
  /** The operator knows that the voters that do not answer will not return. */
  readonly isLossConfirmed: boolean;
  readonly archive?: Archive | undefined;
  readonly say: (line: string) => void;
}

/** Throws ConfigError. */
export async function recover({ env, channel, urls, isLossConfirmed, archive, say }: Recovery): Promise<void> {
  const answers = await channel.surveyAll(urls);
  // Each outcome below may lead the operator to stop such a member.
  for (const advice of withdrawnAdvice(answers)) say(`Warning: ${advice}`);
  const { chosen, others } = chooseSurvivor(answers, isLossConfirmed);
  const { url, name, processId, view } = chosen;
  if (archive !== undefined) {
    const loss = await archivedBeyond(archive, view);
    if (loss !== undefined && !isLossConfirmed) {
      throw refusal(
        `${loss}. To keep them, move the data of the remaining members away and restore the archive. To continue without ` +
          "them, add --confirm-lost",
      );
    }
    if (loss !== undefined)
      say(`Warning: ${loss}. \`quorate recover ${archive.url} --history ${view.historyId}\` can read them.`);
  }
  say(
    `${name} has the latest log, up to entry ${view.lastIndex} of term ${view.lastTerm}. Restarting it as the only member.`,
  );
  const reply = await channel.ask(url, { force: { processId, lastIndex: view.lastIndex } });
  if (typeof reply !== "string" && reply.refusal !== undefined) throw refusal(`${name} refuses: ${reply.refusal}`);
  for (const end = env.now() + RESTART_MS; env.now() < end; await sleep(env, POLL_MS)) {
    const answer = await channel.ask(url);
    const now = typeof answer === "string" ? undefined : answer.from.view;
    if (now?.leaderId === undefined) continue;
    if (now.historyId === view.historyId) throw refusal("the cluster has found a leader meanwhile");
    say(`${name} leads. Writes that only the lost members had are gone. Empty members now join by themselves.`);
    if (others.length > 0) say(`To let ${others.join(", ")} join, restart each with an empty data directory.`);
    return;
  }
  const advice =
    typeof reply === "string"
      ? `the request to restart failed, because ${url} ${reply}. Run this command again`
      : "see its log";
  throw new ConfigError(`${name} does not lead after ${RESTART_MS / 1_000} s: ${advice}`);
}

/** Says which writes the archive has beyond the log of the survivor, or may have. */
async function archivedBeyond(archive: Archive, { historyId, lastIndex }: View): Promise<string | undefined> {
  try {
    const { tips, records } = await readOverview(archive);
    const tip = openHistories(tips, records).find(
      ({ history, last }) => historyIdOf(history) === historyId && last.index > lastIndex,
    );
    return (
      tip &&
      `the archive has ${tip.last.index - lastIndex} later entries than any remaining member, up to ${pointText(tip.last)}`
    );
  } catch (error) {
    return `the archive cannot be read (${messageOf(error)}), and may have later writes than any remaining member`;
  }
}

const refusal = (why: string): ConfigError => new ConfigError(`${why}; nothing was changed`);

export function chooseSurvivor(answers: Answers, isLossConfirmed: boolean) {
  const survivors = runningMembers(answers);
  const [chosen] = survivors;
  if (chosen === undefined) {
    const all = [...answers].map(([url, each]) => `${url} ${typeof each === "string" ? each : `is ${each.phase}`}`);
    throw refusal(`no member with data answers (${all.join("; ")}): start one, or restore a backup`);
  }
  const led = survivors.find(({ view }) => view.leaderId !== undefined);
  if (led !== undefined) throw refusal(`the majority is not lost: ${led.name} has a leader`);
  const rival = survivors.find(({ view }) => !isSameCluster(view, chosen.view));
  if (rival !== undefined)
    throw refusal(`${chosen.name} and ${rival.name} have different histories: stop the unwanted one`);
  const { running, lost, silent } = attendanceOf(chosen.view, answers);
  if (running.length >= majority(running.length + lost.length + silent.length)) {
    throw refusal(
      `the majority is not lost: ${running.map(labelOf).join(", ")} have their data, and must reach each other`,
    );
  }
  if (silent.length > 0 && !isLossConfirmed) {
    throw refusal(
      `${silent.map(labelOf).join(", ")} may still have data, or run behind a broken network. Start them, or make sure that ` +
        "they never start with their data again and add --confirm-lost",
    );
  }
  return { chosen, others: [...new Set(survivors.map(({ name }) => name))].filter((name) => name !== chosen.name) };
}
