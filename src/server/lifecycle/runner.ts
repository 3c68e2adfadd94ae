/** The one loop of the life cycle: inspect the disk, survey the peers, decide, and execute the action. See README.md. */

import { assert, must } from "../../../raft/assert.ts";
import { SUPERSEDED } from "../../api/data-lost.ts";
import { hexId } from "../../api/ids.ts";
import type { Logger } from "../../platform/logging/log.ts";
import { CurrentState, type StateName } from "../../platform/member-state.ts";
import { QUORATE_COMMIT, QUORATE_VERSION } from "../../platform/version.ts";
import type { Config } from "../config/config.ts";
import { refuseUnprotectedBootstrap } from "../config/protection.ts";
import { adoptEtcd, keepOutEtcd } from "../datadir/etcd/adoption.ts";
import { setRemovedAside } from "../datadir/files/damaged-data.ts";
import { MARKS, markSuperseded, setMark } from "../datadir/files/markers.ts";
import { memberDirOf } from "../datadir/files/state-files.ts";
import type { Source } from "../datadir/start/bootstrap.ts";
import { refuseOldInitialMembers, refuseOtherVersions } from "../datadir/start/join.ts";
import { type ArchivedEnd, type MemberData, release } from "../datadir/start/member-data.ts";
import { idToMark, writeOwnTimeline } from "../datadir/timeline/own-timeline.ts";
import type { Timeline } from "../datadir/timeline/timeline-file.ts";
import type { Member } from "../member/member.ts";
import { describeProcess } from "../recovery/describe.ts";
import { warnOfUsedFlag } from "../recovery/force/force-flag.ts";
import type { ForceOrder } from "../recovery/force/force-new-cluster.ts";
import { namedUrlsOf } from "../recovery/rules.ts";
import { sourcesAt } from "../recovery/survey.ts";
import { answerSurveys, enterState } from "./answers.ts";
import { FormerCluster } from "./archive-checks/former-cluster.ts";
import { SuccessorCheck } from "./archive-checks/successor-check.ts";
import { decide, dependsOnPeers } from "./decide.ts";
import type { Action, DiskSituation, Fetch, Join, Meeting, Situation } from "./decisions/actions.ts";
import { decideFromDisk } from "./decisions/from-disk.ts";
import { assertInvariants } from "./decisions/invariants.ts";
import { Forcing } from "./forcing.ts";
import { Healing } from "./healing.ts";
import type { Host, LoopDeps, RunnerEvents } from "./host.ts";
import { Incarnation, type RunOptions } from "./incarnation.ts";
import { blockedByDamage, type Finding, type Inspection, inspect, inspectOpenData } from "./inspect.ts";
import { ArchivedCluster } from "./joining/archived-cluster.ts";
import { JoinEndpoint } from "./joining/endpoint.ts";
import { isAt, isSameCluster, runningMembers } from "./joining/presences.ts";
import { OwnSource } from "./own-source.ts";
import { ASK_MS, isFollowing, NO_SURVEY, reportAt, Surveyor } from "./survey.ts";
import { Waiting } from "./waiting.ts";

/** The time for running client calls when the member stops, and when it restarts within its process. */
const STOP_GRACE_MS = 5_000;
const RESTART_GRACE_MS = 500;
/** A repair of damaged parts may uncover more damage. This many can precede one incarnation. */
const MAX_REPAIRS = 3;

export function logStart(config: Config, log: Logger): void {
  for (const warning of config.warnings) log.warn({}, warning);
  log.info(
    {
      ...config.settings,
      "data-dir": config.dataDir,
      "wal-dir": config.walDir,
      "initial-cluster": config.initialCluster.flatMap(({ name, urls }) => urls.map((url) => `${name}=${url}`)).join(),
      "quota-backend-bytes": config.reportedQuotaBytes,
      "memory-limit": config.memoryBytes,
      "quorate-version": QUORATE_VERSION,
      "git-sha": QUORATE_COMMIT,
      "etcd-version": config.etcdVersion ?? "that of the cluster",
    },
    "starting etcd server",
  );
}

/** An incarnation, and what the loop remembers on the way to its start. */
interface Attempt {
  readonly incarnation: Incarnation;
  readonly surveyor: Surveyor;
  readonly waiting: Waiting;
  readonly forceOrder: ForceOrder | undefined;
  repairs: number;
  hasNewStore: boolean;
}

export class MemberRunner {
  readonly #ownSource: OwnSource;
  readonly #stopping = new AbortController();
  readonly #archived: ArchivedCluster | undefined;
  readonly #successorCheck: SuccessorCheck | undefined;
  readonly #formerCluster: FormerCluster | undefined;
  readonly #forcing = new Forcing();
  readonly #state: CurrentState;
  #deps: LoopDeps & RunnerEvents;
  #endpoint: JoinEndpoint | undefined;
  #loop: Promise<void> | undefined;
  #onServing = (): void => undefined;
  #hasRestarted = false;
  /** Undefined when the disk must be read, and while an incarnation has the data. */
  #inspection: Inspection | undefined;
  /** The data of an incarnation whose member does not exist yet. */
  #starting: Inspection["source"];
  #healing: Healing | undefined;
  /** The data cannot be a copy, because this process has created it or has run with it. */
  #isOriginal = false;
  #current: Attempt;

  constructor(config: Config, host: Host, events: RunnerEvents) {
    this.#state = host.state ?? new CurrentState();
    this.#deps = {
      ...host,
      ...events,
      config,
      state: this.#state,
      stopSignal: this.#stopping.signal,
      setState: this.#setState,
      expectRepairUntil: (time) => this.#ownSource.expectRepairUntil(time),
    };
    this.#archived = host.archive && new ArchivedCluster(this.#deps, host.archive);
    if (host.archive && !config.archive?.isReadOnly) {
      this.#successorCheck = new SuccessorCheck(this.#deps, host.archive);
      this.#formerCluster = new FormerCluster(this.#deps, host.archive, this.#successorCheck);
    }
    this.#current = this.#prepare();
    this.#ownSource = new OwnSource(() => ({
      deps: this.#deps,
      member: this.member,
      opened: this.#inspection?.source ?? this.#starting,
      awaitsRestore: this.#archived?.awaitsRestore,
      archivedRival: this.#formerCluster?.rival,
      successorCheck: this.#successorCheck,
    }));
    answerSurveys(this.#deps, this.#ownSource, () => this.#endpoint);
  }

  /** Resolves when the member serves clients, or has stopped before that. Rejects if its first incarnation cannot start. */
  start(): Promise<void> {
    const progress = () => ({
      finding: this.#inspection?.finding,
      autopilot: this.#current.incarnation.autopilot,
      archive: this.#archived?.finding,
      archived: this.#archived?.content,
    });
    this.#endpoint = this.#deps.config.join && new JoinEndpoint(this.#deps, progress);
    return new Promise((resolve, reject) => {
      this.#onServing = resolve;
      const fail = (error: unknown): void => (this.#hasRestarted ? this.#deps.onFatal(error) : reject(error));
      this.#loop = this.#runUntilStopped().catch(fail).then(resolve);
    });
  }

  /** Undefined unless an incarnation runs. */
  get member(): Member | undefined {
    return this.#current.incarnation.member;
  }

  /**
   * Waits until the other members can take over, sends the clients on, transfers the leadership if possible, and stops. Resolves when
   * all data is on disk. Rejects if the disk hangs.
   */
  async stop(): Promise<void> {
    this.#stopping.abort();
    const signalAt = this.#deps.env.now();
    await this.#current.incarnation.autopilot?.waitForTurn();
    await this.member?.awaitReconnections(signalAt);
    this.#setState("stopping");
    await this.#deps.sendClientsOn?.();
    await this.member?.handOver();
    await this.kill(STOP_GRACE_MS);
  }

  /** Like `stop`, but keeps the leadership until the end, and breaks off the calls of clients. */
  async kill(graceMs = 0): Promise<void> {
    this.#stopping.abort();
    this.#setState("stopping");
    await this.#current.incarnation.end(graceMs);
  }

  /** Resolves when an action that a stop has interrupted no longer uses the data. `stop` does not wait for that. */
  async settled(): Promise<void> {
    await this.#loop;
  }

  async #runUntilStopped(): Promise<void> {
    const { openPorts } = this.#deps;
    const { signal } = this.#stopping;
    // If a port is in use, the data directory often gives a better error, such as which process runs this member already.
    await openPorts?.().catch((error: unknown) => this.#deps.log.warn({ error: String(error) }, "cannot listen yet"));
    try {
      await warnOfUsedFlag(this.#deps);
      while (!signal.aborted) {
        this.#inspection ??= { finding: await this.#inspect() };
        const { finding } = this.#inspection;
        if (dependsOnPeers(this.#diskSituation(finding)) && !signal.aborted) await openPorts?.();
        const situation = await this.#survey(finding);
        if (signal.aborted) break;
        const action = decide({ ...situation, arriving: this.#healing?.unfinished });
        assertInvariants(action, situation);
        await this.#execute(action, situation);
      }
    } catch (error) {
      if (!signal.aborted || error !== signal.reason) throw error;
    } finally {
      await this.#closeData();
    }
  }

  async #inspect(): Promise<Finding> {
    if (this.#state.name !== "joining") this.#setState("opening");
    await this.#closeHealing();
    await this.#forcing.inspect(this.#deps);
    return await inspect(this.#deps.disk, this.#deps.config);
  }

  #diskSituation(finding: Finding): DiskSituation {
    const { forceOrder, repairs } = this.#current;
    const { config } = this.#deps;
    const { hasNewFlag: hasNewForceFlag, hasTried: hasTriedForce } = this.#forcing;
    // The operator has chosen this data, so it is not replaced if it is damaged.
    const isChosen = hasNewForceFlag && finding.kind !== "empty";
    const mayHeal = config.heal && repairs < MAX_REPAIRS && !isChosen;
    return { config, finding, mayHeal, hasNewForceFlag, forceOrder, hasTriedForce };
  }

  readonly #salvage = async (cause: string, newTimeline?: Timeline, needsNewIds = false): Promise<Inspection> => {
    const { surveyor, waiting } = this.#current;
    const options = { cause, isRequested: false, givesUpAll: newTimeline !== undefined, newTimeline, needsNewIds };
    this.#healing = new Healing({ ...this.#deps, waiting, urls: surveyor.urls, ...options });
    return { finding: await this.#healing.open() };
  };

  async #survey(finding: Finding): Promise<Situation> {
    const { config } = this.#deps;
    const archivedEnd =
      finding.kind === "intact" ? this.#successorCheck?.endBeyond(finding.historyId, finding.lastIndex) : undefined;
    const known = { ...this.#diskSituation(finding), isHealing: this.#state.name === "healing", archivedEnd };
    const isKnown = finding.kind === "intact" && this.#isOriginal && !finding.isUnborn;
    if (!dependsOnPeers(known) || isKnown) return { ...known, survey: NO_SURVEY, join: undefined };
    const [survey, join, met] = await Promise.all([
      this.#current.surveyor.survey(config, { ...this.#inspection, finding }, this.#endpoint?.heardOf),
      isFollowing(finding) ? undefined : this.#endpoint?.survey(finding),
      this.#meet(finding),
    ]);
    const situation = { ...known, survey, join, meeting: met, succession: this.#successorCheck?.finding };
    return { ...situation, formerCluster: await this.#formerCluster?.find(situation, this.#inspection?.data) };
  }

  /** Asks the peers what data they have. With --join, the cluster tells an empty member its place, and only a replica follows a failover. */
  async #meet(finding: Finding): Promise<Meeting | undefined> {
    const { config } = this.#deps;
    const ownSource = this.#ownSource;
    const isForRules = finding.kind === "intact" || finding.kind === (config.join ? "damaged" : "empty");
    if (!isFollowing(finding) && (config.isDrill || !isForRules)) return undefined;
    const own = {
      kind: "empty" as const,
      ...describeProcess(config),
      ...this.#inspection?.source,
      ...ownSource.following,
    };
    const stored = finding.members?.flatMap(({ peerURLs }) => peerURLs) ?? [];
    const urls = (): string[] =>
      isFollowing(finding)
        ? [...this.#current.surveyor.urls]
        : [...namedUrlsOf(own), ...stored, ...(this.#endpoint?.heardOf ?? []), ...ownSource.callers];
    const { callers } = ownSource;
    const peers = await sourcesAt(urls(), own, ASK_MS.intact, this.#deps);
    // A peer that has asked meanwhile may have opened its port too late for that round, and must not begin beside this member.
    const isMissed = (url: string): boolean =>
      !callers.includes(url) && !peers.some((peer) => peer.urls?.includes(url));
    return {
      own,
      peers: [...peers, ...(await sourcesAt(ownSource.callers.filter(isMissed), own, ASK_MS.intact, this.#deps))],
    };
  }

  async #execute(action: Action, situation: Situation): Promise<void> {
    const { config, disk, log, discover } = this.#deps;
    const archived = this.#archived;
    const { finding } = situation;
    if (archived && action.kind !== "readArchive" && action.kind !== "restore") archived.finding = "unknown";
    if (action.kind !== "fetch") await this.#healing?.disconnect();
    this.#ownSource.lacksMachines = action.kind === "wait" ? action.lacks : undefined;
    switch (action.kind) {
      case "open":
        // A crash may have come just before the last step of an adoption.
        if (config.adoptEtcd) await keepOutEtcd(disk, memberDirOf(config));
        return await this.#open({});
      case "salvage":
        await this.#closeData();
        this.#inspection = await this.#salvage(action.cause);
        return;
      case "force":
        return await this.#force(action.order);
      case "run":
        warnOfOtherClusters(situation, log);
        if (action.begins !== undefined) await this.#begin(action.begins);
        return await this.#run(action, action.archivedEnd);
      case "retire":
        return await this.#run({ retire: action });
      case "giveUpBirth":
        return await this.#giveUpBirth(action.reason);
      case "join":
        return await this.#join(action);
      case "reopen":
        await this.#wait(this.#state.name === "removed" ? "removed" : "waiting", action.reason);
        return await this.#closeData();
      case "bootstrap":
        refuseUnprotectedBootstrap(config.protectionGaps);
        if (config.join)
          log.info({ founders: config.join.founders }, "all initial members are empty: bootstrapping the cluster");
        else await refuseOldInitialMembers(situation.survey.lists, this.#deps);
        return await this.#create({ start: action.start });
      case "enter":
        await refuseOtherVersions(config, action.start, this.#deps);
        this.#setState("joining");
        return await this.#create({ start: action.start });
      case "adopt": {
        const adoption = must(this.#deps.adoption, "the host can adopt an etcd");
        return await this.#create({ adopted: await adoptEtcd(config, { ...this.#deps, adoption }) });
      }
      case "discover": {
        // A member can register only once.
        if (config.discovery?.kind === "registry") refuseUnprotectedBootstrap(config.protectionGaps);
        const found = await must(discover, "the host can search")(config, this.#stopping.signal);
        return this.#configure({ ...found, isDiscovered: true });
      }
      case "apply": {
        const refusal = await this.#endpoint?.apply(action.url);
        if (refusal !== undefined) await this.#wait(finding.kind === "removed" ? "removed" : "waiting", refusal);
        return;
      }
      case "setAside": {
        await this.#closeData();
        const aside = await setRemovedAside(disk, config);
        const fields = { "former-id": hexId(finding.ids?.nodeID ?? 0n), "former-data": aside };
        return log.warn(fields, "set the data of a removed member aside");
      }
      case "distrust": {
        const advice = "if it has served clients since, their writes are only in the data that now moves to damaged-N";
        log.error({ reason: action.reason, advice }, "the data of this member was set back");
        await setMark(disk, config, MARKS.lostEntries);
        return await this.#closeData();
      }
      case "fetch":
        return await this.#fetch(action, finding);
      case "restore":
        return await this.#restore(must(archived, "an archive"), finding);
      case "readArchive":
        return await this.#wait(action.state, (await archived?.look()) ?? action.reason);
      case "checkSuccessor":
        if (action.reason !== undefined) await this.#wait("waiting", action.reason);
        assert(finding.kind === "intact", "only intact data is compared with the archive");
        return await must(this.#successorCheck, "an archive").look(action.historyId, finding);
      case "wait":
        return await this.#wait(action.state, action.reason);
      case "refuse":
        throw action.error;
    }
  }

  async #open(source: Source): Promise<void> {
    assert(this.#inspection?.data === undefined && this.#healing === undefined, "the data is open already");
    const opening = await this.#current.incarnation.open(source).catch(blockedByDamage);
    this.#inspection =
      opening.kind === "open" ? inspectOpenData(this.#deps.config, opening.data) : { finding: opening };
    if (opening.kind === "open") await this.#forcing.onOpened(this.#deps, source.start !== undefined);
  }

  /** The member may have waited for days since its inspection, and an operator may have put data on the disk. So it looks again. */
  async #create(source: Source): Promise<void> {
    const finding = await this.#inspect();
    if (decideFromDisk(this.#diskSituation(finding))?.kind !== "open") {
      this.#inspection = { finding };
      return;
    }
    await this.#open(source);
    const data = this.#inspection?.data;
    const isNew = source.start !== undefined && data !== undefined && data.timeline.history === undefined;
    this.#isOriginal ||= isNew;
  }

  async #force(order: ForceOrder | undefined): Promise<void> {
    const data = await this.#forcing.step(this.#deps, this.#data, order, this.#endpoint);
    if (data === undefined) return await this.#closeData();
    this.#inspection = inspectOpenData(this.#deps.config, data);
  }

  get #data(): MemberData {
    return must(this.#inspection?.data, "open data");
  }

  async #begin({ replaces, needs }: NonNullable<(Action & { kind: "run" })["begins"]>): Promise<void> {
    const { config, disk, log } = this.#deps;
    const begun = (timeline: Timeline | undefined) =>
      timeline?.birth && { ...timeline, birth: { ...timeline.birth, replaces, needs } };
    const { history, candidate } = this.#data.timeline;
    const timeline = { history: begun(history), candidate: begun(candidate) };
    await writeOwnTimeline(disk, config, timeline);
    this.#inspection = inspectOpenData(config, { ...this.#data, timeline });
    const lost = replaces.filter(({ isLost }) => isLost).flatMap(({ urls }) => urls);
    log.info({ "voters-to-wait-for": needs, "declared-lost": lost }, "the recovered data begins a new timeline");
  }

  async #giveUpBirth(reason: string): Promise<void> {
    const { config, disk, log } = this.#deps;
    await markSuperseded(disk, config, idToMark(this.#data.timeline), undefined);
    this.#inspection = inspectOpenData(config, { ...this.#data, isSuperseded: true });
    const advice = "the recovered data has never served. `quorate doctor` has the next step";
    log.error({ reason, advice }, `${SUPERSEDED.message.replace("etcdserver: ", "")}; this member withdraws`);
  }

  async #join({ own, peer, isListed }: Join): Promise<void> {
    const { config, disk, log } = this.#deps;
    const [url = ""] = peer.urls ?? [];
    const timeline = (await reportAt(url, this.#deps))?.history;
    if (timeline === undefined || timeline.id !== peer.timeline?.id)
      return await this.#wait("waiting", `${peer.name} has not told its timeline yet`);
    await this.#closeData();
    this.#configure({ advertisePeerUrls: own.urls ?? config.advertisePeerUrls });
    this.#current = this.#prepare();
    this.#endpoint?.forget();
    this.#current.surveyor.learn(this.#deps.config, [url, ...(peer.members ?? []).flatMap(({ urls }) => urls)]);
    const advice =
      "any former data moves to removed-N. Keep that until you know that the cluster lacks none of its writes";
    const what = isListed ? "this replica follows the promoted cluster" : "this member joins the recovered cluster";
    log.warn({ "history-id": timeline.id, url, advice }, what);
    if (config.join === undefined) {
      await disk.makeDirectory(memberDirOf(config));
      await setMark(disk, config, MARKS.joinsAsVoter);
    }
    this.#inspection = await this.#salvage(`it joins the cluster of ${peer.name}`, timeline, !isListed);
    if (!isListed) this.#ownSource.following = { ...own, follows: timeline.id };
    else this.#ownSource.following = { follows: timeline.id };
  }

  /** Returns when the incarnation has ended. Nothing refers to it then, so its state leaves the memory before the next is read. */
  async #run(options: RunOptions, archivedEnd?: ArchivedEnd): Promise<void> {
    const { incarnation, hasNewStore } = this.#current;
    const data = { ...this.#data, archivedEnd };
    this.#starting = this.#inspection?.source;
    this.#inspection = undefined;
    this.#isOriginal = true;
    this.#endpoint?.forget();
    if (this.#state.name !== "joining") this.#setState("starting");
    const checks = { successorCheck: this.#successorCheck, ownSource: this.#ownSource };
    const restart = await incarnation.run(data, { ...options, hasNewStore, ...checks }, this.#endpoint?.channel);
    this.#starting = undefined;
    if (restart === undefined || this.#stopping.signal.aborted) return;
    this.#deps.log.info({}, `restarting ${restart.why}`);
    this.#hasRestarted = true;
    if (restart.isOutdated) this.#isOriginal = false;
    if (this.#state.name !== "joining" || restart.finding) this.#setState(restart.finding ? "removed" : "opening");
    await incarnation.end(RESTART_GRACE_MS, true);
    this.#current = this.#prepare(restart.forceOrder);
    this.#inspection = restart.finding && { finding: restart.finding };
    if (restart.finding?.kind === "removed" && restart.finding.wasRunning) this.#deps.onRemovedWithJoin?.();
  }

  async #fetch(action: Fetch, { kind }: Finding): Promise<void> {
    const found = this.#healing ?? (await this.#salvage("it has run before, and has no data"));
    // The operator has put the data back since the inspection.
    if (kind === "empty" && found.finding.ids !== undefined) return await this.#closeData();
    const healing = must(this.#healing, "a healing");
    if (this.#state.name !== action.state) this.#setState(action.state);
    const outcome = await healing.attempt(action);
    if (outcome === undefined) {
      if (kind === "damaged") this.#inspection = { finding: healing.finding };
      return;
    }
    // Another repair of a store that was just replaced or kept would have the same result.
    this.#current.repairs = outcome === "patched" ? this.#current.repairs + 1 : MAX_REPAIRS;
    this.#current.hasNewStore = outcome === "replaced";
    this.#isOriginal ||= kind === "empty";
    await this.#closeData();
  }

  /** A restore takes long, and other initial members may get their disks back meanwhile. So the decision must still hold at its end. */
  async #restore(archived: ArchivedCluster, finding: Finding): Promise<void> {
    const confirm = async (): Promise<void> => {
      const { join, ...rest } = await this.#survey(finding);
      const [returned] = runningMembers(join?.answers);
      if (returned !== undefined) throw new Error(`${returned.name} has returned with its data`);
      // The others do not read the archive while this initial member restores it.
      const own = join && ({ ...join.own, phase: "empty", archived: undefined } as const);
      const action = decide({ ...rest, join: own && { ...join, own } });
      if (action.kind !== "restore")
        await this.#wait(
          "restoring",
          action.kind === "wait" || action.kind === "readArchive" ? action.reason : action.kind,
        ).then(confirm);
    };
    await this.#closeHealing();
    const failure = await archived.restore(confirm);
    if (failure !== undefined) return await this.#wait("waiting", failure);
    this.#isOriginal = true;
    await this.#closeData();
  }

  #wait(state: StateName, reason: string): Promise<void> {
    const { waiting } = this.#current;
    this.#setState(state, reason);
    const finding = this.#inspection?.finding;
    if (state === "healing" || finding?.ids || finding?.members?.length) this.#healing?.announce();
    const isToHeal = state === "healing" || (!this.#deps.config.join && finding?.kind === "empty");
    return isToHeal ? waiting.forPeers(reason, "witness") : waiting.toJoin(reason);
  }

  #configure(changes: Partial<Config>): void {
    this.#deps = { ...this.#deps, config: { ...this.#deps.config, ...changes } };
  }

  #prepare(forceOrder?: ForceOrder): Attempt {
    const deps = this.#deps;
    this.#forcing.reset();
    return {
      incarnation: new Incarnation(deps),
      surveyor: new Surveyor(deps),
      waiting: new Waiting(deps),
      forceOrder,
      repairs: 0,
      hasNewStore: false,
    };
  }

  readonly #setState = (name: StateName, reason?: string): void => {
    if (this.#state.name === "stopping") return;
    enterState(this.#deps, this.#state, this.#ownSource, name, reason);
    if (name === "serving") this.#onServing();
  };

  async #closeData(): Promise<void> {
    const data = this.#inspection?.data;
    this.#inspection = undefined;
    await (data === undefined ? this.#closeHealing() : release(data));
  }

  async #closeHealing(): Promise<void> {
    const healing = this.#healing;
    this.#healing = undefined;
    this.#ownSource.following = undefined;
    await healing?.close();
  }
}

function warnOfOtherClusters({ finding: { ids, historyId }, join }: Situation, log: Logger): void {
  const own = { clusterId: hexId(ids?.clusterID ?? 0n), historyId };
  const advice = "to join that cluster, stop this member and run `quorate heal` with its settings";
  for (const { name, urls, view } of runningMembers(join?.answers)) {
    if (isSameCluster(view, own) || !isAt({ urls }, join?.own.founders ?? [])) continue;
    log.error({ name, urls, advice }, "a member of --join has another cluster or timeline than this one");
  }
}
