/**
 * etcd's flag --force-new-cluster. It stays in files and is copied to other machines, so it counts only at the first start that has it.
 *
 * If the cluster needs no recovery at that start, the member runs as usual. An exit would leave the flag armed:
 *
 * 1. A supervisor starts the member again and again.
 * 2. The other members are away for some seconds.
 * 3. The member continues alone, without their latest writes.
 */

import { messageOf } from "../../../../storage/is-error.ts";
import { hexId } from "../../../api/ids.ts";
import { endOfTimeline } from "../../archive/lineage.ts";
import { type Overview, readOverview } from "../../archive/overview.ts";
import type { Config } from "../../config/config.ts";
import { ConfigError } from "../../config/flag-values.ts";
import { hasMark, MARKS } from "../../datadir/files/markers.ts";
import type { MemberData } from "../../datadir/start/member-data.ts";
import { tornEntry } from "../../datadir/start/torn-force.ts";
import { pendingRaise } from "../../datadir/timeline/forced-raise.ts";
import { withTimeout } from "../../replication/timers.ts";
import { listedMembers } from "../describe.ts";
import { serves } from "../rules.ts";
import { type Source, sourceText } from "../source.ts";
import { highestKnownRevision, surveyPatiently } from "../survey.ts";
import { type AppendDeps, appendArchived, laterBranches } from "./archived-writes.ts";
import { ASK_MS, type ForceDeps, forceNewCluster, isAlone, isInPlace, QuorumError } from "./force-new-cluster.ts";

/** The longest wait for the archive, and for peers that read their data. The clock covers the revisions that they do not tell. */
const PATIENCE_MS = 10_000;

const NO_EFFECT = "--force-new-cluster has no effect";
const FORCE_AGAIN =
  "remove the flag from the settings. To continue alone after a later loss of quorum, stop this member and run `quorate restore` " +
  "with its settings, or start it once without the flag and then with it";

type FlagDeps = ForceDeps & AppendDeps;

/** The member is a cluster of one, or an earlier attempt was interrupted. */
const needsNoSurvey = (config: Config, opened: MemberData): boolean =>
  tornEntry(config, opened) !== undefined || pendingRaise(opened) !== undefined || isAlone(config, opened);

/** The flag asks no question, so it keeps the later writes of the archive if it can. Returns whether `opened` must be opened again. */
export async function completeFromArchive(deps: FlagDeps, opened: MemberData): Promise<boolean> {
  const { config } = deps;
  if (needsNoSurvey(config, opened) || !isInPlace(config, opened)) return false;
  const overview = await overviewIfReadable(deps);
  const [tip, branch] = overview ? laterBranches(overview, opened.timeline.history?.id, opened.wal.lastIndex) : [];
  if (tip === undefined) return false;
  try {
    if (branch !== undefined) throw new ConfigError("the archive has several later branches");
    await appendArchived(deps, opened, endOfTimeline(tip));
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    if (!(error instanceof QuorumError))
      deps.log.warn({ reason: error.message }, "--force-new-cluster gives up the later writes of the archive");
  }
  return true;
}

export async function warnOfUsedFlag({ config, disk, log }: FlagDeps): Promise<void> {
  if (config.forceNewCluster && (await hasMark(disk, config, MARKS.usedForceFlag)))
    log.warn({ reason: "this member has already run with it", advice: FORCE_AGAIN }, NO_EFFECT);
}

/** Returns the data with which the member runs. If it throws ConfigError, the flag still counts at the next start. */
export async function followFlag(deps: FlagDeps, opened: MemberData): Promise<MemberData> {
  const { config } = deps;
  if (needsNoSurvey(config, opened)) return await forceNewCluster(config, deps, opened);
  const own: Source = { kind: "offline", name: config.name, members: listedMembers(opened.ahead.cluster.members()) };
  const say = (line: string): void => deps.log.info({}, line);
  const patience = { answerMs: ASK_MS, busyMs: PATIENCE_MS, signal: deps.stopSignal, say };
  const overview = await overviewIfReadable(deps);
  const peers = await surveyPatiently(config, own, patience, deps);
  for (const peer of peers) say(`Found: ${sourceText(peer)}.`);
  try {
    // An etcd with another cluster id may be any cluster at a wrong address.
    const led = peers
      .filter(serves)
      .find(({ kind, clusterId }) => kind !== "unknown" || clusterId === hexId(opened.clusterId));
    if (led !== undefined) throw new QuorumError(`${led.name} has a leader`);
    const knownRevision = highestKnownRevision(peers, overview);
    return await forceNewCluster(config, deps, opened, { knownRevision, isFromFlag: true });
  } catch (error) {
    // At another address, this member may be a copy, which must not vote in the place of its original.
    if (!(error instanceof QuorumError) || !isInPlace(config, opened)) throw error;
    deps.log.warn({ reason: error.message, advice: FORCE_AGAIN }, NO_EFFECT);
    return opened;
  }
}

async function overviewIfReadable({ env, log, archive }: FlagDeps): Promise<Overview | undefined> {
  if (archive === undefined) return undefined;
  const silence = new Error(`no answer within ${PATIENCE_MS / 1_000} s`);
  try {
    return await withTimeout(env, readOverview(archive), PATIENCE_MS, silence);
  } catch (error) {
    log.warn({ error: messageOf(error) }, "--force-new-cluster cannot read the revisions in the archive");
    return undefined;
  }
}
