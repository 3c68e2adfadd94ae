/** The steps in which a member learns from the other members. */
import { NO_RECIPIENT } from "../problems.ts";
import { ARCHIVE_PATH, ARCHIVE_REPORT_PATH, ask, type Report, reportIn, reportsOfPeers } from "../report.ts";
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
  const { replica, state } = tools;
  const { leader } = replica.role;
  const response = leader === 0n ? undefined : await ask(tools, leader, ARCHIVE_REPORT_PATH);
  state.leaderReport = reportIn(response);
  if (state.leaderReport !== undefined) await follow(tools, state.leaderReport);
  else if (response?.status === 404) await followEarlierRelease(tools, leader);
}

/** A follower shows operators the same state of the archive as the leader, and can continue from there. */
async function follow(tools: Tools, report: Report): Promise<void> {
  const { archive, notes, ownLog, problems, replica, state, verifier } = tools;
  const { content, shipped, verified } = report;
  ownLog.learn(report);
  state.content = content;
  state.verified = verified && {
    passedAt: replica.env.now() - verified.agoMs,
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

/** A leader of 0.3.0 tells only the index up to which it has shipped. */
async function followEarlierRelease(tools: Tools, leader: bigint): Promise<void> {
  const response = await ask(tools, leader, ARCHIVE_PATH);
  if (response?.status === 404) throw new Error("the leader does not archive: give --archive to all members");
  const index = response?.status === 200 ? Number(response.body.toString()) : 0;
  const history = tools.history()?.id;
  if (history !== undefined && Number.isSafeInteger(index) && index > 0) await acceptShipped(tools, { history, index });
}

/** Before the probe has passed, an empty list would not show that the leader uses another archive. */
export async function confirm({ confirmation, state }: Tools): Promise<void> {
  if (state.hasProbed && state.leaderReport !== undefined) await confirmation.confirm(state.leaderReport);
}
