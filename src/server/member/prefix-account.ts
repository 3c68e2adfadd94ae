import type { KeyVersion, Mvcc } from "../../../storage/mvcc/mvcc.ts";
import type { Tally } from "../../../storage/mvcc/prefix-tallies.ts";
import { Code, Refusal } from "../../api/errors.ts";
import { afterPrefix } from "../../api/key-intervals.ts";
import { keyText } from "../../api/key-text.ts";
import type { Meter, Sliced } from "../../platform/scheduling/meter.ts";
import type { PrefixQuota } from "../config/prefix-quotas.ts";
import type { Amount } from "../state/prefix-growth.ts";
import { visitSlice } from "../state/slices.ts";

export type Unit = keyof Amount;

/** The use of one prefix, and the room that writes in flight hold there. */
export class PrefixAccount {
  readonly quota: PrefixQuota;
  readonly #tally: Tally;
  /** The use is this plus the tally. Undefined until the keys are counted. */
  #base: Amount | undefined;
  readonly #reserved: Amount = { keys: 0, bytes: 0 };
  /** The writes that wait for the next release. Each is the first of a queue. */
  #blocked: (() => void)[] = [];
  /** Resolves when the keys are counted. Undefined before the count begins. */
  counted: Promise<void> | undefined;
  /** Resolves when the last write in the queue of this prefix is decided. */
  queue: Promise<unknown> = Promise.resolve();
  /** The memory of the writes in that queue. */
  queuedBytes = 0;

  constructor(quota: PrefixQuota, tally: Tally) {
    this.quota = quota;
    this.#tally = tally;
  }

  get used(): Amount | undefined {
    const base = this.#base;
    return base && { keys: base.keys + this.#tally.keys, bytes: base.bytes + this.#tally.bytes };
  }

  /** Counts the keys at the current revision, which the caller must pin. */
  *count(mvcc: Mvcc, meter: Meter): Sliced<void> {
    const { prefix, keys, bytes } = this.#tally;
    const revision = mvcc.currentRevision;
    const base = { keys: 0 - keys, bytes: 0 - bytes };
    const add = (version: KeyVersion): boolean => {
      base.keys++;
      base.bytes += mvcc.valueBytes(version);
      meter.passed(1);
      return true;
    };
    // The row that a restore writes to raise the revision has the empty key.
    for (let from: string | undefined = prefix || "\0"; from !== undefined; ) {
      if (meter.isSpent) yield;
      from = visitSlice(mvcc, from, afterPrefix(prefix), revision, meter, add);
    }
    this.#base = base;
  }

  /** Whether this much fits beside the writes in flight, without passing a write that waits for them. */
  takesAtOnce({ keys, bytes }: Amount): boolean {
    const base = this.#base;
    if (base === undefined || this.#blocked.length > 0) return false;
    return (
      base.keys + this.#tally.keys + this.#reserved.keys + keys <= this.quota.keys &&
      base.bytes + this.#tally.bytes + this.#reserved.bytes + bytes <= this.quota.bytes
    );
  }

  /** Negative if the prefix is above its limit, or its keys are not counted yet. */
  room(unit: Unit): number {
    return this.quota[unit] - (this.used?.[unit] ?? Infinity);
  }

  reserved(unit: Unit): number {
    return this.#reserved[unit];
  }

  reserve({ keys, bytes }: Amount): void {
    this.#reserved.keys += keys;
    this.#reserved.bytes += bytes;
  }

  release({ keys, bytes }: Amount): void {
    this.#reserved.keys -= keys;
    this.#reserved.bytes -= bytes;
    if (this.#blocked.length === 0) return;
    for (const resume of this.#blocked) resume();
    this.#blocked = [];
  }

  nextRelease(): Promise<void> {
    return new Promise((resolve) => this.#blocked.push(resolve));
  }

  refusal(unit: Unit, added: number): Refusal {
    const use = `it has ${this.used?.[unit]} of ${this.quota[unit]} ${unit}${added > 0 ? `, and this write adds ${added}` : ""}`;
    return new Refusal(
      Code.ResourceExhausted,
      `quorate: the quota of the prefix "${keyText(this.quota.prefix)}" is exceeded: ${use}: delete keys there, or raise --prefix-quota`,
    );
  }
}
