import { must } from "../../../raft/assert.ts";
import type { PrefixTallies, Tally } from "../../../storage/mvcc/prefix-tallies.ts";
import { type CallLimits, limitsOf } from "../../api/call-limits.ts";
import { errors } from "../../api/errors.ts";
import type { Waiter } from "../../api/waiter.ts";
import type { Env } from "../../platform/env.ts";
import { Job } from "../../platform/scheduling/job.ts";
import type { Meter, Sliced } from "../../platform/scheduling/meter.ts";
import type { PrefixQuota } from "../config/prefix-quotas.ts";
import type { Part } from "../replication/part.ts";
import type { Scope } from "../replication/scope.ts";
import type { Command } from "../state/command.ts";
import type { StateMachine } from "../state/machine.ts";
import { type Amount, type Growth, mostGrowth, netGrowth, possibleGrowth } from "../state/prefix-growth.ts";
import { PrefixAccount } from "./prefix-account.ts";

export interface PrefixUse {
  readonly quota: PrefixQuota;
  /** Undefined until the keys are counted. */
  readonly used: Readonly<Amount> | undefined;
}

export interface PrefixQuotaDeps {
  readonly env: Env;
  readonly scope: Scope;
  readonly machine: Pick<StateMachine, "mvcc" | "leases">;
  /** Resolves when this member has applied all that was committed before the call. */
  readonly caughtUp: () => Promise<void>;
  readonly requestTimeoutMs: number;
  /** The memory for waiting writes, of which each prefix gets an equal share. */
  readonly queueBytes: number;
  readonly onFatal: (error: unknown) => void;
}

/** A write that may not fit. */
export interface QueuedWrite {
  readonly command: Command;
  readonly call: CallLimits;
  readonly bytes: number;
  /** Resolves when the state is current, and the caller has the permissions. */
  readonly prepare: () => Promise<void>;
  /** Called in the step that finds room. */
  readonly submit: () => void;
}

const UNITS = ["keys", "bytes"] as const;

/**
 * Limits the current keys of prefixes. The member that receives a write checks it before it enters the log, so the state does not
 * depend on the setting. The keys are counted in the background after the start, and the store then follows their changes.
 *
 * The rule: a write that can add to a prefix needs a prefix that is within its limit before and after it. It is not enough that the write
 * adds nothing to the current state. Transactions may delete the same key at several members, or take another branch, without end.
 */
export class PrefixQuotas implements Part {
  readonly #deps: PrefixQuotaDeps;
  readonly #tallies: PrefixTallies;
  readonly #accounts = new Map<Tally, PrefixAccount>();
  #queuedBytes = 0;

  constructor(quotas: readonly PrefixQuota[], deps: PrefixQuotaDeps) {
    this.#deps = deps;
    this.#tallies = deps.machine.mvcc.tally(quotas.map(({ prefix }) => prefix));
    for (const quota of quotas) {
      const tally = must(this.#tallies.of(quota.prefix), "a quota has no tally");
      this.#accounts.set(tally, new PrefixAccount(quota, tally));
    }
  }

  start(): void {
    const { scope, onFatal } = this.#deps;
    const countAll = async (): Promise<void> => {
      for (const account of this.#accounts.values()) if (!scope.hasEnded) await this.#counted(account);
    };
    countAll().catch((error: unknown) => scope.hasEnded || onFatal(error));
  }

  uses(): PrefixUse[] {
    return Array.from(this.#accounts.values(), ({ quota, used }) => ({ quota, used }));
  }

  /** Empty if the command puts no key below a quota. */
  mostGrowth(command: Command): Growth {
    return mostGrowth(this.#tallies, command);
  }

  /** Otherwise the write must be queued. */
  takesAtOnce(growth: Growth): boolean {
    for (const part of growth) if (!this.#accountOf(part).takesAtOnce(part)) return false;
    return true;
  }

  /** Decides the writes of a prefix one by one. Rejects if the write does not fit. `growth` must not be empty. */
  async queue(growth: Growth, write: QueuedWrite): Promise<void> {
    const { env, requestTimeoutMs, queueBytes } = this.#deps;
    const tight = growth.find((part) => !this.#accountOf(part).takesAtOnce(part)) ?? growth[0];
    const account = this.#accountOf(must(tight, "a write without growth was queued"));
    const isAboveShare = account.queuedBytes > queueBytes / this.#accounts.size;
    if (isAboveShare && this.#queuedBytes > queueBytes) throw errors.tooManyRequests;
    const expiresAt = env.now() + requestTimeoutMs;
    account.queuedBytes += write.bytes;
    this.#queuedBytes += write.bytes;
    try {
      await write.prepare();
      for (const part of growth) await this.#counted(this.#accountOf(part));
      const decided = account.queue.then(() => this.#decide(write, expiresAt));
      account.queue = decided.catch(() => undefined);
      await decided;
    } finally {
      account.queuedBytes -= write.bytes;
      this.#queuedBytes -= write.bytes;
    }
  }

  /** If only the writes in flight fill a prefix, this waits for them, because they may write the same keys or fail. */
  async #decide({ command, call, submit }: QueuedWrite, expiresAt: number): Promise<void> {
    const { env, machine } = this.#deps;
    for (;;) {
      if (call.aborted) throw errors.canceled;
      if (env.now() >= Math.min(expiresAt, call.deadline ?? Infinity)) throw errors.deadlineExceeded;
      const tallies = this.#tallies;
      const { possible, net } = await this.#run(call, function* (meter) {
        return {
          possible: yield* possibleGrowth(machine, tallies, command, meter),
          net: yield* netGrowth(machine, tallies, command, meter),
        };
      });
      let blocking: PrefixAccount | undefined;
      for (const part of possible) {
        const account = this.#accountOf(part);
        for (const unit of UNITS.filter((each) => part[each] > 0)) {
          const added = net.find(({ tally }) => tally === part.tally)?.[unit] ?? 0;
          if (Math.max(0, added) > account.room(unit)) throw account.refusal(unit, added);
          if (added + account.reserved(unit) > account.room(unit)) blocking = account;
        }
      }
      if (blocking === undefined) return submit();
      await blocking.nextRelease();
    }
  }

  /** Holds the room until the reservation gets the result of the write, or is released. */
  reserve(growth: Growth, waiter: Waiter<unknown>): Reservation {
    for (const part of growth) this.#accountOf(part).reserve(part);
    return new Reservation(this, growth, waiter);
  }

  release(growth: Growth): void {
    for (const part of growth) this.#accountOf(part).release(part);
  }

  /** For a failed write, which may be in the log all the same. */
  releaseLater(growth: Growth): void {
    const release = (): void => this.release(growth);
    this.#deps.caughtUp().then(release, release);
  }

  #accountOf({ tally }: { readonly tally: Tally }): PrefixAccount {
    return this.#accounts.get(tally) as PrefixAccount;
  }

  /** A write starts the count of its prefix at once, so it does not wait for the other prefixes. */
  #counted(account: PrefixAccount): Promise<void> {
    const { scope, machine } = this.#deps;
    account.counted ??= this.#run(limitsOf(scope.signal), (meter) => account.count(machine.mvcc, meter));
    return account.counted;
  }

  #run<Result>(call: CallLimits, work: (meter: Meter) => Sliced<Result>): Promise<Result> {
    const { env, machine } = this.#deps;
    const pin = machine.mvcc.pin(machine.mvcc.currentRevision);
    return new Job(env.scheduler.lanes.reads, call).run(work).finally(pin.release);
  }
}

class Reservation implements Waiter<unknown> {
  readonly #quotas: PrefixQuotas;
  readonly #growth: Growth;
  readonly #waiter: Waiter<unknown>;

  constructor(quotas: PrefixQuotas, growth: Growth, waiter: Waiter<unknown>) {
    this.#quotas = quotas;
    this.#growth = growth;
    this.#waiter = waiter;
  }

  succeed(response: unknown): void {
    this.#quotas.release(this.#growth);
    this.#waiter.succeed(response);
  }

  fail(error: unknown): void {
    this.#quotas.releaseLater(this.#growth);
    this.#waiter.fail(error);
  }
}
