/** The steps in which the leader removes expired objects. They write nothing, so they also work in a full store. */
import { assert } from "../../../../../raft/assert.ts";
import { isSetBack, oldestNeededBase, prune } from "../../what-to-prune.ts";
import { distrustedBases } from "../decisions/which-outcome-counts.ts";
import { contentOf, NEVER, timelineAgeMs } from "../state.ts";
import { endFailure } from "./attempt.ts";
import { positionOf, type Tools, upkeepOf } from "./tools.ts";

/** Finds the base before which everything has expired. The next verification reads that base. */
export async function findExpired(tools: Tools): Promise<void> {
  const { archive, clock, notes, replicator, retentions, state } = tools;
  const upkeep = upkeepOf(tools);
  const newest = positionOf(tools).bases.at(-1);
  const now = replicator.env.now();
  const retentionMs = retentions.longestKnownMs;
  const horizon = { time: clock.time() - retentionMs, ageMs: timelineAgeMs(state, now) - retentionMs };
  upkeep.expired = undefined;
  const useless = [...upkeep.uselessBases, ...distrustedBases(notes.failedReplay)];
  const kept = await oldestNeededBase(archive, upkeep.history, horizon, useless);
  upkeep.searchedAt = now;
  if (kept === undefined) {
    // The next search gives those bases another chance, because the fault may have been the verifier's.
    upkeep.uselessBases = [];
    endFailure(tools, "pruning");
    // Nothing is pruned before a base whose clock was slow, and a quiet cluster has no other reason to upload the next base.
    const isNewestExpired =
      newest?.seal !== undefined && newest.time <= horizon.time && newest.seal.ageMs <= horizon.ageMs;
    if (isNewestExpired && (await isSetBack(archive, upkeep.history, newest, horizon))) upkeep.neededBase ??= "plain";
    return;
  }
  retentions.requireAll();
  upkeep.expired = { kept: kept.path, retentionMs, isKeptIntact: false };
}

export async function pruneExpired(tools: Tools): Promise<void> {
  const { archive, replicator, retentions, state } = tools;
  const upkeep = upkeepOf(tools);
  const { expired, history } = upkeep;
  assert(expired?.isKeptIntact === true, "objects are pruned only before a base that a verifier has read");
  assert(upkeep.assignment === undefined, "nothing is pruned during a verification");

  // A member may have joined, or restarted with a longer retention, since the search.
  await retentions.askAll();
  // A stop ends the questions, and their peers then seem to be down.
  if (replicator.scope.hasEnded || !retentions.areAllKnown || retentions.longestKnownMs > expired.retentionMs) {
    upkeep.expired = undefined;
    upkeep.searchedAt = NEVER;
    return;
  }

  const objects = await prune(archive, history, expired.kept);
  upkeep.expired = undefined;
  upkeep.uselessBases = [];
  if (objects > 0) replicator.log.info({ objects }, "pruned the archive");
  const position = state.leadership?.position;
  const keptAt = position?.bases.findIndex(({ path }) => path === expired.kept) ?? -1;
  if (position === undefined || keptAt < 0) return;
  position.bases = position.bases.slice(keptAt);
  state.content = contentOf(position.bases);
}
