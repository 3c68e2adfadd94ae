import type { ReadPoint } from "../../../raft/types.ts";
import { type CallLimits, PATIENT } from "../../api/call-limits.ts";
import { type ApiError, errors } from "../../api/errors.ts";
import { promised, type Waiter } from "../../api/waiter.ts";
import type { Env, Timer } from "../../platform/env.ts";
import type { Observer } from "../../platform/metrics/observer.ts";
import { microtask } from "../../platform/microtask.ts";
import type { Limits } from "../config/limits.ts";

export interface ReadOptions {
  readonly requestTimeoutMs: number;
  readonly electionMs: number;
  readonly limits: Limits;
  /** Called when the leader has not answered the request with this id for `afterMs`, before it is asked again. */
  readonly onRetry?: (id: string, afterMs: number) => void;
  readonly observer: Pick<Observer, "failedReads" | "slowReadRounds" | "steps">;
}

const ID_BYTES = 8;
/**
 * The time between the starts of two rounds, for each round in flight. A near leader answers sooner, so it gets one round at a time,
 * which many reads share. With a round trip of 300 ms, a read waits at most 40 ms for its round.
 */
const PAUSE_MS = 5;
const MAX_ROUNDS = 16;
/** Marks the reader that does not wait for the apply. */
const ONLY_CONFIRMED: CallLimits = { ...PATIENT };
/** Whether the member itself reads, and not a client. */
const isOwn = (limits: CallLimits): boolean => limits === PATIENT || limits === ONLY_CONFIRMED;

interface Reader {
  readonly limits: CallLimits;
  readonly expiresAt: number;
  readonly waiter: Waiter<void>;
}

interface Round {
  /** The requests to Raft from this id to `#lastId` were sent after its readers arrived. */
  readonly firstId: bigint;
  readonly startedAt: number;
  askedAt: number;
  readonly readers: readonly Reader[];
}

interface ConfirmedRound {
  readonly index: number;
  readonly readers: readonly Reader[];
}

/**
 * Linearizable reads. All reads of one turn share a request for a read index, called a round.
 *
 * In a round, a quorum confirms that the leader still led *after* the round began, and the leader returns an
 * index. A reader that waits until this member has applied that index sees every write that was acknowledged before the
 * read. So a reader may only join a round that has not started. Rounds overlap if the answers take long.
 *
 * An unanswered request is repeated, because it may be lost. The answer to any later request will do for a round, because
 * that request was sent after its readers arrived. Each request has its own id, because a leader of etcd uses the id to
 * recognize the responses to its heartbeats. With the same id, it could answer a read of another member with an old index:
 * 1. The leader answers request A. A second response to the heartbeats for A is delayed.
 * 2. Another member is elected and commits a write. The old leader gets request B, and then A again.
 * 3. The delayed response arrives. It confirms A and all requests before it, including B.
 */
export class Reads {
  readonly #env: Env;
  readonly #options: ReadOptions;
  readonly #ask: (id: Uint8Array) => void;
  readonly #appliedIndex: () => number;
  #lastId: bigint;
  #waiting: Reader[] = [];
  /** The rounds in flight, oldest first. */
  #rounds: Round[] = [];
  #answeredId = 0n;
  #pause: Timer | undefined;
  /** How long the last answered round took. */
  #answerMs = 0;
  /** Rounds whose read index is known but not applied yet. They are not sorted by index. */
  #confirmed: ConfirmedRound[] = [];
  #count = 0;
  #startScheduled = false;
  /** The promises that callers of `sharedBarrier` and `sharedConfirmation` get until the next round starts. */
  #shared: Map<CallLimits, Promise<void>> | undefined;
  #timer: Timer | undefined;
  #stopped: ApiError | undefined;

  constructor(env: Env, options: ReadOptions, ask: (id: Uint8Array) => void, appliedIndex: () => number) {
    this.#env = env;
    this.#options = options;
    this.#ask = ask;
    this.#appliedIndex = appliedIndex;
    // After a restart, answers to requests of the previous process may still arrive. Their ids must not match new ones.
    this.#lastId = (BigInt(env.wallClock()) << 20n) | BigInt(env.random(1 << 20));
  }

  /** Notifies `waiter` when a local read is linearizable. Throws an ApiError if the read is refused at once. */
  readonly wait = (callLimits: CallLimits, waiter: Waiter<void>): void => {
    if (this.#stopped) throw this.#stopped;
    const isFull = this.#count >= this.#options.limits.pendingReads;
    if (isFull && callLimits !== ONLY_CONFIRMED) throw errors.tooManyRequests;
    this.#count++;
    const expiresAt = this.#expiryOfNew(callLimits);
    this.#waiting.push({ limits: callLimits, expiresAt, waiter });
    this.#scheduleStart();
  };

  /**
   * etcd has one round at a time, so a client's read first waits for the timeout of an unanswered round, and then for its own. The
   * client's timeout often comes first then, and makes it open a new connection, which a balancer can pass to another member.
   * A client that repeats a failed read elsewhere needs the error sooner.
   */
  #expiryOfNew(limits: CallLimits): number {
    const { requestTimeoutMs } = this.#options;
    const now = this.#env.now();
    const before = isOwn(limits) || limits.isMovable ? undefined : this.#rounds[0]?.readers[0];
    return Math.min(before?.expiresAt ?? now, now + requestTimeoutMs) + requestTimeoutMs;
  }

  barrier(callLimits: CallLimits): Promise<void> {
    return promised((waiter) => this.wait(callLimits, waiter));
  }

  /** Like `barrier`, but without deadline. All callers that join the same round get the same promise. */
  sharedBarrier(): Promise<void> {
    return this.#join(PATIENT);
  }

  /** Like `sharedBarrier`, but resolves as soon as a quorum has confirmed the leader. The state may still be stale then. */
  sharedConfirmation(): Promise<void> {
    return this.#join(ONLY_CONFIRMED);
  }

  #join(kind: CallLimits): Promise<void> {
    this.#shared ??= new Map();
    const shared = this.#shared;
    const known = shared.get(kind);
    if (known !== undefined) return known;
    const round = this.barrier(kind);
    shared.set(kind, round);
    // Later callers must not join a round that failed.
    round.catch(() => shared.delete(kind));
    return round;
  }

  /** Receives read indexes from Raft. */
  points(points: readonly ReadPoint[]): void {
    for (const point of points) {
      const id = this.#numberOf(point);
      // The answer to a poll can overtake earlier answers. They are not slow.
      if (id !== 0n && id < this.#answeredId) continue;
      const count = this.#rounds.findLastIndex(({ firstId }) => firstId <= id) + 1;
      if (count === 0) this.#options.observer.slowReadRounds++;
      else this.#answeredId = id;
      for (const round of this.#rounds.splice(0, count)) this.#finish(round, point);
    }
    this.#scheduleStart();
  }

  #finish(round: Round, point: ReadPoint): void {
    const now = this.#env.now();
    this.#answerMs = now - round.startedAt;
    this.#options.observer.steps.add("confirm the leader", round.startedAt, now);
    if (point.index <= this.#appliedIndex()) this.#resolve(round.readers);
    else this.#awaitApply(point.index, round.readers);
  }

  #awaitApply(index: number, readers: readonly Reader[]): void {
    const confirmation = readers.find(({ limits }) => limits === ONLY_CONFIRMED);
    if (confirmation !== undefined) this.#resolve([confirmation]);
    const others = confirmation === undefined ? readers : readers.filter((reader) => reader !== confirmation);
    if (others.length > 0) this.#confirmed.push({ index, readers: others });
  }

  applied(index: number): void {
    if (this.#confirmed.length === 0) return;
    const left: ConfirmedRound[] = [];
    for (const round of this.#confirmed) {
      if (round.index <= index) this.#resolve(round.readers);
      else left.push(round);
    }
    this.#confirmed = left;
  }

  /** Asks the new leader again, because the old one may have lost the current request. */
  leaderChanged(): void {
    if (this.#rounds.length > 0) this.#repeat();
  }

  /** Fails the chosen reads of clients. The reads of the member itself go on. */
  refuseWaiting(error: ApiError, isChosen: (limits: CallLimits) => boolean): void {
    this.#failReaders(({ limits }) => (isOwn(limits) || !isChosen(limits) ? undefined : error));
  }

  stop(reason = errors.stopped): void {
    this.#stopped = reason;
    this.#timer?.cancel();
    this.#pause?.cancel();
    const all = [...this.#waiting, ...[...this.#rounds, ...this.#confirmed].flatMap(({ readers }) => readers)];
    this.#waiting = [];
    this.#shared = undefined;
    this.#rounds = [];
    this.#confirmed = [];
    for (const { waiter } of all) waiter.fail(reason);
  }

  #scheduleStart(): void {
    const { length } = this.#rounds;
    if (this.#startScheduled || this.#waiting.length === 0 || length >= MAX_ROUNDS) return;
    const newest = this.#rounds.at(-1);
    if (newest !== undefined && this.#pause !== undefined) return;
    const pauseMs = newest === undefined ? 0 : newest.startedAt + length * PAUSE_MS - this.#env.now();
    if (pauseMs > 0) {
      this.#pause = this.#env.setTimer(() => {
        this.#pause = undefined;
        this.#scheduleStart();
      }, Math.ceil(pauseMs));
      return;
    }
    this.#startScheduled = true;
    this.#env.scheduler.first(() => this.#start());
  }

  #start(): void {
    this.#startScheduled = false;
    if (this.#waiting.length === 0) return;
    const now = this.#env.now();
    this.#rounds.push({ firstId: this.#lastId + 1n, startedAt: now, askedAt: now, readers: this.#waiting });
    this.#waiting = [];
    this.#shared = undefined;
    this.#request();
    this.#watchTime();
  }

  /** Returns 0 for an id that this process cannot have used yet. */
  #numberOf({ id }: ReadPoint): bigint {
    if (id.byteLength !== ID_BYTES) return 0n;
    const number = new DataView(id.buffer, id.byteOffset, ID_BYTES).getBigUint64(0);
    return number <= this.#lastId ? number : 0n;
  }

  /** One request serves all rounds in flight. */
  #repeat(): void {
    for (const round of this.#rounds) round.askedAt = this.#env.now();
    this.#request();
  }

  #request(): void {
    const id = new Uint8Array(ID_BYTES);
    new DataView(id.buffer).setBigUint64(0, ++this.#lastId);
    this.#ask(id);
  }

  /** An answer from a distant leader may regularly take longer than `readRetryMs`. */
  #retryAfterMs(): number {
    return Math.max(this.#options.limits.readRetryMs, Math.min(2 * this.#answerMs, this.#options.electionMs));
  }

  #watchTime(): void {
    if (this.#timer !== undefined) return;
    this.#timer = this.#env.setTimer(() => {
      this.#timer = undefined;
      const now = this.#env.now();
      const retryMs = this.#retryAfterMs();
      const [oldest] = this.#rounds;
      if (oldest !== undefined && now - oldest.askedAt >= retryMs) {
        this.#options.onRetry?.(this.#lastId.toString(16).padStart(2 * ID_BYTES, "0"), retryMs);
        this.#repeat();
      }
      this.#failReaders((reader) => expiryOf(reader, now));
      if (this.#count > 0) this.#watchTime();
    }, 100);
  }

  /** Fails each reader for which `errorOf` returns an error, and drops the rounds that have no reader left. */
  #failReaders(errorOf: (reader: Reader) => ApiError | undefined): void {
    const { observer } = this.#options;
    const failed: [Reader, ApiError][] = [];
    const stays = (reader: Reader): boolean => {
      const error = errorOf(reader);
      if (error !== undefined) failed.push([reader, error]);
      return error === undefined;
    };
    const remaining = <T extends Round | ConfirmedRound>(rounds: readonly T[]): T[] =>
      rounds
        .map((round) => ({ ...round, readers: round.readers.filter(stays) }))
        .filter(({ readers }) => readers.length > 0);
    const inFlight = this.#rounds.length;
    this.#waiting = this.#waiting.filter(stays);
    this.#confirmed = remaining(this.#confirmed);
    this.#rounds = remaining(this.#rounds);
    observer.slowReadRounds += inFlight - this.#rounds.length;
    observer.failedReads += failed.length;
    this.#count -= failed.length;
    this.#scheduleStart();
    for (const [{ waiter }, error] of failed) waiter.fail(error);
  }

  #resolve(readers: readonly Reader[]): void {
    this.#count -= readers.length;
    // The node first sends and writes what its current turn produced.
    microtask(() => {
      for (const { waiter } of readers) waiter.succeed();
    });
  }
}

function expiryOf({ limits, expiresAt }: Reader, now: number): ApiError | undefined {
  if (limits.aborted) return errors.canceled;
  if (limits.deadline !== undefined && now >= limits.deadline) return errors.deadlineExceeded;
  return now >= expiresAt ? errors.timeout : undefined;
}
