import type { Member, MemberAddResponse } from "../../../../proto/generated/etcdserverpb.ts";
import { type ConfChange, ConfChangeType } from "../../../../proto/generated/raftpb.ts";
import { commitIndex, status } from "../../../../raft/raft.ts";
import type { SoftState } from "../../../../raft/types.ts";
import type { MemberRole } from "../../../../storage/member-role.ts";
import { learnerJson, memberJson, parseMembersJson, promotionJson } from "../../../../storage/stored-json.ts";
import type { CallLimits } from "../../../api/call-limits.ts";
import type { Credentials } from "../../../api/caller.ts";
import { ApiError, Code, errors } from "../../../api/errors.ts";
import { addedMemberIdOf } from "../../../api/ids.ts";
import type { Observer } from "../../../platform/metrics/observer.ts";
import { MAX_REPLICAS } from "../../config/join.ts";
import { firstIdAt, overlap } from "../../datadir/timeline/birth.ts";
import { askWithin, type UntimedQuestion } from "../../peer/question.ts";
import type { PeerTransport } from "../../peer/transport.ts";
import { waitUntilApplied } from "../../replication/applied-wait.ts";
import type { Leadership } from "../../replication/leadership.ts";
import type { Replicator } from "../../replication/replicator.ts";
import { listedMember } from "../../state/cluster.ts";
import type { Applied, Cluster } from "../../state/machine.ts";
import { tokenOf } from "../auth/access-control.ts";
import type { TimelineKeeper } from "../timeline/timeline-keeper.ts";
import { refusalOfAdd, refusalOfPromotion, refusalOfRemoval, type View } from "./reconfiguration.ts";

export interface MembershipDeps extends Pick<Replicator, "env" | "scope" | "memberId" | "raft"> {
  readonly observer: Pick<Observer, "promotions" | "failedPromotions">;
  readonly cluster: Cluster;
  readonly transport: Pick<PeerTransport, "activeSince" | "request">;
  readonly softState: () => SoftState;
  readonly appliedIndex: () => number;
  readonly leadership: Pick<Leadership, "handOver" | "askForLeadership">;
  readonly propose: (change: Omit<ConfChange, "id">, limits: CallLimits) => Promise<Applied>;
  readonly maxLearners: number;
  readonly timeline?: Pick<TimelineKeeper, "recovered" | "isUnborn">;
  readonly hasAlarm: (id: bigint) => boolean;
  /** --strict-reconfig-check */
  readonly strict: boolean;
  readonly requestTimeoutMs: number;
}

/** A member counts as active after it has been connected for this time. */
const ACTIVE_MS = 5_000;
/** The part of the leader's log that a learner must have to be promoted. */
const READY_PART = 0.9;
const REPLICA_HAS_ALARM = new ApiError(
  Code.FailedPrecondition,
  "quorate: the replica has an alarm, which would stop the writes of the cluster if it became a voter",
);

/** Changes that may wait or be in progress. */
const MAX_WAITING = 64;
const RETRY_MS = 50;

const NO_CONTEXT = new Uint8Array(0);

/** Returns why --strict-reconfig-check refuses a change. */
type Refusal = (view: View) => ApiError | undefined;

/** The argument is the decimal id of the learner. The answer has the members after the promotion. */
export const PROMOTION: UntimedQuestion<readonly Member[]> = {
  method: "POST",
  path: "/members/promote/",
  read: ({ body }) => parseMembersJson(body.toString()).map(listedMember),
};

/** The errors that a leader may return for PROMOTION. */
const promotionErrors: readonly ApiError[] = [
  errors.memberNotFound,
  errors.learnerNotReady,
  REPLICA_HAS_ALARM,
  errors.memberNotLearner,
  errors.notEnoughStartedMembers,
  errors.timeoutWaitApplied,
  errors.invalidAuthToken,
  errors.userEmpty,
  errors.userNotFound,
  errors.permissionDenied,
];

/** Returns etcd's internal text of a failed promotion, which members compare. Clients get `error.message`. */
export function promotionFailure(error: ApiError): string {
  if (error === errors.memberNotFound) return "membership: ID not found";
  if (error === errors.memberNotLearner) return "membership: can only promote a learner member";
  return error.message;
}

/** With these errors, or with status 503 while it starts, a member reports that it did not begin the promotion. */
const untried: readonly ApiError[] = [errors.notLeader, errors.tooManyRequests];

/**
 * Changes the membership at the request of clients. A change is checked here, proposed, and decided when it is applied.
 * Only one is in progress at a time, so that each is checked against the result of the previous one. Each method resolves
 * when this member has applied the change, and returns all members after the change.
 */
export class Membership {
  readonly #deps: MembershipDeps;
  #last: Promise<unknown> = Promise.resolve();
  #waiting = 0;

  constructor(deps: MembershipDeps) {
    this.#deps = deps;
  }

  /** `peerURLs` must come from `memberUrls`. The header of the response is not set. */
  add(peerURLs: readonly string[], isLearner: boolean, limits: CallLimits): Promise<MemberAddResponse> {
    return this.#inTurn(limits, async () => {
      const id = this.#newId(peerURLs);
      const member = { id, name: "", peerURLs, clientURLs: [], role: isLearner ? "learner" : "voter" } as const;
      const context = isLearner ? learnerJson(member, this.#learnerLimit) : memberJson(member);
      const { ConfChangeAddNode, ConfChangeAddLearnerNode } = ConfChangeType;
      const type = isLearner ? ConfChangeAddLearnerNode : ConfChangeAddNode;
      return this.#change(type, id, context, limits, (view) => refusalOfAdd(view, isLearner));
    });
  }

  /** Adds a process with --join as a learner or a replica, and returns its id. It is known to run, so no majority is at risk. */
  admit(
    name: string,
    peerURLs: readonly string[],
    role: Exclude<MemberRole, "voter">,
    limits: CallLimits,
  ): Promise<bigint> {
    return this.#inTurn(limits, async () => {
      const id = this.#newId(peerURLs);
      const member = { id, name, peerURLs, clientURLs: [], role };
      const context = role === "replica" ? memberJson(member) : learnerJson(member, this.#learnerLimit);
      const type = role === "replica" ? ConfChangeType.ConfChangeAddReplica : ConfChangeType.ConfChangeAddLearnerNode;
      if (role === "replica" && this.#replicaCount >= MAX_REPLICAS) throw errors.tooManyLearners;
      await this.#change(type, id, context, limits, () => undefined);
      return id;
    });
  }

  /** Promotes this member, which knows by itself that it keeps up. */
  promoteSelf(limits: CallLimits): Promise<readonly Member[]> {
    return this.#inTurn(limits, () => this.#proposePromotion(this.#deps.memberId, limits));
  }

  /** Makes a voter a replica. The caller has checked that the other voters have a majority. */
  async demote(id: bigint, limits: CallLimits): Promise<void> {
    await this.#inTurn(limits, () => this.#change(ConfChangeType.ConfChangeDemote, id, "", limits, () => undefined));
  }

  remove(id: bigint, limits: CallLimits): Promise<readonly Member[]> {
    return this.#inTurn(limits, async () => {
      const refusal: Refusal = (view) => refusalOfRemoval(view, id);
      // A refused removal must not move the leadership.
      this.#check(refusal);
      await this.#moveLeadFrom(id);
      return (await this.#change(ConfChangeType.ConfChangeRemoveNode, id, "", limits, refusal)).members;
    });
  }

  update(id: bigint, peerURLs: readonly string[], limits: CallLimits): Promise<readonly Member[]> {
    return this.#inTurn(limits, async () => {
      const context = memberJson({ id, name: "", peerURLs, clientURLs: [], role: "voter" });
      return (await this.#change(ConfChangeType.ConfChangeUpdateNode, id, context, limits, () => undefined)).members;
    });
  }

  /**
   * Only the leader knows the progress of a learner, so a follower forwards the request (G-13). It is repeated until a
   * leader has decided it, if that is safe.
   */
  async promote(id: bigint, limits: CallLimits & Credentials): Promise<readonly Member[]> {
    const { env, softState, requestTimeoutMs } = this.#deps;
    const token = tokenOf(limits);
    const end = Math.min(env.now() + requestTimeoutMs, limits.deadline ?? Number.POSITIVE_INFINITY);
    for (;;) {
      const { role, leader } = softState();
      let members: readonly Member[] | undefined;
      if (role === "leader") members = await this.promoteHere(id, limits).catch(ignoreNotLeader);
      else if (leader !== 0n) members = await this.#promoteThere(leader, id, token, Math.max(1, end - env.now()));
      if (members !== undefined) return members;
      if (limits.aborted) throw errors.canceled;
      if (env.now() + RETRY_MS >= end) {
        if (end === limits.deadline) throw errors.deadlineExceeded;
        throw softState().leader === 0n ? errors.noLeader : errors.timeout;
      }
      await this.#deps.scope.sleepOrThrow(RETRY_MS);
    }
  }

  /** Promotes a learner if this member leads. Rejects with notLeader otherwise. MemberRecord explains `isExtra`. */
  async promoteHere(id: bigint, limits: CallLimits, isExtra = false): Promise<readonly Member[]> {
    const { observer } = this.#deps;
    try {
      const members = await this.#promote(id, limits, isExtra);
      observer.promotions++;
      return members;
    } catch (error) {
      if (error instanceof ApiError && error !== errors.notLeader) {
        observer.failedPromotions.of(promotionFailure(error)).count++;
      }
      throw error;
    }
  }

  /** Whether the birth of the timeline waits for a voter at these URLs. */
  isAwaited(peerURLs: readonly string[]): boolean {
    return this.#awaited.some(({ urls }) => overlap(urls, peerURLs));
  }

  /** No client can remove a learner before the birth, so one that fails must not keep the other machines out. */
  get maxLearners(): number {
    return Math.max(this.#deps.maxLearners, this.#awaited.length);
  }

  get #awaited() {
    const { timeline } = this.#deps;
    return (timeline?.isUnborn && timeline.recovered?.birth.replaces) || [];
  }

  #newId(peerURLs: readonly string[]): bigint {
    const { env, cluster, timeline } = this.#deps;
    const [recovered, [url]] = [timeline?.recovered, peerURLs];
    const first = recovered && url !== undefined ? firstIdAt(recovered.id, url) : undefined;
    const isFree = first !== undefined && cluster.member(first) === undefined && !cluster.isRemoved(first);
    return isFree ? first : addedMemberIdOf(peerURLs, env.wallClock());
  }

  get #replicaCount(): number {
    return this.#deps.cluster.members().filter(({ role }) => role === "replica").length;
  }

  /** The state machine counts replicas as learners, but --max-learners does not. */
  get #learnerLimit(): number {
    return this.maxLearners + this.#replicaCount;
  }

  #promote(id: bigint, limits: CallLimits, isExtra: boolean): Promise<readonly Member[]> {
    return this.#inTurn(limits, async () => {
      const { raft, appliedIndex } = this.#deps;
      await waitUntilApplied(this.#deps, commitIndex(raft), appliedIndex);
      this.#checkProgress(id);
      if (this.#deps.cluster.member(id)?.role === "replica" && this.#deps.hasAlarm(id)) throw REPLICA_HAS_ALARM;
      return await this.#proposePromotion(id, limits, isExtra);
    });
  }

  async #proposePromotion(id: bigint, limits: CallLimits, isExtra = false): Promise<readonly Member[]> {
    const context = promotionJson(id, isExtra);
    return (await this.#change(ConfChangeType.ConfChangeAddNode, id, context, limits, refusalOfPromotion)).members;
  }

  /** Checks and proposes the change in one synchronous step, because members can fail during any wait before it. */
  async #change(
    type: number,
    nodeId: bigint,
    context: string,
    limits: CallLimits,
    refusal: Refusal,
  ): Promise<MemberAddResponse> {
    this.#check(refusal);
    const change = { type, nodeId, context: context === "" ? NO_CONTEXT : Buffer.from(context) };
    const { result } = await this.#deps.propose(change, limits);
    if (result.kind === "error") throw result.error;
    // See src/server/state/apply.ts. The field `member` is set only after an addition.
    return (result as { readonly response: MemberAddResponse }).response;
  }

  #check(refusal: Refusal): void {
    const { env, memberId, cluster, transport, strict } = this.#deps;
    if (!strict) return;
    const activeSince = (id: bigint): number | undefined =>
      id === memberId ? Number.NEGATIVE_INFINITY : transport.activeSince(id);
    const error = refusal({
      members: cluster.members(),
      isActive: (id) => env.now() - (activeSince(id) ?? Number.POSITIVE_INFINITY) > ACTIVE_MS,
      isReachable: (id) => activeSince(id) !== undefined,
    });
    if (error !== undefined) throw error;
  }

  /** Throws if the learner is too far behind the leader, or if this member does not lead. */
  #checkProgress(id: bigint): void {
    const { role, id: own, progress } = status(this.#deps.raft);
    if (role !== "leader") throw errors.notLeader;
    const match = progress.find((each) => each.id === id)?.match;
    const leaderMatch = progress.find((each) => each.id === own)?.match ?? 0;
    if (match === undefined) throw errors.memberNotFound;
    if (match < leaderMatch * READY_PART) throw errors.learnerNotReady;
  }

  /**
   * Transfers the leadership if the member that will be removed leads. Otherwise the others would have to wait for an
   * election, and might need the removed leader to learn what it committed (raft/README.md). If the transfer fails, the
   * removal continues.
   */
  async #moveLeadFrom(id: bigint): Promise<void> {
    const { leadership, memberId, softState } = this.#deps;
    if (softState().leader !== id) return;
    if (id === memberId) await leadership.handOver("before it is removed");
    else await leadership.askForLeadership(id);
  }

  /**
   * Forwards a promotion to the leader. Returns undefined if the leader certainly did not begin it, so that it can be
   * repeated. Otherwise a repetition could fail because the member is no longer a learner. So a broken connection is an
   * error, and so is a leader that stops, for example because the entry before removed it.
   *
   * The leader checks the permission of the caller again, by the token.
   */
  async #promoteThere(
    leader: bigint,
    id: bigint,
    token: string | undefined,
    timeoutMs: number,
  ): Promise<readonly Member[] | undefined> {
    const headers = token === undefined ? {} : { Authorization: token };
    const outcome = await askWithin(this.#deps, leader, PROMOTION, { argument: String(id), headers, timeoutMs });
    if (outcome.kind === "answered") return outcome.answer;
    if (outcome.kind === "silent") {
      if (outcome.error.connected) throw errors.timeoutConnectionLost;
      return undefined;
    }
    // An error tells what has become of the request, whichever member has received it.
    const { status, body } = outcome.response;
    const text = body.toString("utf8");
    if (status === 404) throw errors.memberNotFound;
    if (status === 200 || status === 408) throw errors.timeout;
    const error = promotionErrors.find(({ message }) => text.includes(reasonOf(message)));
    if (error !== undefined) throw error;
    if (status === 503 || untried.some(({ message }) => text.includes(reasonOf(message)))) return undefined;
    if (text.includes(reasonOf(errors.stopped.message))) throw errors.timeoutLeaderFailure;
    // A leader of etcd has no other answer for a token that it does not know.
    throw new ApiError(Code.Unknown, `member promote: unknown error(${text.trim()})`);
  }

  /**
   * Runs `work` when the previous change has ended, or after the request timeout. A change that was lost ends only with
   * its caller's deadline, and must not block the next one for so long.
   */
  async #inTurn<T>(limits: CallLimits, work: () => Promise<T>): Promise<T> {
    if (this.#waiting >= MAX_WAITING) throw errors.tooManyRequests;
    this.#waiting++;
    try {
      const before = Promise.race([this.#last, this.#deps.scope.sleep(this.#deps.requestTimeoutMs)]);
      const mine = before.then(() => {
        if (limits.aborted) throw errors.canceled;
        return work();
      });
      // A failure does not affect the next change.
      this.#last = mine.catch(() => undefined);
      return await mine;
    } finally {
      this.#waiting--;
    }
  }
}

function ignoreNotLeader(error: unknown): undefined {
  if (error !== errors.notLeader) throw error;
}

/** Members of etcd send the text without this prefix, or with another one. */
function reasonOf(message: string): string {
  return message.replace(/^etcdserver: /, "");
}
