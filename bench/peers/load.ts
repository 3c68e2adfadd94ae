/** Runs the Go clients of go/steady. */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { root } from "../../test/support/cluster.ts";
import { buildGoProgram } from "../go-program.ts";
import type { Running } from "./stores.ts";

export interface Job {
  readonly clients: number;
  readonly seconds: number;
}

/** Rejects if a request fails. */
export type Load = (store: Running, job: Job) => Promise<{ count: number; perSecond: number; p99Ms: number }>;

/** For the search for the leader, and for the last responses. */
const GRACE_SECONDS = 90;

/** Go builds the program only if its source has changed. */
export async function prepareLoad(signal: AbortSignal): Promise<Load> {
  const program = await buildGoProgram("steady", join(root, ".tools", "bench"));
  return async ({ protocol, cluster: { endpoints } }, { clients, seconds }) => {
    const flags = { protocol, endpoints, clients, duration: `${seconds}s` };
    const words = Object.entries(flags).map(([name, value]) => `-${name}=${value}`);
    const { stdout } = await promisify(execFile)(program, words, {
      signal,
      timeout: 1_000 * (seconds + GRACE_SECONDS),
    });
    return JSON.parse(stdout);
  };
}
