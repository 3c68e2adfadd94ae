/**
 * YAML reads a line break in a value as a space. That is right if a program has wrapped a long text. It is wrong if a person has
 * typed a list or a certificate without "|". The lengths of the lines tell the two apart.
 */

/** PyYAML and libyaml (Ruby, Go, Helm) break at the first space after this column. Other programs break before the word that crosses it. */
const WIDTH = 80;
/** Programs differ in how they count quotes and the last column. */
const TOLERANCE = 2;
/** Programs break only at a single space. */
const BREAKABLE = /(?<=\S) (?=\S)/;
const ONE_ITEM = /^\s*(?:- )?\S*\s*$/;

/** Whether YAML would drop a typed line break of the scalar from `start` to `end`, which is plain or in quotes. */
export function losesLineBreak(text: string, start: number, end: number): boolean {
  const source = text.slice(start, end);
  if (!source.includes("\n")) return false;
  const lines = source.split("\n");
  const [hasQuotes, hasEscapes] = [/^["']/.test(source), source.startsWith('"')];
  const firstColumn = start - (text.lastIndexOf("\n", start) + 1);
  const isList = /^["']?-----BEGIN /.test(source) || lines.every((line) => ONE_ITEM.test(line));
  return lines.some((line, at) => {
    const next = lines[at + 1];
    if (next === undefined) return false;
    // In quotes, an empty line stands for a line break, and a backslash joins two lines on purpose.
    if (line.trim() === "" || next.trim() === "") return !hasQuotes;
    if (hasEscapes && line.replaceAll("\\\\", "").endsWith("\\")) return false;
    return !isWrapped(line.trimEnd(), at === 0 ? firstColumn : 0, next, isList);
  });
}

/** `column` is where `line` begins. With `isList`, the value has the shape of a list, so only a line that is too long counts as full. */
function isWrapped(line: string, column: number, next: string, isList: boolean): boolean {
  // Programs indent by two spaces or more.
  if (!next.startsWith("  ")) return false;
  const [word = ""] = next.trim().split(BREAKABLE, 1);
  // A program would have ended the line at an earlier space. Columns count code points.
  const fitting = Array.from(line.slice(0, 2 * WIDTH)).slice(0, Math.max(0, WIDTH - column));
  if (BREAKABLE.test(line.slice(fitting.join("").length))) return false;
  const length = column + line.length;
  return isList ? length > WIDTH && word !== "-" : length + 1 + word.length > WIDTH - TOLERANCE;
}
