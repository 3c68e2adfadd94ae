/** `quorate restore` without a source: a new timeline begins with the data of this member or with the archive, as the plan says. */

import { messageOf } from "../../../../storage/is-error.ts";
import type { Env } from "../../../platform/env.ts";
import type { AskOnce, Loss } from "../../../platform/loss.ts";
import type { Archive } from "../../archive/archive.ts";
import { NEWEST } from "../../archive/catalog.ts";
import { unlessSilent } from "../../archive/later-entries.ts";
import { LifeWatch } from "../../archive/life.ts";
import { type Overview, readOverview } from "../../archive/overview.ts";
import type { Config } from "../../config/config.ts";
import { raisedByClock } from "../../datadir/timeline/raised-revision.ts";
import { sleep } from "../../replication/timers.ts";
import { configuredMembers } from "../describe.ts";
import { type Continuation, lossesOf, newerAdvice, planRecovery, type RecoveryPlan } from "../plan.ts";
import { isUnborn } from "../rules.ts";
import { highestRevisionIn, type Source, sourceText } from "../source.ts";
import { highestKnownRevision, type PeerAsker, sourceOnDisk, sourcesInArchive, surveyPatiently } from "../survey.ts";
import { type Made, RestoreError } from "./new-member.ts";
import { restoreArchive } from "./restore-archive.ts";
import { restoreDirectory, type SourceDeps } from "./restore-directory.ts";
import { alone, chooseInArchive, type InPlace, replacementLoss, restoreInPlace } from "./restore-in-place.ts";
import { successorNote, surroundingsOf } from "./surroundings.ts";

/** An overloaded member takes many seconds to answer. It must not pass for a lost one. */
const ANSWER_MS = 15_000;
const BUSY_MS = 60_000;
const POLL_MS = 500;

export interface RestoreDeps extends SourceDeps, PeerAsker {
  readonly env: Env;
  readonly archive?: Archive | undefined;
  /** The operator gives up the writes that only the archive has. */
  readonly skipsArchived?: boolean;
  /** --confirm-lost */
  readonly isLossConfirmed?: boolean;
  readonly askOnce: AskOnce;
  /** A bcrypt hash. It becomes the password of root. */
  readonly rootHash?: string | undefined;
  /** Rejects if a member runs on the data. */
  readonly refuseRunning?: () => Promise<void>;
  /** Runs `create`, which fills the directories of `staged`. */
  readonly forOwner?: (staged: Config, create: () => Promise<Made>) => Promise<Made>;
}

interface ArchiveSurvey {
  readonly overview?: Overview;
  /** With the names of their timelines. */
  readonly sources: ReadonlyMap<Source, string>;
  readonly losses: readonly Loss[];
}

/** Throws RestoreError if another source is better, or if the cluster needs no restore. */
export async function restoreMember(config: Config, deps: RestoreDeps): Promise<InPlace<Made>> {
  const { env, progress, refuseRunning = async () => undefined, forOwner = (_, create) => create() } = deps;
  await refuseRunning();
  const found = await sourceOnDisk(config, deps.sourceDisk, deps.signal);
  // Data of an earlier restore is a source like any other, and still has the voters of its former cluster.
  const replaced = isUnborn(found)
    ? found.birth?.replaces.map((voter) => ({ ...voter, id: "", isVoter: true }))
    : undefined;
  const own = { ...found, birth: undefined, members: replaced ?? found.members ?? configuredMembers(config) };
  const patience = { answerMs: ANSWER_MS, busyMs: BUSY_MS, signal: deps.signal, say: progress.say };
  const answers = await surveyPatiently(config, own, patience, deps);
  const { successor, ancestry, ...surroundings } = surroundingsOf(config, found, answers, deps.isLossConfirmed);
  const archived = await surveyArchive(config, deps);
  // With nothing to restore, the member can only heal from the cluster that was recovered first.
  const peers = found.extent !== undefined || archived.sources.size > 0 ? surroundings.peers : answers;
  const sources = [own, ...peers, ...archived.sources.keys()];
  for (const source of sources) progress.say(`Found: ${sourceText(source)}.`);
  const usable = deps.skipsArchived ? [own, ...peers] : sources;
  const plan = continuationOf(planRecovery(usable, [own.name]), own, peers);
  progress.say(
    `Plan: ${own.name} begins a new timeline, with ${plan.source === own ? "its own data" : "the archive"}.`,
  );
  if (successor !== undefined) progress.say(successorNote(successor));

  const lossesAlone = async (): Promise<Loss[]> => [
    ...lossesOf(deps.isLossConfirmed ? plan : { ...plan, silent: [] }),
    ...plan.rivals.flatMap(rivalLoss),
    ...archived.losses,
    ...(plan.silent.length > 0 || peers.length === 0 ? await signsOfLife(config, archived, deps) : []),
  ];
  const losses = [
    ...(found.kind === "empty" ? [] : [replacementLoss(config)]),
    ...(successor ? [] : await lossesAlone()),
  ];
  const accept = async (ofSource: readonly Loss[] = []): Promise<void> => {
    await deps.askOnce([...losses, ...ofSource]);
    await refuseRunning();
  };
  const known = highestKnownRevision(sources, archived.overview);
  const raise = (latest: number, shown = 0) => raisedByClock(Math.max(known, latest, shown), env.wallClock()) - latest;

  const create = async (staged: Config): Promise<Made> => {
    const history = archived.sources.get(plan.source);
    if (deps.archive === undefined || history === undefined) {
      const bump = (shown: () => number) => (latest: number) => raise(latest, shown());
      const request = {
        place: config,
        bump,
        // Without a member list, the cluster may have members that no setting names.
        isOutdated: sources.some((source) => (source.extent?.revision ?? 0) > highestRevisionIn([own])),
        hasSurveyed: [found, ...answers].some(({ members }) => members !== undefined),
        finalDataDir: config.dataDir,
        refuseRunning,
        accept,
      };
      const { overview } = archived;
      const confirm = async () =>
        overview && !config.archive?.isReadOnly ? await chooseInArchive(deps.disk, staged, overview) : undefined;
      return await restoreDirectory({ ...request, rootHash: deps.rootHash }, staged, { ...deps, confirm, ancestry });
    }
    if (deps.rootHash !== undefined) throw refusal("--root-password-file does not work with the archive as the source");
    await accept();
    const replayDeps = { ...deps, archive: deps.archive, config: staged, ancestry, wallClock: env.wallClock };
    return await restoreArchive({ pointInTime: NEWEST, history, knownRevision: known }, replayDeps);
  };
  return await restoreInPlace(alone(config), deps.disk, async (staged) => {
    const made = await forOwner(staged, () => create(staged));
    await refuseRunning();
    return made;
  });
}

const refusal = (why: string): RestoreError => new RestoreError(`${why}; nothing was changed`);

async function surveyArchive(config: Config, { env, archive }: RestoreDeps): Promise<ArchiveSurvey> {
  if (archive === undefined) return { sources: new Map(), losses: [] };
  const unknown = (why: string): Loss[] => [
    { text: `the archive ${archive.url} ${why}, and may have later writes`, flag: "--skip-archived-writes" },
  ];
  try {
    const overview = await unlessSilent(env, readOverview(archive));
    const sources = sourcesInArchive(archive.url, overview, config);
    return { overview, sources, losses: sources.size === 0 ? unknown("is empty, incomplete or not mounted") : [] };
  } catch (error) {
    return { sources: new Map(), losses: unknown(`cannot be read (${messageOf(error)})`) };
  }
}

function continuationOf(plan: RecoveryPlan, own: Source, peers: readonly Source[]): Continuation {
  const heal = "To give this member the data of the cluster, run `quorate heal` with the same settings";
  switch (plan.kind) {
    case "serving":
      throw refusal(
        `the cluster still serves: ${plan.cluster.name} has a leader. ${heal}. To replace that cluster, stop it first`,
      );
    case "quorum":
      throw refusal(
        `the quorum is not lost: ${plan.voters.map(({ name }) => name).join(", ")} have their data, and must reach each other. ${heal}`,
      );
    case "birth":
      throw refusal(`${plan.source.name} has recovered data, and waits for other machines. ${heal}`);
    case "no data":
      throw refusal(
        "no source has any data. Name a backup, as in `quorate restore backup.db`, or start a member that has data",
      );
    default:
  }
  const { source, command } = plan;
  const unknown = peers.find(({ kind }) => kind === "unknown");
  if (unknown !== undefined)
    throw refusal(
      `${unknown.name} runs, but does not tell what it has. ${heal}. To continue without it, stop it first`,
    );
  if (plan.newer !== undefined) throw new RestoreError(newerAdvice(plan.newer));
  if (source === own || source.kind === "archive") return plan;
  const where = command === "restore" ? `Stop ${source.name}, and run` : "Start this member again, and run";
  throw refusal(`${source.name} has better data. ${where} \`quorate ${command}\` with the settings of ${source.name}`);
}

function rivalLoss(rival: Source): Loss | [] {
  const text = `${sourceText(rival)} on another timeline. The new cluster will not have its writes`;
  if (rival.kind === "archive") return { text, flag: "--yes" };
  return rival.hasLeader
    ? { text: `${rival.name} goes on serving beside the new cluster`, flag: "--even-if-alive" }
    : [];
}

/** Members that do not answer may only be partitioned from this one. */
async function signsOfLife(config: Config, { overview }: ArchiveSurvey, deps: RestoreDeps): Promise<Loss[]> {
  const { env, archive, progress, signal } = deps;
  if (archive === undefined || overview === undefined || config.archive?.isReadOnly !== false) return [];
  const watch = new LifeWatch(env, config.archive.intervalMs);
  let life = await unlessSilent(env, watch.look(archive, overview));
  if (life === "unsure") progress.say(`Watching ${archive.url}, to see whether the cluster still writes to it.`);
  while (life === "unsure") {
    signal.throwIfAborted();
    await sleep(env, 2 * POLL_MS);
    life = await unlessSilent(env, watch.look(archive, await unlessSilent(env, readOverview(archive))));
  }
  const text =
    "the members that do not answer are alive, because they write to the archive. Two clusters would take writes";
  return life === "alive" ? [{ text, flag: "--even-if-alive" }] : [];
}
