/** Errors, progress and loading. */
import type { ComponentChildren } from "preact";
import { Button } from "./controls.tsx";
import type { Job, Loaded, Step } from "./hooks.ts";
import { CallError } from "./link.ts";
import { UserText } from "./user-text.tsx";

const ADVICE: Readonly<Record<string, string>> = {
  userEmpty: "Authentication is enabled. Start the console again with --user NAME.",
  authFailed: "Start the console again with the right --user and password.",
  permissionDenied: "The user of this console may not do this.",
  noSpace: "Make room on the page Cluster: compact, defragment, and clear the alarm.",
  compacted: "The history before the last compaction is deleted.",
  noLeader: "The page Health shows which members are missing.",
};

/** Shows nothing without an error. */
export function ErrorNote({ error, retry }: { readonly error: Error | undefined; readonly retry?: () => void }) {
  if (error === undefined) return null;
  const { reason = "", mayBeApplied = false } = error instanceof CallError ? error : {};
  // The frame reports a lost link, and what was being read is read again.
  if (reason === "linkLost" && retry !== undefined) return null;
  return (
    <div class="note critical" role="alert">
      <p>
        <UserText text={error.message.replace(/^etcdserver: /, "")} most={1_000} prose />
      </p>
      {reason in ADVICE && <p>{ADVICE[reason]}</p>}
      {mayBeApplied && <p>The change may have been made nevertheless. Check that before you repeat it.</p>}
      {retry && <Button label="Try again" onClick={retry} />}
    </div>
  );
}

export function Progress({ label, done, total, onCancel }: Step & { readonly onCancel?: () => void }) {
  return (
    <div class="row progress">
      <span>{label}</span>
      {done !== undefined && total ? (
        <progress aria-label={label} value={done} max={total} />
      ) : (
        <progress aria-label={label} />
      )}
      {onCancel && <Button label="Cancel" onClick={onCancel} />}
    </div>
  );
}

/** The progress of a job while it runs, and its error afterwards. */
export function JobStatus({ job }: { readonly job: Job }) {
  if (!job.isRunning) return <ErrorNote error={job.error} />;
  return <Progress label="Working…" {...job.step} onCancel={job.cancel} />;
}

/** Shows the value of `useCall` or `useStream` when it is there, below the error of the last attempt. */
export function Await<T>({ loaded, children }: { loaded: Loaded<T>; children: (value: T) => ComponentChildren }) {
  const { value, error, reload } = loaded;
  return (
    <>
      <ErrorNote error={error} retry={reload} />
      {value !== undefined ? children(value) : error === undefined && <p class="loading">Loading…</p>}
    </>
  );
}
