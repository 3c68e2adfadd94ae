/** Tells the operator which log entry has ended the member, and how to continue without it. */
import { resolve } from "node:path";
import { ENTRY_NORMAL, type Entry } from "../../../../raft/types.ts";
import { nameText } from "../../../api/key-text.ts";
import type { Logger } from "../../../platform/logging/log.ts";
import type { Config } from "../../config/config.ts";
import { decodeCommand } from "../../state/entry.ts";
import { isLogApart } from "../etcd/etcd-refusal.ts";
import { restoreCommand } from "./restore-command.ts";

const ADVICE =
  "first start it with more memory or a newer version, which loses nothing. If a majority still runs, use `quorate heal`. " +
  "Otherwise stop all members, and run the command for only one of them. It gives up this entry and all later ones. " +
  "Then start that member, and heal the others: see docs/repair.md";

/** Names no key and no value. */
export function describeEntry({ type, data }: Entry): { readonly kind: string; readonly user: string } {
  if (type !== ENTRY_NORMAL) return { kind: "membership change", user: "" };
  try {
    const decoded = decodeCommand(data);
    if (decoded.kind !== "command") return { kind: decoded.kind, user: "" };
    return { kind: decoded.command.name, user: nameText(decoded.request.header?.username ?? "") };
  } catch (error) {
    // The decoder may be what has ended the member.
    return { kind: `unreadable (${error})`, user: "" };
  }
}

export function reportDeaths(config: Config, entry: Entry, deaths: number, log: Logger): void {
  const { kind, user } = describeEntry(entry);
  const fields = { "entry-index": entry.index, "entry-kind": kind, "entry-bytes": entry.data.length, user };
  // One death can be a kill that has nothing to do with the entry.
  if (deaths >= 2) {
    const command = restoreCommand(config, [
      resolve(config.dataDir),
      `--before-entry=${entry.index}`,
      ...(isLogApart(config) ? [`--source-wal-dir=${resolve(config.walDir)}`] : []),
    ]);
    log.error({ ...fields, deaths, advice: ADVICE, command }, "this member keeps dying while it applies one log entry");
  } else log.warn(fields, "this member was interrupted while it applied a log entry, and applies it again");
}
