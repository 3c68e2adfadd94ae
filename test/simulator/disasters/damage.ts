/** Damages the files of a data directory, which are the same on a real disk and on a simulated one, except for the table. */
import { must } from "../../../raft/assert.ts";
import type { Victim } from "./disaster.ts";

/** The contents by their paths below the data directory. */
export type Files = ReadonlyMap<string, Buffer>;

const isOfStore = (path: string): boolean => path.startsWith("member/state/");
const isOfTable = (path: string): boolean => path.startsWith("member/state/table/");
const PARTS = {
  store: isOfStore,
  table: isOfTable,
  segments: (path: string) => isOfStore(path) && !isOfTable(path),
  /** With all small files beside the log. */
  log: (path: string) => !isOfStore(path),
};

const only = (files: Files, isKept: (path: string) => boolean): Files =>
  new Map([...files].filter(([path]) => isKept(path)));
const endingWith = (files: Files, end: string): string[] =>
  [...files.keys()].filter((path) => path.endsWith(end)).sort();

export const partOf = (files: Files, part: keyof typeof PARTS): Files => only(files, PARTS[part]);

/** Whether the log begins with the first entry. That of a replica begins after a transfer, whatever the name of its file says. */
export const hasWholeLog = ({ isReplica }: Victim, files: Files): boolean =>
  !isReplica && files.has("member/wal/0000000000000000-0000000000000000.wal");

export function damageLog(files: Files, how: Victim["logDamage"]): Files {
  const paths = endingWith(files, ".wal");
  if (how === "flipped") return flipLargest(files, paths);
  return new Map(files).set(must(paths.at(-1), "a file of the log"), Buffer.alloc(0));
}

export function damageStore(files: Files, how: Victim["storeDamage"]): Files {
  if (how === "flipped") return flipLargest(files, endingWith(files, ".seg"));
  return only(files, (path) => !(how === "removed" ? isOfStore : isOfTable)(path));
}

/** Inverts 16 bytes after a third of the data. Fewer could hit only the padding of a record. */
function flipLargest(files: Files, paths: readonly string[]): Files {
  const candidates = paths.map((path) => {
    const content = Buffer.from(must(files.get(path), path));
    return { path, content, used: content.findLastIndex((byte) => byte !== 0) + 1 };
  });
  const { path, content, used } = must(candidates.sort((a, b) => b.used - a.used)[0], "a file to damage");
  const at = Math.floor(used / 3);
  content.set(
    content.subarray(at, at + 16).map((byte) => ~byte),
    at,
  );
  return new Map(files).set(path, content);
}
