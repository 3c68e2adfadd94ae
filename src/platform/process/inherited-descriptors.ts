import { readdirSync, readlinkSync } from "node:fs";

/**
 * The descriptors above 2 that this process got from its parent, such as the lock of `flock` and the pipe of `<(...)`. Node
 * closes them for every program that it starts. Its own are event descriptors, and pipes of which it has both ends. Call this
 * before the program opens files and connections.
 */
export function inheritedDescriptors(): number[] {
  const targets = descriptorTargets();
  const isOwn = (target: string): boolean =>
    target.startsWith("anon_inode:") ||
    (target.startsWith("pipe:") && [...targets].filter(([fd, other]) => fd > 2 && other === target).length > 1);
  return [...targets].flatMap(([fd, target]) => (fd > 2 && !isOwn(target) ? [fd] : []));
}

/** Empty without /proc. */
function descriptorTargets(): Map<number, string> {
  const targets = new Map<number, string>();
  const ignoringAbsence = (read: () => void): void => {
    try {
      read();
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
    }
  };
  ignoringAbsence(() => {
    for (const fd of readdirSync("/proc/self/fd")) {
      // The descriptor of the listing itself is closed by now.
      ignoringAbsence(() => targets.set(Number(fd), readlinkSync(`/proc/self/fd/${fd}`)));
    }
  });
  return targets;
}
