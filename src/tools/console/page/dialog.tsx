import type { ComponentChildren } from "preact";
import { useId, useLayoutEffect, useRef } from "preact/hooks";
import { Button } from "./controls.tsx";
import { JobStatus } from "./feedback.tsx";
import { useJob, type Work } from "./hooks.ts";
import { clusters, place } from "./router.ts";

interface DialogProps {
  readonly title: string;
  readonly onClose: () => void;
  readonly wide?: boolean;
  readonly children: ComponentChildren;
}

/** It is open while it is rendered. Escape calls `onClose`, and the focus returns to where it was. */
export function Dialog({ title, onClose, wide = false, children }: DialogProps) {
  const dialog = useRef<HTMLDialogElement>(null);
  const id = useId();
  useLayoutEffect(() => {
    const opener = document.activeElement as HTMLElement | null;
    const element = dialog.current;
    element?.showModal();
    return () => {
      element?.close();
      opener?.focus();
    };
  }, []);
  const cancel = (event: Event): void => {
    // A file input also has this event.
    if (event.target !== dialog.current || !event.cancelable) return;
    event.preventDefault();
    onClose();
  };
  // Browsers let a page refuse Escape only once. `onClose` may only cancel a job, whose result must then be visible.
  const closed = (): void => {
    if (!dialog.current?.isConnected) return;
    dialog.current.showModal();
    onClose();
  };
  return (
    <dialog ref={dialog} class={wide ? "wide" : ""} aria-labelledby={id} onCancel={cancel} onClose={closed}>
      <h2 id={id}>
        {title} {clusters.length > 1 && <span class="badge">{place.value.cluster}</span>}
      </h2>
      {children}
    </dialog>
  );
}

interface ConfirmProps extends DialogProps {
  /** The text of the button, such as "Remove m3". */
  readonly action: string;
  readonly danger?: boolean;
  readonly disabled?: boolean;
  /** The dialog shows its progress and its error, and closes when it has succeeded. */
  readonly run: Work;
}

/** Its children say what will happen, and may have the fields of a form. */
export function Confirm({ action, danger = false, disabled = false, run, children, ...dialog }: ConfirmProps) {
  const job = useJob();
  const submit = async (event: Event): Promise<void> => {
    event.preventDefault();
    if (!disabled && (await job.run(run))) dialog.onClose();
  };
  return (
    <Dialog {...dialog} onClose={job.isRunning ? job.cancel : dialog.onClose}>
      <form class="stack" onSubmit={submit}>
        {children}
        <JobStatus job={job} />
        <div class="actions">
          <Button
            label={job.error === undefined ? "Cancel" : "Close"}
            hidden={job.isRunning}
            onClick={dialog.onClose}
          />
          <button type="submit" class={danger ? "danger" : "primary"} disabled={disabled} aria-disabled={job.isRunning}>
            {action}
          </button>
        </div>
      </form>
    </Dialog>
  );
}
