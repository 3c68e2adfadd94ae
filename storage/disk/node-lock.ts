/**
 * A lock between processes. Node does not provide kernel locks.
 *
 * Each process that wants the lock first creates a claim: an empty file beside the path whose name identifies the
 * process. Then it lists all claims. If it finds the claim of another running process, it removes its own claim and has
 * not got the lock. Otherwise it has the lock. Each process creates its claim before it lists the others, so of two
 * processes at least one sees the other, and they never both get the lock. If both remove their claims, they try again
 * after a random delay.
 *
 * A process that was killed leaves its claim behind. A claim is stale if it is from an earlier boot, if no process has
 * its id, or if the process with this id started at another time. A stale claim can be removed without a race, because
 * its name is never used again.
 *
 * A process in another pid namespace, such as a container that shares the directory, is not visible. Its claim counts
 * as stale. Otherwise a container that was killed could not start again on its volume. Between such processes, only the
 * kernel's lock on the state store in the directory protects the data, and only once the store is open. So other tools
 * must not change the directory of a member whose container is running.
 */

import * as fs from "node:fs/promises";
import { basename, dirname } from "node:path";
import { codeOf, ignoring } from "../is-error.ts";

interface Claim {
  readonly bootId: string;
  readonly pidNamespace: string;
  readonly pid: number;
  /** In clock ticks since the boot. */
  readonly startTime: string;
}

/** Replaces values that only Linux provides. */
const UNKNOWN = "x";

const MAX_ATTEMPTS = 8;
const MAX_PAUSE_MS = 40;

export async function lockPath(path: string): Promise<{ release(): Promise<void> }> {
  const self = await ownClaim();
  const own = `${path}.${nameOf(self)}`;
  for (let attempt = 1; ; attempt++) {
    const file = await ignoring(["EEXIST"], fs.open(own, "wx", 0o600));
    if (file === undefined) {
      // Without a start time, the claim of a killed process that had the same id has the same name.
      const advice = self.startTime === UNKNOWN ? ` (if it runs no other member on this directory, remove ${own})` : "";
      throw new Error(`this process (${self.pid}) already holds the lock${advice}`);
    }
    await file.close();
    const rival = await findRival(path, self);
    // A process in another pid namespace may have removed the claim.
    if (rival === undefined) return { release: async () => void (await ignoring(["ENOENT"], fs.unlink(own))) };
    await fs.unlink(own);
    if (attempt === MAX_ATTEMPTS) {
      throw new Error(
        `process ${rival.pid} holds the lock: stop that process, or use another directory for this one ` +
          `(if this directory is a copy of that one, or there is no such process, remove ${path}.${nameOf(rival)})`,
      );
    }
    await new Promise((resolve) => setTimeout(resolve, Math.random() * MAX_PAUSE_MS));
  }
}

/** Returns the id of the process that holds the lock, if there is one. Changes nothing. */
export async function lockHolder(path: string): Promise<number | undefined> {
  const self = await ownClaim();
  const claims = (await ignoring(["ENOENT"], claimsOn(path))) ?? [];
  for (const claim of claims) if (await isAlive(claim, self)) return claim.pid;
  return undefined;
}

/** Whether a process has opened files in this directory. Undefined if the system does not tell. */
export async function hasOpenFilesIn(pid: number, directory: string): Promise<boolean | undefined> {
  try {
    const inside = `${await fs.realpath(directory)}/`;
    const open = await fs.readdir(`/proc/${pid}/fd`);
    const targets = await Promise.all(open.map((fd) => fs.readlink(`/proc/${pid}/fd/${fd}`).catch(() => "")));
    return targets.some((target) => target.startsWith(inside));
  } catch {
    return undefined;
  }
}

/** Returns the claim of another running process, and removes stale claims. */
async function findRival(path: string, self: Claim): Promise<Claim | undefined> {
  for (const claim of await claimsOn(path)) {
    if (nameOf(claim) === nameOf(self)) continue;
    if (await isAlive(claim, self)) return claim;
    await ignoring(["ENOENT"], fs.unlink(`${path}.${nameOf(claim)}`));
  }
  return undefined;
}

async function claimsOn(path: string): Promise<Claim[]> {
  const prefix = `${basename(path)}.`;
  const names = (await fs.readdir(dirname(path))).filter((name) => name.startsWith(prefix));
  return names.flatMap((name) => parseName(name.slice(prefix.length)) ?? []);
}

async function ownClaim(): Promise<Claim> {
  const bootId = await ignoring(["ENOENT"], fs.readFile("/proc/sys/kernel/random/boot_id", "utf8"));
  const pidNamespace = await ignoring(["ENOENT"], fs.readlink("/proc/self/ns/pid"));
  return {
    bootId: bootId?.replaceAll(/[^0-9a-f]/g, "") ?? UNKNOWN,
    pidNamespace: pidNamespace?.replaceAll(/[^0-9]/g, "") ?? UNKNOWN,
    pid: process.pid,
    startTime: (await startTimeOf("self")) ?? UNKNOWN,
  };
}

async function isAlive(claim: Claim, self: Claim): Promise<boolean> {
  if (claim.bootId !== self.bootId || claim.pidNamespace !== self.pidNamespace) return false;
  if (self.startTime !== UNKNOWN) return (await startTimeOf(String(claim.pid))) === claim.startTime;
  try {
    process.kill(claim.pid, 0);
    return true;
  } catch (error) {
    return codeOf(error) === "EPERM";
  }
}

/**
 * Returns the 22nd field of /proc/PID/stat. The second field is a name in parentheses and may contain any character.
 * Returns undefined if there is no such process, or if it has ended and only waits for its parent (state Z).
 */
async function startTimeOf(pid: string): Promise<string | undefined> {
  const stat = await ignoring(["ESRCH", "ENOENT"], fs.readFile(`/proc/${pid}/stat`, "latin1"));
  const fields = stat?.slice(stat.lastIndexOf(")") + 2).split(" ");
  return fields?.[0] === "Z" ? undefined : fields?.[19];
}

function nameOf({ bootId, pidNamespace, pid, startTime }: Claim): string {
  return `${bootId}-${pidNamespace}-${pid}-${startTime}`;
}

function parseName(name: string): Claim | undefined {
  const fields = /^([0-9a-f]+|x)-([0-9]+|x)-([0-9]+)-([0-9]+|x)$/.exec(name);
  if (fields === null) return undefined;
  const [bootId, pidNamespace, pid, startTime] = fields.slice(1) as [string, string, string, string];
  return { bootId, pidNamespace, pid: Number(pid), startTime };
}
