import type { KeyValue } from "../../../proto/generated/mvccpb.ts";
import type { WireRange } from "../../client/key-range.ts";

export interface PastRequest {
  /** The URL of an archive, or the path of a snapshot file. */
  readonly source: string;
  /** Returns the value of one of MOMENT_FLAGS, or "". */
  readonly flag: (name: string) => string;
}

/** The keys of one moment, in temporary files. */
export interface Past {
  readonly revision: number;
  /** Says where and when the keys are from. */
  readonly description: string;
  /** In the order of the keys. */
  pairs(range: WireRange): Iterator<KeyValue, void>;
  close(): Promise<void>;
}
