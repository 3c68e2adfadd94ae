import type { KeyPrefix } from "./key-prefix.ts";
import type { ValueCodec } from "./value-codec.ts";

/** How the keys and values of a program are stored in the cluster. */
export interface Format<Value> {
  readonly prefix: KeyPrefix;
  readonly codec: ValueCodec<Value>;
}
