/**
 * `quorate heal` gives a stopped member the data of the cluster that its peers serve. It starts no incarnation.
 *
 * 1. If peers of the member's own timeline list it, they repair its data, as for --heal. Data without visible damage is replaced.
 * 2. Otherwise the command takes the data of a cluster that has a leader. It shows its plan, asks about any loss, and gets a member
 *    record. The former data stays in place until the new state is on disk, and then moves to `removed-N`.
 */
import { must } from "../../../../../raft/assert.ts";
import { closing } from "../../../../../storage/disk/files.ts";
import { messageOf } from "../../../../../storage/is-error.ts";
import { CurrentState } from "../../../../platform/member-state.ts";
import type { Config } from "../../../../server/config/config.ts";
import { ConfigError } from "../../../../server/config/flag-values.ts";
import { nextAsideDirectories } from "../../../../server/datadir/files/damaged-data.ts";
import { hasMark, MARKS, supersededMark } from "../../../../server/datadir/files/markers.ts";
import { hasStore, logFilesIn } from "../../../../server/datadir/files/state-files.ts";
import { type Inspected, inspectMember } from "../../../../server/datadir/inspection.ts";
import { readOwnTimeline } from "../../../../server/datadir/timeline/own-timeline.ts";
import { answerSurveys, enterState } from "../../../../server/lifecycle/answers.ts";
import type { Action } from "../../../../server/lifecycle/decisions/actions.ts";
import { assertInvariants } from "../../../../server/lifecycle/decisions/invariants.ts";
import { withDamage } from "../../../../server/lifecycle/decisions/whether-to-heal.ts";
import {
  chooseCluster,
  DOCTOR_ADVICE,
  isOfSameCluster,
  recordObjection,
} from "../../../../server/lifecycle/decisions/which-cluster-heals.ts";
import { fromPeers } from "../../../../server/lifecycle/decisions/which-peer-heals.ts";
import { Healing, type HealingDeps, type Outcome } from "../../../../server/lifecycle/healing.ts";
import type { Host, LoopDeps } from "../../../../server/lifecycle/host.ts";
import type { Damaged, Finding } from "../../../../server/lifecycle/inspect.ts";
import type { JoinEndpoint } from "../../../../server/lifecycle/joining/endpoint.ts";
import { OwnSource } from "../../../../server/lifecycle/own-source.ts";
import {
  conflictWith,
  type MemberList,
  reportAt,
  type Survey,
  Surveyor,
  urlsAtAllSites,
} from "../../../../server/lifecycle/survey.ts";
import { Waiting } from "../../../../server/lifecycle/waiting.ts";
import { isBootstrapBeside } from "../../../../server/recovery/plan.ts";
import { type Source as Description, sourceText } from "../../../../server/recovery/source.ts";
import { sourceAt, sourceOnDisk } from "../../../../server/recovery/survey.ts";
import { Admission, type AdmissionDeps } from "./admission.ts";
import { ChosenSources } from "./chosen-sources.ts";
import { withLeader } from "./leader-check.ts";
import { askAboutStore, DISCARD_FLAG, type HealOperator, votersIn } from "./operator.ts";
import { lossesOf, planText } from "./replacement-plan.ts";

const CAUSE = "quorate heal was called";
/** In election timeouts. The repair of a log may wait for ten. */
const OWN_TIMELINE_PATIENCE = 12;
const ANSWER_MS = 15_000;

/** A peer with a leader, whose cluster has no place for the member's data. */
interface Source {
  readonly list: MemberList;
  readonly failures: readonly string[];
}

export class HealCommand {
  readonly #deps: AdmissionDeps;
  readonly #surveyor: Surveyor;
  readonly #patienceEndsAt: number;
  /** The operator has agreed to give up a store that differs, and to nothing else. */
  #hasAgreed = false;
  #hasWarned = false;
  #isDamaged = true;
  #isListening = false;
  #endpoint: JoinEndpoint | undefined;
  #own: Description | undefined;
  #chosen: ChosenSources | undefined;

  constructor(config: Config, host: Host, operator: HealOperator) {
    const state = host.state ?? new CurrentState();
    const ownSource = new OwnSource(() => ({ deps, member: undefined, awaitsRestore: undefined }));
    ownSource.isHealCommand = true;
    const deps: LoopDeps = {
      ...host,
      config,
      state,
      // A signal ends the process at once, which is as safe as a crash.
      stopSignal: new AbortController().signal,
      expectRepairUntil: (time) => ownSource.expectRepairUntil(time),
      setState: (name, reason) => {
        enterState(deps, state, ownSource, name, reason);
        if (reason !== undefined) this.#listenForDoctor();
      },
    };
    answerSurveys(deps, ownSource, () => this.#endpoint);
    const onApplying = (endpoint: JoinEndpoint): void => {
      this.#endpoint = endpoint;
    };
    this.#deps = { ...deps, operator, onApplying, ownSource, waiting: new Waiting(deps) };
    this.#surveyor = new Surveyor(deps);
    this.#surveyor.learn(config, urlsAtAllSites(config));
    this.#patienceEndsAt = host.env.now() + OWN_TIMELINE_PATIENCE * config.electionMs;
  }

  async run(): Promise<void> {
    const { config, disk, operator } = this.#deps;
    if (config.isDrill) throw new ConfigError(`${config.dataDir} has the data of a drill, which has no peers`);
    this.#chosen = operator.sources && (await ChosenSources.identify(operator.sources));
    this.#surveyor.learn(config, this.#chosen?.peerUrls ?? []);
    const { conflict } = await readOwnTimeline(disk, config);
    const source = await (conflict === undefined ? this.#repair() : this.#findSource(conflict));
    if (source !== undefined) await this.#replace(source);
  }

  /** While the command waits, the doctor must see its data. The healing itself needs no client port. */
  #listenForDoctor(): void {
    const { openPorts, log } = this.#deps;
    if (this.#isListening) return;
    this.#isListening = true;
    void openPorts?.().catch((error: unknown) => log.warn({ error: String(error) }, "cannot listen for the doctor"));
  }

  /** Returns undefined if the data is repaired. */
  async #repair(): Promise<Source | undefined> {
    const { config, operator } = this.#deps;
    const healing = this.#healing({ givesUpStore: operator.discardsOwnData || this.#hasAgreed });
    const result = await closing(healing, () => this.#repairFromPeers(healing));
    if (typeof result !== "string") return result;
    if (result === "kept") {
      await askAboutStore(config, operator, must(healing.objection, "a reason to keep the store"));
      this.#hasAgreed = true;
      return await this.#repair();
    }
    if (result === "chosen") await this.#chosen?.replaceStore(this.#deps, operator);
    // A member that heals by itself clears its alarm at its start.
    if (result !== "patched" && healing.isNamedCorrupt && !config.heal) await this.#disarm(healing.finding);
    return undefined;
  }

  /** The result `chosen` leaves the repair to the members of --endpoints. */
  async #repairFromPeers(healing: Healing): Promise<Source | Outcome | "chosen"> {
    await healing.open();
    this.#isDamaged = healing.hasVisibleDamage;
    for (;;) {
      const { finding } = healing;
      const survey = await this.#survey(finding);
      const action = this.#decide(withDamage, finding, survey);
      const hasWitness = action.kind === "fetch" && action.witnesses.length > 0;
      if (this.#chosen?.hasCluster(finding.ids?.clusterID) && (hasWitness || survey.lists.length === 0))
        return "chosen";
      const source = healing.unfinished || this.#hasAgreed ? undefined : await this.#choose(survey, action);
      const result = source ?? (await this.#execute(healing, healing.unfinished ?? action));
      if (result !== undefined) return result;
    }
  }

  async #survey(finding: Finding): Promise<Survey> {
    const survey = await this.#surveyor.survey(this.#deps.config, { finding });
    return this.#chosen?.narrow(survey) ?? survey;
  }

  /** The alarm was about the former store. If the new one differs too, the next comparison raises it again. */
  async #disarm(finding: Damaged): Promise<void> {
    const { log, operator } = this.#deps;
    const { nodeID } = must(finding.ids, "the ids of a member that an alarm names");
    const [list] = (await this.#survey(finding)).lists.filter((each) => conflictWith(finding, each) === undefined);
    let error = "no other member was reached";
    for (const voter of list === undefined ? [] : votersIn(list)) {
      if (voter.memberId === nodeID || operator.disarm === undefined) continue;
      try {
        return await operator.disarm(voter, nodeID);
      } catch (cause) {
        error = messageOf(cause);
      }
    }
    log.warn({ error, advice: "run etcdctl alarm disarm" }, "could not disarm the alarm CORRUPT");
  }

  /** For a store and a log of different timelines, which no peer can repair. */
  async #findSource(conflict: string): Promise<Source> {
    const finding = { ...(await this.#inspectData()), kind: "empty" } as const;
    const survey = await this.#survey(finding);
    const source = await this.#choose(survey);
    if (source !== undefined) return source;
    throw refusal(`${conflict}. But no cluster with a leader has answered`);
  }

  async #choose({ lists, failures }: Survey, action?: Action): Promise<Source | undefined> {
    const { env, log, operator } = this.#deps;
    const all = action?.kind === "fetch" ? action.witnesses : [];
    const witnesses = all.filter((each) => isOfSameCluster(each, all[0] ?? each));
    if (witnesses.length === lists.length) return undefined;
    const led = await withLeader(lists, this.#deps);
    for (const list of led)
      if (!witnesses.some(({ url }) => url === list.url) && (await this.#mustOutlive(list))) return undefined;
    const choice = chooseCluster({
      witnesses,
      hasWaited: env.now() >= this.#patienceEndsAt,
      led,
      discardsOwnData: operator.discardsOwnData,
    });
    if (choice.kind === "refuse") throw refusal(choice.reason);
    if (choice.kind === "replace") return { list: choice.source, failures };
    const other = led.find((list) => !witnesses.some((witness) => isOfSameCluster(witness, list)));
    if (other !== undefined && !this.#hasWarned) {
      this.#hasWarned = true;
      const advice = `to take the data of that cluster, stop the members of this timeline, and run this command again`;
      log.warn({ url: other.url, advice }, "another cluster has a leader, but peers of this member's timeline run too");
    }
    return undefined;
  }

  /**
   * A damaged member exits. The doctor then sees its data only while this command waits, and the plan may continue from that data.
   */
  async #mustOutlive({ url }: MemberList): Promise<boolean> {
    const { config, disk, log, operator, stopSignal } = this.#deps;
    if (operator.discardsOwnData || !this.#isDamaged) return false;
    const other = await sourceAt(url, ANSWER_MS, this.#deps);
    this.#own ??= await sourceOnDisk(config, disk, stopSignal);
    if (other === undefined || !isBootstrapBeside(other, this.#own)) return false;
    if (!this.#hasWarned) {
      this.#hasWarned = true;
      const advice = `leave this command running: ${DOCTOR_ADVICE}. To give up the data of this member, add ${DISCARD_FLAG}`;
      const fields = { own: sourceText(this.#own), other: sourceText(other), advice };
      log.warn(fields, "the cluster that has a leader lacks the later writes of this member");
    }
    return true;
  }

  async #replace({ list: source, failures }: Source): Promise<void> {
    const { config, disk, operator } = this.#deps;
    const objection = recordObjection(source, config);
    if (objection !== undefined) throw new ConfigError(`${objection}; nothing was changed`);
    const { donor, report } = await this.#findDonor(source);
    const urls = new Set<string>();
    const healing = this.#healing({ urls, givesUpAll: true, newTimeline: report.history });
    await closing(healing, async () => {
      const finding = await healing.open();
      const own = await this.#inspectData();
      const aside = own === undefined ? [] : await nextAsideDirectories(disk, config, "removed");
      const isSuperseded = !!own?.history && (await hasMark(disk, config, supersededMark(own.history.id)));
      const plan = { own, isSuperseded, source: { ...source, url: donor }, report, failures, aside };
      for (const line of planText(config, plan)) operator.say(line);
      if (!operator.discardsOwnData) await operator.ask(lossesOf(config, plan));

      const admission = new Admission(this.#deps, source, finding, finding.ids);
      const formerRole = own?.members.find(({ id }) => id === own.memberId)?.role ?? "voter";
      const ids = await admission.obtainIds(formerRole === "voter");
      for (let outcome: Outcome | undefined; outcome === undefined; ) {
        const all = await admission.survey();
        const survey = this.#chosen?.narrow(all) ?? all;
        for (const url of admission.surveyor.urls) urls.add(url);
        const action = healing.unfinished ?? this.#decide(fromPeers, { ...healing.finding, ids }, survey);
        outcome = await this.#execute(healing, action);
      }
      const role = source.members.find(({ id }) => id === ids.nodeID)?.role ?? "learner";
      if (role !== "learner" || config.join !== undefined) return;
      operator.say(
        (await hasMark(disk, config, MARKS.joinsAsVoter))
          ? `Start ${config.name}. It becomes a voter when it has caught up.`
          : `Start ${config.name}. It stays a learner, unless you run: quorate member promote ${config.name}`,
      );
    });
  }

  /** Members of etcd give no data. So a cluster without another member must not get a learner. */
  async #findDonor({ url, members, claim }: MemberList) {
    const others = claim === undefined ? members.flatMap(({ peerURLs }) => peerURLs) : [];
    for (const donor of new Set([url, ...others])) {
      const report = await reportAt(donor, this.#deps);
      if (report !== undefined && report.claim === (claim ?? report.claim)) return { donor, report };
    }
    throw refusal(`no member of the cluster at ${url} has told its timeline. Members that run etcd cannot heal others`);
  }

  /** Undefined if there is none. */
  async #inspectData(): Promise<Inspected | undefined> {
    const { config, disk, openBackend } = this.#deps;
    const isStoreThere = await hasStore(disk, config);
    if (!isStoreThere && (await logFilesIn(disk, config.walDir)).length === 0) return undefined;
    const openStore = async (path: string) => (isStoreThere ? await openBackend(path, undefined, true) : undefined);
    return await inspectMember(config, { disk, openStore, userOf: async () => undefined });
  }

  #decide(rule: typeof withDamage, finding: Damaged, survey: Survey): Action {
    const situation = { config: this.#deps.config, finding, survey, join: undefined, mayHeal: true, isHealing: true };
    const action = rule(situation, finding);
    assertInvariants(action, situation);
    return action;
  }

  /** Returns undefined if the healing needs another round. */
  async #execute(healing: Healing, action: Action): Promise<Outcome | undefined> {
    const { state, setState, waiting } = this.#deps;
    if (action.kind === "refuse") throw action.error;
    if (state.name !== "healing") setState("healing");
    if (action.kind === "fetch") return await healing.attempt(action);
    await healing.disconnect();
    healing.announce();
    await waiting.forPeers(action.kind === "wait" ? action.reason : action.kind, "witness");
    return undefined;
  }

  #healing(options: Partial<HealingDeps>): Healing {
    return new Healing({ ...this.#deps, urls: this.#surveyor.urls, cause: CAUSE, isRequested: true, ...options });
  }
}

const refusal = (reason: string): Error => new ConfigError(`${reason}. Nothing was changed, and ${DOCTOR_ADVICE}`);
