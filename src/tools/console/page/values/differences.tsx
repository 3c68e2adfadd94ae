import { useMemo, useState } from "preact/hooks";
import { numberText } from "../../../cli/terminal/count-text.ts";
import type { Format } from "../../values/formats.ts";
import { Button } from "../controls.tsx";
import { UserText } from "../user-text.tsx";
import { hunksOf } from "./merge.ts";
import { useShown } from "./shown.ts";

interface Row {
  readonly kind: "same" | "removed" | "added" | "gap";
  readonly text: string;
}

const CONTEXT_LINES = 3;
const CONTEXT_CHARACTERS = 80;
const ROWS_PER_STEP = 300;
const SIGNS = { same: " ", removed: "−", added: "+", gap: "⋯" };

const linesOf = (text: string): string[] => (text === "" ? [] : text.split("\n"));

function rowsOf(before: readonly string[], after: readonly string[]): Row[] {
  const rows: Row[] = [];
  const add = (kind: Row["kind"], lines: readonly string[]): void => {
    for (const text of lines) rows.push({ kind, text });
  };
  let done = 0;
  const skipTo = (end: number, head: number, tail: number): void => {
    const hidden = end - done - head - tail;
    if (hidden <= 1) {
      add("same", before.slice(done, end));
      return;
    }
    add("same", before.slice(done, done + head));
    add("gap", [`${numberText(hidden)} equal lines`]);
    add("same", before.slice(end - tail, end));
  };
  for (const { from, to, added } of hunksOf(before, after)) {
    skipTo(from, rows.length === 0 ? 0 : CONTEXT_LINES, CONTEXT_LINES);
    const removed = before.slice(from, to);
    const start = removed.length === added.length ? removed.map((line, at) => equalStart(line, added[at] ?? "")) : [];
    const cut = (line: string, at: number): string => (start[at] ? `…${line.slice(start[at])}` : line);
    add("removed", removed.map(cut));
    add("added", added.map(cut));
    done = to;
  }
  skipTo(before.length, CONTEXT_LINES, 0);
  return rows;
}

/** Returns how much of two long lines can be left out, so that their first difference is in view. */
function equalStart(first: string, second: string): number {
  let equal = 0;
  while (equal < first.length && first[equal] === second[equal]) equal++;
  return equal > 3 * CONTEXT_CHARACTERS ? equal - CONTEXT_CHARACTERS : 0;
}

export function TextDifferences({ before, after }: { readonly before: string; readonly after: string }) {
  const rows = useMemo(() => rowsOf(linesOf(before), linesOf(after)), [before, after]);
  const [most, setMost] = useState(ROWS_PER_STEP);
  if (before === after) return <p class="muted">There is no difference in the text.</p>;
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll it.
    <section class="value-differences mono" aria-label="Differences" tabIndex={0}>
      {rows.slice(0, most).map(({ kind, text }) => (
        <div class={kind}>
          <span aria-hidden="true">{SIGNS[kind]}</span>
          {(kind === "added" || kind === "removed") && <span class="sr-only">{kind}: </span>}
          <span>{kind === "gap" ? text : <UserText text={text} most={1_000} lines />}</span>
        </div>
      ))}
      {rows.length > most && (
        <Button
          label={`Show more of the other ${numberText(rows.length - most)} lines`}
          class="link"
          onClick={() => setMost(most + ROWS_PER_STEP)}
        />
      )}
    </section>
  );
}

interface Props {
  /** Bytes. Undefined for a key that does not exist. */
  readonly before: string | undefined;
  readonly after: string | undefined;
  readonly format: Format;
}

export function Differences({ before, after, format }: Props) {
  const [old, present] = [useShown(before ?? "", format), useShown(after ?? "", format)];
  if (old === undefined || present === undefined) return <p class="loading">Loading…</p>;
  if (before === after)
    return <p class="muted">{before === undefined ? "The key exists in neither." : "The values are equal."}</p>;
  const areBoth = Boolean(before && after);
  const isComparable = old.format === present.format && old.text !== present.text;
  if (areBoth && !isComparable && format !== "hex") return <Differences before={before} after={after} format="hex" />;
  return (
    <>
      {areBoth && old.layout !== present.layout && <p class="muted">The line ends or the spacing differ as well.</p>}
      <TextDifferences before={old.text} after={present.text} />
    </>
  );
}
