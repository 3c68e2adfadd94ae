/** Lists that reach into the history page by page. */
import { useState } from "preact/hooks";
import type { Past } from "../../values/history.ts";
import { call, type RequestOf, type ResponseOf } from "../api.ts";
import { Button } from "../controls.tsx";
import { JobStatus } from "../feedback.tsx";
import { type Job, type Loaded, useCall, useJob } from "../hooks.ts";

type Name = "values.history" | "values.changes" | "values.deleted";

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
