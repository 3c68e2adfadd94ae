/** The name and the command line of a process, as `ps`, `top`, `pgrep`, `pidof` and `killall` see them on Linux. */
import { readFileSync, writeFileSync } from "node:fs";
import { basename } from "node:path";

const NAME_FILE = "/proc/thread-self/comm";

/**
 * Gives this process the name by which it was started, instead of Node's. Only the program may call this, because a member
 * of the library runs in another program's process.
 */
export function nameProcess(): void {
  const [, program = "quorate", ...words] = process.argv;
  const name = basename(program);
  let given: string;
  try {
    writeFileSync(NAME_FILE, name, { flag: "r+" });
    given = readFileSync("/proc/self/cmdline", "utf8");
  } catch {
    // Other systems and some sandboxes do not have these files. The program works under any name.
    return;
  }
  // `pidof` looks at the first word, so Node and its flags must go. A single executable does not have them.
  const own = given.split("\0").slice(-words.length - 2, -1);
  const title = titleOf(own);
  // Node would cut off a title that is longer than the original command line.
  if (basename(process.argv0) === name || Buffer.byteLength(title) >= Buffer.byteLength(given)) return;
  process.title = title;
  // Node has also made the beginning of the title the name.
  writeFileSync(NAME_FILE, name, { flag: "r+" });
}

/** Node can set the command line only as one text. Quotes keep the words apart. */
function titleOf(words: readonly string[]): string {
  const title = words.map((word) => (/^[^\s"]+$/.test(word) ? word : JSON.stringify(word))).join(" ");
  // Without the space, `pidof etcd` would find `quorate --data-dir /var/lib/etcd`.
  return words.length > 1 && words.at(-1)?.includes("/") ? `${title} ` : title;
}

/** Returns the words of a process's command line, also after `nameProcess`. Throws if the process does not exist. */
export function commandLineOf(pid: string): string[] {
  const text = readFileSync(`/proc/${pid}/cmdline`, "utf8");
  const words = text.split("\0").slice(0, -1);
  if (words.slice(1).some((word) => word !== "")) return words;
  const parts = words[0]?.match(/"(?:[^"\\]|\\.)*"|\S+/gs) ?? [];
  return parts.map((part) => (part.startsWith('"') ? (JSON.parse(part) as string) : part));
}
