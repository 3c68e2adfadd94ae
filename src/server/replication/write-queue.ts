import type { CallLimits } from "../../api/call-limits.ts";
import type { Intake, Origin } from "../../api/caller.ts";
import { type FairItem, FairQueue, type Flow } from "../../platform/fair-queue.ts";
import { hostOf } from "../../platform/network/address.ts";
import type { Limits } from "../config/limits.ts";
import { WriteWindow } from "./write-window.ts";

export interface QueuedWrite<T> extends FairItem<T> {
  readonly limits: CallLimits;
  /** Its position in the window. 0 until it is admitted. */
  position: number;
  usesReserve: boolean;
}

/** Whose share a command uses. */
export interface Writer {
  /** A user, the name in a certificate, "", or a symbol for commands that have a share of their own. */
  readonly name: string | symbol;
  readonly origin: Origin;
  /** See `workOf`. */
  readonly work: number;
  /** The size of the stored values that the command writes again. Default: 0. */
  readonly copiedBytes?: number;
}

/** A share of the smallest window. Connections that have nothing queued can use it at once. */
const RESERVE_SHARE = 1 / 32;
/** Other connections are always read. */
const isGreedy = ({ size, cost }: Flow<unknown>): boolean => size > 1 && cost > 64 << 10;

/** Decides when the commands of clients go to Raft: at once while the window has room, and otherwise in a fair order. */
export class WriteQueue<T extends QueuedWrite<T>> {
  readonly #window: WriteWindow;
  readonly #limits: Limits;
  readonly #onAdmitted: (write: T) => void;
  readonly #queue = new FairQueue<T>();
  readonly #paused = new Map<Intake, Flow<T>>();
  #reserve: number;

  constructor(limits: Limits, onAdmitted: (write: T) => void) {
    this.#window = new WriteWindow(limits);
    this.#limits = limits;
    this.#onAdmitted = onAdmitted;
    this.#reserve = limits.writeWindowCost * RESERVE_SHARE;
  }

  get size(): number {
    return this.#queue.size;
  }

  /** Returns true if the write is admitted at once. Otherwise `onAdmitted` gets it later. */
  add(write: T, { name, origin }: Writer): boolean {
    if (this.#queue.size > 0 || !this.#window.hasRoomForBurst) {
      const { peer = "", intake } = origin;
      const path = [name, intake?.host ?? hostOf(peer), intake ?? peer];
      if (write.cost > this.#reserve || this.#queue.has(path)) {
        this.#queue.push(path, write);
        if (intake !== undefined && write.flow !== undefined && this.#isCrowded && isGreedy(write.flow)) {
          this.#paused.set(intake, write.flow);
          intake.pause();
        }
        return false;
      }
      write.usesReserve = true;
      this.#reserve -= write.cost;
    }
    write.position = this.#window.admit(write.cost);
    return true;
  }

  /** Above half of the limits for waiting requests, further ones wait in their clients. */
  get #isCrowded(): boolean {
    const { pendingProposals, pendingProposalBytes } = this.#limits;
    return 2 * this.#queue.size > pendingProposals || 2 * this.#queue.cost > pendingProposalBytes;
  }

  fillWindow(): void {
    while (this.#queue.size > 0 && this.#window.hasRoom) this.#admitNext();
  }

  applied(write: T): void {
    this.#window.applied(write.position);
  }

  /** Called every 100 ms while writes wait, with the share of that time in which the event loop was idle. */
  adapt(idleShare: number): void {
    this.#window.resize(this.#queue.size > 0, idleShare);
    for (const [intake, flow] of this.#paused) {
      if (isGreedy(flow)) continue;
      this.#paused.delete(intake);
      intake.resume();
    }
    // All commands in the window may be lost. Only one more can show that.
    if (this.#window.checkStalled()) this.#admitNext();
  }

  #admitNext(): void {
    const write = this.#queue.shift();
    if (write === undefined) return;
    write.position = this.#window.admit(write.limits.aborted ? 0 : write.cost);
    this.#onAdmitted(write);
  }

  /** The write to refuse if too many wait. */
  surplus(): T | undefined {
    return this.#queue.surplus();
  }

  /** Called once for each write, whatever its outcome. */
  ended(write: T): void {
    this.#queue.remove(write);
    if (write.usesReserve) this.#reserve += write.cost;
    if (this.#paused.size === 0 || this.#isCrowded) return;
    for (const intake of this.#paused.keys()) intake.resume();
    this.#paused.clear();
  }
}
