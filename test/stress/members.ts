/** Members that report the longest pause of their event loop and their memory. */

import { existsSync, readFileSync } from "node:fs";
import { rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { type Cluster, type MemberProcess, root } from "../support/cluster.ts";
import { withFolder } from "../support/harness.ts";
import type { Certificates } from "../support/secure-cluster.ts";
import { until } from "../support/until.ts";
import { startMembers, withSecurity } from "./security.ts";

const MONITOR = pathToFileURL(join(root, "test", "stress", "loop-monitor.mjs")).href;

export interface Measured {
  readonly cluster: Cluster;
  /** Longest pause of the member's event loop since the last call, milliseconds. */
  longestPauseMs(member: MemberProcess): Promise<number>;
  /** The member's memory in use after a garbage collection. */
  liveBytes(member: MemberProcess): Promise<number>;
}

/** Runs three members and the helpers until the work has ended. */
export function withMeasured<H extends Readonly<Record<keyof H, { end(): Promise<void> }>>, T>(
  usesTls: boolean,
  startHelpers: () => H,
  work: (measured: Measured, helpers: H) => Promise<T>,
): Promise<T> {
  const run = async (directory: string, certificates: Certificates | undefined): Promise<T> => {
    const NODE_OPTIONS = `${process.env["NODE_OPTIONS"] ?? ""} --import=${MONITOR}`.trim();
    const cluster = await startMembers(certificates, 3, [], undefined, {
      QUORATE_STRESS_PAUSES: directory,
      NODE_OPTIONS,
    });
    const measured: Measured = {
      cluster,
      longestPauseMs: async (member) => (await told(directory, member)).longestMs,
      async liveBytes(member) {
        const order = join(directory, `${member.pid}.sweep`);
        await writeFile(order, "");
        const { liveBytes = 0 } = await told(directory, member);
        await rm(order);
        return liveBytes;
      },
    };
    let helpers: H | undefined;
    try {
      // The time in which a member loaded its code does not count.
      await Promise.all(cluster.members.map(measured.longestPauseMs));
      helpers = startHelpers();
      return await work(measured, helpers);
    } finally {
      await Promise.all(Object.values<{ end(): Promise<void> }>(helpers ?? {}).map((helper) => helper.end()));
      await cluster.destroy();
    }
  };
  return withFolder((directory) => withSecurity(usesTls, (certificates) => run(directory, certificates)));
}

interface Told {
  readonly longestMs: number;
  readonly liveBytes?: number;
}

async function told(directory: string, member: MemberProcess): Promise<Told> {
  const file = join(directory, `${member.pid}.json`);
  await rm(file, { force: true });
  member.signal("SIGUSR2");
  await until(`${member.name} reports its pauses`, () => existsSync(file));
  return JSON.parse(readFileSync(file, "utf8"));
}

/** VmHWM: the most memory that the process ever had resident. Undefined where there is no /proc. */
export function peakBytes(pid: number): number | undefined {
  return statusBytes(pid, "VmHWM");
}

/** RssAnon: resident and no part of a file. Undefined where there is no /proc. */
export function ownBytes(pid: number): number | undefined {
  return statusBytes(pid, "RssAnon");
}

function statusBytes(pid: number, field: string): number | undefined {
  const match = new RegExp(`^${field}:\\s+(\\d+) kB$`, "m").exec(textOf(`/proc/${pid}/status`) ?? "");
  return match === null ? undefined : Number(match[1]) * 1024;
}

function textOf(file: string): string | undefined {
  try {
    return readFileSync(file, "utf8");
  } catch {
    return undefined;
  }
}
