import "./values.css";
import { useEffect, useRef, useState } from "preact/hooks";
import { sizeText } from "../../../cli/terminal/size-text.ts";
import { textOf } from "../../../cli/terminal/text.ts";
import type { Format } from "../../values/formats.ts";
import type { KeyState, Version } from "../../values/routes.ts";
import { call } from "../api.ts";
import { Button } from "../controls.tsx";
import { CopyButton } from "../copy.tsx";
import { Confirm } from "../dialog.tsx";
import { Await, ErrorNote, JobStatus } from "../feedback.tsx";
import { useCall, useJob, useStream } from "../hooks.ts";
import { useShared } from "../shared-value.ts";
import { UserText } from "../user-text.tsx";
import { drafts, isSame, lastWrite, named, setDraft } from "./drafts.ts";
import { Editing } from "./editing.tsx";
import { Editor } from "./editor.tsx";
import { FormatChoice } from "./format-choice.tsx";
import { type Form, formOf } from "./forms.ts";
import { KeyHistory } from "./key-history.tsx";
import { PastEnd, usePast } from "./past.tsx";
import { restore, settle, useLeaseGone } from "./restore.tsx";
import { isDecoded, useShown } from "./shown.ts";

/** Shows and edits one key, which need not exist. `name` is its bytes. */
export const KeyView = ({ name }: { readonly name: string }) => <OneKey key={name} name={name} />;

/** Begins to edit `base`, with the text of `value`. Formats that cannot be written back exactly are edited as hex. */
function edit(name: string, base: { value: string; seen: number; asOf: number }, wanted: Format, value = base.value) {
  const format = isDecoded(wanted) || formOf(value, wanted) === undefined ? "hex" : wanted;
  const isTouched = value !== base.value;
  const undoes = isTouched ? base.seen : undefined;
  setDraft({ ...named(name), ...(formOf(value, format) as Form), format, base, isTouched, undoes });
}

const baseOf = ({ value, modRevision }: Version, asOf = modRevision) => ({ value, seen: modRevision, asOf });

function OneKey({ name }: { readonly name: string }) {
  const loaded = useStream("values.follow", { key: name });
  const draft = useShared(drafts).find((each) => isSame(each, named(name)));
  const last = useShared(lastWrite);
  const written = last && isSame(last, named(name)) ? last : undefined;
  const [tab, setTab] = useState<"Value" | "History">("Value");
  const [format, setFormat] = useState<Format>();
  const heading = useRef<HTMLHeadingElement>(null);
  // A state from before the user's own write is not shown.
  const state = (loaded.value?.revision ?? 0) >= (written?.revision ?? 0) ? loaded.value : undefined;
  const version = state?.version;
  const [earlier] = useState(written);
  const isOvertaken = written !== undefined && state !== undefined && (version?.modRevision ?? 0) !== written.seen;

  useEffect(() => {
    if (written === earlier) return;
    loaded.reload();
    setTab("Value");
  }, [written]);
  useEffect(() => {
    if (draft?.failure === "conflict") loaded.reload();
  }, [draft?.failure]);
  // The editor or the button that had the focus is gone.
  const hadDraft = useRef(false);
  useEffect(() => {
    const hasEnded = draft === undefined && (hadDraft.current || written !== earlier);
    if (hasEnded && document.activeElement === document.body) heading.current?.focus();
    hadDraft.current = draft !== undefined;
  }, [draft === undefined, written]);

  const revert = (from: Version, to: Version): void => {
    edit(name, baseOf(from), isDecoded(from.format) ? "hex" : to.format, to.value);
    setTab("Value");
  };

  return (
    <div class="stack value-view">
      <h2 ref={heading} tabIndex={-1}>
        <UserText bytes={name} />
      </h2>
      {version && <Facts version={version} />}
      <ErrorNote error={loaded.error} retry={loaded.reload} />
      {loaded.error && state && <p class="muted">This is the key as it was last read. It may have changed since.</p>}
      {written !== undefined && written !== earlier && !draft?.failure && (
        <p class={isOvertaken ? "note" : "note ok"}>
          {written.text} {isOvertaken && "The key has changed again since."}
        </p>
      )}
      <div class="tabs">
        {(["Value", "History"] as const).map((each) => (
          <Button label={each} key={each} aria-pressed={each === tab} onClick={() => setTab(each)} />
        ))}
        {draft?.isTouched && <span class="badge warning">not saved</span>}
      </div>
      {tab === "Value" && draft ? (
        <Editing draft={draft} state={state} />
      ) : state === undefined ? (
        loaded.error === undefined && <p class="loading">Loading…</p>
      ) : tab === "History" ? (
        <KeyHistory name={name} state={state} onRevert={draft ? undefined : revert} />
      ) : version ? (
        <Reading {...{ name, state, version }} format={format ?? version.format} onFormat={setFormat} />
      ) : (
        <Missing key={state.revision} name={name} state={state} />
      )}
    </div>
  );
}

function Facts({ version: { value, modRevision, createRevision, version, lease } }: { readonly version: Version }) {
  const facts = {
    Size: sizeText(value.length),
    "Changed in revision": modRevision,
    "Created in revision": createRevision,
    Version: version,
    Lease: lease === undefined ? "none" : <Countdown id={lease} />,
  };
  return (
    <dl class="value-facts">
      {Object.entries(facts).map(([title, fact]) => (
        <div key={title}>
          <dt>{title}</dt>
          <dd>{fact}</dd>
        </div>
      ))}
    </dl>
  );
}

function clockText(seconds: number): string {
  const clock = new Date((seconds % 86_400) * 1_000).toISOString().slice(11, 19).replace(/^00:/, "").replace(/^0/, "");
  return seconds < 86_400 ? clock : `${Math.floor(seconds / 86_400)} d ${Math.floor((seconds % 86_400) / 3_600)} h`;
}

/** Asks each second, because the holder may renew the lease at any time. */
function Countdown({ id }: { readonly id: string }) {
  const { value, error } = useCall("values.lease", { id }, { everyMs: 1_000 });
  const time = value?.time;
  const left = time ? `${clockText(time.secondsLeft)} of ${clockText(time.grantedSeconds)} left` : "ended";
  return (
    <>
      <span class="mono">{id}</span>{" "}
      <span class="badge notice" role="timer">
        {error || !value ? "time unknown" : left}
      </span>
    </>
  );
}

interface ReadingProps {
  readonly name: string;
  readonly state: KeyState;
  readonly version: Version;
  readonly format: Format;
  readonly onFormat: (format: Format) => void;
}

function Reading({ name, state, version, format, onFormat }: ReadingProps) {
  const shown = useShown(version.value, format);
  /** The revision that the user has seen when asking for the deletion. */
  const [deleting, setDeleting] = useState(0);
  const text = textOf(version.value);
  const remove = async () =>
    settle(name, "Deleted", await call("values.write", { key: name, value: null, seen: deleting }));
  return (
    <>
      {shown?.remark && <p class="note notice">{shown.remark}</p>}
      {version.value === "" ? (
        <p class="empty">The value is empty.</p>
      ) : shown ? (
        <Editor text={shown.text} format={shown.format} label="Value" />
      ) : (
        <p class="loading">Loading…</p>
      )}
      <div class="row">
        <FormatChoice format={format} onChoice={onFormat} />
        <span class="value-hint muted">{shown?.layout === "compact" && "Indented here, stored on one line."}</span>
        {text !== undefined && <CopyButton text={text} />}
        <Button label="Delete…" onClick={() => setDeleting(version.modRevision)} />
        <Button
          label={isDecoded(format) || text === undefined ? "Edit as hex" : "Edit"}
          class="primary"
          onClick={() => edit(name, baseOf(version, state.revision), format)}
        />
      </div>
      {deleting > 0 && (
        <Confirm title="Delete this key?" action="Delete" danger run={remove} onClose={() => setDeleting(0)}>
          <p>
            <UserText bytes={name} />
          </p>
          <p>You can restore it until the history is compacted.</p>
        </Confirm>
      )}
    </>
  );
}

function Missing({ name, state }: { readonly name: string; readonly state: KeyState }) {
  const pages = usePast("values.history", { key: name, from: 0, isThorough: false });
  const [deleted, last] = pages.loaded.value?.flatMap(({ items }) => items) ?? [];
  const isDeleted = deleted?.kind === "deleted" && last !== undefined;
  const old = useCall("values.at", isDeleted ? { key: name, revision: last.readAt } : undefined);
  const version = old.value?.version;
  const shown = useShown(version?.value ?? "", version?.format ?? "text");
  const isLeaseGone = useLeaseGone(version);
  const job = useJob();
  const create = (): void => edit(name, { value: "", seen: 0, asOf: state.revision }, "text");
  return (
    <>
      <p class={isDeleted ? "note warning" : "note"}>
        {isDeleted
          ? `This key was deleted in revision ${deleted.revision}. This was its last value.`
          : "This key does not exist."}
        {isLeaseGone && " Its lease has ended. A restored key has none, and never expires."}
      </p>
      <ErrorNote error={old.error} retry={old.reload} />
      {version && shown && <Editor text={shown.text} format={shown.format} label="Last value" />}
      <JobStatus job={job} />
      <div class="actions">
        <Button
          label={isDeleted ? "Create with a new value" : "Create it"}
          class={isDeleted ? "" : "primary"}
          onClick={create}
        />
        {isDeleted && (
          <Button
            label="Restore"
            class="primary"
            onClick={() => job.run(() => restore(name, { to: last.readAt, seen: 0, withoutLease: isLeaseGone }))}
          />
        )}
      </div>
      {/* Below the buttons, which must not move when the search ends. */}
      {!isDeleted && (
        <Await loaded={pages.loaded}>{(all) => all.at(-1)?.next !== 0 && <PastEnd pages={pages} />}</Await>
      )}
    </>
  );
}
