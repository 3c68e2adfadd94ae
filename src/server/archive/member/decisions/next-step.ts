/**
 * Chooses what a member does next for its archive. These functions change nothing, and use no clock and no I/O.
 *
 * The driver works in rounds. Within a round, it asks for steps until there is none. No step is chosen twice in one round, so each
 * round ends, and a step that fails is tried again in a later round.
 */
import { canContinueLog, isFailing, isShippingStuck, type Leadership, type Position, type State } from "../state.ts";
import type { Facts } from "./facts.ts";
import { reasonForBase } from "./when-to-upload-a-base.ts";
import { isPruningDue, isSearchDue, isVerificationDue } from "./when-to-verify-and-prune.ts";

/** ../steps/table.ts leads to the code of each step. */
export type Step =
  // Every member
  | "read notes"
  | "probe"
  | "first survey"
  | "compare clocks"
  // A follower
  | "ask leader"
  | "confirm"
  // The leader's shipping
  | "ask peers"
  | "survey"
  | "look for writers"
  | "claim"
  | "check own log"
  | "upload log"
  | "upload base"
  | "restart from base"
  // The leader's upkeep
  | "find expired"
  | "assign verification"
  | "collect verification"
  | "prune";

/** The steps of this round so far, whether they have succeeded or not. */
type Tried = ReadonlySet<Step>;
export type NextStep = (state: State, facts: Facts, tried: Tried) => Step | undefined;

/** An idle leader looks for other writers this often, with two requests. */
const LOOK_EVERY_MS = 52_000;
/** Soon after an upload, it looks once in this many intervals. That adds little to the requests of the uploads. */
const LOOK_EVERY_INTERVALS = 11;
/** It lists the ends of all timelines this often, to notice lost objects and writers that leave no seals. */
const SURVEY_EVERY_MS = 3 * 3_600_000;
/** A leader without a recipient looks this often whether the archive is still encrypted. */
const SURVEY_WITHOUT_RECIPIENT_MS = 600_000;
/** Members remember only their recent uploads (../notes.ts). So after this many, a survey must find out which have arrived. */
export const MAX_UNCONFIRMED_UPLOADS = 8;

const LONGEST_ROUND_MS = 5_000;

/** A whole number of rounds makes an --archive-interval. */
export const roundMsOf = (intervalMs: number): number => intervalMs / Math.ceil(intervalMs / LONGEST_ROUND_MS);

const once = (step: Step, tried: Tried): Step | undefined => (tried.has(step) ? undefined : step);

/** The round before a member serves clients. Every member tests the archive, because it may lead next. */
export const nextStartStep: NextStep = (state, facts, tried) =>
  once("read notes", tried) ?? nextCheck(state, facts, tried);

const nextCheck: NextStep = (state, facts, tried) => {
  if (!state.hasProbed && !tried.has("probe")) return "probe";
  return !state.hasSurveyed && facts.hasTimelineId ? once("first survey", tried) : undefined;
};

/** The rounds in which the leader uploads, and followers learn how far it has come. */
export const nextShippingStep: NextStep = (state, facts, tried) => {
  const { leadership } = state;
  const hasRoleChanged = leadership?.term !== facts.leadingTerm;
  if (hasRoleChanged) return undefined;
  if (!tried.has("compare clocks")) return "compare clocks";
  if (leadership !== undefined) return nextLeaderStep(state, leadership, facts, tried);
  return once("ask leader", tried) ?? nextCheck(state, facts, tried) ?? once("confirm", tried);
};

function nextLeaderStep(state: State, leadership: Leadership, facts: Facts, tried: Tried): Step | undefined {
  // The members that know who has written last may all be gone when the archive answers again.
  if (isShippingStuck(state) && !tried.has("ask peers")) return "ask peers";
  if (!state.hasProbed && !tried.has("probe")) return "probe";

  // These steps only read. They also run while the store refuses all writes, because the upkeep needs the position.
  const { position } = leadership;
  if (position === undefined || position.isOutdated) return once("survey", tried);
  const isPositionChecked = tried.has("survey") || tried.has("look for writers") || tried.has("check own log");
  if (!isPositionChecked) {
    if (isSurveyDue(state, position, facts)) return "survey";
    if (isLookDue(state, position, facts)) return "look for writers";
  }

  if (!state.hasProbed || isFailing(state, "listing")) return undefined;
  if (!position.isClaimed) return nextClaimStep(state, position, facts, tried);
  return once("check own log", tried) ?? nextUpload(state, leadership, position, facts, tried);
}

/** A restart from a base needs a survey in its round. That survey must come first, because its position has to be claimed again. */
function nextClaimStep(state: State, position: Position, facts: Facts, tried: Tried): Step | undefined {
  const willRestart =
    position.place.obstacle === undefined && reasonForBase(state, position, facts) === "no log to continue";
  return willRestart && !tried.has("survey") ? "survey" : once("claim", tried);
}

function nextUpload(
  state: State,
  { roundAt, logRoundAt }: Leadership,
  position: Position,
  facts: Facts,
  tried: Tried,
): Step | undefined {
  if (tried.has("upload log") || tried.has("upload base") || tried.has("restart from base")) return undefined;
  const reason = reasonForBase(state, position, facts);
  // An upload that seemed to fail may have arrived since the last survey. That decides whether this base follows a gap.
  if (reason === "no log to continue") return once("survey", tried) ?? "restart from base";
  if (reason !== undefined) return "upload base";
  if (!canContinueLog(state, position.end)) return undefined;
  // Half a round is allowed for timers that are not exact.
  const isIntervalOver = roundAt - logRoundAt >= facts.intervalMs - roundMsOf(facts.intervalMs) / 2;
  return isIntervalOver || isFailing(state, "log") ? "upload log" : undefined;
}

function isSurveyDue(state: State, position: Position, { now, retentionMs }: Facts): boolean {
  if (position.unconfirmedUploads >= MAX_UNCONFIRMED_UPLOADS) return true;
  // A survey would miss a base that is on its way, which would then be due a second time.
  if (state.baseInFlight !== undefined) return false;
  const everyMs = position.place.obstacle === "no recipient" ? SURVEY_WITHOUT_RECIPIENT_MS : SURVEY_EVERY_MS;
  return now - position.surveyedAt >= Math.min(everyMs, retentionMs);
}

function isLookDue(state: State, position: Position, { now, intervalMs }: Facts): boolean {
  // After a failure, a list is the cheapest way to learn whether the archive answers.
  if (isFailing(state, "listing", "log")) return true;
  const idleMs = now - state.sealedAge.learnedAt;
  return now - position.lookedAt >= Math.min(LOOK_EVERY_MS, Math.max(LOOK_EVERY_INTERVALS * intervalMs, idleMs / 4));
}

/** The rounds in which the leader has the archive verified, and prunes it. They need a store that can be read, but no upload. */
export const nextUpkeepStep: NextStep = (state, facts, tried) => {
  const { term, position, upkeep } = state.leadership ?? {};
  if (term !== facts.leadingTerm || upkeep === undefined) return undefined;
  // Nothing is pruned during a verification, which would take the removed objects for lost.
  if (upkeep.assignment !== undefined) {
    return tried.has("assign verification") ? undefined : once("collect verification", tried);
  }
  if (position?.end === undefined || isFailing(state, "listing")) return undefined;
  if (isPruningDue(state, upkeep, facts) && !tried.has("prune")) return "prune";
  if (isSearchDue(state, upkeep, facts) && !tried.has("find expired")) return "find expired";
  return isVerificationDue(state, position, upkeep, facts) ? once("assign verification", tried) : undefined;
};
