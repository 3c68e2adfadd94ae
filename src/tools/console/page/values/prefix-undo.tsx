import "./values.css";
import { useEffect, useState } from "preact/hooks";
import type { UndoProgress } from "../../../cli/key-space/undo.ts";
import { keysText, numberText } from "../../../cli/terminal/count-text.ts";
import { visible } from "../../../cli/terminal/text.ts";
import { counted } from "../../../doctor/wording.ts";
import type { DeletedKey, PrefixChange } from "../../values/history.ts";
import { Button, TextField } from "../controls.tsx";
import { Await, JobStatus } from "../feedback.tsx";
import { useCall, useDebounce, useJob } from "../hooks.ts";
import { KeyLink } from "../key-text.tsx";
import { place, usePlace } from "../router.ts";
import { useShared } from "../shared-value.ts";
import { drafts } from "./drafts.ts";
import { TONES } from "./key-history.tsx";
import { Follower, PastEnd, usePast } from "./past.tsx";
import { restore } from "./restore.tsx";
import { UndoDialog, type UndoTarget } from "./undo-dialog.tsx";

export function UnsavedNotes() {
  const unsaved = useShared(drafts).filter(({ cluster, isTouched }) => isTouched && cluster === place.value.cluster);
  return (
    <>
      {unsaved.map(({ key }) => (
        <p key={key} class="note warning">
          Your changes of <KeyLink start={key} /> are not saved yet.
        </p>
      ))}
    </>
  );
}

interface Props {
  /** Bytes. Empty for all keys. */
  readonly prefix: string;
  /** Whether the lists are read again by themselves after a change. */
  readonly mayFollow: boolean;
}

/** The deleted keys and the recent changes under a prefix, and their undo. */
export function PrefixUndo({ prefix, mayFollow }: Props) {
  const loaded = useCall("values.mayReadHistory", { prefix });
  return (
    <Await loaded={loaded}>
      {(mayRead) =>
        mayRead ? (
          <PrefixHistory {...{ prefix, mayFollow }} />
        ) : (
          <p class="muted value-section">
            To see deleted keys and recent changes, select a folder in which you may read all keys.
          </p>
        )
      }
    </Await>
  );
}

function PrefixHistory({ prefix, mayFollow }: Props) {
  const [undoing, setUndoing] = useState<UndoTarget>();
  const [result, setResult] = useState<UndoProgress>();
  const [round, setRound] = useState(0);
  const changes = usePast("values.changes", { prefix, from: 0, isThorough: false });
  const onEnd = (progress: UndoProgress): void => {
    setResult(progress);
    setRound((last) => last + 1);
    changes.loaded.reload();
  };
  return (
    <>
      <Deleted {...{ prefix, mayFollow, round }} onRestored={changes.loaded.reload} onUndo={setUndoing} />
      <section class="stack value-section" aria-label="Recent changes">
        <div class="row">
          <h3 class="value-hint">Recent changes</h3>
          {changes.loaded.value && <span class="muted">up to revision {changes.loaded.value[0]?.now}</span>}
        </div>
        <Follower {...{ prefix, mayFollow }} pages={changes} />
        <div role="status" class="live-region">
          {result && <Result {...result} />}
        </div>
        <Await loaded={changes.loaded}>
          {(pages) => (
            <>
              <ul class="value-list">
                {pages
                  .flatMap(({ items }) => items)
                  .map((change) => (
                    <Change key={change.revision} change={change} onUndo={() => setUndoing(change.revision)} />
                  ))}
              </ul>
              {pages.every(({ items }) => items.length === 0) && <p>No change was found.</p>}
              <PastEnd pages={changes} />
            </>
          )}
        </Await>
      </section>
      <FromArchive onUndo={setUndoing} />
      {undoing !== undefined && (
        <UndoDialog prefix={prefix} target={undoing} onEnd={onEnd} onClose={() => setUndoing(undefined)} />
      )}
    </>
  );
}

function FromArchive({ onUndo }: { readonly onUndo: (target: UndoTarget) => void }) {
  const [time, setTime] = useState("10m ago");
  if (useCall("values.hasArchive", {}).value !== true) return null;
  const submit = (event: Event): void => {
    event.preventDefault();
    if (time.trim() !== "") onUndo({ id: String(Math.random()), time });
  };
  return (
    <form class="row value-section" aria-label="Archive" onSubmit={submit}>
      <h3 class="value-hint">Older changes, from the archive</h3>
      <TextField
        aria-label="Time to go back to"
        placeholder="2026-01-31T12:00:00Z"
        size={25}
        maxLength={100}
        value={time}
        onText={setTime}
      />
      <Button label="Undo since then…" class="small" type="submit" />
    </form>
  );
}

function Change({ change, onUndo }: { readonly change: PrefixChange; readonly onUndo: () => void }) {
  const kinds = (["created", "changed", "deleted"] as const).filter((kind) => change[kind] > 0);
  const others = change.created + change.changed + change.deleted - 1;
  return (
    <li class="row">
      <span class="grow">
        <KeyLink start={change.firstKey} /> {others > 0 && `and ${numberText(others)} more`}
      </span>
      {kinds.map((kind) => (
        <span key={kind} class={`badge ${TONES[kind]}`}>
          {others > 0 && numberText(change[kind])} {kind}
        </span>
      ))}
      <span class="muted">revision {change.revision}</span>
      <Button label="Undo…" class="small" aria-label={`Undo revision ${change.revision}`} onClick={onUndo} />
    </li>
  );
}

function Result({ isDone, written, transactions, skipped, skippedKeys, wasInterrupted }: UndoProgress) {
  return (
    <div class={isDone && skipped === 0 ? "note ok" : "note warning"}>
      <p>
        {isDone
          ? `The undo has written ${keysText(written)} in ${counted(transactions, "transaction")}.`
          : `The undo has stopped after at least ${keysText(written)}. Run it again for the rest, or undo its changes below.`}
        {wasInterrupted && " An answer was lost, as happens when a leader fails. No key was written twice."}
      </p>
      {skipped > 0 && (
        <details open={skipped <= 5}>
          <summary>It has skipped {keysText(skipped)} with a later change.</summary>
          {skippedKeys.map((key) => (
            <p key={key}>
              <KeyLink start={key} />
            </p>
          ))}
        </details>
      )}
    </div>
  );
}

interface DeletedProps extends Props {
  /** The list is read again when this changes. */
  readonly round: number;
  readonly onRestored: () => void;
  readonly onUndo: (revision: number) => void;
}

function Deleted({ prefix, mayFollow, round, onRestored, onUndo }: DeletedProps) {
  // A user who misses a key tries the search of the page first.
  const { search = "" } = usePlace().params;
  const [typed, setTyped] = useState(search);
  const [part, setPart] = useState(search);
  useEffect(() => setTyped(search), [search]);
  useDebounce(typed, () => setPart(typed.trim()));
  const isThorough = part !== "" && part !== search;
  const pages = usePast("values.deleted", { prefix, part, from: 0, isThorough });
  // A restored key keeps its row, so that no other button moves under the pointer.
  const [restored, setRestored] = useState<readonly DeletedKey[]>([]);
  useEffect(() => setRestored([]), [part]);
  useEffect(() => {
    if (round > 0) pages.loaded.reload();
  }, [round]);
  // The list may not show a second deletion: it does not always follow changes, and it has only the newest ones.
  const asked = restored.length === 0 ? undefined : { keys: restored.map(({ key, revision }) => ({ key, revision })) };
  const { value: missing } = useCall("values.missing", asked, { everyMs: 1_000 });
  useEffect(() => {
    if (!missing?.length) return;
    setRestored((last) => last.filter(({ key }) => !missing.some((other) => other.key === key)));
    pages.loaded.reload();
  }, [missing]);
  const job = useJob();
  // An older page may have an earlier deletion of the same key.
  const all = [...restored, ...(pages.loaded.value?.flatMap(({ items }) => items) ?? [])].sort(
    (a, b) => b.revision - a.revision || Number(a.key > b.key) - Number(a.key < b.key),
  );
  const keys = all.filter(({ key }, at) => all.findIndex((other) => other.key === key) === at);
  const bringBack = (item: DeletedKey) =>
    job.run(async () => {
      if (restored.includes(item)) return;
      try {
        await restore(item.key, { to: item.revision - 1, seen: 0, withoutLease: item.isLeaseGone });
      } catch (error) {
        pages.loaded.reload();
        throw error;
      }
      setRestored((last) => [...last, item]);
      onRestored();
    });
  return (
    <section class="stack value-section" aria-label="Deleted keys">
      <div class="row">
        <h3 class="value-hint">Deleted keys</h3>
        <TextField
          type="search"
          aria-label="Find a deleted key"
          placeholder="Part of the name"
          maxLength={1_000}
          value={typed}
          onText={setTyped}
        />
      </div>
      <Follower {...{ prefix, pages }} mayFollow={mayFollow && !isThorough} />
      <JobStatus job={job} />
      <Await loaded={pages.loaded}>
        {(loaded) => (
          <>
            {loaded.map(
              ({ crowded }) =>
                crowded && (
                  <p key={crowded} class="note notice">
                    Revision {crowded} has deleted more keys than this list shows. Find one by its name, or{" "}
                    <Button label="restore all of them…" class="link" onClick={() => onUndo(crowded)} />
                  </p>
                ),
            )}
            <ul class="value-list">
              {keys.map((item) => {
                const isBack = restored.includes(item);
                const action = isBack ? "Restored" : item.isLeaseGone ? "Restore without lease" : "Restore";
                return (
                  <li key={item.key} class="row">
                    <span class="grow">
                      <KeyLink start={item.key} />
                    </span>
                    {item.isLeaseGone && <span class="badge warning">lease ended</span>}
                    <span class="muted">revision {item.revision}</span>
                    <Button
                      label={action}
                      class="small"
                      aria-label={`${action} ${visible(item.key)}`}
                      aria-disabled={isBack}
                      onClick={() => bringBack(item)}
                    />
                  </li>
                );
              })}
            </ul>
            {keys.length === 0 && <p>No deleted key {part !== "" && "with this in its name "}was found.</p>}
            <PastEnd pages={pages} />
          </>
        )}
      </Await>
    </section>
  );
}
