import { execFile } from "node:child_process";
import { promisify } from "node:util";

/** What a greedy client does over four connections, without a pause. */
export const GREEDS = {
  puts: "8,000 puts at a time",
  txns: "400 transactions of 128 puts",
  big: "64 puts of 1 MiB",
  lists: "16 lists of 40 MB",
  sorted: "32 searches for the newest key",
  counts: "1,000 first pages at an old revision",
  watches: "16 puts to 4,000 watchers",
  history: "32 watches from revision 1",
  fanout: "puts of 1 MB to 200 watchers",
};
export type Greed = keyof typeof GREEDS;

export interface Job {
  /**
   * - `fill` writes the 20,000 values of 2 KiB that the greedy clients read.
   * - `modest` puts and reads every 20 ms, connects every 500 ms, and keeps a lease of 3 s alive.
   * - `arrive` connects 2,000 clients at once, each for one read.
   */
  readonly kind: Greed | "fill" | "modest" | "arrive";
  readonly endpoint: string;
  /** The duration. For `fill` and `arrive`, the timeout. */
  readonly seconds: number;
  /** A directory with ca.crt, client.crt and client.key. */
  readonly certificates?: string | undefined;
}

export interface Outcome {
  readonly done: number;
  /** How often each error has occurred. */
  readonly failures: Readonly<Record<string, number>>;
  /** Of `modest` and `arrive`. */
  readonly timesMs: Partial<Record<"put" | "read" | "connect", number[]>>;
}

/** `program` comes from `buildGoProgram("crowd", …)`. */
export async function runJob(program: string, job: Job): Promise<Outcome> {
  const { stdout } = await promisify(execFile)(program, [JSON.stringify(job)], { maxBuffer: 64 << 20 });
  return JSON.parse(stdout) as Outcome;
}
