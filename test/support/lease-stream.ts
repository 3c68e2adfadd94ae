import { decode, encode } from "../../proto/codec.ts";
import { rpcs } from "../../proto/generated/services.ts";
import { inParallel } from "./harness.ts";
import { callQuickly } from "./quick-client/calls.ts";
import type { Connection } from "./quick-client/connection.ts";

const PARALLEL_GRANTS = 250;
const { path, request, response } = rpcs.LeaseLeaseKeepAlive;

/** Many leases that are renewed on one stream, as etcd's Go client does it. */
export class LeaseStream {
  readonly #connect: () => Promise<Connection>;
  /** The time of the last answer for each lease that has not expired. */
  readonly #answeredAt = new Map<bigint, number>();
  readonly #unanswered = new Set<bigint>();
  #stream: { readonly connection: Connection; readonly id: number } | undefined;
  #lost = 0;

  constructor(connect: () => Promise<Connection>) {
    this.#connect = connect;
  }

  async grant(leases: number, ttlSeconds: number): Promise<void> {
    const connection = await this.#connect();
    let left = leases;
    await inParallel(PARALLEL_GRANTS, async () => {
      while (left-- > 0) {
        const { ID } = await callQuickly(connection, rpcs.LeaseLeaseGrant, { TTL: ttlSeconds });
        this.#answeredAt.set(ID, performance.now());
      }
    }).finally(() => connection.close());
  }

  /** Sends a renewal for each lease whose last answer came before this time. Opens a new stream if the last one has ended. */
  async renew(before: number): Promise<void> {
    this.#stream ??= await this.#open();
    const { connection, id } = this.#stream;
    for (const [ID, answeredAt] of this.#answeredAt) {
      if (answeredAt >= before || this.#unanswered.has(ID)) continue;
      this.#unanswered.add(ID);
      connection.send(id, encode(request, { ID }));
    }
  }

  areAnsweredSince(time: number): boolean {
    return [...this.#answeredAt.values()].every((answeredAt) => answeredAt >= time);
  }

  /** Returns the number of leases that were found to have expired since the last call. */
  takeLost(): number {
    const lost = this.#lost;
    this.#lost = 0;
    return lost;
  }

  async #open(): Promise<{ connection: Connection; id: number }> {
    const connection = await this.#connect();
    const id = connection.stream(path, {
      message: (bytes, start, end) => {
        const { ID, TTL } = decode(response, bytes.subarray(start, end));
        this.#unanswered.delete(ID);
        if (TTL > 0) this.#answeredAt.set(ID, performance.now());
        else if (this.#answeredAt.delete(ID)) this.#lost++;
      },
      ended: () => {
        this.#stream = undefined;
        this.#unanswered.clear();
        connection.close();
      },
    });
    if (id === undefined) throw new Error(`no stream for renewals: ${connection.failure}`);
    return { connection, id };
  }
}
