import { readdir } from "node:fs/promises";
import { must } from "../../../../raft/assert.ts";
import type { MemberProcess } from "../../../support/cluster.ts";
import type { Metrics } from "../../../support/metrics.ts";
import { BUFFERS, type Census, censusOf } from "./heap-census.ts";
import type { Site } from "./site.ts";

export type Measure = keyof Awaited<ReturnType<typeof measure>>["values"];
export type Sample = Awaited<ReturnType<typeof measure>>;

/** Unlike `sumOf`, this throws if the metric is missing. Otherwise a new name would look like a level of 0. */
export function gauge(metrics: Metrics, name: string): number {
  return must(metrics.get(name)?.[0], `the metric ${name}`).value;
}

/** Returns what a member holds now. */
export async function measure(site: Site, member: MemberProcess) {
  const metrics = await site.metrics(member);
  const files = await readdir(member.dataDir, { recursive: true });
  const census = await censusOf(site, member);
  const buffers = must(census.get(BUFFERS), "the buffers").bytes;
  const values = {
    heapBytes: bytesOf(census) - buffers,
    bufferBytes: buffers,
    descriptors: gauge(metrics, "process_open_fds"),
    handles: gauge(metrics, "nodejs_active_resources_total"),
    // The handles include only those timers that keep the process alive.
    timers: must(census.get("Timeout"), "the timers").count,
    series: [...metrics.values()].flat().length,
    files: files.length,
  };
  return { name: member.name, values, census };
}

function bytesOf(census: Census): number {
  return [...census.values()].reduce((sum, { bytes }) => sum + bytes, 0);
}
