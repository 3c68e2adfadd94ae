/** Values that are being edited. A draft and its unfinished save are kept when the user leaves the key or reloads the page. */

import type { Outcome } from "../../../cli/key-space/commit.ts";
import { visible } from "../../../cli/terminal/text.ts";
import { announce } from "../announce.tsx";
import { call } from "../api.ts";
import { CallError } from "../link.ts";
import { place } from "../router.ts";
import { SharedValue } from "../shared-value.ts";
import { type EditedFormat, type Form, valueFrom } from "./forms.ts";

export interface Draft extends Form {
  readonly cluster: string;
  readonly key: string;
  readonly format: EditedFormat;
  /** The version that the user has changed. `seen` is its revision, or 0 for a key that does not exist. */
  readonly base: { readonly value: string; readonly seen: number; readonly asOf: number };
  readonly isTouched: boolean;
  /** The revision of an older change that this draft undoes. */
  readonly undoes?: number | undefined;
  /** A save whose outcome is not known yet. */
  readonly sent?: { readonly value: string; readonly text: string } | undefined;
  readonly isSaving?: boolean;
  /** Why the last save has failed, or has no known outcome. */
  readonly failure?: Error | "conflict" | undefined;
}

type Named = Pick<Draft, "cluster" | "key">;

const STORED = "drafts";

export const drafts = new SharedValue<readonly Draft[]>(JSON.parse(sessionStorage.getItem(STORED) ?? "[]"));
sessionStorage.removeItem(STORED);
addEventListener("pagehide", () => {
  const kept = drafts.value.map((draft) => ({ ...draft, isSaving: false, failure: undefined }));
  sessionStorage.setItem(STORED, JSON.stringify(kept));
});
addEventListener("beforeunload", (event) => {
  if (drafts.value.some(({ isTouched }) => isTouched)) event.preventDefault();
});

interface Report extends Named {
  readonly revision: number;
  /** The revision of the key after the write. 0 after a deletion. */
  readonly seen: number;
  readonly text: string;
}

export type Deed = "Saved" | "Restored" | "Deleted";

/** The last write of this page, which the view of its key reports. */
export const lastWrite = new SharedValue<Report | undefined>(undefined);

export const named = (key: string): Named => ({ cluster: place.value.cluster, key });
export const isSame = (first: Named, second: Named): boolean =>
  first.cluster === second.cluster && first.key === second.key;

/** Includes what the user has typed since. */
export const latestOf = (draft: Draft): Draft => drafts.value.find((other) => isSame(other, draft)) ?? draft;

export function dropDraft(name: Named): void {
  drafts.set(drafts.value.filter((draft) => !isSame(draft, name)));
}

export function setDraft(draft: Draft): void {
  drafts.set([...drafts.value.filter((other) => !isSame(other, draft)), draft]);
}

export function reportWrite(name: Named, what: Deed, outcome: Outcome & { kind: "written" }, more = ""): void {
  const { revision, wasInterrupted } = outcome;
  const story = wasInterrupted
    ? " The answer of the cluster was lost, as happens when a leader fails. The history shows that the key was written once."
    : "";
  const text = `${what} in revision ${revision}.${story}${more}`;
  lastWrite.set({ cluster: name.cluster, key: name.key, revision, seen: what === "Deleted" ? 0 : revision, text });
  announce(`${what} ${visible(name.key)} in revision ${revision}.${more}`);
}

/** After a save with an unknown outcome, this finishes that save. Text that was typed later stays in the draft. */
export async function saveDraft(draft: Draft): Promise<void> {
  const { key, base } = draft;
  const sent = draft.sent ?? { value: valueFrom(draft), text: draft.text };
  setDraft({ ...draft, sent, isSaving: true, failure: undefined });
  const request = { key, value: sent.value, seen: base.seen, repeatSince: draft.sent && base.asOf };
  const outcome = await call("values.write", request).catch((error: Error) => error);
  const typed = { ...latestOf(draft), isSaving: false };
  if (outcome instanceof Error || outcome.kind !== "written") {
    const isUnknown =
      outcome instanceof Error
        ? outcome instanceof CallError && (outcome.mayBeApplied || (outcome.reason === "linkLost" && !!draft.sent))
        : outcome.kind === "unknown";
    const failure =
      outcome instanceof Error ? outcome : outcome.kind === "unknown" ? new Error(outcome.reason) : "conflict";
    if (!isUnknown) setDraft({ ...typed, sent: undefined, failure });
    // The frame reports a lost link.
    else setDraft(outcome instanceof Error ? typed : { ...typed, failure });
    announce(`${visible(key)} ${isUnknown ? "may not be" : "is not"} saved. Your text is kept.`);
  } else if (typed.text === sent.text) {
    dropDraft(draft);
    reportWrite(draft, "Saved", outcome);
  } else {
    const { revision } = outcome;
    setDraft({ ...typed, sent: undefined, base: { value: sent.value, seen: revision, asOf: revision } });
    reportWrite(draft, "Saved", outcome, " What you have typed since is not saved yet.");
  }
}
