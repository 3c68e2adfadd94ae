/**
 * Finds the siblings of a recovered member: members of the same cluster that an operator has recovered too. A member asks them before
 * its first start, and then as long as its member list lacks one of their addresses. decisions/which-sibling-continues.ts has the rule.
 */
import type { MemberRecord } from "../../../../storage/stored-json.ts";
import { ApiError } from "../../../api/errors.ts";
import { memberUrls } from "../../../api/member-urls.ts";
import { QuietLog } from "../../../platform/logging/quiet-log.ts";
import type { Config } from "../../config/config.ts";
import { MARKS, setMark } from "../../datadir/files/markers.ts";
import type { MemberData } from "../../datadir/start/member-data.ts";
import { hasWrites } from "../../datadir/timeline/recovery.ts";
import type { Timeline } from "../../datadir/timeline/timeline-file.ts";
import type { ClusterKeeper } from "../../member/cluster/cluster-keeper.ts";
import { timely } from "../../member/cluster/repetition.ts";
import type { SiblingWatch } from "../../member/member.ts";
import { sourceOfRunning } from "../../member/running-source.ts";
import type { PeerHttpAnswer } from "../../peer/transport.ts";
import { type Answered, lists, type Meeting, type Standing, standingsAt } from "../../recovery/standing.ts";
import type { Replicator } from "../../replication/replicator.ts";
import type { GiveWay, Retire } from "../decisions/actions.ts";
import { afterMeetingSiblings, areSiblings } from "../decisions/which-sibling-continues.ts";
import type { LoopDeps } from "../host.ts";
import type { Inspection } from "../inspect.ts";
import { hasUrls } from "../joining/presences.ts";
import { ASK_MS, isFollowing, urlsAtAllSites } from "../survey.ts";

type State = Pick<MemberData, "machine" | "memberId">;

/** Whether no incarnation has run with this data since its recovery. */
const isNew = ({ timeline, forcedBehind }: MemberData): boolean =>
  timeline.candidate !== undefined || forcedBehind !== undefined;

export class Siblings {
  readonly #deps: LoopDeps;
  #describe: () => Standing | undefined = () => undefined;
  /** The standing from the decision to give way until the member opens data again. */
  #following: Standing | undefined;
  #questions = 0;
  /** Whether a client may have seen the revision of this member. Undefined until this process has run with recovered data. */
  #wasSeen: boolean | undefined;

  constructor(deps: LoopDeps) {
    this.#deps = deps;
  }

  answer(): PeerHttpAnswer {
    this.#questions++;
    const standing = this.#following ?? this.#describe();
    return standing ? { status: 200, body: JSON.stringify(standing) } : { status: 404, body: "no recovered cluster\n" };
  }

  /** Must be the last question before the decision. Returns undefined unless the data is new, or the member has given way. */
  async survey({ finding, data }: Inspection): Promise<Meeting | undefined> {
    if (!isFollowing(finding)) this.#following = undefined;
    const timeline = data && isNew(data) ? (data.timeline.history ?? data.timeline.candidate) : undefined;
    const starting = data && standingOf(this.#deps.config, timeline, data, data.ahead.cluster.members());
    const own = this.#following ?? (starting && { ...starting, hasRun: false, hasWrites: false });
    this.#describe = () => own;
    if (own === undefined) return undefined;
    const questions = this.#questions;
    const others = await this.#ask(own.known);
    // A sibling that has asked meanwhile may have opened its port too late for that round, and must not start beside this member.
    return { own, others: questions === this.#questions ? others : await this.#ask(own.known) };
  }

  async giveWay({ successor, url }: GiveWay): Promise<void> {
    const { config, disk, log } = this.#deps;
    const own = this.#following ?? this.#describe();
    this.#following = own && { ...own, hasLeader: false, follows: successor.id };
    const advice = "its data moves to removed-N when the state of that cluster has arrived";
    log.warn({ "history-id": successor.id, url, advice }, "another member was recovered too, and this one gives way");
    if (config.join === undefined) await setMark(disk, config, MARKS.joinsAsVoter);
  }

  /** The loop has decided that the member runs with this data. */
  starts(data: MemberData): void {
    const { history, candidate } = data.timeline;
    const own = data.isSuperseded
      ? undefined
      : standingOf(this.#deps.config, history ?? candidate, data, data.ahead.cluster.members());
    this.#following = undefined;
    this.#describe = () => (own?.listed.length === 0 ? own : undefined);
    if (own !== undefined) this.#wasSeen ??= !isNew(data);
  }

  /**
   * The member is ready only after its first round, so that a restart does not let it serve beside a sibling that continues.
   * It tells that it leads only `after` its check for rivals, so that it and the former cluster do not both stop.
   */
  watch(
    replicator: Replicator,
    cluster: ClusterKeeper,
    after: Promise<void>,
    onLost: (action: GiveWay | Retire) => void,
  ): SiblingWatch | undefined {
    if (this.#wasSeen === undefined) return undefined;
    const { scope, config } = replicator;
    const quietLog = new QuietLog(replicator.env, replicator.log);
    const describe = (): Standing | undefined => {
      const { history } = cluster.timeline.summary;
      const own = standingOf(config, history, replicator, replicator.machine.cluster.members());
      const { hasLeader = false } = sourceOfRunning(replicator, history);
      // A cluster without a leader takes no writes, and must not keep a sibling from serving.
      const isLiving = !replicator.withdrawn.aborted && (hasLeader || own?.listed.length === 0);
      return own && isLiving ? { ...own, hasLeader } : undefined;
    };
    const meet = async (): Promise<void> => {
      const before = standingOf(
        config,
        cluster.timeline.summary.history,
        replicator,
        replicator.machine.cluster.members(),
      );
      if (before === undefined || replicator.withdrawn.aborted || this.#following !== undefined) return;
      const others = await this.#ask(before.known.filter((url) => !lists(before, [url])));
      // No write may be acknowledged between this look at the own state and the end of the service.
      const own = standingOf(config, before.timeline, replicator, replicator.machine.cluster.members());
      if (own === undefined || scope.hasEnded) return;
      const action = afterMeetingSiblings({ own, others }, this.#wasSeen !== false);
      if (action?.kind === "giveWay") {
        replicator.turnCallersAway();
        this.#following = { ...own, follows: action.successor.id };
      }
      if (action !== undefined) return onLost(action);
      const follower = others.find((other) => other.follows === own.timeline.id && areSiblings(own, other));
      if (follower === undefined || !replicator.isLeader || config.join !== undefined) return;
      await admit(replicator, cluster, follower).catch((error: unknown) => {
        if (!(error instanceof ApiError)) throw error;
        quietLog.warn({ name: follower.name, error: error.message }, "could not add a recovered member yet");
      });
    };
    const ready = after.then(async () => {
      this.#describe = describe;
      await meet();
      scope.every(config.electionMs / 2, meet);
    });
    const stop = (): void => {
      this.#describe = () => undefined;
    };
    const noteClient = (): void => {
      this.#wasSeen = true;
    };
    return { ready, noteClient, stop };
  }

  #ask(urls: readonly string[]): Promise<Answered[]> {
    return standingsAt(urls, ASK_MS.intact, this.#deps);
  }
}

/** Of a member that has run, and has no leader. Undefined unless a recovery has begun the timeline. */
export function standingOf(
  config: Config,
  timeline: Timeline | undefined,
  state: State,
  members: readonly MemberRecord[],
): Standing | undefined {
  const recovery = timeline?.recovery;
  if (timeline === undefined || recovery === undefined || config.isDrill) return undefined;
  const { name, advertisePeerUrls: urls } = config;
  return {
    name,
    urls,
    timeline: { ...timeline, recovery },
    known: [...new Set([...urlsAtAllSites(config), ...recovery.peers])].filter((url) => !urls.includes(url)),
    listed: members.filter(({ id }) => id !== state.memberId).map(({ peerURLs }) => peerURLs),
    hasRun: true,
    hasLeader: false,
    hasWrites: hasWrites(recovery, state.machine),
    revision: state.machine.mvcc.currentRevision,
  };
}

/** A member with --join asks for its place itself. Any other has no way to ask, so the leader adds it. */
async function admit(replicator: Replicator, { membership }: ClusterKeeper, { name, urls }: Standing): Promise<void> {
  const { machine, memberId, config, log } = replicator;
  const [only, ...others] = machine.cluster.members();
  // A restore without the member's settings has recorded the default address, at which no learner would reach this member.
  if (only && others.length === 0 && !hasUrls({ urls: only.peerURLs }, config.advertisePeerUrls))
    await membership.update(memberId, memberUrls(config.advertisePeerUrls), timely(replicator));
  await membership.admit(name, memberUrls(urls), "learner", timely(replicator));
  log.info({ name, "peer-urls": urls }, "added a recovered member that has given way to this cluster");
}
