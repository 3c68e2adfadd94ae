import { entryBytes, type Message } from "../../../raft/types.ts";

/**
 * A received message may have this many entries, which take 20 MiB of heap. etcd puts up to 1 MiB into a message,
 * which is about half as many of the smallest commands.
 */
export const MAX_MESSAGE_ENTRIES = 1 << 17;

/** Queues also limit the number of their messages, so this only has to cover the encoded fields. */
const MESSAGE_BYTES = 64;

/** An estimate of the memory that a waiting message keeps. Not below the encoded size of a typical message. */
export function messageBytes(message: Message): number {
  switch (message.type) {
    case "MsgApp":
    case "MsgProp": {
      let bytes = MESSAGE_BYTES;
      for (const entry of message.entries) bytes += entryBytes(entry);
      return bytes;
    }
    case "MsgHeartbeat":
    case "MsgHeartbeatResp":
      return MESSAGE_BYTES + message.context.length;
    case "MsgReadIndex":
    case "MsgReadIndexResp":
    case "MsgPoll":
    case "MsgPollResp":
      return MESSAGE_BYTES + message.id.length;
    default:
      return MESSAGE_BYTES;
  }
}
