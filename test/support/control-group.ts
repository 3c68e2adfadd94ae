import { accessSync, constants, existsSync, mkdtempSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { MemberProcess } from "./cluster.ts";

const ROOT = "/sys/fs/cgroup";

export const NO_CONTROL_GROUPS =
  "this needs a control group that it may write to. With version 1, run it as root. With version 2, set QUORATE_CGROUP to " +
  "the directory of a group without processes that has memory in its cgroup.subtree_control";

/** The directory in which this process may create groups with a memory limit: QUORATE_CGROUP, or its own group. */
export function parentGroup(): string | undefined {
  if (!existsSync("/proc/self/cgroup")) return undefined;
  const own = readFileSync("/proc/self/cgroup", "utf8");
  const first = /^\d+:memory:(.*)$/m.exec(own)?.[1];
  const path = first === undefined ? (/^0::(.*)$/m.exec(own)?.[1] ?? "") : `memory${first}`;
  const parent = process.env["QUORATE_CGROUP"] || join(ROOT, path);
  try {
    accessSync(parent, constants.W_OK);
    return first !== undefined || readFileSync(join(parent, "cgroup.subtree_control"), "utf8").includes("memory")
      ? parent
      : undefined;
  } catch {
    // The group is hidden or belongs to another user.
    return undefined;
  }
}

/** A new control group of version 1 or 2, with a memory limit and without swap. */
export class ControlGroup {
  readonly #directory: string;
  readonly #isFirstVersion: boolean;

  constructor(limitBytes: number) {
    const parent = parentGroup();
    if (parent === undefined) throw new Error(NO_CONTROL_GROUPS);
    this.#directory = mkdtempSync(join(parent, "quorate-"));
    this.#isFirstVersion = existsSync(this.#file("memory.limit_in_bytes"));
    writeFileSync(this.#file(this.#isFirstVersion ? "memory.limit_in_bytes" : "memory.max"), String(limitBytes));
    const swap = this.#file(this.#isFirstVersion ? "memory.swappiness" : "memory.swap.max");
    if (existsSync(swap)) writeFileSync(swap, "0");
  }

  /** The same member, which enters this group before its program starts. */
  confine({ name, dataDir, clientPort, peerPort, flags, binary, env }: MemberProcess): MemberProcess {
    const words = ["-c", 'echo $$ >"$0" && exec "$@"', this.#file("cgroup.procs"), binary, ...flags];
    return new MemberProcess(name, dataDir, clientPort, peerPort, words, "/bin/sh", env);
  }

  /** The memory that the kernel cannot reclaim. The file cache fills the rest of any limit. */
  get anonymousBytes(): number {
    return this.#number("memory.stat", this.#isFirstVersion ? "rss" : "anon");
  }

  get kills(): number {
    return this.#number(this.#isFirstVersion ? "memory.oom_control" : "memory.events", "oom_kill");
  }

  /** Its processes must have ended. */
  remove(): void {
    rmdirSync(this.#directory);
  }

  #number(file: string, name: string): number {
    const found = new RegExp(`^${name} (\\d+)$`, "m").exec(readFileSync(this.#file(file), "utf8"));
    if (found === null) throw new Error(`${this.#file(file)} has no ${name}`);
    return Number(found[1]);
  }

  #file(name: string): string {
    return join(this.#directory, name);
  }
}
