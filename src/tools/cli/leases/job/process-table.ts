/** Lists the running processes of this machine. */
import { execFileSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync } from "node:fs";

export interface ProcessRow {
  readonly pid: number;
  readonly parent: number;
  readonly group: number;
  /** Differs from that of an earlier process with the same pid. */
  readonly identity: string;
  /** Returns a text that contains its environment. It is empty for the process of another user. */
  readonly environment: () => string;
}

export const runningProcesses = (): ProcessRow[] => (existsSync("/proc/self/stat") ? rowsOfProc() : rowsOfPs());

export function rowsOfProc(): ProcessRow[] {
  return readdirSync("/proc").flatMap((name) => {
    const stat = /^\d+$/.test(name) ? fileOf(name, "stat") : "";
    // The name of the program stands in parentheses, and may contain any character.
    const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    const [state, parent, group] = fields;
    const [threads, startTime] = [Number(fields[17]), fields[19]];
    if (stat === "" || (state === "Z" && threads <= 1)) return [];
    const environment = () => fileOf(name, "environ");
    return {
      pid: Number(name),
      parent: Number(parent),
      group: Number(group),
      identity: `${name} ${startTime}`,
      environment,
    };
  });
}

/** Empty if the process has ended, or belongs to another user. */
function fileOf(pid: string, name: string): string {
  try {
    return readFileSync(`/proc/${pid}/${name}`, "latin1");
  } catch (error) {
    if (["ENOENT", "ESRCH", "EACCES", "EPERM"].includes((error as NodeJS.ErrnoException).code ?? "")) return "";
    throw error;
  }
}

/** For systems without /proc, such as macOS. */
export function rowsOfPs(): ProcessRow[] {
  const columns = ["pid", "ppid", "pgid", "stat", "lstart", "command"].flatMap((name) => ["-o", `${name}=`]);
  const options = { encoding: "latin1", env: { LC_ALL: "C" }, maxBuffer: 1 << 28 } as const;
  const lines = execFileSync("/bin/ps", ["axeww", ...columns], options);
  const rows = lines.matchAll(/^ *(\d+) +(\d+) +(\d+) +[^Z ]\S* +((?:\S+ +){5})(.*)$/gm);
  return Array.from(rows, ([, pid, parent, group, startTime, command = ""]) => ({
    pid: Number(pid),
    parent: Number(parent),
    group: Number(group),
    identity: `${pid} ${startTime}`,
    environment: () => command,
  }));
}
