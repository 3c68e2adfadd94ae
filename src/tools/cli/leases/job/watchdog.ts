/**
 * A second process of this program, which ends a job in time if the command is killed or suspended. It has its own session,
 * so the signals for the job and for the terminal do not reach it.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { isSea } from "node:sea";
import { LONGEST_TIMER_MS } from "../../../../platform/abortable.ts";
import { machineNow } from "../machine-clock.ts";
import { JobProcesses } from "./job-processes.ts";
import { ENDING_SIGNALS } from "./signal-relay.ts";

/** The pid of the job's program, or the time of `machineNow` at which the job must be killed. */
export type Order = { readonly pid: number } | { readonly killAt: number };

export class Watchdog {
  readonly #process: ChildProcess;
  /** Resolves if the watchdog ends, which it does by itself only after it has ended the job. */
  readonly ended: Promise<unknown>;

  private constructor(marker: string) {
    const program = isSea() ? [] : [...process.execArgv, process.argv[1] ?? ""];
    this.#process = spawn(process.execPath, [...program, "lock"], {
      detached: true,
      stdio: ["ignore", "ignore", "inherit", "ipc"],
      env: { ...process.env, QUORATE_WATCHDOG: marker },
    });
    this.ended = once(this.#process, "exit");
  }

  static async start(marker: string): Promise<Watchdog> {
    const watchdog = new Watchdog(marker);
    const isReady = once(watchdog.#process, "message").then(() => true);
    if (await Promise.race([isReady, watchdog.ended.then(() => false)])) return watchdog;
    throw new Error("the program was not started, because its watchdog process has failed");
  }

  send(order: Order): void {
    // This fails only if the watchdog has ended, which `ended` reports.
    this.#process.send(order, () => undefined);
  }

  async dismiss(): Promise<void> {
    this.#process.kill("SIGKILL");
    await this.ended;
  }
}

/** The program of the watchdog. */
export async function watchJob(marker: string): Promise<never> {
  // `killall quorate` must not end both processes.
  process.title = "lock-watchdog";
  // An outer lock or a service manager signals all processes. The watchdog must outlast the job.
  for (const signal of ENDING_SIGNALS) process.on(signal, () => undefined);
  // A terminal that has hung up must not keep the watchdog from its work.
  process.stderr.on("error", () => undefined);
  const job = new JobProcesses(marker, (text) => process.stderr.write(text));
  let killAt = 0;
  let timer: NodeJS.Timeout | undefined;
  await new Promise<void>((resolve) => {
    const watchClock = (): void => {
      clearTimeout(timer);
      if (killAt <= machineNow()) resolve();
      else timer = setTimeout(watchClock, Math.min(killAt - machineNow(), LONGEST_TIMER_MS));
    };
    process.on("disconnect", resolve).on("message", (order: Order) => {
      if ("pid" in order) job.list(order.pid);
      else killAt = order.killAt;
      watchClock();
    });
    process.send?.("ready", () => undefined);
  });
  await job.end(() => killAt);
  process.exit();
}
