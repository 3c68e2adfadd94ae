/** Runs the Go clients of go/production. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { root } from "../../test/support/cluster.ts";
import { buildGoProgram } from "../go-program.ts";
import { totalCpuUs } from "../peers/costs.ts";
import type { Running } from "../peers/stores.ts";
import { limitingCpuUs } from "./cores.ts";

export const WORKLOADS = ["update", "update-1", "get", "pages", "fan-out", "lock", "renew", "connect"] as const;
export type Workload = (typeof WORKLOADS)[number];

export interface Job {
  readonly workload: Workload;
  /** The load runs this long before it is measured. */
  readonly leadInSeconds: number;
  readonly seconds: number;
}

interface Turn {
  readonly perSecond: number;
  readonly p99Ms: number;
  /** The CPU time of all members for one operation. */
  readonly cpuUs: number;
  /** The part of `cpuUs` that limits the rate: that of etcd's busiest member, or of Quorate's busiest main thread. */
  readonly busiestUs: number;
}

/** Rejects if a request fails or a response is wrong. */
export type Load = (store: Running, job: Job) => Promise<Turn>;

/** For the preparation of a workload, and for its last checks. */
const GRACE_SECONDS = 60;

/** The program prints "start" and "end" around the measured time, and then its summary as JSON. */
async function readOutput(output: Readable, store: Running) {
  let [summary, cpuUs, busiestUs] = ["", 0, 0];
  let atStart: number[] = [];
  for await (const line of createInterface(output)) {
    if (line === "start") {
      cpuUs -= totalCpuUs(store);
      atStart = limitingCpuUs(store);
    } else if (line === "end") {
      cpuUs += totalCpuUs(store);
      busiestUs = Math.max(...limitingCpuUs(store).map((atEnd, i) => atEnd - (atStart[i] ?? Number.NaN)));
    } else summary = line;
  }
  return { summary, cpuUs, busiestUs };
}

/** `certificates` is a directory with ca.crt, client.crt and client.key. */
export async function prepareLoad(certificates: string, signal: AbortSignal): Promise<Load> {
  const program = await buildGoProgram("production", join(root, ".tools", "bench"));
  return async (store, job) => {
    const endpoints = store.cluster.endpoints.map((endpoint) => `https://${endpoint}`);
    const timeout = 1_000 * Math.ceil(job.leadInSeconds + job.seconds + GRACE_SECONDS);
    const child = spawn(program, [JSON.stringify({ ...job, endpoints, certificates })], { signal, timeout });
    try {
      const [{ summary, cpuUs, busiestUs }, complaint, [code]] = await Promise.all([
        readOutput(child.stdout, store),
        text(child.stderr),
        once(child, "close"),
      ]);
      if (code !== 0) throw new Error(complaint || "the clients have not finished in time");
      const { count, perSecond, p99Ms } = JSON.parse(summary);
      return { perSecond, p99Ms, cpuUs: cpuUs / count, busiestUs: busiestUs / count };
    } finally {
      child.kill();
    }
  };
}
