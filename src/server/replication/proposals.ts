import { encode } from "../../../proto/codec.ts";
import { ConfChange } from "../../../proto/generated/raftpb.ts";
import { ENTRY_CONF_CHANGE, ENTRY_NORMAL, type Proposal, type SoftState } from "../../../raft/types.ts";
import type { CallLimits } from "../../api/call-limits.ts";
import { ANONYMOUS, type Caller } from "../../api/caller.ts";
import { type ApiError, errors } from "../../api/errors.ts";
import type { Waiter } from "../../api/waiter.ts";
import type { Env, Timer } from "../../platform/env.ts";
import { IntegerTable } from "../../platform/integer-table.ts";
import type { Observer } from "../../platform/metrics/observer.ts";
import { BYTES_PER_WORK } from "../../platform/scheduling/meter.ts";
import type { Limits } from "../config/limits.ts";
import type { Command } from "../state/command.ts";
import { heapBytes } from "../state/commands/lookup.ts";
import { encodeCommand } from "../state/entry.ts";
import type { Applied } from "../state/machine.ts";
import { type QueuedWrite, WriteQueue, type Writer } from "./write-queue.ts";

/**
 * Decides whether a command may still be passed to Raft, and returns its error if not. The command would follow the entries of
 * the log and then `batch`.
 */
export type Guard = (soft: SoftState, batch: readonly Proposal[]) => ApiError | undefined;

interface Pending extends QueuedWrite<Pending> {
  readonly id: bigint;
  readonly proposal: Proposal;
  expiresAt: number;
  readonly guard: Guard | undefined;
  readonly waiter: Waiter<Applied>;
  /** Heap that the command may take when it is applied. */
  readonly heapBytes: number;
  readonly copiedBytes: number;
  readonly isOfClient: boolean;
  /** The term in which it was passed to Raft; 0 while it is held. */
  term: number;
  /** Only the leader of `term` can append it, and only in that term. */
  isBound: boolean;
  /** The serial number of the batch in which it was passed to Raft. */
  serial: number;
  /** The caller was notified. */
  isOver: boolean;
}

export interface ProposalOptions {
  readonly memberId: bigint;
  readonly maxRequestBytes: number;
  readonly requestTimeoutMs: number;
  readonly limits: Limits;
  readonly observer: Pick<Observer, "failedProposals">;
}

const SWEEP_MS = 100;

/**
 * Commands that are not applied yet, each with the caller that waits for it.
 *
 * The command of a client first waits for its turn (write-queue.ts). A command is held until a leader is known, and then passed to
 * Raft. It is held again only if that proposal can never be committed, and it is sent again only to a leader that drops copies.
 * So it is applied at most once (G-7). If a held command fails, it was not applied. If a submitted command fails, its outcome is unknown.
 */
export class Proposals {
  readonly #env: Env;
  readonly #options: ProposalOptions;
  readonly #maxPending: number;
  readonly #maxPendingBytes: number;
  readonly #maxSubmittedBytes: number;
  readonly #wake: () => void;
  /** By the low half of the id (`keyOf`). Every member looks up every entry here, and bigints hash slowly. */
  readonly #pending = new IntegerTable<Pending>();
  readonly #queue: WriteQueue<Pending>;
  #held: Pending[] = [];
  #bytes = 0;
  #heapBytes = 0;
  /**
   * The bytes of slabs that refused proposals have used. An accepted entry keeps its whole slab in memory. So new entries
   * get buffers of their own until as many bytes have been submitted.
   */
  #wastedBytes = 0;
  #copiedBytes = 0;
  /** Size of the proposals that were passed to Raft and are not applied. */
  #submittedBytes = 0;
  /** The term of all these proposals. */
  #submittedTerm = 0;
  #nextId: bigint;
  #sweepTimer: Timer | undefined;
  #stopped = false;

  constructor(env: Env, options: ProposalOptions, wake: () => void) {
    this.#env = env;
    this.#options = options;
    this.#maxPending = options.limits.pendingProposals;
    this.#maxPendingBytes = options.limits.pendingProposalBytes;
    this.#maxSubmittedBytes = options.limits.submittedProposalBytes;
    this.#wake = wake;
    this.#queue = new WriteQueue(options.limits, (pending) => {
      const { limits, expiresAt } = pending;
      if (limits.delayMs !== undefined) limits.delayMs += env.now() - (expiresAt - options.requestTimeoutMs);
      this.#held.push(pending);
    });
    // Member id, start time, counter (G-15). Ids repeat after a restart only if the member made 256 per millisecond.
    this.#nextId = ((options.memberId & 0xffffn) << 48n) | ((BigInt(env.wallClock()) & 0xffffffffffn) << 8n);
  }

  /** Proposals not passed to Raft yet, because no leader is known or a limit is reached. */
  get heldCount(): number {
    return this.#held.length + this.#queue.size;
  }

  /** Requests whose entry is not applied yet. */
  get waitingCount(): number {
    return this.#pending.size;
  }

  isWaiting(id: bigint): boolean {
    return this.#find(id) !== undefined;
  }

  /** Size of the entries of all waiting requests. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Size of the stored values that all waiting requests write again. */
  get copiedBytes(): number {
    return this.#copiedBytes;
  }

  /** Heap that all waiting requests may take when they are applied. */
  get heapBytes(): number {
    return this.#heapBytes;
  }

  nextId(): bigint {
    this.#nextId = BigInt.asUintN(64, this.#nextId + 1n);
    return this.#nextId;
  }

  /**
   * `waiter` receives the result of applying the command on this member, or an ApiError. Throws an ApiError if the
   * command is refused at once. Commands without a `writer` are the member's own: they are few, and are neither queued nor refused.
   */
  propose(
    command: Command,
    callLimits: CallLimits,
    waiter: Waiter<Applied>,
    guard?: Guard,
    caller: Caller = ANONYMOUS,
    writer?: Writer,
  ): void {
    this.#checkOpen(callLimits);
    const id = this.nextId();
    const data = encodeCommand(command, id, this.#options.maxRequestBytes, caller, this.#wastedBytes === 0);
    if (data === undefined) throw errors.requestTooLarge;
    callLimits.proposalListener?.proposed(id);
    const expiresAt = this.#env.now() + this.#options.requestTimeoutMs;
    this.#submit(id, { type: ENTRY_NORMAL, data }, callLimits, expiresAt, guard, waiter, heapBytes(command), writer);
  }

  /** Like `propose`, for a membership change. It has no request timeout, only the caller's deadline (G-6). */
  proposeConfChange(change: Omit<ConfChange, "id">, callLimits: CallLimits, waiter: Waiter<Applied>): void {
    this.#checkOpen(callLimits);
    const id = this.nextId();
    const data = encode(ConfChange, { ...change, id });
    if (data.length > this.#options.maxRequestBytes) throw errors.requestTooLarge;
    if (this.#isOverfull) throw errors.tooManyRequests;
    callLimits.proposalListener?.proposed(id);
    this.#submit(id, { type: ENTRY_CONF_CHANGE, data }, callLimits, Number.POSITIVE_INFINITY, undefined, waiter, 0);
  }

  #checkOpen(callLimits: CallLimits): void {
    if (this.#stopped) throw errors.stopped;
    if (callLimits.aborted) throw errors.canceled;
  }

  #submit(
    id: bigint,
    proposal: Proposal,
    callLimits: CallLimits,
    expiresAt: number,
    guard: Guard | undefined,
    waiter: Waiter<Applied>,
    heapBytes: number,
    writer?: Writer,
  ): void {
    const size = proposal.data.length;
    const copiedBytes = writer?.copiedBytes ?? 0;
    // Created for every request. Listing the fields is much faster than spreading another object.
    const pending: Pending = {
      id,
      proposal,
      limits: callLimits,
      expiresAt,
      guard,
      waiter,
      heapBytes,
      copiedBytes,
      isOfClient: writer !== undefined,
      term: 0,
      isBound: false,
      serial: 0,
      isOver: false,
      cost: size + Math.min(copiedBytes, this.#options.maxRequestBytes) + (writer?.work ?? 0) * BYTES_PER_WORK,
      position: 0,
      usesReserve: false,
      flow: undefined,
      before: undefined,
      after: undefined,
    };
    this.#pending.set(keyOf(id), pending);
    this.#bytes += size;
    this.#heapBytes += heapBytes;
    this.#copiedBytes += copiedBytes;
    const isAdmitted = writer === undefined || this.#queue.add(pending, writer);
    if (writer !== undefined) this.#makeRoomFor(pending);
    if (isAdmitted) this.#held.push(pending);
    this.#sweep();
    this.#wake();
  }

  get #isOverfull(): boolean {
    return this.#pending.size > this.#maxPending || this.#bytes > this.#maxPendingBytes;
  }

  /** Refuses requests of the clients that have the most queued (G-8). Throws if that is the new request. */
  #makeRoomFor(added: Pending): void {
    while (this.#isOverfull) {
      const refused = this.#queue.surplus() ?? added;
      if (refused === added) {
        this.#forget(added);
        throw errors.tooManyRequests;
      }
      this.#finish(refused, errors.tooManyRequests);
    }
  }

  /**
   * Removes and returns the next held proposals in order, about `maxBytes`. Skips canceled requests. Returns none while
   * too many submitted bytes are not applied: otherwise a burst would overflow the queue to the leader and be dropped.
   * `isBound` is the result of Raft's `bindsProposals`.
   */
  takeHeld(maxBytes: number, soft: SoftState, isBound = false, serial = 0): readonly Proposal[] {
    // Those of an earlier term may be proposed again, and must keep their place.
    if (this.#submittedBytes > 0 && this.#submittedTerm !== soft.term) return [];
    this.#submittedTerm = soft.term;
    this.#queue.fillWindow();
    const batch: Proposal[] = [];
    let bytes = 0;
    let taken = 0;
    for (const pending of this.#held) {
      const size = pending.proposal.data.length;
      if (batch.length > 0 && bytes + size > maxBytes) break;
      if (this.#submittedBytes > 0 && this.#submittedBytes + size > this.#maxSubmittedBytes) break;
      taken++;
      if (pending.isOver) continue;
      const refusal = pending.limits.aborted ? errors.canceled : pending.guard?.(soft, batch);
      if (refusal !== undefined) {
        this.#finish(pending, refusal);
        continue;
      }
      pending.term = soft.term;
      pending.isBound = isBound;
      pending.serial = serial;
      bytes += size;
      this.#submittedBytes += size;
      this.#wastedBytes = Math.max(0, this.#wastedBytes - size);
      batch.push(pending.proposal);
    }
    this.#held = taken === this.#held.length ? [] : this.#held.slice(taken);
    return batch;
  }

  /** The commands that are bound to `term` and still have a caller, by the serial number of their batch and in their order. */
  boundTo(term: number): ReadonlyMap<number, readonly Proposal[]> {
    // A membership change was checked against the members that ran before the loss.
    const bound = [...this.#pending.values()].filter(
      (pending) => pending.isBound && pending.term === term && pending.proposal.type === ENTRY_NORMAL,
    );
    const batches = new Map<number, Proposal[]>();
    for (const { serial, proposal } of bound.sort((a, b) => a.serial - b.serial || (a.id < b.id ? -1 : 1))) {
      const batch = batches.get(serial);
      if (batch === undefined) batches.set(serial, [proposal]);
      else batch.push(proposal);
    }
    return batches;
  }

  /** A request does not time out while the apply of its own entry makes progress. */
  appliedInPart(requestId: bigint): void {
    const pending = this.#find(requestId);
    if (pending !== undefined) pending.expiresAt = this.#env.now() + this.#options.requestTimeoutMs;
  }

  /** Ends the request with this id, whose entry was applied, and returns its caller. Undefined if no caller waits. */
  takeCaller(requestId: bigint): Waiter<Applied> | undefined {
    const pending = this.#find(requestId);
    if (pending === undefined) return undefined;
    this.#queue.applied(pending);
    this.#forget(pending);
    return pending.waiter;
  }

  /**
   * Called when the first entry of the leader of `term` was applied. No entry of an earlier term can follow it. So a
   * proposal that is bound to such a term and still waits is never committed, and its command is held again.
   *
   * An unbound proposal may still be on its way to a leader. It fails now with an unknown outcome, because the timeout would
   * not tell the caller more. A membership change fails too, because it was checked against the members that ran before.
   */
  leaderEntryApplied(term: number): void {
    if (this.#submittedTerm >= term) return;
    const again: Pending[] = [];
    for (const pending of this.#pending.values()) {
      if (pending.term === 0) continue;
      if (pending.isBound && pending.proposal.type === ENTRY_NORMAL) {
        pending.term = 0;
        this.#submittedBytes -= pending.proposal.data.length;
        again.push(pending);
      } else this.#finish(pending, errors.timeoutLeaderFailure);
    }
    if (again.length === 0) return;
    this.#held = [...again.sort((a, b) => (a.id < b.id ? -1 : 1)), ...this.#held];
    this.#wake();
  }

  /** Fails the chosen commands of clients if they are in no log and on their way to none. The outcome of the others is still open. */
  refuseHeld(refusal: ApiError, isChosen: (limits: CallLimits) => boolean): void {
    for (const pending of this.#pending.values()) {
      if (pending.term === 0 && pending.isOfClient && isChosen(pending.limits)) this.#finish(pending, refusal);
    }
  }

  /** Fails all requests with errors.stopped. */
  stop(): void {
    this.#stopped = true;
    this.#sweepTimer?.cancel();
    for (const pending of this.#pending.values()) this.#finish(pending, errors.stopped);
    this.#held = [];
  }

  /** Compares the whole id: a request of another member or of a previous process can have the same low half. */
  #find(id: bigint): Pending | undefined {
    const pending = this.#pending.get(keyOf(id));
    return pending?.id === id ? pending : undefined;
  }

  #finish(pending: Pending, error: ApiError): void {
    if (pending.isOver) return;
    this.#forget(pending);
    this.#options.observer.failedProposals++;
    pending.waiter.fail(error);
  }

  #forget(pending: Pending): void {
    pending.isOver = true;
    this.#pending.delete(keyOf(pending.id));
    this.#bytes -= pending.proposal.data.length;
    this.#heapBytes -= pending.heapBytes;
    this.#copiedBytes -= pending.copiedBytes;
    this.#queue.ended(pending);
    if (pending.term === 0) {
      const { data } = pending.proposal;
      if (data.length < data.buffer.byteLength) this.#wastedBytes += data.length;
      pending.limits.proposalListener?.withdrawn();
      return;
    }
    this.#submittedBytes -= pending.proposal.data.length;
    if (this.heldCount > 0) this.#wake();
  }

  /** One coarse timer serves all requests: timeouts last seconds, and there can be tens of thousands of requests. */
  #sweep(): void {
    if (this.#sweepTimer !== undefined) return;
    const idleMs = (): number => this.#env.idleMs?.() ?? 0;
    const [since, idleBefore] = [this.#env.now(), idleMs()];
    this.#sweepTimer = this.#env.setTimer(() => {
      this.#sweepTimer = undefined;
      const now = this.#env.now();
      for (const pending of this.#pending.values()) {
        if (pending.limits.aborted) {
          // A held request is dropped. A submitted one may still be applied, but its caller is gone.
          this.#finish(pending, errors.canceled);
        } else if (pending.limits.deadline !== undefined && now >= pending.limits.deadline) {
          this.#finish(pending, errors.deadlineExceeded);
        } else if (now >= pending.expiresAt) {
          // If it is still held, it had no leader or no turn during the whole request timeout (G-14).
          this.#finish(pending, pending.term === 0 ? errors.deadlineExceeded : errors.timeout);
        }
      }
      this.#held = this.#held.filter((pending) => !pending.isOver);
      const hasQueue = this.#queue.size > 0;
      this.#queue.adapt((idleMs() - idleBefore) / (now - since));
      if (hasQueue) this.#wake();
      if (this.#pending.size > 0) this.#sweep();
    }, SWEEP_MS);
  }
}

const words = new DataView(new ArrayBuffer(8));

/**
 * The low 32 bits as a small integer of the engine. They are unique among the waiting requests: ids count up, and no
 * request waits while four billion others arrive.
 */
export function keyOf(id: bigint): number {
  words.setBigUint64(0, id);
  return words.getInt32(4);
}
