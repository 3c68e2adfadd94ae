import { inheritedDescriptors } from "../platform/process/inherited-descriptors.ts";
import { loadKoffi } from "../platform/process/koffi.ts";

/** The value of Linux. With the argument 0, a descriptor stays open in the next program. */
const F_SETFD = 2;

/** Starts this executable anew in the same process, with the same arguments and descriptors. Node 20 has no `execve`. */
export function replaceProcess(variables: NodeJS.ProcessEnv): never {
  const koffi = loadKoffi();
  const libc = koffi.load(null);
  const fcntl = libc.func("int fcntl(int fd, int command, ...)");
  const execve = libc.func("int execve(const char *path, const char **words, const char **variables)");
  for (const fd of [0, 1, 2, ...inheritedDescriptors()]) fcntl(fd, F_SETFD, "int", 0);
  // Node has removed this variable, which names the IPC channel of a parent that is Node, too.
  const channel = process.channel && { NODE_CHANNEL_FD: (process.channel as unknown as { fd: number }).fd };
  const all = Object.entries({ ...variables, ...channel }).map(([name, value]) => `${name}=${value}`);
  execve(process.execPath, [process.argv0, ...process.argv.slice(2), null], [...all, null]);
  throw new Error(`cannot execute ${process.execPath}: errno ${koffi.errno()}`);
}
