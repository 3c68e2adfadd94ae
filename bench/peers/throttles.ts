/** Limits the disk of members, with new control groups below that of this process, or below QUORATE_CGROUP. */
import { existsSync, mkdtempSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { MemberProcess } from "../../test/support/cluster.ts";
import { dataDisk } from "./costs.ts";

export class Throttles {
  readonly #groups: string[] = [];

  /** Limits a running member, as if it had a disk of its own. */
  limitWrites({ pid }: MemberProcess, perSecond: number): void {
    const disk = dataDisk();
    if (disk === undefined) throw new Error("the data is not on a block device: set TMPDIR");
    const device = readFileSync(join(disk, "dev"), "utf8").trim();
    const own = /^\d+:[^:]*\bblkio\b[^:]*:(.*)$/m.exec(readFileSync("/proc/self/cgroup", "utf8"))?.[1];
    const parent = own === undefined ? process.env["QUORATE_CGROUP"] : join("/sys/fs/cgroup/blkio", own);
    if (!parent) throw new Error("there is no control group for the limit: set QUORATE_CGROUP");
    const group = mkdtempSync(join(parent, "quorate-"));
    this.#groups.push(group);
    // Only version 1 of control groups has the controller blkio.
    const [file, limit] =
      own === undefined ? ["io.max", `wiops=${perSecond}`] : ["blkio.throttle.write_iops_device", perSecond];
    if (!existsSync(join(group, file))) throw new Error(`the control groups below ${parent} have no ${file}`);
    writeFileSync(join(group, file), `${device} ${limit}`);
    writeFileSync(join(group, "cgroup.procs"), String(pid));
  }

  /** The members must have ended. */
  remove(): void {
    for (const group of this.#groups.splice(0)) rmdirSync(group);
  }
}
