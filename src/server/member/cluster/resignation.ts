import { majority } from "../../../../raft/quorum.ts";
import { hexId } from "../../../api/ids.ts";
import { durationText } from "../../../platform/metrics/slow-steps.ts";
import { answerIn, ask, type Question } from "../../peer/question.ts";
import type { Leadership } from "../../replication/leadership.ts";
import type { Replicator } from "../../replication/replicator.ts";
import type { Trouble } from "../../replication/stall-detector.ts";
import type { ServiceCheck } from "../service/service-check.ts";
import { askLinks, ECHO_BYTES, echoes } from "../service/service-questions.ts";

export interface ResignationDeps extends Pick<Replicator, "env" | "log"> {
  readonly replicator: Replicator;
  readonly leadership: Leadership;
  readonly service: Pick<ServiceCheck, "trouble" | "replication" | "areEntriesBlocked">;
  /** A voter with a higher rank is a better successor. */
  readonly rankOf: (id: bigint) => number;
  readonly electionMs: number;
}

/** The route at which a member answers with `stallsText`. Members of etcd and of Quorate 0.1 do not have it. */
export const STALLS: Question<{ readonly ms: number; readonly reached: readonly string[] }> = {
  method: "GET",
  path: "/quorate/strain",
  // A blocked leader needs long to read the answer.
  timeoutMs: (electionMs) => 5 * electionMs,
  read({ body }) {
    const [ms = "", ...reached] = body.toString().trim().split(" ");
    return /^\d+$/.test(ms) ? { ms: Number(ms), reached } : undefined;
  },
};

/**
 * Tells a voter that the leader has stepped down. The heartbeats of that leader can wait for seconds on its slow link, and this call
 * has another connection. The body has the id and the term of the leader. Members of etcd and of Quorate before 0.7 do not have the route.
 */
export const RESIGNED: Question<true> = {
  method: "POST",
  path: "/quorate/resigned",
  timeoutMs: (electionMs) => 2 * electionMs,
  read: () => true,
};

/** Reads the body of RESIGNED. */
export function resignedLeaderIn(body: Buffer): { readonly id: bigint; readonly term: number } | undefined {
  const [, id, term] = /^([0-9a-f]{1,16}) (\d{1,15})$/.exec(body.toString()) ?? [];
  return id === undefined ? undefined : { id: BigInt(`0x${id}`), term: Number(term) };
}

/** The `StallDetector.worstMs` of this member, followed by the ids of the voters that it reaches. */
export function stallsText({ stalls, machine, transport }: Replicator): string {
  const reached = machine.confState.voters.filter((id) => transport.activeSince(id) !== undefined);
  return [Math.round(stalls.worstMs), ...reached.map(hexId)].join(" ");
}

/** Another member is better only if it has at most this share of the leader's trouble. Less would cause needless elections. */
const BETTER_SHARE = 0.25;
/** A leader that finds no better members asks again after this share of an election timeout. */
const RETRY_SHARE = 0.25;
/** The slowest link that a cluster supports: 1 Mbit/s. */
const SLOWEST_BYTES_PER_MS = 125;
/** In election timeouts. Without an answer about their links, the others count as better only after this wait. */
const UNANSWERED_WAIT = 1.8;
/**
 * In election timeouts. The links of the others may be just as bad, so the pause between two resignations for a link doubles.
 * It does not apply if the echoes of the others arrive, and those of the leader do not.
 */
const LINK_PAUSE = { first: 15, longest: 600 };
/** In election timeouts. An echo needs less on the slowest link, even next to other transfers. */
const ECHO_TIMEOUT = 1;
/** The same for a leader that still commits. The write for which it waits may be filling its link. */
const PATIENT_ECHO_TIMEOUT = 2.5;

const CAUSES = {
  disk: "its disk is too slow",
  "event loop": "its event loop is blocked again and again",
  link: "its entries do not reach a majority in time",
  "large packets": "large packets do not cross its links to a majority in time",
} as const;

/**
 * A leader in trouble gives up the leadership if a majority without it is clearly better. With fewer, the next leader would have
 * to wait for this member, too, or could not even be elected. So if all disks are slow, the leader stays.
 */
export class Resignation {
  readonly #deps: ResignationDeps;
  #nextAttemptAt = 0;
  #hasWarned = false;
  #resignedFor: keyof typeof CAUSES | undefined;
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
    const { env, log, replicator, service, electionMs } = this.#deps;
    const { trouble, replication } = service;
    if (replicator.stalls.isFit && trouble === undefined) {
      if (this.#resignedFor !== undefined) log.info({ cause: this.#resignedFor }, "recovered, and may lead again");
      this.#resignedFor = undefined;
      this.#hasWarned = false;
    }
    if (replication?.hasLostVoter && trouble === undefined && replication.promptForMs >= electionMs) {
      replication.hasLostVoter = false;
      void this.#resignIfUnreachable();
    }
    if (trouble === undefined || !replicator.isLeader || env.now() < this.#nextAttemptAt) return;
    if (trouble.cause === "link" && !this.#hasBadLink) return;
    this.#nextAttemptAt = Number.POSITIVE_INFINITY;
    void this.#resign(trouble).finally(() => {
      this.#nextAttemptAt = env.now() + RETRY_SHARE * electionMs;
    });
  }

  /** An election fails calls and restarts all leases. A link that is only slow is worth that if it stays slow. */
  get #hasBadLink(): boolean {
    const { areEntriesBlocked, replication } = this.#deps.service;
    return areEntriesBlocked || replication?.staysSlow === true;
  }

  #leadsIn(term: number): boolean {
    const { replicator } = this.#deps;
    return replicator.isLeader && replicator.role.term === term && !replicator.isStopping;
  }

  /**
   * A leader still commits if its link drops only the large packets that come in. But no follower can forward a large write. The
   * only sign is that such a follower falls silent, because its responses wait behind the write. An overloaded link can lose
   * the echo too, but it also delays the commits.
   */
  async #resignIfUnreachable(): Promise<void> {
    const { log, replicator, service, electionMs } = this.#deps;
    const { term } = replicator.role;
    const better = await this.#betterMajority((id, voters) => this.#hasBetterLinks(id, voters, PATIENT_ECHO_TIMEOUT));
    const { replication } = service;
    if (better.length === 0 || replication === undefined || !this.#leadsIn(term)) return;
    if (replication.promptForMs < PATIENT_ECHO_TIMEOUT * electionMs) {
      // The test is repeated when the commits are prompt again.
      replication.hasLostVoter = true;
      return;
    }
    this.#resignedFor = "large packets";
    replicator.observer.resignations++;
    log.warn({ cause: "link" }, `the leader gives up the leadership because ${CAUSES["large packets"]}`);
    this.#resignedForLink();
    this.#stepDown(term);
  }

  async #resign({ cause, ms }: Trouble): Promise<void> {
    const { log, replicator, leadership, service, rankOf } = this.#deps;
    const { term } = replicator.role;
    const better = await this.#betterMajority(async (id, voters) =>
      cause === "link"
        ? await this.#hasBetterLinks(id, voters, ECHO_TIMEOUT)
        : (await this.#stallsOf(id, voters)) <= BETTER_SHARE * ms,
    );
    const hasRecovered = cause === "link" && !(service.trouble?.cause === cause && this.#hasBadLink);
    if (!this.#leadsIn(term) || hasRecovered) return;
    const fields = { cause, delay: durationText(ms) };
    const [successor] = replicator
      .status()
      .progress.filter(({ id }) => better.includes(id))
      .sort((a, b) => rankOf(b.id) - rankOf(a.id) || b.match - a.match);
    if (successor === undefined) {
      if (!this.#hasWarned) log.warn(fields, `the leader stays although ${CAUSES[cause]}: no majority is better`);
      this.#hasWarned = true;
      return;
    }
    this.#resignedFor = cause;
    replicator.observer.resignations++;
    log.warn({ ...fields, to: hexId(successor.id) }, `the leader gives up the leadership because ${CAUSES[cause]}`);
    // A transfer would have to send the successor the entries that are stuck.
    if (cause === "link") this.#resignedForLink();
    else await leadership.transferTo(successor.id);
    if (this.#leadsIn(term)) this.#stepDown(term);
  }

  /** A voter that does not get the call notices the resignation after an election timeout without heartbeats. */
  #stepDown(term: number): void {
    const { replicator } = this.#deps;
    replicator.enqueue({ kind: "stepDown" });
    const body = Buffer.from(`${hexId(replicator.memberId)} ${term}`);
    for (const id of replicator.raft.voters)
      if (id !== replicator.memberId) void ask(replicator, id, RESIGNED, { body });
  }

  #resignedForLink(): void {
    const { env, replicator, electionMs } = this.#deps;
    replicator.stalls.troubled();
    const longestMs = LINK_PAUSE.longest * electionMs;
    const isRepeated = env.now() < this.#linkPause.until + longestMs;
    const ms = isRepeated ? Math.min(2 * this.#linkPause.ms, longestMs) : LINK_PAUSE.first * electionMs;
    this.#linkPause = { ms, until: env.now() + ms };
  }

  /** Whether this voter gets large messages to a majority much sooner than this leader does. */
  async #hasBetterLinks(id: bigint, voters: readonly bigint[], echoTimeout: number): Promise<boolean> {
    const { env, replicator, service, electionMs } = this.#deps;
    const askedAt = env.now();
    const answer = await askLinks(replicator, id);
    if (answer === "down" || service.replication === undefined) return false;
    if (answer === "unknown") return this.#isOverdue(id);
    const { waitedMs, awaitedBytes, staysSlow } = service.replication;
    const losesEcho = async (): Promise<boolean> => !(await echoes(replicator, id, echoTimeout));
    // The entries may wait for the voter's disk. Quorate before 0.6 reports its stalls, and etcd does not.
    if (answer === "unsupported") {
      if (!this.#isOverdue(id)) return false;
      return (await this.#stallsOf(id, voters)) <= BETTER_SHARE * waitedMs || (await losesEcho());
    }
    const { echoMs, delayMs } = answer;
    if (echoMs === undefined) return false;
    const sendingMs = echoMs * Math.max(1, awaitedBytes / ECHO_BYTES);
    const isFaster = waitedMs >= electionMs && Math.max(delayMs, sendingMs) <= BETTER_SHARE * waitedMs;
    if (isFaster && staysSlow && env.now() >= this.#linkPause.until) return true;
    // A link that is merely full delays the question too. If only the echo is lost, the size of the entries does not matter.
    const questionMs = env.now() - askedAt - echoMs;
    const isPrompt = Math.max(delayMs, echoMs, questionMs) <= BETTER_SHARE * ECHO_TIMEOUT * electionMs;
    return ((isFaster && this.#hasBadLink) || isPrompt) && (await losesEcho());
  }

  /**
   * Whether the voter answers heartbeats, and the slowest link would have delivered the entries by now. A link that drops large
   * packets also drops a TLS handshake, and with it all questions.
   */
  #isOverdue(id: bigint): boolean {
    const { env, replicator, service, electionMs } = this.#deps;
    if (!this.#hasBadLink || !service.replication?.hears(id) || env.now() < this.#linkPause.until) return false;
    const { waitedMs, awaitedBytes } = service.replication;
    const sendingMs = (awaitedBytes * (replicator.raft.voters.length - 1)) / SLOWEST_BYTES_PER_MS;
    return waitedMs >= UNANSWERED_WAIT * electionMs + sendingMs;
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

  /** A member is not better if it does not answer, or if it would need the vote of this one to be elected. */
  async #stallsOf(id: bigint, voters: readonly bigint[]): Promise<number> {
    const { replicator } = this.#deps;
    const stalls = answerIn(await ask(replicator, id, STALLS));
    if (stalls === undefined) return Number.POSITIVE_INFINITY;
    const others = voters.filter((other) => other !== replicator.memberId && stalls.reached.includes(hexId(other)));
    const canWin = others.length + 1 >= majority(voters.length);
    return canWin ? stalls.ms : Number.POSITIVE_INFINITY;
  }
}
