import { keyOfText, keyText } from "../../api/key-text.ts";
import { isAskedKey, mayHaveAskedKey, type Question, type StoredLine } from "./search.ts";

/** Returns lines with the command that undoes the latest deletion of the keys in question, if there is one. */
export function recoverAdvice(lines: readonly StoredLine[], question: Question): string[] {
  for (const { deleted = [], moreDeleted, revision = 0, operation } of lines.toReversed()) {
    const keys = deleted.filter((key) => isAskedKey(key, question));
    if (moreDeleted && mayHaveAskedKey(moreDeleted, question)) keys.push(moreDeleted.first, moreDeleted.last);
    if (keys.length === 0 || revision < 2) continue;
    const common = keys.map(keyOfText).reduce(commonPrefix);
    const prefix = prefixWord(common.startsWith(question.key) ? common : question.key);
    const command = `  quorate recover ARCHIVE-URL --prefix=${prefix} --to-revision=${revision - 1} --only-deleted`;
    return [
      `To undo the deletion of revision ${revision}, and later deletions with the same prefix:`,
      ...(operation.startsWith("Lease")
        ? [
            `${command} --without-lease`,
            "The lease has ended, so these keys would never expire. Do not recover a lock.",
          ]
        : [command]),
    ];
  }
  return [];
}

function commonPrefix(a: string, b: string): string {
  let length = 0;
  while (length < a.length && a[length] === b[length]) length++;
  return a.slice(0, length);
}

/**
 * Quotes a prefix for a shell. It ends before the first unprintable byte or backslash: arguments must be UTF-8, and shells differ
 * in their escapes.
 */
function prefixWord(prefix: string): string {
  const [text = ""] = keyText(prefix).split("\\");
  return /^[\w./:-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}
