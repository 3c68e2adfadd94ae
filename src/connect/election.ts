import { rpcs } from "../../proto/generated/services.ts";
import { compare } from "./conditions.ts";
import type { CallOptions, Connection } from "./connection.ts";
import type { Format } from "./format.ts";
import { Keys } from "./keys.ts";
import { LeaseLostError } from "./lease.ts";
import { persist } from "./line.ts";
import { put } from "./operations.ts";
import { type Pair, pairOf } from "./pair.ts";
import { CompactedError } from "./request-error.ts";
import { Turn, type TurnOptions } from "./turn.ts";

export interface Leader<Value> {
  readonly value: Value;
  /** The token of its Leadership. */
  readonly token: number;
}

/** The leadership of this program. */
export interface Leadership<Value> extends Turn {
  /** Changes the value that others see. Rejects with a LeaseLostError if this program leads no longer. */
  proclaim(value: Value): Promise<void>;
}

const BY_CREATION = 2;
const ASCENDING = 1;

/** One of several programs leads. Its value, such as an address, is visible to all. */
export class Election<Value> {
  readonly #connection: Connection;
  readonly #format: Format<Value>;
  readonly #keys: Keys<Value>;
  readonly #name: string;

  constructor(connection: Connection, format: Format<Value>, name: string) {
    this.#connection = connection;
    this.#format = format;
    this.#keys = new Keys(connection, format);
    this.#name = name;
  }

  /** Resolves when this program leads. */
  async campaign(value: Value, options: TurnOptions = {}): Promise<Leadership<Value>> {
    const turn = await Turn.wait(this.#connection, this.#format, this.#name, value, options);
    const proclaim = async (next: Value): Promise<void> => {
      turn.signal.throwIfAborted();
      const { succeeded } = await this.#keys
        .transaction()
        .if(compare(turn.key, "createRevision", "=", turn.token))
        .do(put(turn.key, next, { keepLease: true }))
        .commit({ repeat: true, signal: turn.signal });
      if (!succeeded) throw new LeaseLostError("this program leads no longer");
    };
    return Object.assign(turn, { proclaim });
  }

  /** Returns undefined if nobody leads. */
  async leader(options: CallOptions = {}): Promise<Leader<Value> | undefined> {
    const { pair } = await this.#first(options);
    return pair && leaderOf(pair);
  }

  /** Returns the present leader, and then each new one and each new value. While nobody leads, it waits. */
  async *leaders({ signal }: { readonly signal?: AbortSignal } = {}): AsyncGenerator<Leader<Value>, void, undefined> {
    const stopping = signal === undefined ? {} : { signal };
    let last: Pair<Value> | undefined;
    for (;;) {
      const { pair, revision } = await persist(() => this.#first({ signal }), signal);
      if (pair !== undefined && pair.modRevision !== last?.modRevision) yield leaderOf(pair);
      last = pair;
      try {
        const range = pair?.key ?? { prefix: `${this.#name}/` };
        await using watch = await this.#keys.watch(range, { after: revision, ...stopping });
        for await (const change of watch) {
          // Whoever comes first leads now, or comes next.
          if (pair === undefined || change.type === "delete") break;
          last = change;
          yield leaderOf(change);
        }
      } catch (error) {
        // After a compaction, the line is read again.
        if (!(error instanceof CompactedError)) throw error;
      }
    }
  }

  /** The place that was taken first. */
  async #first(options: CallOptions): Promise<{ readonly pair: Pair<Value> | undefined; readonly revision: number }> {
    const { kvs, header } = await this.#connection.call(
      rpcs.KVRange,
      {
        ...this.#format.prefix.range({ prefix: `${this.#name}/` }),
        sortTarget: BY_CREATION,
        sortOrder: ASCENDING,
        limit: 1,
      },
      { ...options, isRepeatable: true },
    );
    return { pair: kvs[0] && pairOf(kvs[0], this.#format), revision: header?.revision ?? 0 };
  }
}

function leaderOf<Value>({ value, createRevision }: Pair<Value>): Leader<Value> {
  return { value, token: createRevision };
}
