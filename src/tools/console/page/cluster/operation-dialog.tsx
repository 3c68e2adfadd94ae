import type { ComponentChildren } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { sizeText } from "../../../cli/terminal/size-text.ts";
import { bytesOf, visible } from "../../../cli/terminal/text.ts";
import type { Progress as Report } from "../../cluster/operations.ts";
import type { Operation } from "../../cluster/plans.ts";
import type { Preview } from "../../cluster/routes.ts";
import { items, save } from "../api.ts";
import { Button } from "../controls.tsx";
import { Command } from "../copy.tsx";
import { Dialog } from "../dialog.tsx";
import { Await, Progress } from "../feedback.tsx";
import { RETRY_MS, useCall, useDebounce, useJob } from "../hooks.ts";
import { UserText } from "../user-text.tsx";

export interface OperationProps {
  readonly title: string;
  /** The text of the button that carries it out. */
  readonly action: string;
  readonly danger?: boolean;
  /** Undefined while the fields are incomplete. */
  readonly operation: Operation | undefined;
  readonly onClose: () => void;
  readonly onPromote?: (member: string) => void;
  /** The fields of the form. */
  readonly children?: ComponentChildren;
}

/** Shows what an operation will do, then its progress, then its outcome. */
export function OperationDialog(props: OperationProps) {
  const [confirmed, setConfirmed] = useState<Confirmed>();
  const onEscape = useRef(props.onClose);
  if (confirmed === undefined) onEscape.current = props.onClose;
  return (
    <Dialog title={props.title} onClose={() => onEscape.current()}>
      {confirmed === undefined ? (
        <Form {...props} onConfirm={setConfirmed} />
      ) : (
        <Run {...props} {...confirmed} onEscape={onEscape} onBack={() => setConfirmed(undefined)} />
      )}
    </Dialog>
  );
}

interface Confirmed {
  readonly operation: Operation;
  readonly facts: string[];
}

function Form(props: OperationProps & { readonly onConfirm: (confirmed: Confirmed) => void }) {
  const { operation, action, danger, children, onClose, onConfirm } = props;
  const typed = JSON.stringify(operation);
  const [asked, setAsked] = useState(operation);
  useDebounce(typed, () => setAsked(operation));
  const preview = useCall("cluster.preview", asked && { operation: asked });
  const { value, reload } = preview;
  // A plan does not change while the user reads it. A refusal is checked again, because its reason may end.
  useDebounce(value, () => value !== undefined && "refusal" in value && reload(), RETRY_MS);
  const plan = value !== undefined && "facts" in value && typed === JSON.stringify(asked) ? value : undefined;
  const submit = (event: Event): void => {
    event.preventDefault();
    if (asked && plan) onConfirm({ operation: asked, facts: [...plan.facts] });
  };
  return (
    <form class="stack operation" onSubmit={submit}>
      {children}
      <div class="stack preview" aria-live="polite">
        {asked === undefined ? (
          <p class="muted">Fill in the fields to see what will happen.</p>
        ) : (
          <Await loaded={preview}>{(shown) => <PreviewView preview={shown} />}</Await>
        )}
      </div>
      <div class="actions">
        <Button label="Cancel" onClick={onClose} />
        <button type="submit" class={danger ? "danger" : "primary"} disabled={plan === undefined}>
          {action}
        </button>
      </div>
    </form>
  );
}

/** The sentences contain the names of members. */
const sentences = (texts: readonly string[], Tag: "li" | "p") =>
  texts.map((text) => (
    <Tag key={text}>
      <UserText prose text={text} most={2_000} />
    </Tag>
  ));

function PreviewView({ preview }: { readonly preview: Preview }) {
  if ("refusal" in preview) return <div class="note critical">{sentences([preview.refusal], "p")}</div>;
  const { steps, effects, warnings } = preview;
  return (
    <>
      <h3>What will happen</h3>
      <ol class={steps.length === 1 ? "single" : ""}>{sentences(steps, "li")}</ol>
      <div class="muted">{sentences(effects, "p")}</div>
      {warnings.length > 0 && <div class="note warning">{sentences(warnings, "p")}</div>}
    </>
  );
}

async function carryOut({ operation, facts }: Confirmed, signal: AbortSignal, show: (report: Report) => void) {
  if (operation.kind !== "backup") {
    const ifStopped = "It is unknown whether the work has begun. Check the list of members before you try again.";
    show({ kind: "step", text: "Checking that the cluster is as in the preview", ifStopped });
    for await (const report of items("cluster.run", { operation, facts }, signal)) show(report);
    return;
  }
  const ifStopped = "There is no backup. If a download has begun, the browser marks it as failed.";
  const copied = (bytes: number): void => show({ kind: "step", text: `Copied ${sizeText(bytes)}`, ifStopped });
  copied(0);
  const bytes = await save(
    "cluster.backup",
    { member: operation.member, isOwnState: operation.isOwnState, facts },
    signal,
    copied,
  );
  const text = `The backup has ${sizeText(bytes)}, and its checksum is right. It is among the downloads of your browser.`;
  show({ kind: "done", text });
}

type Latest = { readonly [Kind in Report["kind"]]?: Report & { readonly kind: Kind } };
type RunProps = OperationProps &
  Confirmed & { readonly onEscape: { current: () => void }; readonly onBack: () => void };

function Run({ operation, facts, onEscape, onClose, onBack, onPromote }: RunProps) {
  const job = useJob();
  const [{ step, start, promotable, failed }, setLatest] = useState<Latest>({});
  const [done, setDone] = useState<readonly string[]>([]);
  const [isOver, setOver] = useState(false);
  const [isCanceled, setCanceled] = useState(false);
  const box = useRef<HTMLDivElement>(null);
  const show = (report: Report): void => {
    if (report.kind === "done") {
      setDone((last) => [...last, report.text]);
      setLatest(({ start: _started, ...last }) => last);
    } else setLatest((last) => ({ ...last, [report.kind]: report }));
  };
  useEffect(() => {
    void job.run((signal) => carryOut({ operation, facts }, signal, show)).then(() => setOver(true));
  }, []);
  // The button that had the focus is gone.
  useEffect(() => box.current?.focus(), [isOver]);
  const cancel = (): void => {
    setCanceled(true);
    job.cancel();
  };
  onEscape.current = isOver ? onClose : cancel;
  const interruption =
    job.error && (isCanceled ? "Canceled." : `Interrupted: ${job.error.message.replace(/\.$/, "")}.`);
  const problem = interruption ?? failed?.text;
  const isOpen = job.error !== undefined || failed?.isUnknown === true;
  return (
    <div class="stack operation" ref={box} tabIndex={-1}>
      <div role="log" aria-label="Finished steps">
        <ul class="finished">{sentences(done, "li")}</ul>
      </div>
      {start && (
        <section class="stack" aria-label="Start the new member">
          <h3>Run this on the machine of the new member</h3>
          <Command text={start.command} />
          <ul class="muted">{sentences(start.notes, "li")}</ul>
        </section>
      )}
      {!isOver && (
        <Progress label={visible(bytesOf(step?.text ?? "Working"))} done={step?.fraction} total={1} onCancel={cancel} />
      )}
      {problem !== undefined && (
        <div class={`note ${isCanceled ? "warning" : "critical"}`} role="alert">
          {sentences(isOpen && step ? [problem, step.ifStopped] : [problem], "p")}
        </div>
      )}
      {isOver && (
        <div class="actions">
          {problem !== undefined && <Button label="Back to the preview" onClick={onBack} />}
          <Button
            label={problem === undefined ? "Done" : "Close"}
            class={promotable ? "" : "primary"}
            onClick={onClose}
          />
          {promotable && <Button label="Promote…" class="primary" onClick={() => onPromote?.(promotable.member)} />}
        </div>
      )}
    </div>
  );
}
