import type { KeyValue } from "../../../../proto/generated/mvccpb.ts";
import type { WireRange } from "../../../client/key-range.ts";
import type { SupersededNote } from "../../../server/datadir/timeline/split.ts";

export interface PastRequest {
  /** The URL of an archive, or the path of a snapshot file. */
  readonly source: string;
  /** Returns the value of one of pointInTimeFlags, or "". */
  readonly flag: (name: string) => string;
}

/** The snapshot of a superseded member. */
export interface OldSite extends SupersededNote {
  readonly revision: number;
  /** The revision of the key's value, or 0 if the key does not exist. */
  lastChangeOf(key: string): number;
  pairAt(key: string, revision: number): KeyValue | undefined | "compacted";
}

/** The keys of one point in time, in temporary files. */
export interface Past {
  readonly revision: number;
  /** Says where and when the keys are from. */
  readonly description: string;
  /** The archive has nothing from the wanted time or later. */
  readonly endsEarly?: boolean;
  readonly oldSite?: OldSite | undefined;
  /** In the order of the keys. */
  pairs(range: WireRange): Iterator<KeyValue, void>;
  close(): Promise<void>;
}

/** Returns why the past may be older than the time that was wanted, given the cluster's current revision. */
export function doubtAbout(past: Past, revision: number): string | undefined {
  if (!past.endsEarly || revision <= past.revision) return undefined;
  return (
    `the archive ends before that time, at revision ${past.revision}, and the cluster is at ${revision}. Try again after ` +
    "the next upload. If the archive lags, choose a point in time that `quorate archive list` shows"
  );
}
