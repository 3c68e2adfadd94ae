import { majority } from "../../../../raft/quorum.ts";
import { hexId } from "../../../api/ids.ts";
import { durationText } from "../../../platform/metrics/slow-steps.ts";
import { answerIn, ask, type Question } from "../../peer/question.ts";
import { FAULT_MEMORY } from "../../replication/fitness.ts";
import type { Leadership } from "../../replication/leadership.ts";
import type { Replicator } from "../../replication/replicator.ts";
import { REACH } from "../readiness/reach.ts";
import { type ReadinessCheck, STUCK_AFTER } from "../readiness/readiness-check.ts";
import { askAndAbort, echoes } from "../readiness/readiness-questions.ts";

export interface ResignationDeps extends Pick<Replicator, "env" | "log" | "electionMs"> {
  readonly replicator: Replicator;
  readonly leadership: Leadership;
  readonly readiness: Pick<ReadinessCheck, "replication" | "uncommittedMs">;
  /** A voter with a higher rank is a better successor. */
  readonly rankOf: (id: bigint) => number;
}

/** The route at which a member answers with `diskDelayText`. Members of etcd do not have it. */
export const DISK_DELAY: Question<{ readonly ms: number; readonly reached: readonly string[] }> = {
  method: "GET",
  path: "/quorate/strain",
  timeoutMs: (electionMs) => STUCK_AFTER * electionMs,
  read({ body }) {
    const [ms = "", ...reached] = body.toString().trim().split(" ");
    return /^\d+$/.test(ms) ? { ms: Number(ms), reached } : undefined;
  },
};

/** The `Fitness.worstMs` of this member, followed by the ids of the voters that it reaches. */
export function diskDelayText({ fitness, machine, transport }: Replicator): string {
  const reached = machine.confState.voters.filter((id) => transport.activeSince(id) !== undefined);
  return [Math.round(fitness.worstMs), ...reached.map(hexId)].join(" ");
}

/** Another disk is better only if it needs at most this share of the leader's time. Less would cause needless elections. */
const BETTER_SHARE = 0.25;

const CAUSES = {
  disk: "its disk is too slow",
  "full disk": "its disk is full",
  link: "large packets do not cross its links to a majority in time",
} as const;

/**
 * A leader with a slow disk or a bad link gives up the leadership if a majority without it is clearly better. With fewer, the next leader would have
 * to wait for this member, too, or could not even be elected. So if all disks are slow, the leader stays.
 */
export class Resignation {
  readonly #deps: ResignationDeps;
  #isComparingDisks = false;
  #nextLinkTestAt = 0;
  #hasWarned = false;
  #resignedFor: keyof typeof CAUSES | undefined;
  /** Doubles with each resignation for a link. It starts anew when this member has led for as long without a late commit. */
  #linkPause = { ms: 0, until: Number.NEGATIVE_INFINITY };

  constructor(deps: ResignationDeps) {
    this.#deps = deps;
  }

  /** For the status, from a resignation until the member has recovered. */
  get reason(): string | undefined {
    return this.#resignedFor && `gave up the leadership because ${CAUSES[this.#resignedFor]}`;
  }

  /** Called once per heartbeat interval. */
  check(): void {
    const { env, log, replicator, readiness, electionMs } = this.#deps;
    if (replicator.fitness.isFit) {
      if (this.#resignedFor !== undefined) log.info({ cause: this.#resignedFor }, "recovered, and may lead again");
      this.#resignedFor = undefined;
      this.#hasWarned = false;
    }
    const { replication, uncommittedMs } = readiness;
    if (replication === undefined) return;
    if (replication.promptForMs >= this.#linkPause.ms) this.#linkPause.ms = 0;
    if (replicator.fitness.isDiskSlow && !this.#isComparingDisks) {
      this.#isComparingDisks = true;
      void this.#resignForDisk().finally(() => {
        this.#isComparingDisks = false;
      });
    }
    // A leader still commits if its link drops only the large packets that come in. The only sign is then that a follower
    // falls silent, because its responses wait behind a large write that it forwards.
    const suspectsLink = uncommittedMs >= electionMs || replication.hasLostVoter;
    if (suspectsLink && env.now() >= Math.max(this.#nextLinkTestAt, this.#linkPause.until)) {
      replication.hasLostVoter = false;
      this.#nextLinkTestAt = env.now() + STUCK_AFTER * electionMs;
      void this.#resignForLink();
    }
  }

  async #resignForDisk(): Promise<void> {
    const { log, replicator, leadership, rankOf } = this.#deps;
    const { term } = replicator.role;
    const { diskMs } = replicator.fitness;
    const better = await this.#betterMajority(
      async (id, voters) => (await this.#diskDelayOf(id, voters)) <= BETTER_SHARE * diskMs,
    );
    if (!this.#leadsIn(term)) return;
    const cause = replicator.isDiskFull ? "full disk" : "disk";
    const fields = { cause, delay: durationText(diskMs) };
    const [successor] = replicator
      .status()
      .progress.filter(({ id }) => better.includes(id))
      .sort((a, b) => rankOf(b.id) - rankOf(a.id) || b.match - a.match);
    if (successor === undefined) {
      if (!this.#hasWarned) log.warn(fields, `the leader stays although ${CAUSES[cause]}: no majority is better`);
      this.#hasWarned = true;
      return;
    }
    this.#report(cause, { ...fields, to: hexId(successor.id) });
    await leadership.transferTo(successor.id);
    if (this.#leadsIn(term)) replicator.enqueue({ kind: "stepDown" });
  }

  async #resignForLink(): Promise<void> {
    const { replicator, readiness, electionMs } = this.#deps;
    const { term } = replicator.role;
    const better = await this.#betterMajority((id, voters) => this.#hasBetterLinks(id, voters));
    if (better.length === 0 || !this.#leadsIn(term)) return;
    // A link that is merely full can lose the echoes too. Entries are then committed, but late.
    const isPrompt = (readiness.replication?.promptForMs ?? 0) >= STUCK_AFTER * electionMs;
    if (!isPrompt && !this.#commitsNothing) return;
    this.#report("link", {});
    this.#doublePause();
    // A transfer would have to send the successor the entries that are stuck.
    replicator.enqueue({ kind: "stepDown" });
  }

  get #commitsNothing(): boolean {
    const { readiness, electionMs } = this.#deps;
    return readiness.uncommittedMs >= STUCK_AFTER * electionMs;
  }

  #leadsIn(term: number): boolean {
    const { replicator } = this.#deps;
    return replicator.isLeader && replicator.role.term === term && !replicator.isStopping;
  }

  #report(cause: keyof typeof CAUSES, fields: Readonly<Record<string, string>>): void {
    const { log, replicator } = this.#deps;
    this.#resignedFor = cause;
    replicator.fitness.markUnfit();
    replicator.observer.resignations++;
    log.warn({ cause, ...fields }, `the leader gives up the leadership because ${CAUSES[cause]}`);
  }

  /** The links of the others may be just as bad, and the leadership must not go round for ever. */
  #doublePause(): void {
    const { env, electionMs } = this.#deps;
    const ms = Math.max(2 * this.#linkPause.ms, FAULT_MEMORY * electionMs);
    this.#linkPause = { ms, until: env.now() + ms };
  }

  /** Whether large packets get lost between this leader and the voter, but not between the voter and a majority. */
  async #hasBetterLinks(id: bigint, voters: readonly bigint[]): Promise<boolean> {
    const { replicator, readiness, electionMs } = this.#deps;
    const timeoutMs = STUCK_AFTER * electionMs;
    const others = voters.filter((other) => other !== replicator.memberId);
    const [hasEcho, outcome] = await Promise.all([
      echoes(replicator, id, timeoutMs),
      askAndAbort(replicator, id, REACH, { body: Buffer.from(others.map(hexId).join()), timeoutMs }),
    ]);
    if (hasEcho) return false;
    if (outcome.kind === "answered") return this.#canWin(outcome.answer.reached, voters);
    // A member of etcd does not have the route. A link that drops large packets also drops a TLS handshake, and so the question.
    return this.#commitsNothing && readiness.replication?.hears(id) === true;
  }

  /** Resolves with the first better voters that are a majority, or with none. */
  #betterMajority(isBetter: (id: bigint, voters: readonly bigint[]) => Promise<boolean>): Promise<readonly bigint[]> {
    const { replicator } = this.#deps;
    const { voters } = replicator.status().confState;
    const better: bigint[] = [];
    return new Promise((resolve, reject) => {
      const asked = voters
        .filter((id) => id !== replicator.memberId)
        .map(async (id) => {
          if (await isBetter(id, voters)) better.push(id);
          if (better.length >= majority(voters.length)) resolve(better);
        });
      Promise.all(asked).then(() => resolve([]), reject);
    });
  }

  /** A member is not better if it does not answer, or if it cannot be elected. */
  async #diskDelayOf(id: bigint, voters: readonly bigint[]): Promise<number> {
    const delay = answerIn(await ask(this.#deps.replicator, id, DISK_DELAY));
    return delay !== undefined && this.#canWin(delay.reached, voters) ? delay.ms : Number.POSITIVE_INFINITY;
  }

  /** Whether a voter that reaches these members can be elected without the vote of this one. */
  #canWin(reached: readonly string[], voters: readonly bigint[]): boolean {
    const others = voters.filter((other) => other !== this.#deps.replicator.memberId && reached.includes(hexId(other)));
    return others.length + 1 >= majority(voters.length);
  }
}
