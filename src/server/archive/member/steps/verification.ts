/** The steps in which the leader has the archive verified. The verifier finds its task in the leader's report, and runs ../verify.ts. */
import { assert, must } from "../../../../../raft/assert.ts";
import { hexId } from "../../../../api/ids.ts";
import { randomHex } from "../../objects.ts";
import { hasPassed, plansAfter } from "../decisions/when-to-verify-and-prune.ts";
import { countedOutcome, failedReplayAfter } from "../decisions/which-outcome-counts.ts";
import { type Outcome, reportOf, reportsOfPeers, type Task } from "../report.ts";
import { positionOf, type Tools, upkeepOf } from "./tools.ts";

/** A follower that has not worked on its task for this long loses it. */
const SILENCE_MS = 20_000;

/** Prefers a follower, because the leader has more work, and among the followers one that can decrypt the archive. */
export async function assignVerification(tools: Tools): Promise<void> {
  const { env, memberId } = tools.replicator;
  const upkeep = upkeepOf(tools);
  const { bases, end } = positionOf(tools);
  assert(upkeep.assignment === undefined, "one verification runs at a time");
  const through = { history: upkeep.history, index: must(end, "only a timeline with a base is verified").index };
  const after = tools.state.verified?.through.index ?? bases.at(-2)?.index ?? 0;
  const fit = (await reportsOfPeers(tools)).filter(({ id, isFit }) => isFit && id !== upkeep.suspect);
  // A replica may be slow or far from the archive, and the pruning waits for the verification.
  fit.sort((a, b) => Number(a.role === "replica") - Number(b.role === "replica"));
  const verifier = (fit.find(({ hasKeys }) => hasKeys) ?? fit[0])?.id ?? memberId;
  const task = { id: randomHex(env), verifier: hexId(verifier), after, through, kept: upkeep.expired?.kept };
  const newestBase = must(bases.at(-1), "a timeline with an end has a base").path;
  upkeep.assignment = { task, verifier, newestBase, heardAt: env.now() };
  tools.verifier.workOn(task);
}

/** Asks the verifier for its outcome. The assignment ends if there is one, or if the verifier has fallen silent. */
export async function collectVerification(tools: Tools): Promise<void> {
  const { notes, replicator, retentions, state } = tools;
  const upkeep = upkeepOf(tools);
  const assignment = must(upkeep.assignment, "a verification was assigned");
  const { task, verifier } = assignment;
  const job = verifier === replicator.memberId ? tools.verifier.job : (await reportOf(tools, verifier))?.job;
  const now = replicator.env.now();
  const reported = job?.id === task.id ? job.outcome : undefined;
  if (job?.id === task.id) assignment.heardAt = now;
  if (reported === undefined && now - assignment.heardAt < SILENCE_MS) return;

  upkeep.assignment = undefined;
  upkeep.suspect = verifier;
  if (reported === undefined || state.leadership?.upkeep !== upkeep) return;

  const atStart = assignment.newestBase;
  const atEnd = state.leadership.position?.bases.at(-1)?.path ?? atStart;
  notes.setFailedReplay(failedReplayAfter(notes.failedReplay, reported, { atStart, atEnd }));
  const outcome = countedOutcome(task, reported, notes.failedReplay);
  if (outcome.failure === undefined) upkeep.suspect = undefined;
  Object.assign(upkeep, plansAfter(upkeep, task, outcome, { now, retentionMs: retentions.longestKnownMs }));
  announce(tools, task, outcome);
}

function announce({ problems, replicator, state }: Tools, { through, verifier }: Task, outcome: Outcome): void {
  const { env, log } = replicator;
  const { failure, isReplayed, keptFailure, neededBase } = outcome;
  if (hasPassed(outcome)) {
    state.verified = { passedAt: env.now(), isReplayed, through };
    state.hasVerificationFailed = false;
    problems.set("verification", undefined);
    log.info({ verifier, index: through.index, replayed: isReplayed }, "verified the archive");
  } else if (failure !== undefined) {
    state.hasVerificationFailed = true;
    problems.set("verification", `${failure}${neededBase ? " (the leader uploads a new base)" : ""}`);
  }
  if (keptFailure !== undefined) log.warn({ error: keptFailure }, "the archive is not pruned up to a damaged base");
}
