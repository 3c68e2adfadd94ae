import { keyOfText, keyText } from "../../../../api/key-text.ts";
import { prefixFault } from "../../../../api/prefix-rule.ts";
import { type AuditQuery, isAskedKey, mayHaveAskedKey, type StoredLine } from "./search.ts";

/**
 * Returns lines with the command that undoes the latest deletion of the keys in question, if there is one. The command covers all
 * keys of that deletion, also those that the user has not asked for.
 */
export function recoverAdvice(lines: readonly StoredLine[], question: AuditQuery): string[] {
  for (const { deleted = [], moreDeleted, revision = 0, operation } of lines.toReversed()) {
    const isAsked = deleted.some((key) => isAskedKey(key, question)) || mayHaveAskedKey(moreDeleted, question);
    if (!isAsked || revision < 2) continue;
    const keys = moreDeleted ? [...deleted, moreDeleted.first, moreDeleted.last] : deleted;
    const count = deleted.length + (moreDeleted?.count ?? 0);
    const prefix = typablePart(keys.map(keyOfText).reduce(commonPrefix));
    const endsLease = operation.startsWith("Lease");
    const range = prefix === "" ? "--all" : prefixFlags(prefix);
    const flags = `${range} --to-revision=${revision - 1} --only-deleted${endsLease ? " --without-lease" : ""}`;
    const advice = [
      `To undo the deletion of revision ${revision}, and later deletions with the same prefix:`,
      `  quorate recover ARCHIVE-URL ${flags}`,
    ];
    if (count > 1) advice.push(`That revision has deleted ${count} keys. A longer prefix brings back fewer.`);
    if (range === "--all")
      advice.push("The keys share no prefix, so the command undoes every later deletion in the cluster.");
    if (endsLease) advice.push("The lease has ended, so these keys would never expire. Do not recover a lock.");
    return advice;
  }
  return [];
}

function commonPrefix(a: string, b: string): string {
  let length = 0;
  while (length < a.length && a[length] === b[length]) length++;
  return a.slice(0, length);
}

/** Ends a prefix before the first unprintable byte or backslash: arguments must be UTF-8, and shells differ in their escapes. */
function typablePart(prefix: string): string {
  const [text = ""] = keyText(prefix).split("\\");
  return text;
}

function prefixFlags(text: string): string {
  const word = /^[\w./:-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
  return `--prefix=${word}${prefixFault(text) === undefined ? "" : " --any-prefix"}`;
}
