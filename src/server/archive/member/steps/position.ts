/** The steps in which the leader finds out where it continues the archive, and whether that is still true. */
import { assert } from "../../../../../raft/assert.ts";
import { listAll } from "../../archive.ts";
import { addRecord, countChangedRecords, REGISTER, withId } from "../../lineage.ts";
import { NO_RECIPIENT } from "../problems.ts";
import { contentOf, newPosition, newUpkeep } from "../state.ts";
import { findPlace, noteEarlierRestores } from "./find-place.ts";
import { judgeSeals } from "./sealing.ts";
import { acceptShipped, leadershipOf, positionOf, type Tools } from "./tools.ts";

/** Reads the ends of all timelines, and replaces the position. Writes nothing, so it also works in a full store. */
export async function survey(tools: Tools): Promise<void> {
  const { confirmation, replicator, state } = tools;
  const leadership = leadershipOf(tools);
  const place = await findPlace(tools);
  const { history, tip } = place;
  const now = replicator.env.now();
  state.hasSurveyed = true;
  state.unsureSince = place.isUnsure ? (state.unsureSince ?? now) : undefined;
  leadership.position = newPosition(place, now);
  if (leadership.upkeep?.history !== history) leadership.upkeep = newUpkeep(history);
  if (state.verified?.through.history !== history) state.verified = undefined;
  // From now on, the followers compare their archive with the one that this member sees.
  confirmation.withdrawDoubt();

  const base = tip?.bases.at(-1);
  if (tip?.end === undefined || base === undefined) return;
  if (base.index !== state.sinceBase.index) state.sinceBase = { index: base.index, logBytes: 0 };
  state.content = contentOf(tip.bases);
  await acceptShipped(tools, { history, index: tip.end.index }, tip.ageMs);
}

/** Writes what must precede an upload: the id of the archive, and the record of the timeline. Usually both are there. */
export async function claim(tools: Tools): Promise<void> {
  const { archive, replicator, state } = tools;
  const position = positionOf(tools);
  const { history, obstacle, overview, record, tip } = position.place;
  assert(state.hasProbed, "a timeline is claimed only in a store that has passed the probe");
  if (obstacle === "no recipient") throw new Error(NO_RECIPIENT);
  try {
    if (obstacle === "waiting for peers") {
      throw new Error("the log does not reach back to the end of the archive; asking the peers");
    }
    let register = await withId(archive, overview, replicator.env);
    state.archiveId ??= register.ids[0];
    if (record !== undefined) {
      // A leader without a majority may be the last member of a lost cluster. Its record would dispute the restored cluster.
      await replicator.confirmLeadership();
      register = await addRecord(archive, register, record);
    }
    position.registerNames = register.names;
    noteEarlierRestores(tools, register.records);
    // `lookForWriters` would miss a change since the survey, because `registerNames` already includes it.
    const ownRecords = record === undefined ? 0 : 1;
    if (countChangedRecords(overview, register) > ownRecords) position.isOutdated = true;
  } catch (error) {
    // The next survey asks the peers again, and shows whether a write has arrived in spite of its error.
    position.isOutdated = true;
    throw error;
  }
  position.isClaimed = true;
  if (position.end !== undefined) return;
  state.content = undefined;
  await acceptShipped(tools, { history, index: 0 }, tip?.ageMs ?? 0);
}

/** Gives up the position if the register has changed, or if the last seals are not those of this cluster. */
export async function lookForWriters(tools: Tools): Promise<void> {
  const leadership = leadershipOf(tools);
  const position = positionOf(tools);
  position.lookedAt = tools.replicator.env.now();
  const isSameRegister = (await listAll(tools.archive, REGISTER)).join() === position.registerNames.join();
  if (!isSameRegister || (await judgeSeals(tools, position, position.end)) !== "own") leadership.position = undefined;
}

/** Finds out whether this member's log still has the first entry that the archive lacks. */
export async function checkOwnLog(tools: Tools): Promise<void> {
  const { ownLog, replicator, state } = tools;
  const { end } = positionOf(tools);
  if (end === undefined || end.index >= replicator.machine.appliedIndex) return;
  const next = end.index + 1;
  if (next > state.unreadableIndex && (await ownLog.read(next, next)) === undefined) state.unreadableIndex = next;
}
