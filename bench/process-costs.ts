/** The resources that a process has used, from /proc. Undefined if there is no /proc or no such process. */
import { readFileSync } from "node:fs";

/** USER_HZ, which is always 100 for programs on Linux. */
const TICKS_PER_SECOND = 100;
/** The position among the fields after the name in /proc/PID/stat. */
const UTIME = 11;
const STIME = 12;

/** User and system time of all its threads since its start. */
export function cpuMicroseconds(pid: number): number | undefined {
  return microsecondsIn(`/proc/${pid}/stat`);
}

/** User and system time of its first thread, which runs Node's event loop. */
export function mainThreadMicroseconds(pid: number): number | undefined {
  return microsecondsIn(`/proc/${pid}/task/${pid}/stat`);
}

function microsecondsIn(statFile: string): number | undefined {
  const text = textOf(statFile);
  if (text === undefined) return undefined;
  const words = text.slice(text.lastIndexOf(")") + 2).split(" ");
  return ((Number(words[UTIME]) + Number(words[STIME])) * 1e6) / TICKS_PER_SECOND;
}

export function residentBytes(pid: number): number | undefined {
  const match = /^VmRSS:\s+(\d+) kB$/m.exec(textOf(`/proc/${pid}/status`) ?? "");
  return match === null ? undefined : Number(match[1]) * 1024;
}

function textOf(file: string): string | undefined {
  try {
    return readFileSync(file, "utf8");
  } catch {
    return undefined;
  }
}
