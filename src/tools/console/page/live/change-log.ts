import { createContext } from "preact";
import { useContext, useEffect, useRef, useState } from "preact/hooks";
import type { WatchPosition } from "../../../../client/watch.ts";
import type { Change, Notice } from "../../live/changes.ts";
import { type ItemOf, items, type RequestOf } from "../api.ts";
import { RETRY_MS } from "../hooks.ts";

export type ChangeFilter = Pick<RequestOf<"live.changes">, "prefix" | "part" | "text" | "kind">;

/** "page" reads the next changes of the history, and then pauses. */
type Mode = "live" | "page" | "paused";

interface Log {
  /** The newest first. */
  readonly rows: readonly (Change & { readonly id: number })[];
  readonly notices: readonly Notice[];
  /** The changes after `start`, including those that are no longer in `rows`. */
  readonly total: number;
  readonly start?: WatchPosition | undefined;
  /** The next stream continues here. */
  readonly position?: WatchPosition | undefined;
  /** Where the last pause ended, and the total until then. */
  readonly resumed?: { readonly position: WatchPosition | undefined; readonly total: number };
  readonly last?: ItemOf<"live.changes"> | undefined;
}

export const MOST_ROWS = 200;
const MOST_NOTICES = 5;
/** A new filter applies to the changes that the page has seen, but to no more revisions than these. */
const REFILTERED = 100_000;

const logFrom = (start: WatchPosition | undefined): Log => ({
  rows: [],
  notices: [],
  total: 0,
  start,
  position: start,
});

/** The list outlasts its view, so that the user can look at a key and come back. */
interface Kept {
  log: Log;
  mode: Mode;
  /** The filter of `log`, as JSON. */
  filter?: string;
}

export const emptyKeptLog = (): Kept => ({ log: logFrom(undefined), mode: "live" });
export const KeptLog = createContext(emptyKeptLog());

export const isWarning = ({ kind }: Notice): boolean => kind === "compacted" || kind === "rewound";

function withBatch(log: Log, batch: ItemOf<"live.changes">): Log {
  const total = log.total + batch.count;
  const added = batch.changes.toReversed().map((change, at) => ({ ...change, id: total - at }));
  const notices = [...batch.notices.toReversed(), ...log.notices];
  // Many elections must not push out the news that changes are missing.
  const newest = [...notices.filter(isWarning), ...notices.filter((each) => !isWarning(each))].slice(0, MOST_NOTICES);
  return {
    ...log,
    rows: [...added, ...log.rows].slice(0, MOST_ROWS),
    notices: notices.filter((each) => newest.includes(each)),
    total,
    start: log.start ?? { revision: batch.openedAt, changes: 0 },
    position: batch.position,
    last: batch,
  };
}

/** The newest changes. A pause ends the stream, and the next one continues at its position, so nothing is buffered. */
export function useChangeLog(filter: ChangeFilter) {
  // Not state: a batch and the position after it must be stored in the same step in which the stream may be ended.
  const kept = useContext(KeptLog);
  const running = useRef<AbortController | undefined>(undefined);
  const [{ mode, error }, show] = useState<{ mode: Mode; error?: Error }>({ mode: kept.mode });

  function run(next: Mode, from: Log = kept.log): void {
    running.current?.abort();
    running.current = new AbortController();
    kept.log = from;
    kept.mode = next;
    show({ mode: next });
    if (next !== "paused") void read(next, running.current.signal);
  }

  async function read(next: Mode, signal: AbortSignal): Promise<void> {
    const isPage = next === "page";
    const limit = isPage ? Math.max(1, MOST_ROWS - kept.log.total) : MOST_ROWS;
    const request = { ...filter, after: kept.log.position, limit, isPage };
    try {
      for await (const batch of items("live.changes", request, signal)) {
        if (signal.aborted) return;
        kept.log = withBatch(kept.log, batch);
        show({ mode: next });
      }
      if (!signal.aborted) run("paused");
    } catch (thrown) {
      if (signal.aborted) return;
      show({ mode: next, error: thrown as Error });
      setTimeout(() => signal.aborted || read(next, signal), RETRY_MS);
    }
  }

  function refilter(): void {
    const { start, position } = kept.log;
    const earliest = (position?.revision ?? 0) - REFILTERED;
    const from = start !== undefined && start.revision < earliest ? { revision: earliest, changes: 0 } : start;
    // A position within a revision counts the changes of one range.
    run(mode === "live" ? "live" : "page", logFrom(from && { revision: from.revision, changes: 0 }));
  }

  const filterJson = JSON.stringify(filter);
  useEffect(() => {
    if (kept.filter === filterJson) run(mode);
    else refilter();
    kept.filter = filterJson;
    return () => running.current?.abort();
  }, [filterJson]);

  const { position, total, last } = kept.log;
  return {
    ...kept.log,
    mode,
    error,
    pause: () => run("paused"),
    resume: () =>
      run("live", { ...kept.log, resumed: { position, total }, last: last && { ...last, member: undefined } }),
    clear: () => run(mode === "live" ? "live" : "paused", { ...logFrom(kept.log.position), last }),
    pageFrom: (from: WatchPosition | undefined) => run("page", { ...logFrom(from), last }),
    retry: () => run(mode),
  };
}
