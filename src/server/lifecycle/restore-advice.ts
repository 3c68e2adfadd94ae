/** Tells the operator of a member that refuses its damaged data what to do, as the plan says. */

import { resolve } from "node:path";
import { messageOf } from "../../../storage/is-error.ts";
import { readOverview } from "../archive/overview.ts";
import type { Config } from "../config/config.ts";
import { restoreCommand } from "../datadir/start/restore-command.ts";
import { configuredMembers } from "../recovery/describe.ts";
import { planRecovery } from "../recovery/plan.ts";
import { labelOfListed, type Source, sourceText } from "../recovery/source.ts";
import { sourceOnDisk, sourcesInArchive, surveyPeers } from "../recovery/survey.ts";
import { withTimeout } from "../replication/timers.ts";
import type { Host } from "./host.ts";
import { ASK_MS } from "./survey.ts";

const ARCHIVE_MS = 5_000;
const HEAL = "run `quorate heal` with the settings of this member";
const IN_CONTAINER =
  "Stop the container first, and run the command in a new one: put `docker run --rm -it --volumes-from CONTAINER IMAGE` before it, " +
  "with the --user of the container if it has one";

export interface RestoreAdvice {
  readonly advice: string;
  /** Restores the best source in the place of the data. Not set if that source is another member. */
  readonly command?: string;
}

/** Returns fields for the log, or undefined if the disk has no data. */
export async function restoreAdvice(
  config: Config,
  host: Host,
  isInImage: boolean,
): Promise<RestoreAdvice | undefined> {
  const found = await sourceOnDisk(config, host.disk);
  const own = { ...found, birth: undefined, members: found.members ?? configuredMembers(config) };
  const [peers, archived] = await Promise.all([
    surveyPeers(config, own, ASK_MS.other, host),
    surveyArchive(config, host),
  ]);
  const sources = [own, ...peers, ...archived.sources];
  const plan = planRecovery(sources, [own.name]);
  const advising = (...sentences: string[]): string =>
    [
      `Found: ${sources.map(sourceText).join("; ")}`,
      ...archived.doubts,
      ...sentences,
      ...(isInImage ? [IN_CONTAINER] : []),
    ].join(". ");

  if (
    plan.kind === "serving" ||
    plan.kind === "quorum" ||
    plan.kind === "birth" ||
    peers.some(({ kind }) => kind === "unknown" || kind === "busy")
  )
    return { advice: advising(`Other members are running, so ${HEAL}`) };
  const silent = plan.silent.map(labelOfListed);
  const first =
    silent.length === 0 ? [] : [`${silent.join(", ")} do not answer, but may have more data. Start them, and ${HEAL}`];
  if (plan.kind === "no data") return first.length > 0 ? { advice: advising(...first) } : undefined;
  const lead = silent.length === 0 ? "Run" : "If they are lost for good, add --confirm-lost, and run";
  if (plan.source !== own && plan.source.kind !== "archive")
    return {
      advice: advising(...first, `${lead} \`quorate ${plan.command}\` with the settings of ${plan.source.name}`),
    };
  const archive = plan.source === own ? plan.newer : plan.source;
  const effect =
    archive === undefined
      ? "It makes a new cluster of one member with all that is readable, says what is lost, and moves the damaged data aside"
      : "It makes a new cluster of one member from the archive, which has the highest revision, and moves the damaged data aside";
  const otherwise =
    archive !== undefined && own.extent !== undefined
      ? [
          "Only if you do not want that timeline, run `quorate restore --skip-archived-writes` with the settings of this member",
        ]
      : [];
  return {
    advice: advising(...first, `${lead} \`command\``, effect, "Then start this member as before", ...otherwise),
    command: commandFor(config, archive),
  };
}

function commandFor(config: Config, archive: Source | undefined): string {
  if (archive === undefined) return restoreCommand(config, [resolve(config.dataDir)]);
  const identityFile = config.archive?.identityFile;
  return restoreCommand(config, [
    archive.name,
    `--timeline=${archive.timeline?.id}`,
    "--discard-own-data",
    ...(identityFile ? [`--archive-identity-file=${resolve(identityFile)}`] : []),
  ]);
}

async function surveyArchive(config: Config, { archive, env }: Host): Promise<{ sources: Source[]; doubts: string[] }> {
  if (archive === undefined) return { sources: [], doubts: [] };
  try {
    const timeout = new Error(`no answer within ${ARCHIVE_MS} ms`);
    const overview = await withTimeout(env, readOverview(archive), ARCHIVE_MS, timeout);
    return { sources: [...sourcesInArchive(archive.url, overview, config).keys()], doubts: [] };
  } catch (error) {
    const doubt =
      `The archive may have more data, but cannot be read (${messageOf(error)}). When it can, \`quorate restore\` with the ` +
      "settings of this member takes the better source";
    return { sources: [], doubts: [doubt] };
  }
}
