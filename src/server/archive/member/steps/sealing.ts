/** Adds one object to the archive, in a way that two clusters cannot both continue the same object unnoticed. */
import { assert } from "../../../../../raft/assert.ts";
import { BadObjectError, putText } from "../../archive.ts";
import {
  type ArchiveObject,
  type Base,
  type LogObject,
  linkTo,
  type Sealed,
  sealPath,
  sealsOf,
} from "../../objects.ts";
import type { Ownership } from "../own-log.ts";
import { type Position, timelineAgeMs } from "../state.ts";
import type { Tools } from "./tools.ts";

/**
 * 1. Notes the object's last entry on this member's disk, so that the cluster recognizes the object after a crash.
 * 2. Uploads the object, and then its seal.
 * 3. Lists the seals. The object counts only if the list has its seal, and no seal of another cluster.
 *
 * Of two clusters that do this at once, at least one sees the other. That cluster withdraws its object, and then begins a branch.
 */
export async function storeAndSeal<T extends Base | LogObject>(
  tools: Tools,
  position: Position,
  object: T,
  digest: number,
  content: AsyncIterable<Uint8Array>,
): Promise<T> {
  const { archive, keys, ownLog, replicator, state, writer } = tools;
  const { end } = position;
  assert(position.isClaimed, "objects are uploaded only to a claimed timeline");
  position.unconfirmedUploads++;
  await ownLog.noteUpload({ index: object.index, fingerprint: object.fingerprint, digest });

  const { path, checksum } = await archive.put(object.path, content);
  const sealedAt = replicator.env.now();
  const ageMs = timelineAgeMs(state, sealedAt);
  const sealed = { ...object, path, seal: { checksum, previous: linkTo(end), digest, ageMs, writer, keys } };
  await putText(archive, sealPath(sealed));
  if (ageMs > state.sealedAge.ms) state.sealedAge = { ms: ageMs, learnedAt: sealedAt };

  // The log goes on during the upload of a base, so a base may be behind the end.
  const from = end !== undefined && end.index >= object.index ? sealed : end;
  const verdict = await judgeSeals(tools, position, from, sealed);
  if (verdict === "own") {
    position.unconfirmedUploads = 0;
    return sealed;
  }
  if (state.leadership !== undefined) state.leadership.position = undefined;
  if (verdict === "missing") {
    throw new BadObjectError(path, "was uploaded, but the archive does not list it after what it continues");
  }
  if (verdict === "other") for (const each of [sealPath(sealed), path]) await archive.remove(each);
  throw new Error("another writer has continued the same timeline");
}

/** Says whose the seals after the object `from` are. Returns "missing" if the list lacks the seal of `from` or of `added`. */
export async function judgeSeals(
  { archive, ownLog, writer }: Tools,
  { place: { history, tip } }: Position,
  from: ArchiveObject | undefined,
  added?: Sealed,
): Promise<Ownership | "missing"> {
  const firstIndex = from?.index ?? 1;
  let hasFirst = from?.seal === undefined;
  let hasAdded = added === undefined;
  let isAddedContinued = false;
  let foreign: Ownership | undefined;
  for await (const sealed of sealsOf(archive, history, firstIndex - 1)) {
    hasFirst ||= sealed.index === firstIndex;
    hasAdded ||= sealed.path === added?.path;
    if (sealed.index === firstIndex || sealed.seal.writer === writer) continue;
    const ownership = await ownLog.ownership(history, sealed);
    const isNewSinceSurvey = sealed.index > (tip?.last.index ?? 0);
    if (ownership === "other") foreign = "other";
    else if (ownership === "unknown" && isNewSinceSurvey) foreign ??= "unknown";
    isAddedContinued ||= sealed.seal.previous === linkTo(added);
  }
  // Another leader relies on the added object, so it must not be withdrawn.
  if (foreign === "other" && isAddedContinued) return "unknown";
  return foreign ?? (hasFirst && hasAdded ? "own" : "missing");
}
