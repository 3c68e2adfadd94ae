/**
 * Finds and ends the processes of a job. A process group would not do: Node can create one only with a new session, which has
 * no terminal, and programs such as `timeout` leave their group.
 */
import { pause } from "../../../../platform/abortable.ts";
import { machineNow } from "../machine-clock.ts";
import { type ProcessRow, runningProcesses } from "./process-table.ts";

const POLL_MS = 50;
/** The longest time between SIGTERM and SIGKILL. */
const GRACE_MS = 5_000;

export class JobProcesses {
  readonly #marker: string;
  readonly #warn: (text: string) => void;
  readonly #known = new Set<string>();
  readonly #refusing = new Set<number>();

  /** `marker` is the name of a variable that only this job has. It identifies a process whose parent has ended. */
  constructor(marker: string, warn: (text: string) => void) {
    this.#marker = marker;
    this.#warn = warn;
  }

  /** Returns the running processes of the job. `first` is the pid of its program, which may have cleared its environment. */
  list(first?: number): ProcessRow[] {
    const all = runningProcesses();
    const isOwn = ({ pid, identity, environment }: ProcessRow): boolean =>
      pid === first || this.#known.has(identity) || environment().includes(`${this.#marker}=`);
    const found = new Set(all.filter(isOwn));
    // The loop also visits the rows that it adds.
    for (const { pid, identity } of found) {
      this.#known.add(identity);
      for (const row of all) if (row.parent === pid) found.add(row);
    }
    return [...found];
  }

  /** Sends SIGTERM, and SIGKILL at the time of `killAt` or after the grace period. Resolves when no process is left. */
  async end(killAt: () => number): Promise<void> {
    const endOfGrace = machineNow() + GRACE_MS;
    const leftMs = (): number => Math.min(endOfGrace, killAt()) - machineNow();
    if (leftMs() > 0) this.send(this.list(), "SIGTERM");
    for (let rows = this.list(); rows.length > 0; rows = this.list()) {
      const left = leftMs();
      if (left <= 0) this.send(rows, "SIGKILL");
      await pause(left <= 0 ? POLL_MS : Math.min(POLL_MS, left));
    }
  }

  send(rows: readonly ProcessRow[], signal: NodeJS.Signals): void {
    for (const { pid } of rows) {
      try {
        process.kill(pid, signal);
      } catch (error) {
        const { code } = error as NodeJS.ErrnoException;
        if (code === "ESRCH" || this.#refusing.has(pid)) continue;
        this.#refusing.add(pid);
        this.#warn(`warning: process ${pid} of the job cannot be stopped (${code}). End it as its user\n`);
      }
    }
  }
}
