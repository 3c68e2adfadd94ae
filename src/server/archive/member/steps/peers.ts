/** The steps in which a member learns from the other members. */

import { answerIn } from "../../../peer/question.ts";
import { NO_RECIPIENT } from "../problems.ts";
import { askForReport, type Report, reportsOfPeers } from "../report.ts";
import { acceptShipped, type Tools } from "./tools.ts";

/** A new leader compares the clocks at once, because its times are about to enter the archive. */
export async function compareClocks({ clock, marks, state: { leadership } }: Tools): Promise<void> {
  await clock.compare(leadership?.hasComparedClocks === false, (since, ms) => marks.shift(since, ms));
  if (leadership !== undefined) leadership.hasComparedClocks = true;
}

/** Collects what the peers know about the uploads of this cluster. */
export async function askPeers(tools: Tools): Promise<void> {
  for (const report of await reportsOfPeers(tools)) tools.ownLog.learn(report);
}

export async function askLeader(tools: Tools): Promise<void> {
  const { replicator, state } = tools;
  const { leader } = replicator.role;
  const outcome = leader === 0n ? undefined : await askForReport(tools, leader);
  state.leaderReport = outcome && answerIn(outcome);
  if (state.leaderReport !== undefined) await follow(tools, state.leaderReport);
  else if (outcome?.kind === "unsupported")
    throw new Error("the leader does not archive: give --archive to all members");
}

/** A follower shows operators the same state of the archive as the leader, and can continue from there. */
async function follow(tools: Tools, report: Report): Promise<void> {
  const { archive, notes, ownLog, problems, replicator, state, verifier } = tools;
  const { content, shipped, verified } = report;
  ownLog.learn(report);
  state.content = content;
  state.verified = verified && {
    passedAt: replicator.env.now() - verified.agoMs,
    isReplayed: verified.isReplayed,
    through: verified.through,
  };
  state.hasVerificationFailed = report.verification !== undefined;
  problems.set("verification", report.verification);
  // A leader that has just started may not have read its notes yet.
  if (shipped !== undefined) notes.setFailedReplay(report.failedReplay);
  // A leader that has not found the end of the archive knows nothing about rivals.
  if (report.sealed !== undefined) problems.set("rival", report.rival);
  if (content) problems.set("recipient", content.isEncrypted && !archive.encrypts ? NO_RECIPIENT : undefined);
  verifier.workOn(report.task);
  if (shipped !== undefined) await acceptShipped(tools, shipped, report.ageMs);
}

/** Before the probe has passed, an empty list would not show that the leader uses another archive. */
export async function confirm({ confirmation, state }: Tools): Promise<void> {
  if (state.hasProbed && state.leaderReport !== undefined) await confirmation.confirm(state.leaderReport);
}
