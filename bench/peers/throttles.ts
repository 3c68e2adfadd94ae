/** Limits the disk or the CPU of members, with new control groups below that of this process, or below QUORATE_CGROUP. */
import { existsSync, mkdtempSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { MemberProcess } from "../../test/support/cluster.ts";
import { dataDisk } from "./costs.ts";

type Setting = readonly [file: string, value: string];

/** The kernel's default. */
const CPU_PERIOD_US = 100_000;

export class Throttles {
  readonly #groups: string[] = [];

  /** Limits a running member, as if it had a disk of its own. */
  limitWrites({ pid }: MemberProcess, perSecond: number): void {
    const disk = dataDisk();
    if (disk === undefined) throw new Error("the data is not on a block device: set TMPDIR");
    const device = readFileSync(join(disk, "dev"), "utf8").trim();
    const processes = this.#create(
      "blkio",
      ["blkio.throttle.write_iops_device", `${device} ${perSecond}`],
      ["io.max", `${device} wiops=${perSecond}`],
    );
    writeFileSync(processes, String(pid));
  }

  /** Returns the same member, which is limited before its program starts. */
  withCores({ name, dataDir, clientPort, peerPort, flags, binary }: MemberProcess, cores: number): MemberProcess {
    const quota = String(Math.round(cores * CPU_PERIOD_US));
    const processes = this.#create("cpu", ["cpu.cfs_quota_us", quota], ["cpu.max", quota]);
    const words = ["-c", 'echo $$ >"$0" && exec "$@"', processes, binary, ...flags];
    return new MemberProcess(name, dataDir, clientPort, peerPort, words, "/bin/sh");
  }

  /** The members must have ended. */
  remove(): void {
    for (const group of this.#groups.splice(0)) rmdirSync(group);
  }

  /** Returns the file that lists the processes of the new group. */
  #create(controller: string, version1: Setting, version2: Setting): string {
    const own = new RegExp(`^\\d+:[^:]*\\b${controller}\\b[^:]*:(.*)$`, "m").exec(
      readFileSync("/proc/self/cgroup", "utf8"),
    )?.[1];
    const parent = own === undefined ? process.env["QUORATE_CGROUP"] : join("/sys/fs/cgroup", controller, own);
    if (!parent) throw new Error("there is no control group for the limit: set QUORATE_CGROUP");
    const group = mkdtempSync(join(parent, "quorate-"));
    this.#groups.push(group);
    const [file, value] = own === undefined ? version2 : version1;
    if (!existsSync(join(group, file))) throw new Error(`the control groups below ${parent} have no ${file}`);
    writeFileSync(join(group, file), value);
    return join(group, "cgroup.procs");
  }
}
