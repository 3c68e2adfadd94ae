/** Lets root work as another user for a while. The change applies to all threads of the process. */
import type { Owner } from "./file-owner.ts";

type PosixProcess = Required<Pick<NodeJS.Process, "getegid" | "getgroups" | "setegid" | "seteuid" | "setgroups">>;

/** Rejects without calling `work` if root may not change its user, as in a restricted container. Calls must not overlap. */
export async function asUser<T>({ uid, gid }: Owner, work: () => Promise<T>): Promise<T> {
  const posix = process as PosixProcess;
  const [formerGroup, formerGroups] = [posix.getegid(), posix.getgroups()];
  posix.setgroups([gid]);
  try {
    posix.setegid(gid);
    posix.seteuid(uid);
    return await work();
  } finally {
    posix.seteuid(0);
    posix.setegid(formerGroup);
    posix.setgroups(formerGroups);
  }
}
