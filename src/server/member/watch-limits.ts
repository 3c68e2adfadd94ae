import type { Limits } from "../config/limits.ts";
import type { WatchLimits } from "../watch/watch-hub.ts";

/** The limits for watches. The size of fragments depends on the largest request that clients may send. */
export function watchLimits(limits: Limits, maxRequestBytes: number): WatchLimits {
  return {
    maxStreamBytes: limits.watchStreamBytes,
    maxStreamResponses: limits.watchStreamResponses,
    mergeFromResponses: limits.watchMergeFromResponses,
    mergedBytes: limits.watchMergedBytes,
    maxQueuedBytes: limits.watchQueuedBytes,
    maxWatchers: limits.watchers,
    maxWatcherKeyBytes: limits.watcherKeyBytes,
    sliceRevisions: limits.watchSliceRevisions,
    sliceBytes: limits.watchSliceBytes,
    sliceWatchers: limits.watchSliceWatchers,
    sliceKeyRevisions: limits.watchSliceKeyRevisions,
    sliceWork: limits.watchSliceWork,
    eventWatchers: limits.watchEventWatchers,
    revisionMatches: limits.watchRevisionMatches,
    revisionEvents: limits.watchRevisionEvents,
    revisionBytes: limits.watchRevisionBytes,
    partBytes: limits.watchPartBytes,
    partCacheBytes: limits.watchQueuedBytes / 2,
    fragmentBytes: maxRequestBytes + limits.watchFragmentOverheadBytes,
  };
}
