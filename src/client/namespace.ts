import { rpcs } from "../../proto/generated/services.ts";
import { CALL_OPTIONS, type CallOptions } from "./connection.ts";
import { Election } from "./election.ts";
import { withJsonForm } from "./json-form.ts";
import type { KeyContext } from "./key-context.ts";
import { exactKey, type Key } from "./key-range.ts";
import { Keys } from "./keys.ts";
import { checkOptions } from "./known-options.ts";
import { LEASE_OPTIONS, Lease, type LeaseOptions } from "./lease.ts";
import { warnOfEtcd3 } from "./queue-warnings.ts";
import { claimRun } from "./recipes/claim-run.ts";
import { RETRY_OPTIONS, type RetryOptions } from "./recipes/retries.ts";
import { TURN_OPTIONS, Turn, type TurnOptions } from "./turn.ts";
import { bytes, text, type ValueCodec } from "./value-codec.ts";

/** The keys, locks and elections under one prefix. A namespace uses the connection of its client, and ends with it. */
export class Namespace extends Keys<string> {
  readonly #context: KeyContext<string>;

  constructor(context: KeyContext<string>) {
    super(context);
    this.#context = context;
  }

  override namespace(prefix: Key): Namespace {
    return new Namespace({ ...this.#context, prefix: this.#context.prefix.nested(prefix) });
  }

  /** Grants a lease and renews it until it is revoked or the client is closed. */
  async lease(options: LeaseOptions = {}): Promise<Lease> {
    checkOptions("lease()", options, LEASE_OPTIONS);
    return withJsonForm(await Lease.grant(this.#context.connection, options));
  }

  /** Returns the keys of this namespace that have the lease, in order. A key that is no UTF-8 comes as bytes. */
  async keysOfLease(id: bigint, options: CallOptions = {}): Promise<Key[]> {
    checkOptions("keysOfLease()", options, CALL_OPTIONS);
    const { connection, prefix } = this.#context;
    const request = { ID: id, keys: true };
    const { keys } = await connection.call(rpcs.LeaseLeaseTimeToLive, request, { ...options, isRepeatable: true });
    return keys
      .filter((key) => prefix.contains(key))
      .sort()
      .map((key) => exactKey(prefix.strip(key)));
  }

  /**
   * Waits until no other program has the lock of this name. The lock stores its queue under the prefix `NAME/`. Any other
   * key with that prefix blocks the lock. The call rejects if such a key has no lease, and otherwise a warning names it.
   */
  async lock(name: string, options: TurnOptions = {}): Promise<Turn> {
    checkOptions("lock()", options, TURN_OPTIONS);
    const turn = await Turn.wait({ ...this.#context, codec: bytes }, name, new Uint8Array(), options);
    void warnOfEtcd3(this.#context, "lock", name);
    return turn;
  }

  /** Returns undefined if another program has the lock or waits for it. */
  async tryLock(name: string, options: TurnOptions = {}): Promise<Turn | undefined> {
    checkOptions("tryLock()", options, TURN_OPTIONS);
    const turn = await Turn.acquire({ ...this.#context, codec: bytes }, name, new Uint8Array(), options, 0);
    if (turn !== undefined) void warnOfEtcd3(this.#context, "lock", name);
    return turn;
  }

  /**
   * Returns true for at most one call with this name and time, in all programs. Pass the time for which the run was scheduled, not
   * the present time. The key `name` records the claims. The call waits during an outage, until its signal rejects it.
   */
  async claimRun(name: string, scheduled: Date | number, options: RetryOptions = {}): Promise<boolean> {
    checkOptions("claimRun()", options, RETRY_OPTIONS);
    return await claimRun(this.#context, name, scheduled, options);
  }

  election(name: string): Election<string>;
  election<Value>(name: string, codec: ValueCodec<Value>): Election<Value>;
  election(name: string, codec: ValueCodec<unknown> = text as ValueCodec<unknown>): Election<unknown> {
    if (typeof codec?.encode !== "function")
      throw new TypeError("election() takes a codec, and no options. Pass options to campaign().");
    return new Election({ ...this.#context, codec }, name);
  }
}
