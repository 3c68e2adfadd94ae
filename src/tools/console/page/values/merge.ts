/** Differences between two texts, and the merge of two changes of one text. */
import { diff } from "@codemirror/merge";
import { textOf } from "../../../cli/terminal/text.ts";
import { type EditedFormat, type Form, formOf, valueFrom } from "./forms.ts";

/** The pieces `from` to `to` of the old text were replaced by `added`. */
export interface Hunk {
  readonly from: number;
  readonly to: number;
  readonly added: readonly string[];
}

export interface Conflict {
  readonly mine: string;
  readonly theirs: string;
}

/** The library treats higher codes as halves of characters. */
const MAX_CODE = 0xd7ff;
const DIFF_MS = 500;
/** With more conflicts, the user chooses between the two whole texts. */
const MAX_CONFLICTS = 50;

/** Texts that are very large or very different get fewer, larger hunks. */
export function hunksOf(before: readonly string[], after: readonly string[]): Hunk[] {
  const shorter = Math.min(before.length, after.length);
  let [start, end] = [0, 0];
  while (start < shorter && before[start] === after[start]) start++;
  while (end < shorter - start && before.at(-1 - end) === after.at(-1 - end)) end++;
  // The library compares characters, so each distinct piece becomes one.
  const codes = new Map<string, number>();
  const encode = (piece: string): string => {
    if (!codes.has(piece)) codes.set(piece, codes.size);
    return String.fromCharCode(codes.get(piece) as number);
  };
  const middle = (pieces: readonly string[]) =>
    pieces
      .slice(start, pieces.length - end)
      .map(encode)
      .join("");
  const [a, b] = [middle(before), middle(after)];
  const changes =
    codes.size > MAX_CODE ? [{ fromA: 0, toA: a.length, fromB: 0, toB: b.length }] : diff(a, b, { timeout: DIFF_MS });
  return changes.map(({ fromA, toA, fromB, toB }) => ({
    from: start + fromA,
    to: start + toA,
    added: after.slice(start + fromB, start + toB),
  }));
}

/** A piece ends with a line, or with a comma within a line, so that changes in one line of JSON can be merged. */
const piecesOf = (text: string): string[] => text.match(/[^\n,]*(?:,?\n|,)|[^\n,]+/g) ?? [];

/** Changed values in neighbouring lines are separate changes, of which only one may conflict. */
function pieceByPiece(hunk: Hunk): Hunk[] {
  const { from, to, added } = hunk;
  if (added.length !== to - from) return [hunk];
  return added.map((piece, at) => ({ from: from + at, to: from + at + 1, added: [piece] }));
}

/** Returns the merged text in parts. Changes conflict if they overlap, or if one inserts where the other begins or ends. */
export function merge(base: string, mine: string, theirs: string): (string | Conflict)[] {
  const pieces = piecesOf(base);
  const sided = (text: string, isMine: boolean) =>
    hunksOf(pieces, piecesOf(text))
      .flatMap(pieceByPiece)
      .map((hunk) => ({ ...hunk, isMine }));
  const hunks = [...sided(mine, true), ...sided(theirs, false)].sort((a, b) => a.from - b.from || a.to - b.to);
  const old = (from: number, to?: number): string => pieces.slice(from, to).join("");
  const parts: (string | Conflict)[] = [];
  let [done, merged] = [0, ""];
  for (let at = 0; at < hunks.length; ) {
    const first = at;
    let { from, to } = hunks[at++] as Hunk;
    for (let next = hunks[at]; next !== undefined; next = hunks[++at]) {
      const last = hunks[at - 1] as Hunk;
      const hasInsertion = next.from === next.to || last.from === last.to;
      if (next.from > to || (next.from === to && !hasInsertion)) break;
      to = Math.max(to, next.to);
    }
    const versionOf = (isMine: boolean): string => {
      let [text, position] = ["", from];
      for (const hunk of hunks.slice(first, at).filter((each) => each.isMine === isMine)) {
        text += old(position, hunk.from) + hunk.added.join("");
        position = hunk.to;
      }
      return text + old(position, to);
    };
    const [original, own, other] = [old(from, to), versionOf(true), versionOf(false)];
    merged += old(done, from);
    done = to;
    if (own === original) merged += other;
    else if (other === original || other === own) merged += own;
    else {
      parts.push(merged, { mine: own, theirs: other });
      merged = "";
    }
  }
  return [...parts, merged + old(done)];
}

/** Merges an edit of the bytes `base` with the bytes `other`. The texts of the result have its format and its layout. */
export function mergeEdit(base: string, edit: Form & { readonly format: EditedFormat }, other: string) {
  const format = formOf(base, edit.format) && formOf(other, edit.format) ? edit.format : "hex";
  const inFormat = (bytes: string) => formOf(bytes, format) as Form;
  const forms = [inFormat(base), format === edit.format ? edit : inFormat(valueFrom(edit)), inFormat(other)] as const;
  // One side's layout would change the line ends or the spaces of the other side's text. So the stored texts are merged then.
  const layout = forms.every((form) => form.layout === forms[0].layout) ? forms[0].layout : "plain";
  const [original = "", mine = "", theirs = ""] = forms.map((form) =>
    form.layout === layout ? form.text : textOf(valueFrom(form)),
  );
  const parts = merge(original, mine, theirs);
  // An insertion shifts all later rows of hex, so the two rows of a conflict would not stand for the same bytes.
  const mostConflicts = format === "hex" ? 0 : MAX_CONFLICTS;
  const isWhole = parts.filter((part) => typeof part !== "string").length > mostConflicts;
  return { format, layout, original, theirs, parts: isWhole ? [{ mine, theirs }] : parts };
}
