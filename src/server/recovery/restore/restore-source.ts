/** `quorate restore SOURCE`: puts the data of a file, an archive or a data directory in the place of a member's data, or on a new disk. */
import { messageOf } from "../../../../storage/is-error.ts";
import type { Env } from "../../../platform/env.ts";
import type { AskOnce, Loss } from "../../../platform/loss.ts";
import type { Archive } from "../../archive/archive.ts";
import { unlessSilent } from "../../archive/later-entries.ts";
import { type Overview, readOverview } from "../../archive/overview.ts";
import type { Config } from "../../config/config.ts";
import { type Source, sourceText } from "../source.ts";
import { highestKnownRevision, type PeerAsker, sourcesInArchive } from "../survey.ts";
import type { Made } from "./new-member.ts";
import type { SourceDeps } from "./restore-directory.ts";
import {
  alone,
  chooseInArchive,
  finishRestore,
  type InPlace,
  replacementLoss,
  restoreInPlace,
} from "./restore-in-place.ts";
import { refuseSplitBrain, successorNote, surveySurroundings } from "./surroundings.ts";

export interface SourceRequest {
  /** `own data`: the source is the member's data directory itself. `archive`: it is the archive of the member's settings. */
  readonly source: "own data" | "archive" | "other";
  /** Otherwise the member's directories must be empty. */
  readonly replacesData: boolean;
  /** The command line has named the members with --initial-cluster. */
  readonly namesMembers: boolean;
  /** The command has the name of one of etcd's, so only --initial-cluster names other members. */
  readonly isOfEtcd?: boolean;
  /** All those members are in the new member list, as with etcdutl. Otherwise the others join this member. */
  readonly listsMembers: boolean;
  /** Fills the empty directories of `config`. A raise by the clock must also lead above `knownRevision`. */
  readonly make: (config: Config, knownRevision: number, deps: MakingDeps) => Promise<Made>;
}

export interface MakingDeps extends SourceDeps {
  readonly askOnce: AskOnce;
}

export interface RestoreSourceDeps extends MakingDeps, PeerAsker {
  readonly env: Env;
  /** That of the member's settings, which need not be the source. */
  readonly archive?: Archive | undefined;
  readonly isLossConfirmed?: boolean;
  /** Rejects if a member runs on the data. */
  readonly refuseRunning?: () => Promise<void>;
}

/** Returns undefined if it has only completed an interrupted restore of the member's own data. Throws RestoreError. */
export async function restoreSource(
  settings: Config,
  request: SourceRequest,
  deps: RestoreSourceDeps,
): Promise<InPlace<Made> | undefined> {
  const { disk, progress, refuseRunning = async () => undefined } = deps;
  const { source, replacesData, make } = request;
  const target = request.listsMembers ? settings : alone(settings);
  const named = request.namesMembers ? settings.initialCluster : [];
  await refuseRunning();
  const surroundings = await surveySurroundings(settings, deps);
  refuseSplitBrain(surroundings, named.length > 1);
  if (replacesData && (await finishRestore(target, disk)) && source === "own data") return undefined;

  const { own, peers, successor } = surroundings;
  if (successor !== undefined && !request.listsMembers) progress.say(successorNote(successor));
  const { overview, unread } = await readArchive(deps);
  const archived = overview && deps.archive ? [...sourcesInArchive(deps.archive.url, overview, settings).keys()] : [];
  // Members that are listed together must get the same revision, whatever each of them has seen.
  const knownRevision = target.initialCluster.length > 1 ? 0 : highestKnownRevision([own, ...peers], overview);
  const isAlone = named.length === 1 || (named.length === 0 && request.isOfEtcd === true);
  const ancestry = { ...surroundings.ancestry, isAlone, ...(named.length > 1 && { voters: named, ignoresList: true }) };

  // The losses of the source wait for its revision, so that one question names all.
  const losses = replacesData && source !== "own data" ? [replacementLoss(target)] : [];
  const askOnce: AskOnce = async (ofSource) => void losses.push(...ofSource);
  const isArchiveLeft = source !== "archive" && !settings.archive?.isReadOnly;
  const laterLosses = (revision: number): Loss[] => [
    ...laterWritesOf(peers, revision, "--confirm-lost"),
    ...(isArchiveLeft ? [...archivedLosses(archived, revision), ...unread] : []),
  ];
  const create = async (config: Config): Promise<Made> => {
    const confirm = async (revision: number): Promise<void> => {
      const later = successor ? [] : laterLosses(revision);
      // Scripts for etcd restore into a new directory while the former cluster runs, and cannot answer.
      const asks = replacesData || named.length === 0;
      if (!asks) for (const { text } of later) progress.say(`warning: ${text}`);
      await deps.askOnce([...losses, ...(asks ? later : [])]);
      if (overview !== undefined && !settings.archive?.isReadOnly) await chooseInArchive(disk, config, overview);
    };
    return await make(config, knownRevision, { ...deps, askOnce, confirm, ancestry });
  };
  if (!replacesData) return { made: await create(target), formerData: undefined };
  return await restoreInPlace(target, disk, async (staged) => {
    const made = await create(staged);
    await refuseRunning();
    return made;
  });
}

async function readArchive({ env, archive }: RestoreSourceDeps): Promise<{ overview?: Overview; unread: Loss[] }> {
  if (archive === undefined) return { unread: [] };
  try {
    return { overview: await unlessSilent(env, readOverview(archive)), unread: [] };
  } catch (error) {
    const text = `the archive ${archive.url} cannot be read (${messageOf(error)}), and may have later writes`;
    return { unread: [{ text, flag: "--skip-archived-writes" }] };
  }
}

function laterWritesOf(sources: readonly Source[], revision: number, flag: string): Loss[] {
  return sources
    .filter(({ extent }) => extent !== undefined && extent.revision > revision)
    .map((source) => ({
      text: `${sourceText(source)}, and the restored state only ${revision}. The new cluster will not have those later writes`,
      flag,
    }));
}

/** The restore closes all open timelines, and its source is from at most one of them. Their revisions cannot be compared. */
function archivedLosses(open: readonly Source[], revision: number): Loss[] {
  const flag = "--skip-archived-writes";
  if (open.length <= 1) return laterWritesOf(open, revision, flag);
  return open.map((source) => ({
    text: `${sourceText(source)}, on one of ${open.length} open timelines. The new cluster may lack its writes`,
    flag,
  }));
}
