/** What takes the space on the disk of a member. */

import { sizeText } from "../cli/terminal/size-text.ts";
import type { Answering } from "./evidence.ts";
import { listed } from "./wording.ts";

const NAMED = 3;

/** By the label `kind` of the metric. A later release may have more kinds. */
const KINDS: Readonly<Record<string, (path: string) => string>> = {
  store: () => "the store",
  wal: () => "the write-ahead log",
  audit: (path) => `the audit log ${path} with its old files`,
  log: (path) => `the log ${path} with its old files`,
  replaced: (path) => `replaced data in ${path}`,
  other: (path) => `other files below ${path}`,
};

const ADVICE: Readonly<Record<string, string>> = {
  audit: "You can move the old files of the audit log to another disk.",
  log: "You can delete the old files of the log, and limit them with --enable-log-rotation.",
  replaced: "You can delete the replaced data when you have checked the data of the cluster.",
  other: "`du -ahx FOLDER | sort -rh | head` finds the largest of the other files.",
};

export const hasFullDisk = ({ vitals }: Answering): boolean =>
  vitals.isDiskFull === true || vitals.hindrance?.cause === "full disk";

/** The largest ones first. Empty if the member does not tell. */
function largestFiles({ metrics }: Answering) {
  return (metrics?.series("quorate_disk_used_bytes") ?? [])
    .map(({ labels: { kind = "", path = "" }, value }) => ({ kind, path, bytes: value }))
    .filter(({ bytes }) => bytes > 0)
    .sort((a, b) => b.bytes - a.bytes)
    .slice(0, NAMED);
}

/** The write-ahead log does not count, because it shrinks by itself. False if the member does not tell. */
export const isStoreLargest = (member: Answering): boolean =>
  largestFiles(member).find(({ kind }) => kind !== "wal")?.kind === "store";

/** Returns a sentence that follows another one, or "". */
export function aboutFiles(member: Answering): string {
  const files = largestFiles(member).map(
    ({ kind, path, bytes }) => `${KINDS[kind]?.(path) ?? path} (${sizeText(bytes)})`,
  );
  return files.length === 0 ? "" : ` The largest files on its disk are ${listed(files)}.`;
}

export function whatToDelete(member: Answering): string {
  const advice = new Set(largestFiles(member).flatMap(({ kind }) => ADVICE[kind] ?? []));
  return [...advice, "Delete no file of the store or of the write-ahead log."].join(" ");
}
