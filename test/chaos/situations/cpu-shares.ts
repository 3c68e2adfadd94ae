/** With autogroups, Linux divides the CPU evenly between sessions, however many threads each has. A session needs no clean-up. */
import { existsSync, readFileSync } from "node:fs";

/** The words before a command that give it a session of its own. The command keeps the id of the process. */
export const OWN_CPU_SHARE = ["setsid"] as const;

const AUTOGROUPS = "/proc/sys/kernel/sched_autogroup_enabled";

/** Returns the root of the CPU controller if this process is in a cgroup below it. */
function cpuControllerAbove(): string | undefined {
  const groups = readFileSync("/proc/self/cgroup", "utf8");
  const [, inVersion1] = /^\d+:(?:\w+,)*cpu(?:,\w+)*:(.*)$/m.exec(groups) ?? [];
  if (inVersion1 !== undefined) return inVersion1 === "/" ? undefined : "/sys/fs/cgroup/cpu";
  // In version 2, the root has no weight, and a group can have one only if its parent passes the controller on.
  const [, topmost = ""] = /^0::\/([^/\n]*)/m.exec(groups) ?? [];
  return existsSync(`/sys/fs/cgroup/${topmost}/cpu.weight`) ? "/sys/fs/cgroup" : undefined;
}

/** Throws if a session has no share of its own on this machine. */
export function checkCpuShares(): void {
  const need = "each member needs its own share of the CPU";
  if (!existsSync(AUTOGROUPS) || readFileSync(AUTOGROUPS, "utf8").trim() !== "1")
    throw new Error(`${need}, but autogroups are off: run "sudo sysctl kernel.sched_autogroup_enabled=1"`);
  const controller = cpuControllerAbove();
  if (controller === undefined) return;
  throw new Error(
    `${need}, but Linux ignores autogroups in a cgroup with the CPU controller: ` +
      `in a shell outside any container, first run "echo $$ | sudo tee ${controller}/cgroup.procs"`,
  );
}
