import { inheritedDescriptors } from "../platform/process/inherited-descriptors.ts";

/** The value of Linux. With the argument 0, a descriptor stays open in the next program. */
const F_SETFD = 2;

/** Node has this function since 22.15. It keeps only the descriptors 0, 1 and 2. */
const node = process as { execve?(path: string, words: string[], variables: NodeJS.ProcessEnv): never };

/** Starts this executable anew in the same process, with the same arguments and descriptors. */
export async function replaceProcess(variables: NodeJS.ProcessEnv, unpackKoffi: () => Promise<void>): Promise<never> {
  const words = [process.argv0, ...process.argv.slice(2)];
  const inherited = inheritedDescriptors();
  if (inherited.length === 0) node.execve?.(process.execPath, words, variables);

  await unpackKoffi();
  const koffi = (await import("../platform/process/koffi.ts")).loadKoffi();
  const libc = koffi.load(null);
  const fcntl = libc.func("int fcntl(int fd, int command, ...)");
  const execve = libc.func("int execve(const char *path, const char **words, const char **variables)");
  for (const fd of [0, 1, 2, ...inherited]) fcntl(fd, F_SETFD, "int", 0);
  // Node has removed this variable, which names the IPC channel of a parent that is Node, too.
  const channel = process.channel && { NODE_CHANNEL_FD: (process.channel as unknown as { fd: number }).fd };
  const all = Object.entries({ ...variables, ...channel }).map(([name, value]) => `${name}=${value}`);
  execve(process.execPath, [...words, null], [...all, null]);
  throw new Error(`cannot execute ${process.execPath}: errno ${koffi.errno()}`);
}
