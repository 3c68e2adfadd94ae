import { rpcs } from "../../proto/generated/services.ts";
import { inBackground } from "./background.ts";
import { CALL_OPTIONS, type CallOptions } from "./connection.ts";
import { outlastDenials } from "./denials.ts";
import type { KeyContext } from "./key-context.ts";
import { Keys } from "./keys.ts";
import { checkOptions } from "./known-options.ts";
import { LeaseLostError } from "./lease.ts";
import { put } from "./operations.ts";
import { type Pair, pairOf } from "./pair.ts";
import { warnOfEtcd3, warnUnlessCandidate } from "./queue-warnings.ts";
import { HOLD_OPTIONS, type HoldOptions } from "./recipes/hold-options.ts";
import { type Candidacy, type Leading, lead } from "./recipes/lead.ts";
import { CompactedError } from "./request-error.ts";
import { TURN_OPTIONS, Turn, type TurnOptions } from "./turn.ts";
import { bytes } from "./value-codec.ts";
import { retryWhileUnavailable } from "./wait-queue.ts";

export interface Leader<Value> {
  readonly value: Value;
  /** The token of its Leadership. */
  readonly token: number;
}

/** The leadership of this program. */
export interface Leadership<Value> extends Turn {
  /** Changes the value that others see. Rejects with a LeaseLostError if this program is no longer the leader. */
  proclaim(value: Value): Promise<void>;
}

const BY_CREATION = 2;
const ASCENDING = 1;

/** One of several programs leads. Its value, such as an address, is visible to all. */
export class Election<Value> {
  readonly #context: KeyContext<Value>;
  readonly #keys: Keys<Value>;
  readonly #name: string;

  constructor(context: KeyContext<Value>, name: string) {
    this.#context = context;
    this.#keys = new Keys(context);
    this.#name = name;
  }

  /** Resolves when this program leads. */
  async campaign(value: Value, options: TurnOptions = {}): Promise<Leadership<Value>> {
    checkOptions("campaign()", options, TURN_OPTIONS);
    const turn = await Turn.wait(this.#context, this.#name, value, options);
    void warnOfEtcd3(this.#context, "election", this.#name);
    const proclaim = async (next: Value): Promise<void> => {
      turn.signal.throwIfAborted();
      const { succeeded } = await this.#keys
        .transaction()
        .if(turn.guard)
        .do(put(turn.key, next, { keepLease: true }))
        .commit({ repeat: true, signal: turn.signal });
      if (!succeeded) throw new LeaseLostError("this program leads no longer");
    };
    return Object.assign(turn, { proclaim });
  }

  /**
   * Calls `work` whenever this program becomes the leader. The function must end when its signal is aborted. The client then
   * campaigns again, and also if a request of the function fails because of an outage. Resolves after the signal of the options
   * or the end of the client, and when the function returns while it leads. Rejects with any other error of the function, and with
   * an error that no retry can cure.
   */
  async lead(value: Value, work: (leading: Leading) => unknown, options: HoldOptions = {}): Promise<void> {
    checkOptions("lead()", options, HOLD_OPTIONS);
    // The value of another candidate need not be readable.
    const raw = new Election({ ...this.#context, codec: bytes }, this.#name);
    const candidacy: Candidacy = {
      connection: this.#context.connection,
      campaign: (given) => this.campaign(value, given),
      first: async (signal) => (await raw.#first({ signal })).pair,
    };
    return await inBackground(() => lead(candidacy, work, options));
  }

  /** Returns undefined if there is no leader. */
  async leader(options: CallOptions = {}): Promise<Leader<Value> | undefined> {
    checkOptions("leader()", options, CALL_OPTIONS);
    const { pair } = await this.#first(options);
    return pair && leaderOf(pair);
  }

  /** Yields the current leader, and then each new leader and each new value. Waits while there is no leader. */
  async *leaders(options: { readonly signal?: AbortSignal } = {}): AsyncGenerator<Leader<Value>, void, undefined> {
    checkOptions("leaders()", options, { signal: true });
    const { signal } = options;
    const stopping = signal === undefined ? {} : { signal };
    let last: Pair<Value> | undefined;
    const again = <Result>(step: () => Promise<Result>): Promise<Result> =>
      inBackground(() => outlastDenials(this.#context.connection, "leaders()", step, signal));
    const read = () => retryWhileUnavailable(() => this.#first({ signal }), signal);
    for (let hasRead = false; ; hasRead = true) {
      const { pair, revision } = await (hasRead ? again(read) : read());
      if (pair !== undefined && pair.modRevision !== last?.modRevision) yield leaderOf(pair);
      last = pair;
      try {
        const range = pair?.key ?? { prefix: `${this.#name}/` };
        await using watch = await again(() =>
          this.#keys.watch(range, { after: { revision, changes: 0 }, ...stopping }),
        );
        for await (const change of watch) {
          // The leader has changed: read the first key again.
          if (pair === undefined || change.type === "delete") break;
          last = change;
          yield leaderOf(change);
        }
      } catch (error) {
        // After a compaction, the first key is read again.
        if (!(error instanceof CompactedError)) throw error;
      }
    }
  }

  /** Reads the key that was created first, which is the leader's. */
  async #first(options: CallOptions): Promise<{ readonly pair: Pair<Value> | undefined; readonly revision: number }> {
    const { kvs, header } = await this.#context.connection.call(
      rpcs.KVRange,
      {
        ...this.#context.prefix.range({ prefix: `${this.#name}/` }),
        sortTarget: BY_CREATION,
        sortOrder: ASCENDING,
        limit: 1,
      },
      { ...options, isRepeatable: true },
    );
    const pair = kvs[0] && pairOf(kvs[0], this.#context);
    if (pair !== undefined) warnUnlessCandidate(this.#name, pair.key, pair.lease);
    return { pair, revision: header?.revision ?? 0 };
  }
}

function leaderOf<Value>({ value, createRevision }: Pair<Value>): Leader<Value> {
  return { value, token: createRevision };
}
