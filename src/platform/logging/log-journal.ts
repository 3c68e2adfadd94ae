import { access } from "node:fs/promises";
import { basename } from "node:path";
import { openUnixDatagrams } from "../network/unix-datagrams.ts";
import type { LogLevel, LogOutput } from "./log-writer.ts";

/** The name of this output in --log-outputs. */
export const JOURNAL = "systemd/journal";
export const JOURNAL_SOCKET = "/run/systemd/journal/socket";

/** The priorities of syslog. */
const PRIORITIES: Readonly<Record<LogLevel, number>> = { debug: 7, info: 6, warn: 4, error: 3, fatal: 2 };

/** Writes to systemd's journal. Like etcd, writes a line that the journal does not take to `fallback`. */
export async function openJournal(fallback: LogOutput, path = JOURNAL_SOCKET): Promise<LogOutput> {
  await access(path);
  const socket = await openUnixDatagrams(path);
  const identifier = basename(process.argv[1] ?? "quorate");
  return {
    write(line, level, caller) {
      const fields = `PRIORITY=${PRIORITIES[level]}\nSYSLOG_IDENTIFIER=${identifier}\nPACKAGE=${caller.split("/")[0]}\n`;
      try {
        socket.send(Buffer.concat([Buffer.from(fields), messageField(line.trimEnd())]));
      } catch {
        fallback.write(line, level, caller);
      }
    },
    flush: (timeoutMs) => fallback.flush(timeoutMs),
  };
}

/** The form of a field that may contain line breaks: its name, its length and its value. */
function messageField(text: string): Buffer {
  const value = Buffer.from(text);
  const length = Buffer.alloc(8);
  length.writeBigUInt64LE(BigInt(value.length));
  return Buffer.concat([Buffer.from("MESSAGE\n"), length, value, Buffer.from("\n")]);
}
