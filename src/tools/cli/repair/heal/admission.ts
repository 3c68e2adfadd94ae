/** Gets a record in the member list for the member of `quorate heal`. A new record is a learner or a replica, so the quorum stays. */

import type { WalMetadata } from "../../../../../storage/wal/wal.ts";
import { hexId } from "../../../../api/ids.ts";
import { ConfigError } from "../../../../server/config/flag-values.ts";
import { MARKS, removeMark, setMark } from "../../../../server/datadir/files/markers.ts";
import { memberDirOf } from "../../../../server/datadir/files/state-files.ts";
import {
  DOCTOR_ADVICE,
  isOfSameCluster,
  recordIn,
  recordObjection,
} from "../../../../server/lifecycle/decisions/which-cluster-heals.ts";
import { withJoin } from "../../../../server/lifecycle/decisions/which-cluster-to-join.ts";
import type { LoopDeps } from "../../../../server/lifecycle/host.ts";
import type { Damaged } from "../../../../server/lifecycle/inspect.ts";
import { JoinEndpoint } from "../../../../server/lifecycle/joining/endpoint.ts";
import { isPresence } from "../../../../server/lifecycle/joining/messages.ts";
import type { OwnSource } from "../../../../server/lifecycle/own-source.ts";
import { ASK_MS, type MemberList, NO_SURVEY, type Survey, Surveyor } from "../../../../server/lifecycle/survey.ts";
import type { Waiting } from "../../../../server/lifecycle/waiting.ts";
import { isUnborn } from "../../../../server/recovery/rules.ts";
import { sourceAt } from "../../../../server/recovery/survey.ts";
import { withLeader } from "./leader-check.ts";
import { type HealOperator, votersIn } from "./operator.ts";

/** In election timeouts. With --join, a name is free only after ten. A cluster also adds no member for five seconds after an election. */
const PATIENCE = 30;

export interface AdmissionDeps extends LoopDeps {
  readonly waiting: Waiting;
  readonly operator: HealOperator;
  readonly ownSource: OwnSource;
  /** From then on, the endpoint answers the peers with --join. */
  readonly onApplying: (endpoint: JoinEndpoint) => void;
}

export class Admission {
  readonly surveyor: Surveyor;
  /** The member as the cluster sees it. It is never empty, because other members could then bootstrap a cluster with it. */
  readonly #finding: Damaged;
  readonly #deps: AdmissionDeps;
  readonly #source: MemberList;
  #endpoint: JoinEndpoint | undefined;
  #attempts = 0;
  #hasMarked = false;

  /** With `formerIds`, a member that is listed at another address keeps its id. */
  constructor(deps: AdmissionDeps, source: MemberList, finding: Damaged, formerIds: WalMetadata | undefined) {
    const isMoved = source.members.some(({ id, name }) => id === formerIds?.nodeID && name === deps.config.name);
    const ids = isMoved && formerIds?.clusterID === source.clusterId ? formerIds : undefined;
    this.#finding = { ...finding, ids, members: [], isFollowing: true };
    this.#deps = deps;
    this.#source = source;
    this.surveyor = new Surveyor(deps);
    this.surveyor.learn(deps.config, [source.url]);
  }

  /** Asks only the members of the source's cluster. */
  async survey(): Promise<Survey> {
    const survey = await this.surveyor.survey(this.#deps.config, { finding: this.#finding });
    return { ...survey, lists: survey.lists.filter((list) => isOfSameCluster(list, this.#source)) };
  }

  /** Returns the ids of the member in the source's cluster. With `joinsAsVoter`, a learner that this call adds will promote itself. */
  async obtainIds(joinsAsVoter: boolean): Promise<WalMetadata> {
    const { config, disk } = this.#deps;
    try {
      return await this.#findOrApply(joinsAsVoter);
    } catch (error) {
      // The operator may now add a learner by hand, which must stay one.
      if (this.#hasMarked) await removeMark(disk, config, MARKS.joinsAsVoter);
      throw error;
    }
  }

  async #findOrApply(joinsAsVoter: boolean): Promise<WalMetadata> {
    const { config, env, waiting } = this.#deps;
    const endsAt = env.now() + PATIENCE * config.electionMs;
    for (let led = [this.#source]; ; ) {
      // A list is current only if it is read after the check for a leader.
      const urls = (await withLeader(led, this.#deps)).map(({ url }) => url);
      const { lists } = await this.survey();
      const current = lists.filter(({ url }) => urls.includes(url));
      const list = current[this.#attempts++ % current.length];
      const record = list && recordIn(list, config);
      if (record !== undefined) return { nodeID: record.id, clusterID: this.#source.clusterId };
      const refusal = list ? await this.#apply(list, joinsAsVoter) : `the cluster at ${this.#source.url} has no leader`;
      if (env.now() >= endsAt) {
        const reason = refusal ?? "it is not in the member list";
        throw new ConfigError(`this member cannot join: ${reason}. Its data is unchanged, and ${DOCTOR_ADVICE}`);
      }
      if (refusal !== undefined) await waiting.toJoin(refusal);
      led = [...lists];
    }
  }

  /** Returns why the member has got no record. */
  async #apply(list: MemberList, joinsAsVoter: boolean): Promise<string | undefined> {
    const { config, operator, openPorts } = this.#deps;
    const objection = recordObjection(list, config);
    if (objection !== undefined) throw new ConfigError(`${objection}; nothing was changed`);
    // A member that cannot listen at its addresses must not be added.
    await openPorts?.();
    if (config.join !== undefined) return await this.#applyWithJoin();
    const source = await sourceAt(list.url, ASK_MS.other, this.#deps, config.advertisePeerUrls);
    if (source !== undefined && isUnborn(source)) {
      // That cluster serves no client yet. Its leader adds the machines that it waits for.
      await this.#mark();
      this.#deps.ownSource.following = { follows: source.timeline?.id };
      return `the recovered member ${source.name} has not added it yet`;
    }
    const voters = votersIn(list);
    const voter = voters[this.#attempts % voters.length];
    if (voter === undefined) return `no voter of the cluster at ${list.url} has a client URL`;
    if (joinsAsVoter) await this.#mark();
    return await operator.addLearner(voter, config.advertisePeerUrls);
  }

  /** The marker comes before the learner, because after an interruption nothing else would show who has added it. */
  async #mark(): Promise<void> {
    const { config, disk } = this.#deps;
    await disk.makeDirectory(memberDirOf(config));
    await setMark(disk, config, MARKS.joinsAsVoter);
    this.#hasMarked = true;
  }

  async #applyWithJoin(): Promise<string | undefined> {
    const { config, onApplying } = this.#deps;
    const finding = this.#finding;
    this.#endpoint ??= new JoinEndpoint(this.#deps, () => ({ finding, autopilot: undefined, archive: undefined }));
    onApplying(this.#endpoint);
    const { members, clusterId } = this.#source;
    const join = await this.#endpoint.survey({ ...finding, members });
    // Members of the former timeline may still run.
    const answers = [...join.answers].filter(([, answer]) => {
      const view = isPresence(answer) ? answer.view : undefined;
      return view === undefined || (view.clusterId === hexId(clusterId) && view.historyId === finding.historyId);
    });
    const ofSource = { ...join, answers: new Map(answers), granted: undefined };
    const situation = { config, finding, mayHeal: true, isHealing: true, survey: NO_SURVEY, join: ofSource };
    const action = withJoin(situation, ofSource);
    if (action.kind === "refuse") throw action.error;
    if (action.kind === "apply") return await this.#endpoint.apply(action.url);
    return action.kind === "wait" ? action.reason : action.kind;
  }
}
