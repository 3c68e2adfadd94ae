/** An import first checks the whole file against the cluster. It then writes only what it has announced. */
import "./import-dialog.css";
import { useMemo, useState } from "preact/hooks";
import type { ImportedPair, ImportFile } from "../../../cli/key-files/file-content.ts";
import { readImportFile, refuseLargeFile } from "../../../cli/key-files/import-file.ts";
import { batchesOf, type Plan, planImport } from "../../../cli/key-files/import-plan.ts";
import { keysText, numberText } from "../../../cli/terminal/count-text.ts";
import { bytesOf, piecesOf, textOf } from "../../../cli/terminal/text.ts";
import type { CheckedPut } from "../../keys/import-check.ts";
import { announce } from "../announce.tsx";
import { call } from "../api.ts";
import { Button, TextField } from "../controls.tsx";
import { Dialog } from "../dialog.tsx";
import { JobStatus } from "../feedback.tsx";
import { useJob, type Work } from "../hooks.ts";
import { List } from "../lists.tsx";
import { UserText } from "../user-text.tsx";
import { AnyPrefix, refusePrefix } from "./any-prefix.tsx";
import { ImportValue } from "./import-value.tsx";

const LISTED_KEYS = 100;

/** A file, and what the cluster has for each of its entries. */
interface Checked {
  readonly file: ImportFile;
  readonly present: ReadonlyMap<string, CheckedPut>;
}

interface Outcome {
  readonly written: number;
  readonly total: number;
  readonly skipped: readonly string[];
}

export function ImportKeys({ prefix: opened, onClose }: { readonly prefix: string; readonly onClose: () => void }) {
  const job = useJob();
  // A field would change or hide some characters.
  const fixed = piecesOf(opened).some(({ isEscape }) => isEscape) ? opened : "";
  const [typed, setTyped] = useState(textOf(opened.slice(fixed.length)) ?? "");
  const [isAnyPrefix, setAnyPrefix] = useState(false);
  const prefixText = (textOf(fixed) ?? "\ufffd") + typed;
  const [chosen, setChosen] = useState<File>();
  /** The prefix was edited after the last check of the file. */
  const [needsCheck, setNeedsCheck] = useState(false);
  const [checked, setChecked] = useState<Checked>();
  const [withLeased, setWithLeased] = useState(false);
  const plan = useMemo(
    () => checked && planImport(checked.file, checked.present, { withLeased }),
    [checked, withLeased],
  );
  const [outcome, setOutcome] = useState<Outcome>();

  const forgetPlan = (): void => {
    setChecked(undefined);
    setWithLeased(false);
    setOutcome(undefined);
  };

  const startCheck = (file: File): void => {
    forgetPlan();
    setNeedsCheck(false);
    void job.run(async (signal, report) => {
      try {
        if (!isAnyPrefix) refusePrefix(prefixText);
        setChecked(await check(file, fixed + bytesOf(typed), signal, report));
      } catch (error) {
        throw signal.aborted ? new Error("Canceled. Nothing was changed.") : error;
      }
    });
  };

  const choose = (input: HTMLInputElement): void => {
    // A file can be dropped at any time. Its name must not stand above the plan of another file.
    if (job.isRunning) input.value = "";
    const file = input.files?.[0];
    if (file === undefined) return;
    setChosen(file);
    startCheck(file);
  };

  const editPrefix = (text: string, isAllowed = false): void => {
    setTyped(text);
    setAnyPrefix(isAllowed);
    setNeedsCheck(true);
    forgetPlan();
  };
  const checkAgain = needsCheck && chosen !== undefined ? () => startCheck(chosen) : undefined;
  const afterFixed = (
    <span>
      Prefix, after <UserText bytes={fixed} plain />
    </span>
  );

  const write: Work = async (signal, report) => {
    const { puts } = plan as Plan;
    const skipped: string[] = [];
    let done = 0;
    // The first check has left out the keys with a lease.
    for (const batch of withLeased ? batchesOf(puts) : []) {
      const asked = batch.map(({ key, value }) => ({ key, value, wasLeased: false }));
      await call("keys.checkImport", { puts: asked, withLeased }, signal);
    }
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

  const close = (): void => {
    // A second Escape may come just after the first one has stopped the import.
    if (outcome !== undefined && outcome.written < outcome.total) announce(importedText(outcome));
    onClose();
  };

  return (
    <Dialog title="Import keys" onClose={job.isRunning ? job.cancel : close}>
      <div class="stack">
        <TextField
          caption={fixed === "" ? "Prefix" : afterFixed}
          class="mono"
          value={typed}
          readOnly={job.isRunning}
          onText={editPrefix}
          onKeyDown={({ key }) => key === "Enter" && checkAgain?.()}
        />
        <AnyPrefix
          prefix={prefixText}
          isAllowed={isAnyPrefix}
          disabled={job.isRunning}
          onChange={(isAllowed) => editPrefix(typed, isAllowed)}
        />
        <label class="field">
          <span>
            A file in YAML or JSON, with a line such as <code>color: blue</code> for each key below the prefix, or an
            export of this prefix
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
          {plan && checked && <PlanView plan={plan} present={checked.present} />}
          {outcome && <OutcomeView outcome={outcome} />}
        </div>
        {plan !== undefined && plan.leased > 0 && (
          <label>
            <input type="checkbox" checked={withLeased} onChange={() => setWithLeased(!withLeased)} /> Also import keys
            with a lease, such as locks and registrations
          </label>
        )}
        {!needsCheck && <JobStatus job={job} />}
        <div class="actions" hidden={job.isRunning}>
          <Button label={plan?.puts.length ? "Cancel" : "Close"} onClick={onClose} />
          {checkAgain && <Button label="Check the file" class="primary" onClick={checkAgain} />}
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
  const present = new Map<string, CheckedPut>();
  for (const batch of batchesOf(file.entries)) {
    report({ label: "Checking", done: present.size, total: file.entries.length });
    const puts = batch.map(({ key, value, wasLeased }) => ({ key, value, wasLeased }));
    const found = await call("keys.checkImport", { puts, withLeased: false }, signal);
    for (const [at, { key }] of batch.entries()) present.set(key, found[at] as CheckedPut);
  }
  // This throws for a file that is refused. The checkbox must not lead to such a plan later.
  planImport(file, present, { withLeased: true });
  return { file, present };
}

function PlanView({ plan, present }: { readonly plan: Plan } & Pick<Checked, "present">) {
  const keysWhere = (exists: boolean) =>
    plan.puts
      .filter((put) => put.modRevision > 0 === exists)
      .map((put) => ({ ...put, changes: present.get(put.key)?.changes }));
  return (
    <>
      <p>{plan.puts.length > 0 ? "Nothing is changed yet. The import would:" : "There is nothing to import."}</p>
      <KeyList title="overwrite" keys={keysWhere(true)} />
      <KeyList title="add" keys={keysWhere(false)} />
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

const importedText = ({ written, total }: Pick<Outcome, "written" | "total">): string =>
  `Imported ${numberText(written)} of ${keysText(total)}.`;

function OutcomeView({ outcome: { written, total, skipped } }: { readonly outcome: Outcome }) {
  return (
    <>
      <p class={written === total ? "note ok" : "note warning"}>
        {importedText({ written, total })} {written + skipped.length < total && "Choose the file again to continue."}
      </p>
      <KeyList title="Not written, because others changed them meanwhile:" keys={skipped.map((key) => ({ key }))} />
    </>
  );
}

type Listed = Pick<ImportedPair, "key"> & Partial<ImportedPair> & Partial<Pick<CheckedPut, "changes">>;

function KeyList({ title, keys }: { readonly title: string; readonly keys: readonly Listed[] }) {
  const [most, setMost] = useState(LISTED_KEYS);
  if (keys.length === 0) return null;
  const heading = `${title} ${keysText(keys.length)}`;
  return (
    <div>
      <strong>{heading}</strong>
      <List class="key-list import-list" aria-label={heading} tabIndex={0} items={keys} most={most} show={lineOf} />
      {keys.length > most && <Button label="Show more keys" class="link" onClick={() => setMost(2 * most)} />}
    </div>
  );
}

function lineOf({ key, value, changes }: Listed) {
  return (
    <>
      <UserText bytes={key} />
      {value !== undefined && <ImportValue name={key} value={atob(value)} changes={changes} />}
    </>
  );
}
