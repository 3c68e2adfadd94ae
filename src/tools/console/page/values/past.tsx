/** Lists that reach into the history page by page. */
import { useEffect, useState } from "preact/hooks";
import type { Past } from "../../values/history.ts";
import { call, type RequestOf, type ResponseOf } from "../api.ts";
import { Button } from "../controls.tsx";
import { ErrorNote, JobStatus } from "../feedback.tsx";
import { type Job, type Loaded, useCall, useJob, useStream } from "../hooks.ts";

type Name = "values.history" | "values.changes" | "values.deleted";

/** The pause before a list is read again. A busy prefix would otherwise be read all the time. */
const FOLLOW_MS = 2_000;

export interface Pages<Page> {
  /** Newest first. A reload keeps only the first page. */
  readonly loaded: Loaded<readonly Page[]>;
  readonly job: Job;
  readonly loadMore: () => void;
}

export function usePast<N extends Name>(name: N, request: RequestOf<N>): Pages<ResponseOf<N>> {
  const first = useCall(name, request);
  const [more, setMore] = useState<readonly ResponseOf<N>[]>([]);
  const job = useJob();
  const pages = first.value && (more[0] === first.value ? more : [first.value]);
  const loadMore = () =>
    job.run(async (signal, report) => {
      const next = (pages?.at(-1) as Past<unknown> | undefined)?.next ?? 0;
      report({ label: `Reading the history before revision ${next + 1}…` });
      setMore([
        ...(pages ?? []),
        await call(name, Object.assign({}, request, { from: next, isThorough: true }), signal),
      ]);
    });
  return { loaded: { ...first, value: pages }, job, loadMore };
}

interface FollowerProps {
  readonly prefix: string;
  readonly pages: Pages<Past<unknown>>;
  /** False if reading the list is so costly that the user has to ask for it. */
  readonly mayFollow: boolean;
}

/** Reads a list again when a key of its prefix has changed, or else offers that. */
export function Follower({ prefix, pages: { loaded, job }, mayFollow }: FollowerProps) {
  const first = loaded.value?.[0];
  const change = useStream("values.nextChange", first && { prefix, after: first.now });
  const isBehind = change.value === true;
  // A reload would take the older pages away from a user who reads them.
  const isFollowing = mayFollow && loaded.value?.length === 1 && !job.isRunning;
  useEffect(() => {
    if (!isBehind || !isFollowing) return undefined;
    const timer = setTimeout(loaded.reload, FOLLOW_MS);
    return () => clearTimeout(timer);
  }, [isBehind, isFollowing, loaded.error]);
  if (change.error !== undefined) return <ErrorNote error={change.error} retry={change.reload} />;
  if (!isBehind || isFollowing) return null;
  return (
    <p class="note notice">
      Keys have changed since this list was read.{" "}
      <Button label="Show newer changes" class="link" onClick={loaded.reload} />
    </p>
  );
}

/** Says how far the list goes, and offers to go further. */
export function PastEnd({ pages: { loaded, job, loadMore } }: { readonly pages: Pages<Past<unknown>> }) {
  const { next = 0, compacted } = loaded.value?.at(-1) ?? {};
  if (compacted !== undefined) {
    return <p class="muted">The history ends at revision {compacted}. A compaction has deleted what was before it.</p>;
  }
  if (next === 0) return <p class="muted">This is the whole history.</p>;
  return (
    <>
      <JobStatus job={job} />
      <p class="row muted">
        This goes back to revision {next + 1}.
        <Button label="Look further back" class="small" onClick={loadMore} />
      </p>
    </>
  );
}
