/** Runs other people's programs through a rolling restart and a kill of the leader. */
import { spawn } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { onTestFailed, onTestFinished } from "vitest";
import type { Cluster } from "../../support/cluster.ts";
import { until } from "../../support/until.ts";

export const PATIENCE_MS = 120_000;
const WRITES_PER_STEP = 20;
const PAUSE_MS = 50;
const LOG_SHOWN = 6_000;

/** The program ends with the test. It gets none of the user's settings, such as proxies and credentials. */
export function startProgram(program: string, words: readonly string[], directory: string, env: object = {}) {
  const child = spawn(program, words, { cwd: directory, env: { PATH: process.env.PATH, HOME: directory, ...env } });
  let log = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (text) => (log += text));
  for (const source of [child, child.stdin] as NodeJS.EventEmitter[])
    source.on("error", (error) => (log += `${error}\n`));
  const closed = new Promise((resolve) => child.once("close", resolve));
  const kill = async (): Promise<void> => {
    child.kill("SIGKILL");
    await closed;
  };
  onTestFinished(kill);
  onTestFailed(() => console.error(`The end of the output of ${program}:\n${log.slice(-LOG_SHOWN)}`));
  return { child, kill };
}

/** Returns the body of the response. Rejects unless its status is a success. */
export async function fetchText(url: string, init: RequestInit = {}): Promise<string> {
  const response = await fetch(url, { ...init, signal: AbortSignal.timeout(PATIENCE_MS) });
  const text = await response.text();
  if (!response.ok) throw new Error(`${url}: ${response.status} ${text}`);
  return text;
}

export interface Outcome {
  /** The numbers of the writes that have succeeded. */
  readonly acknowledged: number[];
  /** The failed writes of the rolling restart, each with the step in which it began. A kill may fail any write. */
  readonly failures: { readonly step: string; readonly error: string }[];
}

/** Calls `write` with one number after the other. Writes must succeed while each member is down, and after it has returned. */
export async function writeThroughFaults(cluster: Cluster, write: (n: number) => Promise<unknown>): Promise<Outcome> {
  const outcome: Outcome = { acknowledged: [], failures: [] };
  let current = "before";
  const writing = (async () => {
    for (let n = 0; current !== "end"; n++) {
      const step = current;
      try {
        await write(n);
        outcome.acknowledged.push(n);
      } catch (error) {
        if (current !== "kill" && step !== "kill") outcome.failures.push({ step, error: String(error) });
      }
      await sleep(PAUSE_MS);
    }
  })();
  const take = async (step: string, act?: () => Promise<unknown>): Promise<void> => {
    current = step;
    await act?.();
    const wanted = outcome.acknowledged.length + WRITES_PER_STEP;
    await until(`writes succeed in the step "${step}"`, () => outcome.acknowledged.length >= wanted, PATIENCE_MS);
  };
  try {
    await take("before");
    for (const member of cluster.members) {
      await take(`stop ${member.name}`, () => member.kill("SIGTERM"));
      await take(`start ${member.name}`, () => cluster.start([member]));
    }
    const leader = await cluster.leader();
    await take("kill", () => leader.kill());
    await take("kill", () => cluster.start([leader]));
  } finally {
    current = "end";
  }
  await writing;
  return outcome;
}
