/** An import first checks the whole file against the cluster. It then writes only what it has announced. */
import { useMemo, useState } from "preact/hooks";
import type { ImportedPair, ImportFile } from "../../../cli/key-files/file-content.ts";
import { readImportFile, refuseLargeFile } from "../../../cli/key-files/import-file.ts";
import { batchesOf, type Plan, type Present, planImport } from "../../../cli/key-files/import-plan.ts";
import { keysText, numberText } from "../../../cli/terminal/count-text.ts";
import { call } from "../api.ts";
import { Button } from "../controls.tsx";
import { Dialog } from "../dialog.tsx";
import { JobStatus } from "../feedback.tsx";
import { useJob, type Work } from "../hooks.ts";
import { List } from "../lists.tsx";
import { UserText } from "../user-text.tsx";

/** A file, and what the cluster has for each of its entries. */
interface Checked {
  readonly file: ImportFile;
  readonly present: ReadonlyMap<string, Present>;
}

interface Outcome {
  readonly written: number;
  readonly total: number;
  readonly skipped: readonly string[];
}

export function ImportKeys({ prefix, onClose }: { readonly prefix: string; readonly onClose: () => void }) {
  const job = useJob();
  const [checked, setChecked] = useState<Checked>();
  const [withLeased, setWithLeased] = useState(false);
  const plan = useMemo(
    () => checked && planImport(checked.file, checked.present, { prefix, withLeased }),
    [checked, prefix, withLeased],
  );
  const [outcome, setOutcome] = useState<Outcome>();

  const choose = (input: HTMLInputElement): void => {
    // A file can be dropped at any time. Its name must not stand above the plan of another file.
    if (job.isRunning) input.value = "";
    const file = input.files?.[0];
    if (file === undefined) return;
    setChecked(undefined);
    setWithLeased(false);
    setOutcome(undefined);
    void job.run(async (signal, report) => {
      try {
        setChecked(await check(file, prefix, signal, report));
      } catch (error) {
        throw signal.aborted ? new Error("Canceled. Nothing was changed.") : error;
      }
    });
  };

  const write: Work = async (signal, report) => {
    const { puts } = plan as Plan;
    const skipped: string[] = [];
    let done = 0;
    setChecked(undefined);
    try {
      for (const batch of batchesOf(puts)) {
        report({ label: "Importing", done, total: puts.length });
        // A batch is never interrupted, so that the outcome is known.
        signal.throwIfAborted();
        skipped.push(...(await call("keys.import", { puts: [...batch] })));
        done += batch.length;
      }
    } finally {
      setOutcome({ written: done - skipped.length, total: puts.length, skipped });
    }
  };

  return (
    <Dialog title="Import keys" onClose={job.isRunning ? job.cancel : onClose}>
      <div class="stack">
        <label class="field">
          <span>
            A file in YAML or JSON, with a line such as <code>color: blue</code> for each key
            {prefix !== "" && " below "}
            {prefix !== "" && <UserText bytes={prefix} />}, or an export in base64
          </span>
          <input
            type="file"
            aria-disabled={job.isRunning}
            onClick={(event) => {
              if (job.isRunning) event.preventDefault();
              // Otherwise the same file could not be chosen again.
              else event.currentTarget.value = "";
            }}
            onChange={({ currentTarget }) => choose(currentTarget)}
          />
        </label>
        <div class="stack" role="status">
          {plan && <PlanView plan={plan} />}
          {outcome && <OutcomeView outcome={outcome} />}
        </div>
        {plan !== undefined && plan.leased > 0 && (
          <label>
            <input type="checkbox" checked={withLeased} onChange={() => setWithLeased(!withLeased)} /> Also import keys
            with a lease, such as locks and registrations
          </label>
        )}
        <JobStatus job={job} />
        <div class="actions" hidden={job.isRunning}>
          <Button label={plan?.puts.length ? "Cancel" : "Close"} onClick={onClose} />
          {plan !== undefined && plan.puts.length > 0 && (
            <Button
              label={`Write ${keysText(plan.puts.length)}`}
              class={plan.puts.some(({ modRevision }) => modRevision > 0) ? "danger" : "primary"}
              onClick={() => job.run(write)}
            />
          )}
        </div>
      </div>
    </Dialog>
  );
}

async function check(chosen: File, prefix: string, ...[signal, report]: Parameters<Work>): Promise<Checked> {
  refuseLargeFile(chosen.size);
  report({ label: "Reading the file" });
  const file = readImportFile(new Uint8Array(await chosen.arrayBuffer()), prefix);
  const present = new Map<string, Present>();
  for (const batch of batchesOf(file.entries)) {
    report({ label: "Checking", done: present.size, total: file.entries.length });
    const found = await call("keys.checkImport", { puts: batch.map(({ key, value }) => ({ key, value })) }, signal);
    for (const [at, { key }] of batch.entries()) present.set(key, found[at] as Present);
  }
  // This throws for a file that is refused. The checkbox must not lead to such a plan later.
  planImport(file, present, { prefix, withLeased: true });
  return { file, present };
}

function PlanView({ plan }: { readonly plan: Plan }) {
  const keysWhere = (exists: boolean) => plan.puts.filter((put) => put.modRevision > 0 === exists);
  return (
    <>
      <p>{plan.puts.length > 0 ? "Nothing is changed yet. The import would:" : "There is nothing to import."}</p>
      <KeyList title="add" keys={keysWhere(false)} />
      <KeyList title="overwrite" keys={keysWhere(true)} />
      {plan.unchanged > 0 && <p class="muted">Already the same as in the file: {keysText(plan.unchanged)}.</p>}
      {plan.skipped > 0 && <p>Skipped: {keysText(plan.skipped)} with a lease.</p>}
      {plan.warnings.map((warning) => (
        <p key={warning} class="note warning">
          {warning}
        </p>
      ))}
    </>
  );
}

function OutcomeView({ outcome: { written, total, skipped } }: { readonly outcome: Outcome }) {
  return (
    <>
      <p class={written === total ? "note ok" : "note warning"}>
        Imported {numberText(written)} of {keysText(total)}.{" "}
        {written + skipped.length < total && "Choose the file again to continue."}
      </p>
      <KeyList title="Not written, because others changed them meanwhile:" keys={skipped.map((key) => ({ key }))} />
    </>
  );
}

type Listed = Pick<ImportedPair, "key"> & Partial<ImportedPair>;

function KeyList({ title, keys }: { readonly title: string; readonly keys: readonly Listed[] }) {
  if (keys.length === 0) return null;
  return (
    <details open={keys.length <= 5}>
      <summary>
        <strong>{`${title} ${keysText(keys.length)}`}</strong>
      </summary>
      <List class="key-list" items={keys} show={lineOf} />
    </details>
  );
}

/** Shows the value as it would be stored. */
function lineOf({ key, value }: Listed) {
  return (
    <>
      <UserText bytes={key} />
      {value !== undefined && <span class="muted">{value === "" ? " with an empty value" : " = "}</span>}
      {value && <UserText bytes={atob(value)} most={80} />}
    </>
  );
}
