import type { Message } from "../../../raft/types.ts";
import { hexId } from "../../api/ids.ts";
import type { QuietLog } from "../../platform/logging/quiet-log.ts";
import { isKnownCommand, requestOf } from "../state/entry.ts";
import { hasOnlyNestedPuts } from "../state/nested-puts.ts";

/**
 * Drops forwarded proposals that this version cannot apply. A follower of another kind or version may forward such a
 * command for a client. If the leader put it into the log, every Quorate member would have to stop, or would skip a write of the
 * v2 API. The client's request times out instead. Returns undefined if nothing is left of the message.
 */
export function withoutUnknownCommands(message: Message, log: QuietLog): Message | undefined {
  if (message.type !== "MsgProp" || message.entries.every(isKnownCommand)) return message;
  log.warn(
    { "remote-peer-id": hexId(message.from) },
    "dropped a command that a member forwarded: this version of Quorate cannot apply it",
  );
  const entries = message.entries.filter(isKnownCommand);
  return entries.length === 0 ? undefined : { ...message, entries };
}

/**
 * During the alarm NOSPACE, drops forwarded transactions that only some members would refuse (nested-puts.ts). They cannot be
 * wrapped here, because their proposer would not unwrap the response.
 */
export function withoutNestedPuts(message: Message, isNospace: () => boolean, log: QuietLog): Message | undefined {
  if (message.type !== "MsgProp" || !isNospace()) return message;
  const entries = message.entries.filter((entry) => {
    const { txn } = requestOf(entry);
    return txn === undefined || !hasOnlyNestedPuts(txn);
  });
  if (entries.length === message.entries.length) return message;
  log.warn(
    { "remote-peer-id": hexId(message.from) },
    "dropped a transaction with nested puts that a member forwarded: the alarm NOSPACE is active",
  );
  return entries.length === 0 ? undefined : { ...message, entries };
}
