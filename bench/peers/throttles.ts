/** Limits the disk or the CPU time of members, with new control groups below that of this process, or below QUORATE_CGROUP. */
import { existsSync, mkdtempSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { MemberProcess } from "../../test/support/cluster.ts";
import { dataDisk } from "./costs.ts";

type Limit = readonly [file: string, text: string];

/** The kernel's default. */
const PERIOD_US = 100_000;

export class Throttles {
  readonly #groups: string[] = [];

  /** Limits a running member, as if it had a disk of its own. */
  limitWrites({ pid }: MemberProcess, perSecond: number): void {
    const disk = dataDisk();
    if (disk === undefined) throw new Error("the data is not on a block device: set TMPDIR");
    const device = readFileSync(join(disk, "dev"), "utf8").trim();
    const group = this.#create(
      "blkio",
      ["blkio.throttle.write_iops_device", `${device} ${perSecond}`],
      ["io.max", `${device} wiops=${perSecond}`],
    );
    writeFileSync(join(group, "cgroup.procs"), String(pid));
  }

  /** The same member, which gets this part of a core from its start on. */
  withCores({ name, dataDir, clientPort, peerPort, flags, binary, env }: MemberProcess, cores: number): MemberProcess {
    const quota = String(cores * PERIOD_US);
    const group = this.#create("cpu", ["cpu.cfs_quota_us", quota], ["cpu.max", `${quota} ${PERIOD_US}`]);
    const words = ["-c", 'echo $$ >"$0" && exec "$@"', join(group, "cgroup.procs"), binary, ...flags];
    return new MemberProcess(name, dataDir, clientPort, peerPort, words, "/bin/sh", env);
  }

  /** Only version 1 of control groups lists the controller. */
  #create(controller: string, ofVersion1: Limit, ofVersion2: Limit): string {
    const line = new RegExp(`^\\d+:[^:]*\\b${controller}\\b[^:]*:(.*)$`, "m");
    const own = line.exec(readFileSync("/proc/self/cgroup", "utf8"))?.[1];
    const parent = own === undefined ? process.env["QUORATE_CGROUP"] : join("/sys/fs/cgroup", controller, own);
    if (!parent) throw new Error("there is no control group for the limit: set QUORATE_CGROUP");
    const group = mkdtempSync(join(parent, "quorate-"));
    this.#groups.push(group);
    const [file, text] = own === undefined ? ofVersion2 : ofVersion1;
    if (!existsSync(join(group, file))) throw new Error(`the control groups below ${parent} have no ${file}`);
    writeFileSync(join(group, file), text);
    return group;
  }

  /** The members must have ended. */
  remove(): void {
    for (const group of this.#groups.splice(0)) rmdirSync(group);
  }
}
