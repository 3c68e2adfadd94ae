/** Passes the signals of this process on to the program of a job, unless it has got them too. That program decides about its children. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { settledWithin } from "../../../../platform/abortable.ts";
import type { JobProcesses } from "./job-processes.ts";
import { runningProcesses } from "./process-table.ts";

export const ENDING_SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT"] as const;
const USER_SIGNALS = ["SIGUSR1", "SIGUSR2"] as const;
const WITNESS_MS = 1_000;

/**
 * Ctrl-C reaches the whole process group, and many programs skip their clean-up after a second interrupt. Node does not name
 * the sender of a signal. So an idle `cat` waits in the group: a signal for the group kills it before the end of its input can.
 */
class Witness {
  readonly #cat = spawn("cat", { stdio: ["pipe", "pipe", "ignore"] });
  /** Without `cat`, every signal is passed on. */
  readonly #ended = once(this.#cat, "exit").catch(() => undefined);

  constructor() {
    // The pipe is broken if a signal has killed the program.
    this.#cat.stdin.on("error", () => undefined);
  }

  /** Can be asked once. */
  async hasGot(signal: NodeJS.Signals): Promise<boolean> {
    this.close();
    await settledWithin(WITNESS_MS, this.#ended);
    return this.#cat.signalCode === signal;
  }

  close(): void {
    this.#cat.stdin.end();
  }
}

export class SignalRelay {
  /** Whether a signal has asked the job to end. */
  wasInterrupted = false;
  #witness = new Witness();
  #isClosed = false;

  /** The listeners stay, so that a late signal does not keep the command from releasing its lock. */
  start(job: JobProcesses, first: number): void {
    // A listener for SIGHUP means that it is ignored, as under nohup. The program then ignores it too, unless it has a handler.
    const ignoresHangUp = process.listenerCount("SIGHUP") > 0;
    for (const signal of ENDING_SIGNALS) {
      process.on(signal, () => {
        if (signal !== "SIGHUP" || !ignoresHangUp) this.wasInterrupted = true;
        void this.#pass(signal, job, first);
      });
    }
    for (const signal of USER_SIGNALS) process.on(signal, () => void this.#pass(signal, job, first));
  }

  close(): void {
    this.#isClosed = true;
    this.#witness.close();
  }

  async #pass(signal: NodeJS.Signals, job: JobProcesses, first: number): Promise<void> {
    if (this.#isClosed) return;
    const witness = this.#witness;
    this.#witness = new Witness();
    // The listing also records the children, which must be ended if the program dies of the signal.
    const rows = job.list().filter(({ pid }) => pid === first);
    const own = (await witness.hasGot(signal)) ? runningProcesses().find(({ pid }) => pid === process.pid) : undefined;
    job.send(
      rows.filter(({ group }) => group !== own?.group),
      signal,
    );
  }
}
