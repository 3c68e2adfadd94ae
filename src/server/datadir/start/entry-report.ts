/** Tells the operator which log entry has ended the member, and how to continue without it. */
import { resolve } from "node:path";
import { confChangesIn } from "../../../../raft/entry-list.ts";
import { ENTRY_NORMAL, type Entry } from "../../../../raft/types.ts";
import { hexId } from "../../../api/ids.ts";
import { nameText } from "../../../api/key-text.ts";
import type { Logger } from "../../../platform/logging/log.ts";
import type { Config } from "../../config/config.ts";
import { decodeCommand } from "../../state/entry.ts";
import { isLogApart, quoted } from "../etcd/etcd-refusal.ts";
import type { MemberData } from "./member-data.ts";
import { membersAfter } from "./members-ahead.ts";

const ADVICE =
  "first start it with more memory or a newer version, which loses nothing. If a majority still runs, use `quorate heal`. " +
  "Otherwise stop all members, and run the command, which gives up this entry and all later ones: see docs/repair.md";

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

export function reportDeaths(config: Config, data: MemberData, entry: Entry, deaths: number, log: Logger): void {
  const { kind, user } = describeEntry(entry);
  const fields = { "entry-index": entry.index, "entry-kind": kind, "entry-bytes": entry.data.length, user };
  // One death can be a kill that has nothing to do with the entry.
  if (deaths >= 2) {
    const command = restoreCommand(config, data, entry.index);
    log.error({ ...fields, deaths, advice: ADVICE, command }, "this member keeps dying while it applies one log entry");
  } else log.warn(fields, "this member was interrupted while it applied a log entry, and applies it again");
}

/** The new directories are inside the old ones, which may be the only places where the member can write. A learner has no command. */
function restoreCommand(config: Config, data: MemberData, before: number): string | undefined {
  const { memberId, machine, restored } = data;
  const earlier = confChangesIn(restored.entries).filter(({ index }) => index < before);
  // After `quorate force-new-cluster`, the members that the cluster had before the entry are lost.
  const isForced =
    data.raiseMark !== undefined && data.ahead.cluster.members().filter(({ role }) => role !== "replica").length === 1;
  const cluster = isForced ? data.ahead.cluster : membersAfter(machine.cluster, earlier, config.maxLearners);
  const voters = cluster.members().filter(({ role }) => role === "voter");
  const own = voters.find(({ id }) => id === memberId);
  if (own === undefined) return undefined;
  const nameOf = ({ id, name }: typeof own): string =>
    /^[^,=]+$/.test(name) && voters.filter((other) => other.name === name).length === 1 ? name : hexId(id);
  const [dataDir, walDir] = [resolve(config.dataDir), resolve(config.walDir)];
  const words = [
    ...["quorate", "restore", dataDir, `--before-entry=${before}`, `--data-dir=${dataDir}/before-${before}`],
    ...(isLogApart(config) ? [`--source-wal-dir=${walDir}`, `--wal-dir=${walDir}/wal-before-${before}`] : []),
    `--name=${nameOf(own)}`,
    `--initial-advertise-peer-urls=${own.peerURLs.join()}`,
    `--initial-cluster=${voters.flatMap((voter) => voter.peerURLs.map((url) => `${nameOf(voter)}=${url}`)).join()}`,
  ];
  return words.map(quoted).join(" ");
}
