import type { Connection } from "./connection.ts";
import type { KeyPrefix } from "./key-prefix.ts";
import type { Renewal } from "./lease.ts";
import type { ValueCodec } from "./value-codec.ts";

/** Where and how the keys and values of a program are stored. */
export interface KeyContext<Value> {
  readonly connection: Connection;
  readonly prefix: KeyPrefix;
  readonly codec: ValueCodec<Value>;
  /** Shortens the time for which watches and queues retry after a denial. */
  readonly denialPatienceMs?: number;
  /** For the leases that locks and elections grant themselves. */
  readonly renewal?: Renewal;
}
