import * as v from "valibot";
import { AlarmRequest, AlarmRequestAlarmAction, AlarmType } from "../../../../proto/generated/etcdserverpb.ts";
import { NONE } from "../../../../raft/types.ts";
import { ApiError, errors } from "../../../api/errors.ts";
import { hexId } from "../../../api/ids.ts";
import { count, objectOf, parseAs } from "../../../platform/schemas.ts";
import type { Limits } from "../../config/limits.ts";
import { ask, type Question, whyUnanswered } from "../../peer/question.ts";
import type { PeerResponse, PeerTransport } from "../../peer/transport.ts";
import type { Replicator } from "../../replication/replicator.ts";
import type { Command } from "../../state/command.ts";
import type { Alarms, Cluster, ClusterMember } from "../../state/machine.ts";
import type { KvHash } from "./kv-hashes.ts";
import {
  type Answer,
  type Blame,
  blamed,
  hasMoreRevisions,
  POSITION_HEADER,
  type Position,
  parsePosition,
} from "./store-comparison.ts";

export interface CorruptionCheckDeps extends Pick<Replicator, "env" | "scope" | "log" | "memberId" | "electionMs"> {
  readonly cluster: Cluster;
  readonly alarms: Alarms;
  readonly transport: Pick<PeerTransport, "request" | "activeSince">;
  readonly isLeader: () => boolean;
  readonly position: () => Position;
  /** The revision of the last compaction. Undefined while that is in progress, or if there was none. */
  readonly finishedCompaction: () => number | undefined;
  /** Returns this member's hash. `isFresh` ignores stored hashes and reads the store. */
  readonly hashKv: (revision: number, isFresh: boolean) => Promise<KvHash>;
  /** The hashes that compactions stored on this member, oldest first. */
  readonly storedHashes: () => readonly KvHash[];
  readonly propose: (command: Command) => Promise<unknown>;
  /** Interval of the comparison of whole stores. 0 disables it. */
  readonly checkMs: number;
  /** Interval of the comparison of compaction hashes. 0 disables it. */
  readonly compactionCheckMs: number;
  readonly requestTimeoutMs: number;
  readonly limits: Limits;
}

/** The longest delay that a timer supports. */
const MAX_DELAY_MS = 2 ** 31 - 1;

interface Reply {
  /** etcd before 3.6 does not send the revision of its hash, which is the requested one. */
  readonly hash: (Omit<KvHash, "hashRevision"> & { readonly hashRevision: number | undefined }) | undefined;
  readonly position: Position | undefined;
  /** Its current revision. etcd sends it only with a hash. */
  readonly revision: number | undefined;
}

export const HASH: Question<Reply> = {
  method: "GET",
  path: "/members/hashkv",
  // Hashing a large store takes long.
  timeoutMs: () => 120_000,
  read: (response) => (isOfMember(response) ? parseReply(response) : undefined),
};

interface Comparison {
  /** One for each member. This member's is the first. */
  readonly answers: readonly Answer[];
  /** Whether the hashes of all members could be compared, and are equal. Replicas may lack a hash. */
  readonly isUnanimous: boolean;
}

/**
 * Lets the leader compare the stores of all members (N-4, N-5, N-13). Stores can differ because a disk returned wrong data
 * or because of a bug. The check compares hashes of the key space at the same revision.
 *
 * - Only hashes with the same revision and the same compact revision are compared. The check ignores a member that is
 *   down or behind, has compacted meanwhile, or does not answer.
 * - Members also differ if their revisions at the same entry do, whatever their hashes.
 * - If members differ, the leader asks again before it raises an alarm.
 * - A majority of all members is right, unless another store has more data (store-comparison.ts). Otherwise the alarm is
 *   for all members (NONE, as in etcd). An example is a cluster of three with one member down, whose other two members differ.
 * - Replicas are compared, but do not count for that majority.
 *
 * The alarm CORRUPT stops all writes, unless it names a replica. The member that it names also refuses reads (admission.ts).
 */
export class CorruptionCheck {
  readonly #deps: CorruptionCheckDeps;
  /** All members had equal hashes for compactions up to this revision. */
  #checkedCompaction = 0;
  /** Whole stores are compared only once for a compaction, because that reads all rows. */
  #triedCompaction = 0;
  /** Time spent on this member's own hashes. Waiting for others is excluded, because a paused member would delay the next check. */
  #hashingMs = 0;

  constructor(deps: CorruptionCheckDeps) {
    this.#deps = deps;
  }

  start(): void {
    const { checkMs, compactionCheckMs } = this.#deps;
    if (checkMs > 0) this.#schedule(checkMs, checkMs, () => this.#checkStores());
    if (compactionCheckMs > 0) this.#schedule(compactionCheckMs, compactionCheckMs, () => this.#checkCompactions());
  }

  /**
   * Rejects if this member's store differs from those of the others, or if it is unknown which one is wrong. Members that
   * do not answer are not compared.
   */
  async checkOwnStore(): Promise<void> {
    const { log, memberId, position, limits } = this.#deps;
    let revision = position().revision;
    let outcome: readonly [Comparison, readonly Blame[]] | undefined;
    while (outcome === undefined) {
      try {
        outcome = await this.#askTwice(revision, true, limits.initialCheckMs);
      } catch (error) {
        // A compaction can remove what is being read. That says nothing about the store.
        if (!(error instanceof ApiError) || error === errors.stopped) throw error;
        log.warn({ revision, error }, "failed to compare the store with other members; trying again");
        await this.#deps.scope.sleep(limits.corruptAskAgainMs);
        revision = position().revision;
      }
    }
    const [{ answers }, confirmed] = outcome;
    const blame = confirmed.find(({ id }) => id === memberId || id === NONE);
    if (blame === undefined) {
      log.info({ revision, "number-of-peers-checked": peersChecked(answers) }, "compared the store with other members");
      return;
    }
    const advice =
      blame.id === NONE
        ? `${this.#whoHasMore(blame)}keep the data of all members, start without InitialCorruptCheck, and choose the right store ` +
          '("Alarm CORRUPT" in the manual)'
        : "replace the member, or start it without InitialCorruptCheck";
    throw new Error(
      `the store of this member differs from that of other members at revision ${revision} ` +
        `(${JSON.stringify(table(answers))}): ${advice}`,
    );
  }

  #schedule(delayMs: number, intervalMs: number, work: () => Promise<void>): void {
    const { log, isLeader, limits } = this.#deps;
    const check = async (): Promise<void> => {
      const before = this.#hashingMs;
      try {
        if (isLeader()) await work();
      } catch (error) {
        // For example, the member stops, is overloaded, or has no leader. The next check tries again.
        log.warn({ error: String(error) }, "failed to compare the members' stores");
      }
      this.#schedule(Math.max(intervalMs, (this.#hashingMs - before) / limits.corruptCheckShare), intervalMs, work);
    };
    this.#deps.scope.after(Math.min(delayMs, MAX_DELAY_MS), () => void check());
  }

  /** Compares the whole stores at the current revision, read from disk. */
  async #checkStores(): Promise<void> {
    const revision = this.#deps.position().revision;
    const { answers } = await this.#compare(revision, true);
    this.#deps.log.info(
      { revision, "number-of-peers-checked": peersChecked(answers) },
      "finished peer corruption check",
    );
  }

  /**
   * Compares the hashes that compactions computed before they removed rows, newest first. A member has no such hash for a
   * compaction from before its start, including one that it has continued, or one that was late (compactor.ts). What the
   * compaction has left is compared instead.
   */
  async #checkCompactions(): Promise<void> {
    const { storedHashes, finishedCompaction, position, transport } = this.#deps;
    const unchecked = storedHashes().filter(({ hashRevision }) => hashRevision > this.#checkedCompaction);
    for (const { hashRevision } of unchecked.toReversed()) {
      if ((await this.#compare(hashRevision, false)).isUnanimous) this.#noteChecked(hashRevision);
    }
    const last = finishedCompaction();
    // A compaction that has finished during the loop has its turn at the next check.
    const isNewer = storedHashes().at(-1)?.hashRevision === last && unchecked.at(-1)?.hashRevision !== last;
    if (last === undefined || last <= Math.max(this.#checkedCompaction, this.#triedCompaction) || isNewer) return;
    if (this.#peers.some(({ id }) => transport.activeSince(id) === undefined)) return;
    this.#triedCompaction = last;
    const isAlone = this.#peers.length === 0;
    if (isAlone || (await this.#compare(position().revision, true)).isUnanimous) this.#noteChecked(last);
  }

  /** A replica that is down must not delay the comparison of the others. */
  get #peers(): readonly ClusterMember[] {
    const { cluster, memberId, transport } = this.#deps;
    const others = cluster.members().filter(({ id }) => id !== memberId);
    return others.filter(({ id, role }) => role !== "replica" || transport.activeSince(id) !== undefined);
  }

  #noteChecked(revision: number): void {
    this.#checkedCompaction = Math.max(this.#checkedCompaction, revision);
    this.#deps.log.info({ revision }, "finished compaction hash check");
  }

  async #compare(revision: number, isFresh: boolean): Promise<Comparison> {
    const [comparison, confirmed] = await this.#askTwice(revision, isFresh);
    for (const suspect of confirmed) await this.#raise(suspect, comparison.answers, revision);
    return comparison;
  }

  /** Returns the last comparison, and the members whose stores were wrong twice. */
  async #askTwice(revision: number, isFresh: boolean, timeoutMs?: number): Promise<[Comparison, readonly Blame[]]> {
    const first = await this.#ask(revision, isFresh, timeoutMs);
    const members = this.#deps.cluster.members().filter(({ role }) => role !== "replica").length;
    const suspects = blamed(first.answers, members);
    if (suspects.length === 0) return [first, []];
    // A member that has not finished a compaction may correctly have another hash now. The delay gives it time to finish.
    await this.#deps.scope.sleep(this.#deps.limits.corruptAskAgainMs);
    const second = await this.#ask(revision, isFresh, timeoutMs);
    const confirmed = blamed(second.answers, members).filter(({ id }) => suspects.some((suspect) => suspect.id === id));
    if (confirmed.length === 0) {
      this.#deps.log.warn(
        { revision, first: table(first.answers), second: table(second.answers) },
        "the stores of members differed, and did not when they were asked again",
      );
    }
    return [second, confirmed];
  }

  async #ask(revision: number, isFresh: boolean, timeoutMs?: number): Promise<Comparison> {
    const { env, cluster, memberId, position, hashKv } = this.#deps;
    const startedAt = env.now();
    const own = await hashKv(revision, isFresh).finally(() => (this.#hashingMs += env.now() - startedAt));
    const role = cluster.member(memberId)?.role;
    const before = position();
    const replies = await Promise.all(
      this.#peers.map(async ({ id, role }): Promise<Answer> => {
        const reply = await this.#replyOf(id, revision, isFresh, timeoutMs, before);
        const { hash } = reply;
        const isComparable =
          hash?.compactRevision === own.compactRevision && (hash.hashRevision ?? revision) === revision;
        const content = contentOf(reply, before, position());
        return { ...reply, id, role, hash: isComparable ? hash.hash : undefined, content };
      }),
    );
    const answers: Answer[] = [
      {
        id: memberId,
        role,
        hash: own.hash,
        revision: before.revision,
        position: before,
        content: "same or unknown",
      },
      ...replies,
    ];
    const isUnanimous = answers
      .filter((each) => each.role !== "replica" || each.hash !== undefined)
      .every(({ hash, content }) => hash === own.hash && content !== "more" && content !== "fewer");
    return { answers, isUnanimous };
  }

  /**
   * Asks another member for its hash, with etcd's peer request `/members/hashkv`. The reply has none if the member is down,
   * has compacted the revision, or does not apply it in time.
   */
  async #replyOf(
    id: bigint,
    revision: number,
    isFresh: boolean,
    timeoutMs: number | undefined,
    own: Position,
  ): Promise<Reply> {
    const { env, log, requestTimeoutMs, limits } = this.#deps;
    const deadline = env.now() + requestTimeoutMs;
    const body = Buffer.from(JSON.stringify({ revision, ...(isFresh ? { fresh: true } : {}) }));
    const headers = { "Content-Type": "application/json" };
    let why = "";
    let position: Position | undefined;
    do {
      const outcome = await ask(this.#deps, id, HASH, { headers, body, timeoutMs });
      if (outcome.kind === "answered") return outcome.answer;
      if (outcome.kind !== "invalid") {
        why = whyUnanswered(outcome);
        break;
      }
      position = positionIn(outcome.response);
      why = outcome.response.body.toString("utf8").trim();
      if (!why.includes("future revision") || (position !== undefined && hasMoreRevisions(own, position))) break;
      await this.#deps.scope.sleep(limits.hashRetryMs);
    } while (env.now() < deadline && !this.#deps.scope.hasEnded);
    log.debug({ "remote-peer-id": hexId(id), revision, error: why }, "a member's store was not compared");
    return { hash: undefined, position, revision: position?.revision };
  }

  /** The beginning of a sentence. Empty if no member is known to have more. */
  #whoHasMore({ fuller }: Blame): string {
    if (fuller.length === 0) return "";
    const names = fuller.map((id) => `${this.#deps.cluster.member(id)?.name ?? "a removed member"} (${hexId(id)})`);
    return `${names.join(" and ")} ${fuller.length === 1 ? "has" : "have"} MORE data than other members; `;
  }

  async #raise(blame: Blame, answers: readonly Answer[], revision: number): Promise<void> {
    const { id, hash, others, fuller } = blame;
    const { log, alarms, cluster } = this.#deps;
    if (alarms.list(AlarmType.CORRUPT).some(({ memberID }) => memberID === id)) return;
    // The member was removed during the comparison. Its alarm would stop the cluster, and no healing would clear it.
    if (id !== NONE && cluster.member(id) === undefined) return;
    log.error(
      {
        "corrupt-member-id": hexId(id),
        "corrupt-member-name": cluster.member(id)?.name,
        "corrupt-hash": hash,
        "other-members": others.map((other) => hexId(other.id)),
        "other-hash": others[0]?.hash,
        revision,
        hashes: table(answers),
        revisions: table(answers, "revision"),
        keys: Object.fromEntries(answers.flatMap(({ id, position }) => (position ? [[hexId(id), position.keys]] : []))),
        "fuller-members": fuller.map(hexId),
      },
      id !== NONE
        ? "the store of a member differs from the others': raising the alarm CORRUPT for it"
        : fuller.length === 0
          ? "the stores of members differ, and no majority of all members holds the same: raising the alarm CORRUPT for all"
          : `the stores of members differ: ${this.#whoHasMore(blame)}raising the alarm CORRUPT for all, so that an ` +
            "operator chooses the right store",
    );
    const action = AlarmRequestAlarmAction.ACTIVATE;
    await this.#deps.propose({ alarm: AlarmRequest.create({ action, memberID: id, alarm: AlarmType.CORRUPT }) });
  }
}

/** `before` and `after` are the positions of this member before the request and after the response. */
function contentOf({ position, revision = 0 }: Reply, before: Position, after: Position): Answer["content"] {
  if (position === undefined) return revision > after.revision ? "maybe more" : "same or unknown";
  if (hasMoreRevisions(position, after)) return "more";
  return hasMoreRevisions(before, position) ? "fewer" : "same or unknown";
}

function peersChecked(answers: readonly Answer[]): number {
  return answers.filter(({ hash }) => hash !== undefined).length - 1;
}

function table(answers: readonly Answer[], field: "hash" | "revision" = "hash"): Readonly<Record<string, number>> {
  return Object.fromEntries(
    answers.flatMap(({ id, [field]: value }) => (value === undefined ? [] : [[hexId(id), value]])),
  );
}

/** Every member sends its cluster id, which the transport compares. A response without it is from a proxy, and must not cause an alarm. */
function isOfMember({ headers }: PeerResponse): boolean {
  return headers["x-etcd-cluster-id"] !== undefined;
}

function positionIn(response: PeerResponse): Position | undefined {
  return isOfMember(response) ? parsePosition(String(response.headers[POSITION_HEADER])) : undefined;
}

/** etcd omits the fields that are 0. */
type HashJson = Partial<Record<"hash" | "compact_revision" | "hash_revision", number>> & {
  header?: { revision?: number };
};

const hashJsonSchema = objectOf<HashJson>({
  header: v.optional(objectOf({ revision: v.optional(count) })),
  hash: v.optional(count),
  compact_revision: v.optional(count),
  hash_revision: v.optional(count),
});

function parseReply(response: PeerResponse): Reply | undefined {
  const fields = parseAs(hashJsonSchema, response.body);
  if (fields === undefined) return undefined;
  const { header, hash = 0, compact_revision: compactRevision = 0, hash_revision: hashRevision } = fields;
  return { hash: { hash, compactRevision, hashRevision }, position: positionIn(response), revision: header?.revision };
}
