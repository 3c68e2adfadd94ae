import { useState } from "preact/hooks";
import type { Preview, PreviewKind, UndoProgress } from "../../../cli/key-space/undo.ts";
import { keysText, numberText } from "../../../cli/terminal/count-text.ts";
import { items } from "../api.ts";
import { Confirm } from "../dialog.tsx";
import { ErrorNote, Progress } from "../feedback.tsx";
import { useStream, type Work } from "../hooks.ts";
import { List } from "../lists.tsx";
import { UserText } from "../user-text.tsx";

const STEPS: Readonly<Record<PreviewKind, readonly [text: string, tone: string]>> = {
  restore: ["to restore", "ok"],
  revert: ["to roll back", "notice"],
  remove: ["to delete", "critical"],
  leaseGone: ["lease ended", "warning"],
  held: ["with a living lease", "warning"],
  changed: ["changed since", "warning"],
};

export type UndoTarget = Props["target"];

interface Props {
  readonly prefix: string;
  /** The change to undo, or a time in the archive. `id` names one replay of that time. */
  readonly target: number | { readonly id: string; readonly time: string };
  /** Gets the last progress, also of an undo that has failed or was canceled. */
  readonly onEnd: (progress: UndoProgress) => void;
  readonly onClose: () => void;
}

export function UndoDialog({ prefix, target, onEnd, onClose }: Props) {
  const [revision, archived] = typeof target === "number" ? [target, undefined] : [0, target];
  const [isAlone, setAlone] = useState(true);
  const [withoutLease, setWithoutLease] = useState(false);
  const { value, error } = useStream("values.previewUndo", {
    prefix,
    to: archived ? 1 : revision - 1,
    last: isAlone ? revision : 0,
    archived,
  });
  const preview = value?.isDone ? value : undefined;
  const { restore = 0, revert = 0, remove = 0, leaseGone = 0, held = 0, changed = 0 } = preview?.counts ?? {};
  const total = restore + revert + remove + (withoutLease ? leaseGone : 0);
  const run: Work = async (signal, report) => {
    const [to, last] = (preview as Preview).revisions;
    let progress: UndoProgress | undefined;
    try {
      for await (progress of items("values.undo", { prefix, to, last, archived, withoutLease }, signal)) {
        const done = progress.written;
        report({ label: `${numberText(done)} of ${keysText(total)}`, done, total });
      }
    } finally {
      if (progress !== undefined) onEnd(progress);
    }
  };
  const scope = (value: boolean, text: string) => (
    <label>
      <input type="radio" name="scope" checked={isAlone === value} onChange={() => setAlone(value)} /> {text}
    </label>
  );
  return (
    <Confirm
      title={archived ? "Undo from the archive" : `Undo revision ${revision}`}
      action={preview ? `Undo for ${keysText(total)}` : "Undo"}
      danger={remove > 0}
      disabled={total === 0}
      {...{ run, onClose }}
    >
      <p>
        For {prefix === "" ? "all keys" : "the keys that begin with "}
        {prefix !== "" && <UserText bytes={prefix} />}, undo:
      </p>
      {archived ? (
        <p>
          All changes since {archived.time}
          {preview && `, back to revision ${preview.revisions[0]}`}
        </p>
      ) : (
        <>
          {scope(true, "Only this change")}
          {scope(false, `This and all later changes, back to revision ${revision - 1}`)}
        </>
      )}
      <ErrorNote error={error} />
      {!preview && !error && (
        <Progress
          label={archived && !value ? "Replaying the archive…" : `Comparing… ${keysText(value?.compared ?? 0)}`}
        />
      )}
      {preview && <Steps preview={preview} />}
      {held > 0 && (
        <p>Keys with a living lease, such as locks, belong to running programs, and are left as they are.</p>
      )}
      {leaseGone > 0 && (
        <label>
          <input type="checkbox" checked={withoutLease} onChange={() => setWithoutLease(!withoutLease)} /> Also restore{" "}
          {keysText(leaseGone)} whose lease has ended. Such keys never expire, so a lock among them stays held.
        </label>
      )}
      {total + changed > 0 && (
        <p class="muted">
          Keys that have changed after revision {preview?.revisions[1]} are left as they are.{" "}
          {total > 0 && "Many or large keys need several transactions, and other clients see each of them."}
        </p>
      )}
    </Confirm>
  );
}

function Steps({ preview: { counts, steps } }: { readonly preview: Preview }) {
  const kinds = (Object.keys(STEPS) as PreviewKind[]).filter((kind) => counts[kind] > 0);
  const total = kinds.reduce((sum, kind) => sum + counts[kind], 0);
  const show = ({ key, kind }: Preview["steps"][number]) => (
    <>
      <span class={`badge ${STEPS[kind][1]}`}>{STEPS[kind][0]}</span> <UserText bytes={key} />
    </>
  );
  if (kinds.length === 0) return <p class="note">There is nothing to undo: the keys are as they were before.</p>;
  return (
    <>
      <h3>Preview: {kinds.map((kind) => `${numberText(counts[kind])} ${STEPS[kind][0]}`).join(", ")}</h3>
      <List class="value-steps" aria-label="Keys of the undo" tabIndex={0} items={steps} total={total} show={show} />
    </>
  );
}
