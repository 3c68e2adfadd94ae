import { type ResponseBudget, SMALL_RESPONSE_BYTES } from "../../api/response-budget.ts";
import type { Env, Timer } from "../../platform/env.ts";
import type { Logger } from "../../platform/logging/log.ts";
import { QuietLog } from "../../platform/logging/quiet-log.ts";

/** One connection may fill this part of the budget. */
const CONNECTION_SHARE = 1 / 4;
/** A connection that reads less than this in that time is closed if others wait for its memory. */
const PROGRESS_BYTES = 64 << 10;
const STALL_MS = 3_000;
const MAX_WAIT_MS = 60_000;

export interface ConnectionBudget extends ResponseBudget {
  /** Called with each change of the bytes that the client has not read. */
  count(bytes: number): void;
  /** Called with true while the transport has already counted the rest of a response. Claims then succeed. */
  reserve(isReserved: boolean): void;
  /** Called when the client has answered a ping. */
  answered(): void;
}

interface Reader {
  readonly peer: string;
  readonly close: () => void;
  readonly ping: (() => void) | undefined;
  /** Since its last ping, the client has neither answered nor made progress with its responses. */
  isSilent: boolean;
  readonly waiting: Set<{ readonly bytes: number; readonly wake: () => void }>;
  unreadBytes: number;
  /** Calls that were woken and have not claimed yet. They need not wait behind others again. */
  turns: number;
  progressAt: number;
  readSince: number;
}

/**
 * Limits the large responses that wait for all clients. When the budget is used up, the connections take turns.
 *
 * A frozen client would hold the memory of its turn until it is closed, and hundreds of them would keep the others waiting for
 * minutes. So while the budget stays full, the waiting connections are pinged. A silent one keeps its place, but gets no turn.
 */
export class UnreadResponses {
  readonly #env: Env;
  readonly #log: QuietLog;
  readonly #limitBytes: () => number;
  readonly #holders = new Set<Reader>();
  readonly #waiting = new Set<Reader>();
  /** The claims of this turn of the event loop. By the next one, the transport counts their bytes. */
  readonly #claims = new Map<Reader, number>();
  #claimedBytes = 0;
  #unreadBytes = 0;
  #isScheduled = false;
  /** Defined while calls wait because all connections together hold too much. */
  #stallTimer: Timer | undefined;

  constructor(env: Env, logger: Logger, limitBytes: () => number) {
    this.#env = env;
    this.#log = new QuietLog(env, logger);
    this.#limitBytes = limitBytes;
  }

  /** `close` ends the connection, which must then count its bytes as gone. `ping` is undefined if the protocol has none. */
  open(peer: string, close: () => void, ping?: () => void): ConnectionBudget {
    const reader: Reader = {
      peer,
      close,
      ping,
      isSilent: false,
      waiting: new Set(),
      unreadBytes: 0,
      turns: 0,
      progressAt: 0,
      readSince: 0,
    };
    let isReserved = false;
    return {
      reserve(isNowReserved) {
        isReserved = isNowReserved;
        if (isReserved) for (const call of reader.waiting) call.wake();
      },
      answered: () => {
        reader.isSilent = false;
        this.#schedule();
      },
      isCrowded: () => reader.unreadBytes > 0 && !isReserved && this.#unreadBytes >= 2 * this.#limitBytes(),
      count: (bytes) => this.#count(reader, bytes),
      claim: (bytes) => bytes <= SMALL_RESPONSE_BYTES || isReserved || this.#claim(reader, bytes),
      whenFree: (bytes, signal) => this.#wait(reader, bytes, signal),
    };
  }

  #count(reader: Reader, bytes: number): void {
    if (bytes === 0) return;
    const wasEmpty = reader.unreadBytes === 0;
    reader.unreadBytes += bytes;
    this.#unreadBytes += bytes;
    if (reader.unreadBytes === 0) this.#holders.delete(reader);
    else if (wasEmpty) this.#holders.add(reader);
    if (bytes < 0) reader.readSince -= bytes;
    if (reader.readSince >= PROGRESS_BYTES) reader.isSilent = false;
    if (wasEmpty || reader.readSince >= PROGRESS_BYTES) {
      reader.progressAt = this.#env.now();
      reader.readSince = 0;
    }
    if (bytes < 0 && this.#waiting.size > 0) this.#schedule();
  }

  #claim(reader: Reader, bytes: number): boolean {
    if (reader.turns > 0) reader.turns--;
    else if (reader.waiting.size > 0 || this.#stallTimer !== undefined) return false;
    if (this.#isFull || !this.#mayHaveTurn(reader)) return false;
    this.#addClaim(reader, bytes);
    return true;
  }

  get #isFull(): boolean {
    return this.#unreadBytes + this.#claimedBytes >= this.#limitBytes();
  }

  #mayHaveTurn(reader: Reader): boolean {
    if (reader.isSilent) return false;
    return reader.unreadBytes + (this.#claims.get(reader) ?? 0) < CONNECTION_SHARE * this.#limitBytes();
  }

  #addClaim(reader: Reader, bytes: number): void {
    this.#claims.set(reader, (this.#claims.get(reader) ?? 0) + bytes);
    this.#claimedBytes += bytes;
    this.#schedule();
  }

  #clearClaims(): void {
    this.#claims.clear();
    this.#claimedBytes = 0;
  }

  #wait(reader: Reader, bytes: number, signal: AbortSignal): Promise<boolean> {
    return new Promise((resolve) => {
      if (signal.aborted) return resolve(true);
      const timer = this.#env.setTimer(() => {
        resolve(false);
        wake();
      }, MAX_WAIT_MS);
      const wake = (): void => {
        signal.removeEventListener("abort", wake);
        reader.waiting.delete(call);
        if (reader.waiting.size === 0) this.#waiting.delete(reader);
        this.#schedule();
        timer.cancel();
        resolve(true);
      };
      const call = { bytes, wake };
      signal.addEventListener("abort", wake);
      reader.waiting.add(call);
      this.#waiting.add(reader);
      this.#schedule();
    });
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#env.nextTurn(() => {
      this.#isScheduled = false;
      this.#wakeSome();
    });
  }

  /** Wakes as many calls as the budget allows. They claim it themselves. */
  #wakeSome(): void {
    this.#clearClaims();
    for (const reader of this.#waiting) {
      if (this.#isFull) break;
      const [call] = reader.waiting;
      if (call === undefined || !this.#mayHaveTurn(reader)) continue;
      this.#addClaim(reader, call.bytes);
      reader.turns++;
      call.wake();
      // The loop visits it again, after the others.
      if (this.#waiting.delete(reader)) this.#waiting.add(reader);
    }
    if (this.#isFull && this.#waiting.size > 0) {
      const since = this.#env.now();
      this.#stallTimer ??= this.#env.setTimer(() => {
        this.#stallTimer = undefined;
        this.#pingWaiting();
        this.#closeStalled(since);
        this.#schedule();
      }, STALL_MS / 4);
    } else {
      this.#stallTimer?.cancel();
      this.#stallTimer = undefined;
    }
    this.#clearClaims();
  }

  #pingWaiting(): void {
    for (const reader of this.#waiting) {
      if (reader.ping === undefined) continue;
      reader.isSilent = true;
      reader.ping();
    }
  }

  /**
   * Closes the largest first, until the stalled connections leave half of the budget. They must have been stalled at `since`
   * already, and had time since then: a pause of this process is not their fault.
   */
  #closeStalled(since: number): void {
    const stalled = [...this.#holders].filter(({ progressAt }) => since - progressAt >= STALL_MS);
    let keptBytes = 0;
    for (const { peer, unreadBytes, close } of stalled.sort((a, b) => a.unreadBytes - b.unreadBytes)) {
      keptBytes += unreadBytes;
      if (keptBytes <= this.#limitBytes() / 2) continue;
      this.#log.warn({ peer, bytes: unreadBytes }, "closed a client connection: its unread responses block others");
      close();
    }
  }
}
