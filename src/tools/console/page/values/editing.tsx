import { useEffect, useState } from "preact/hooks";
import type { KeyState, Version } from "../../values/routes.ts";
import { call } from "../api.ts";
import { Button } from "../controls.tsx";
import { Confirm } from "../dialog.tsx";
import { ErrorNote, Progress } from "../feedback.tsx";
import { UserText } from "../user-text.tsx";
import { type Draft, drafts, dropDraft, latestOf, saveDraft, setDraft } from "./drafts.ts";
import { Editor } from "./editor.tsx";
import { FormatChoice } from "./format-choice.tsx";
import { type EditedFormat, formOf, jsonProblem, type Layout, valueFrom } from "./forms.ts";
import { MergeDialog } from "./merge-dialog.tsx";
import { FORMAT_NAMES } from "./shown.ts";

const LAYOUT_HINTS: Readonly<Record<Layout, string>> = {
  plain: "",
  crlf: "Lines end with CR LF, as before.",
  compact: "It is saved on one line, as before.",
  hex: "Each byte is two digits. Spaces do not count.",
};

interface Props {
  readonly draft: Draft;
  /** Undefined while the cluster does not answer. */
  readonly state: KeyState | undefined;
}

export function Editing({ draft, state }: Props) {
  const { base, format, sent, isSaving = false, failure } = draft;
  const [mistake, setMistake] = useState<{ readonly text: string; readonly canSave: boolean }>();
  const [merging, setMerging] = useState<Version>();
  const [isDiscarding, setDiscarding] = useState(false);
  const current = state?.version;
  const isOutdated = state !== undefined && state.revision >= base.asOf && (current?.modRevision ?? 0) !== base.seen;

  // The key has changed, so the save cannot succeed any more. The request only finds out whether it had.
  useEffect(() => {
    if (isOutdated && sent !== undefined && !isSaving) void saveDraft(latestOf(draft));
  }, [state]);

  /** Returns undefined for wrong hex. */
  const typedValue = (): string | undefined => {
    try {
      return valueFrom(latestOf(draft));
    } catch (error) {
      setMistake({ text: (error as SyntaxError).message, canSave: false });
      return undefined;
    }
  };

  const save = async (isChecked = false): Promise<void> => {
    if (isSaving) return;
    if (sent !== undefined) return await saveDraft(latestOf(draft));
    const value = typedValue();
    if (value === undefined) return;
    if (isOutdated) return setMerging(current);
    if (value === base.value && base.seen > 0) return dropDraft(draft);
    const problem = isChecked ? undefined : await problemOf(latestOf(draft), value);
    // The user may have discarded or saved during the check.
    if (!drafts.value.includes(latestOf(draft)) || latestOf(draft).isSaving) return;
    setMistake(problem ? { text: `This is not valid ${FORMAT_NAMES[format]}: ${problem}`, canSave: true } : undefined);
    if (!problem) await saveDraft(latestOf(draft));
  };

  const convert = (to: EditedFormat): void => {
    const value = typedValue();
    if (value === undefined) return;
    const form = formOf(value, to);
    setMistake(form ? undefined : { text: "These bytes are not UTF-8, so only hex can edit them.", canSave: false });
    if (form) setDraft({ ...draft, ...form, format: to });
  };

  const type = (text: string): void => {
    setMistake(undefined);
    setDraft({ ...latestOf(draft), text, isTouched: true });
  };

  const continueAsNew = (asOf: number): void =>
    setDraft({ ...draft, base: { value: "", seen: 0, asOf }, failure: undefined });
  const discard = async () => dropDraft(draft);

  const conflict = isOutdated && sent === undefined && (
    <div class="note warning" role="alert">
      <p>
        <strong>
          {failure === "conflict" && "Not saved. "}
          {!current
            ? "This key was deleted."
            : draft.undoes === base.seen
              ? `This text undoes revision ${base.seen}, but the key has later changes.`
              : `Another client has changed this key, in revision ${current.modRevision}.`}
        </strong>{" "}
        Your text is kept.{" "}
        {current ? "Merge both changes before you save." : "You can create the key again, without a lease."}
      </p>
      {current ? (
        <Button label="Merge…" onClick={() => save()} />
      ) : (
        <Button label="Continue as a new key" onClick={() => continueAsNew(state.revision)} />
      )}
    </div>
  );

  return (
    <>
      {conflict}
      {sent !== undefined && !isSaving && (
        <p class="note warning" role="alert">
          <strong>It is not known whether your text was saved,</strong> because no answer came. Your text is kept. “Save
          again” first looks into the history, so it never writes twice.
        </p>
      )}
      {failure instanceof Error && <ErrorNote error={failure} />}
      <Editor text={draft.text} format={format} label="New value" onChange={type} onSave={() => void save()} />
      {mistake && (
        <div class="note warning" role="alert">
          <p>
            <UserText text={mistake.text} />
          </p>
          {mistake.canSave && <Button label="Save it as it is typed" onClick={() => save(true)} />}
        </div>
      )}
      {isSaving && <Progress label="Saving…" />}
      <div class="row">
        <FormatChoice format={format} choices={["text", "json", "yaml", "hex"]} onChoice={convert} />
        <span class="value-hint muted">{LAYOUT_HINTS[draft.layout]}</span>
        <Button
          label="Discard"
          disabled={isSaving}
          onClick={() => (draft.isTouched ? setDiscarding(true) : discard())}
        />
        <Button
          label={sent && !isSaving ? "Save again" : base.seen === 0 ? "Create" : "Save"}
          class="primary"
          title="Ctrl+S"
          disabled={isSaving || !!conflict}
          onClick={() => save()}
        />
      </div>
      {merging && <MergeDialog draft={draft} version={merging} onClose={() => setMerging(undefined)} />}
      {isDiscarding && (
        <Confirm title="Discard your text?" action="Discard" danger run={discard} onClose={() => setDiscarding(false)}>
          <p>Your changes are not saved anywhere else.</p>
        </Confirm>
      )}
    </>
  );
}

async function problemOf({ format, text }: Draft, value: string): Promise<string | undefined> {
  if (format === "json") return jsonProblem(text.replace(/^\ufeff/, ""));
  if (format !== "yaml") return undefined;
  // Without the command, the save fails as well, and reports it.
  return (await call("values.checkYaml", { value }).catch(() => undefined))?.problem;
}
