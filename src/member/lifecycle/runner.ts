/** The one loop of the life cycle: inspect the disk, survey the peers, decide, and execute the action. See README.md. */
import { must } from "../../../raft/assert.ts";
import { hexId } from "../../api/ids.ts";
import type { Config } from "../../config/config.ts";
import { refuseUnprotectedFounding } from "../../config/protection.ts";
import { setRemovedAside } from "../../datadir/damaged-data.ts";
import type { FirstStart } from "../../datadir/founding.ts";
import { refuseOtherVersions } from "../../datadir/join.ts";
import { MARKS, setMark } from "../../datadir/markers.ts";
import { type MemberData, release } from "../../datadir/member-data.ts";
import { JOIN_PATH } from "../../peer/history-claim.ts";
import type { Logger } from "../../platform/logging/log.ts";
import { type StateName, stateText } from "../../platform/metrics/member-state.ts";
import { QUORATE_COMMIT, QUORATE_VERSION } from "../../platform/version.ts";
import type { Member } from "../member.ts";
import { type Action, decide, type Fetch, type Situation } from "./decide.ts";
import { Healing } from "./healing/healing.ts";
import type { Host, RunnerEvents } from "./host.ts";
import { Incarnation, type RunOptions } from "./incarnation.ts";
import { type Finding, type Inspection, inspect, inspectionOf } from "./inspect.ts";
import { ArchivedCluster } from "./joining/archived-cluster.ts";
import { JoinEndpoint } from "./joining/endpoint.ts";
import { isAt, isSameCluster } from "./joining/messages.ts";
import { runningMembers } from "./joining/presences.ts";
import { differsFrom, Surveyor } from "./survey.ts";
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

export class MemberRunner {
  readonly #host: Host;
  readonly #events: RunnerEvents;
  readonly #stopping = new AbortController();
  readonly #archived: ArchivedCluster | undefined;
  #config: Config;
  #endpoint: JoinEndpoint | undefined;
  #loop: Promise<void> | undefined;
  #onServing = (): void => undefined;
  #hasRestarted = false;
  /** Undefined when the disk must be read. */
  #inspection: Inspection | undefined;
  #healing: Healing | undefined;
  /** The data cannot be a copy, because this process has created it or has run with it. */
  #isOriginal = false;
  /** The incarnation that runs or comes next, and what lasts until its start. */
  #next: { incarnation: Incarnation; surveyor: Surveyor; waiting: Waiting; repairs: number } & RunOptions;

  constructor(config: Config, host: Host, events: RunnerEvents) {
    this.#config = config;
    this.#host = host;
    this.#events = events;
    this.#archived = host.archive && new ArchivedCluster(config, host, host.archive);
    this.#next = this.#prepare();
    host.answerPeers?.(async (_method, path, body, _headers, address) =>
      path === JOIN_PATH
        ? this.#endpoint?.answer(body, address)
        : { status: 503, body: `${stateText({ name: this.#state })}\n` },
    );
  }

  /** Resolves when the member serves clients, or has stopped before that. Rejects if its first incarnation cannot start. */
  start(): Promise<void> {
    const progress = () => ({
      finding: this.#inspection?.finding,
      autopilot: this.#next.incarnation.autopilot,
      archive: this.#archived?.finding,
    });
    this.#endpoint = this.#config.join && new JoinEndpoint(this.#config, this.#host, progress);
    return new Promise((resolve, reject) => {
      this.#onServing = resolve;
      const fail = (error: unknown): void => (this.#hasRestarted ? this.#events.onFatal(error) : reject(error));
      this.#loop = this.#runUntil(() => false, this.#host.openPorts)
        .catch(fail)
        .then(resolve);
    });
  }

  /** `quorate heal`: repairs the data once, and starts no incarnation. Data without visible damage is replaced as a whole. */
  async heal(): Promise<void> {
    this.#inspection = await this.#salvage("quorate heal was called", true);
    await this.#runUntil(() => this.#inspection === undefined);
  }

  /** Undefined unless an incarnation runs. */
  get member(): Member | undefined {
    return this.#next.incarnation.member;
  }

  /** Sends the clients on, transfers the leadership if possible, and stops. Resolves when all data is on disk. Rejects if the disk hangs. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#next.incarnation.autopilot?.waitForTurn();
    this.#enter("stopping");
    await this.#host.sendClientsOn?.();
    await this.member?.handOver();
    await this.kill(STOP_GRACE_MS);
  }

  /** Like `stop`, but keeps the leadership until the end, and breaks off the calls of clients. */
  async kill(graceMs = 0): Promise<void> {
    this.#stopping.abort();
    this.#enter("stopping");
    await this.#next.incarnation.end(graceMs);
  }

  /** Resolves when an action that a stop has interrupted no longer uses the data. `stop` does not wait for that. */
  async settled(): Promise<void> {
    await this.#loop;
  }

  async #runUntil(isDone: () => boolean, openPorts?: Host["openPorts"]): Promise<void> {
    const { signal } = this.#stopping;
    // The data directory often tells more, such as which process runs this member already.
    await openPorts?.().catch((error: unknown) => this.#host.log.warn({ error: String(error) }, "cannot listen yet"));
    try {
      while (!signal.aborted && !isDone()) {
        this.#inspection ??= await this.#inspect();
        const { finding } = this.#inspection;
        if (finding.kind !== "etcd" && !signal.aborted) await openPorts?.();
        const situation = await this.#survey(finding);
        if (!signal.aborted) await this.#execute(decide(situation), situation);
      }
    } catch (error) {
      if (!signal.aborted || error !== signal.reason) throw error;
    } finally {
      await this.#closeData();
    }
  }

  #inspect(): Promise<Inspection> {
    if (this.#state !== "joining") this.#enter("opening");
    const open = () => this.#next.incarnation.open();
    return inspect(this.#config, { disk: this.#host.disk, open, salvage: this.#mayHeal ? this.#salvage : undefined });
  }

  readonly #salvage = async (cause: string, isRequested = false): Promise<Inspection> => {
    const { surveyor, waiting } = this.#next;
    const deps = { ...this.#host, waiting, urls: surveyor.urls, signal: this.#stopping.signal, cause, isRequested };
    this.#healing = new Healing(this.#config, deps);
    return { finding: await this.#healing.open() };
  };

  async #survey(finding: Finding): Promise<Situation> {
    const [config, state] = [this.#config, this.#state];
    const known = { config, state, mayHeal: this.#mayHeal, finding };
    if (finding.kind === "etcd" || (finding.kind === "intact" && this.#isOriginal)) {
      return { ...known, survey: { lists: [], failures: [], quietRounds: 0 }, join: undefined };
    }
    const isFirstStart = finding.kind === "empty" && state !== "healing";
    const [survey, join] = await Promise.all([
      this.#next.surveyor.survey(config, finding, this.#endpoint?.heardOf ?? [], isFirstStart),
      this.#endpoint?.survey(finding),
    ]);
    return { ...known, survey, join };
  }

  async #execute(action: Action, situation: Situation): Promise<void> {
    const [config, host, archived] = [this.#config, this.#host, this.#archived];
    const { finding } = situation;
    if (archived && action.kind !== "readArchive" && action.kind !== "restore") archived.finding = "unknown";
    if (action.kind !== "fetch") await this.#healing?.disconnect();
    switch (action.kind) {
      case "run":
        warnOfOtherClusters(situation, host.log);
        return await this.#run(action);
      case "found":
        refuseUnprotectedFounding(config.protectionGaps);
        if (config.join)
          host.log.info({ founders: config.join.founders }, "all founders are empty: founding the cluster");
        return await this.#create(action.start);
      case "enter":
        await refuseOtherVersions(config, action.start, host);
        this.#enter("joining");
        return await this.#create(action.start);
      case "adopt":
        return await this.#create(undefined);
      case "discover":
        // A member can register only once.
        if (config.discovery?.kind === "registry") refuseUnprotectedFounding(config.protectionGaps);
        this.#config = { ...(await must(host.discover, "the host can search")(config)), isDiscovered: true };
        return;
      case "apply": {
        const refusal = await this.#endpoint?.apply(action.url);
        if (refusal !== undefined) await this.#wait(finding.kind === "removed" ? "removed" : "waiting", refusal);
        return;
      }
      case "setAside": {
        await this.#closeData();
        const aside = await setRemovedAside(host.disk, config);
        const fields = { "former-id": hexId(finding.ids?.nodeID ?? 0n), "former-data": aside };
        return host.log.warn(fields, "set the data of a removed member aside");
      }
      case "distrust":
        host.log.error({ reason: action.reason }, "the data of this member was set back");
        if (await differsFrom(action.url, this.#data, host)) return await this.#run({ withdrawal: action.reason });
        await setMark(host.disk, config, MARKS.lostEntries);
        return await this.#closeData();
      case "fetch":
        return await this.#fetch(action, finding);
      case "restore":
        return await this.#restore(must(archived, "an archive"), finding);
      case "readArchive":
        return await this.#wait(action.state, (await archived?.look(this.#stopping.signal)) ?? action.reason);
      case "wait":
        return await this.#wait(action.state, action.reason);
      case "refuse":
        throw action.error;
    }
  }

  /** Returns when the incarnation has ended. Nothing refers to it then, so its state leaves the memory before the next is read. */
  async #run(options: RunOptions): Promise<void> {
    const { incarnation } = this.#next;
    const data = this.#data;
    this.#inspection = undefined;
    this.#isOriginal = true;
    this.#endpoint?.forget();
    if (this.#state !== "joining") this.#enter("starting");
    const restart = await incarnation.run(data, { ...this.#next, ...options }, this.#endpoint?.channel);
    if (restart === undefined || this.#stopping.signal.aborted) return;
    this.#host.log.info({}, `restarting ${restart.why}`);
    this.#hasRestarted = true;
    if (this.#state !== "joining" || restart.finding) this.#enter(restart.finding ? "removed" : "opening");
    await incarnation.end(RESTART_GRACE_MS, true);
    // The flag applies only to the first incarnation.
    this.#config = { ...this.#config, forceNewCluster: false };
    this.#next = { ...this.#prepare(), continuesAlone: restart.continuesAlone };
    this.#inspection = restart.finding && { finding: restart.finding };
  }

  async #create(start: FirstStart | undefined): Promise<void> {
    await this.#closeHealing();
    this.#isOriginal = start !== undefined;
    this.#inspection = inspectionOf(this.#config, await this.#next.incarnation.open(start));
  }

  async #fetch(action: Fetch, { kind }: Finding): Promise<void> {
    if (this.#healing === undefined) await this.#salvage("it has run before, and has no data");
    const healing = must(this.#healing, "a healing");
    if (this.#state !== action.state) this.#enter(action.state);
    const outcome = await healing.attempt(action);
    if (outcome === undefined) {
      if (kind === "damaged") this.#inspection = { finding: healing.finding };
      return;
    }
    this.#next.repairs = outcome === "patched" ? this.#next.repairs + 1 : MAX_REPAIRS;
    this.#next.hasNewStore = outcome === "replaced";
    this.#isOriginal ||= kind === "empty";
    await this.#closeData();
  }

  /** A restore takes long, and other founders may get their disks back meanwhile. So the decision must still hold at its end. */
  async #restore(archived: ArchivedCluster, finding: Finding): Promise<void> {
    const confirm = async (): Promise<void> => {
      const { join, ...rest } = await this.#survey(finding);
      const [returned] = runningMembers(join?.answers);
      if (returned !== undefined) throw new Error(`${returned.name} has returned with its data`);
      const action = decide({ ...rest, join: join && { ...join, own: { ...join.own, phase: "empty" } } });
      if (action.kind !== "restore")
        await this.#wait("restoring", "reason" in action ? action.reason : action.kind).then(confirm);
    };
    await this.#closeHealing();
    const failure = await archived.restore(this.#stopping.signal, (line) => this.#enter("restoring", line), confirm);
    if (failure !== undefined) return await this.#wait("waiting", failure);
    this.#isOriginal = true;
    await this.#closeData();
  }

  #wait(state: StateName, reason: string): Promise<void> {
    const { waiting } = this.#next;
    this.#enter(state, reason);
    if (state === "healing") this.#healing?.announce();
    return state === "healing" || !this.#endpoint ? waiting.forPeers(reason, "witness") : waiting.toJoin(reason);
  }

  #prepare() {
    const [config, host] = [this.#config, this.#host];
    const incarnation = new Incarnation(config, host, { ...this.#events, enter: this.#enter });
    const waiting = new Waiting(config, host, this.#stopping.signal, (reason) => this.#enter(this.#state, reason));
    return { incarnation, surveyor: new Surveyor(host), waiting, repairs: 0 };
  }

  readonly #enter = (name: StateName, reason?: string): void => {
    const former = this.#state;
    if (former === "stopping") return;
    // The probes of a member that heals without --join have a fixed text.
    this.#host.observer.state = { name, reason: name === "healing" && !this.#config.join ? undefined : reason };
    if (name !== former) this.#host.log.info({ state: name, "former-state": former, reason }, "changed the state");
    if (name === "serving") this.#onServing();
  };

  get #state(): StateName {
    return this.#host.observer.state.name;
  }

  get #data(): MemberData {
    return must(this.#inspection?.data, "open data");
  }

  get #mayHeal(): boolean {
    return this.#next.incarnation.heals && this.#next.repairs < MAX_REPAIRS;
  }

  async #closeData(): Promise<void> {
    const data = this.#inspection?.data;
    this.#inspection = undefined;
    await (data === undefined ? this.#closeHealing() : release(data));
  }

  async #closeHealing(): Promise<void> {
    const healing = this.#healing;
    this.#healing = undefined;
    await healing?.close();
  }
}

function warnOfOtherClusters({ finding: { ids, historyId }, join }: Situation, log: Logger): void {
  const own = { clusterId: hexId(ids?.clusterID ?? 0n), historyId };
  const advice = "to join that cluster, move the data of this member away";
  for (const { name, urls, view } of runningMembers(join?.answers)) {
    if (isSameCluster(view, own) || !isAt({ urls }, join?.own.founders ?? [])) continue;
    log.error({ name, urls, advice }, "a member of --join has another cluster or history than this one");
  }
}
