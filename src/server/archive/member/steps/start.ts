/** The steps that every member runs after its start. */
import { probe } from "../../probe.ts";
import { contentOf } from "../state.ts";
import { replayDirOf } from "../verify.ts";
import { findPlace } from "./find-place.ts";
import { acceptShipped, type Tools } from "./tools.ts";

/** Also removes the files of a verification that a crash has interrupted. */
export async function readNotes({ disk, notes, replicator }: Tools): Promise<void> {
  await notes.open();
  await disk.removeTree(replayDirOf(replicator.config));
}

export async function probeStore({ archive, replicator, state }: Tools): Promise<void> {
  await probe(archive, replicator.env, replicator.log);
  state.hasProbed = true;
  // An earlier survey may have believed a store that lists nothing.
  state.hasSurveyed = false;
  if (state.leadership?.position !== undefined) state.leadership.position.isOutdated = true;
}

/** Reports other writers, and finds the end of the archive unless the leader has told it already. */
export async function firstSurvey(tools: Tools): Promise<void> {
  const { state } = tools;
  const { tip } = await findPlace(tools);
  state.hasSurveyed = true;
  if (tip?.end === undefined || state.shipped !== undefined) return;
  state.content = contentOf(tip.bases);
  await acceptShipped(tools, { history: tip.history, index: tip.end.index }, tip.ageMs);
}
