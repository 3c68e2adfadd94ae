import { must } from "../../../raft/assert.ts";
import type { KeyVersion, Mvcc } from "../../../storage/mvcc/mvcc.ts";
import type { PrefixTallies, Tally } from "../../../storage/mvcc/prefix-tallies.ts";
import { type CallLimits, limitsOf, withLimits } from "../../api/call-limits.ts";
import { Code, Refusal } from "../../api/errors.ts";
import { afterPrefix } from "../../api/key-intervals.ts";
import { keyText } from "../../api/key-text.ts";
import type { Waiter } from "../../api/waiter.ts";
import type { Env } from "../../platform/env.ts";
import { Job } from "../../platform/scheduling/job.ts";
import type { Meter, Sliced } from "../../platform/scheduling/meter.ts";
import type { PrefixQuota } from "../config/prefix-quotas.ts";
import type { Part } from "../replication/part.ts";
import type { Scope } from "../replication/scope.ts";
import type { Command } from "../state/command.ts";
import type { StateMachine } from "../state/machine.ts";
import { currentGrowth, type Growth, mostGrowth, type PrefixGrowth } from "../state/prefix-growth.ts";
import { visitSlice } from "../state/slices.ts";

interface Amount {
  keys: number;
  bytes: number;
}

interface Account {
  readonly quota: PrefixQuota;
  readonly tally: Tally;
  /** The use is this plus the tally. Undefined until the keys are counted. */
  base: Amount | undefined;
  counting: Promise<void> | undefined;
  /** The growth of the writes that this member has admitted, and that have not ended. */
  readonly reserved: Amount;
}

export interface PrefixUse {
  readonly quota: PrefixQuota;
  /** Undefined until the keys are counted. */
  readonly used: Readonly<Amount> | undefined;
}

export interface PrefixQuotaDeps {
  readonly env: Env;
  readonly scope: Scope;
  readonly machine: Pick<StateMachine, "mvcc" | "leases">;
  readonly onFatal: (error: unknown) => void;
}

/**
 * Limits the current keys of prefixes. The member that receives a write checks it before it enters the log, so the state does not
 * depend on the setting. The keys are counted in the background after the start, and the store then follows their changes.
 */
export class PrefixQuotas implements Part {
  readonly #deps: PrefixQuotaDeps;
  readonly #tallies: PrefixTallies;
  readonly #accounts = new Map<Tally, Account>();
  #nextRelease: { readonly promise: Promise<void>; readonly resolve: () => void } | undefined;

  constructor(quotas: readonly PrefixQuota[], deps: PrefixQuotaDeps) {
    this.#deps = deps;
    this.#tallies = deps.machine.mvcc.tally(quotas.map(({ prefix }) => prefix));
    for (const quota of quotas) {
      const tally = must(this.#tallies.of(quota.prefix), "a quota has no tally");
      this.#accounts.set(tally, {
        quota,
        tally,
        base: undefined,
        counting: undefined,
        reserved: { keys: 0, bytes: 0 },
      });
    }
  }

  start(): void {
    const countAll = async (): Promise<void> => {
      for (const account of this.#accounts.values()) if (!this.#deps.scope.hasEnded) await this.#counted(account);
    };
    countAll().catch((error: unknown) => this.#deps.scope.hasEnded || this.#deps.onFatal(error));
  }

  uses(): PrefixUse[] {
    return Array.from(this.#accounts.values(), ({ quota, base, tally }) => ({
      quota,
      used: base && { keys: base.keys + tally.keys, bytes: base.bytes + tally.bytes },
    }));
  }

  /** Returns an upper bound of the growth if even that fits. Otherwise the command needs `admit`. */
  growthIfFits(command: Command): Growth | undefined {
    const growth = mostGrowth(this.#tallies, command);
    for (const part of growth) if (!this.#fits(part, true)) return undefined;
    return growth;
  }

  /**
   * Tries the command on the current state. Calls `submit` in the step in which it finds room. Rejects if a prefix is full. If only
   * the writes in flight fill it, the command waits for them, because they may write the same keys or fail.
   */
  async admit(command: Command, call: CallLimits, submit: (growth: Growth) => void): Promise<void> {
    const { env, machine } = this.#deps;
    for (const { tally } of mostGrowth(this.#tallies, command)) {
      const account = this.#accountOf(tally);
      if (account.base === undefined) await withLimits(env, this.#counted(account), call);
    }
    for (;;) {
      const growth = await this.#run(call, (meter) => currentGrowth(machine, this.#tallies, command, meter));
      const excess = growth.find((part) => !this.#fits(part, false));
      if (excess !== undefined) throw this.#refusal(excess);
      if (growth.every((part) => this.#fits(part, true))) return submit(growth);
      this.#nextRelease ??= deferred();
      await withLimits(env, this.#nextRelease.promise, call);
    }
  }

  /** Holds the room until the reservation gets the result of the write, or is released. */
  reserve(growth: Growth, waiter: Waiter<unknown>): Reservation {
    this.#addReserved(growth, 1);
    return new Reservation(growth, waiter, this.#release);
  }

  readonly #release = (growth: Growth): void => {
    this.#addReserved(growth, -1);
    this.#nextRelease?.resolve();
    this.#nextRelease = undefined;
  };

  #addReserved(growth: Growth, sign: 1 | -1): void {
    for (const { tally, keys, bytes } of growth) {
      const { reserved } = this.#accountOf(tally);
      reserved.keys += sign * keys;
      reserved.bytes += sign * bytes;
    }
  }

  /** Each limit applies only if the write adds to it. So a prefix with too many keys still takes a longer value. */
  #fits({ tally, keys, bytes }: PrefixGrowth, countsReserved: boolean): boolean {
    const { quota, base, reserved } = this.#accountOf(tally);
    if (keys === 0 && bytes === 0) return true;
    if (base === undefined) return false;
    return (
      (keys === 0 || base.keys + tally.keys + (countsReserved ? reserved.keys : 0) + keys <= quota.keys) &&
      (bytes === 0 || base.bytes + tally.bytes + (countsReserved ? reserved.bytes : 0) + bytes <= quota.bytes)
    );
  }

  #refusal(excess: PrefixGrowth): Refusal {
    const { tally } = excess;
    const { quota, base } = this.#accountOf(tally);
    const unit = this.#fits({ ...excess, bytes: 0 }, false) ? "bytes" : "keys";
    const used = must(base, "a write was refused before the count")[unit] + tally[unit];
    return new Refusal(
      Code.ResourceExhausted,
      `quorate: the quota of the prefix "${keyText(quota.prefix)}" is exceeded: it has ${used} of ${quota[unit]} ${unit}, ` +
        `and this write adds ${excess[unit]}: delete keys there, or raise --prefix-quota`,
    );
  }

  #accountOf(tally: Tally): Account {
    return this.#accounts.get(tally) as Account;
  }

  /** A write starts the count of its prefix at once, so it does not wait for the other prefixes. */
  #counted(account: Account): Promise<void> {
    const { scope, machine } = this.#deps;
    account.counting ??= this.#run(limitsOf(scope.signal), (meter) => baseOf(machine.mvcc, account.tally, meter)).then(
      (base) => {
        account.base = base;
      },
    );
    return account.counting;
  }

  #run<Result>(call: CallLimits, work: (meter: Meter) => Sliced<Result>): Promise<Result> {
    const { env, machine } = this.#deps;
    const pin = machine.mvcc.pin(machine.mvcc.currentRevision);
    return new Job(env.scheduler.lanes.reads, call).run(work).finally(pin.release);
  }
}

/** A class instead of closures, because each put creates one. */
class Reservation implements Waiter<unknown> {
  readonly #growth: Growth;
  readonly #waiter: Waiter<unknown>;
  readonly #release: (growth: Growth) => void;

  constructor(growth: Growth, waiter: Waiter<unknown>, release: (growth: Growth) => void) {
    this.#growth = growth;
    this.#waiter = waiter;
    this.#release = release;
  }

  release(): void {
    this.#release(this.#growth);
  }

  succeed(response: unknown): void {
    this.release();
    this.#waiter.succeed(response);
  }

  fail(error: unknown): void {
    this.release();
    this.#waiter.fail(error);
  }
}

/** Counts the keys of a prefix at the current revision, and subtracts the tally of that revision. */
function* baseOf(mvcc: Mvcc, { prefix, keys, bytes }: Tally, meter: Meter): Sliced<Amount> {
  const revision = mvcc.currentRevision;
  const base = { keys: 0 - keys, bytes: 0 - bytes };
  const count = (version: KeyVersion): boolean => {
    base.keys++;
    base.bytes += mvcc.valueBytes(version);
    meter.passed(1);
    return true;
  };
  // The row that a restore writes to raise the revision has the empty key.
  for (let from: string | undefined = prefix || "\0"; from !== undefined; ) {
    if (meter.isSpent) yield;
    from = visitSlice(mvcc, from, afterPrefix(prefix), revision, meter, count);
  }
  return base;
}

function deferred(): { promise: Promise<void>; resolve: () => void } {
  let resolve = (): void => undefined;
  const promise = new Promise<void>((resolved) => {
    resolve = resolved;
  });
  return { promise, resolve };
}
