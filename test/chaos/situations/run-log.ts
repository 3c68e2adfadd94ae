import { appendFileSync } from "node:fs";
import { join } from "node:path";
import { now } from "../events.ts";

/** The file run.log, which has the steps of the harness and the decisions of the balancer. */
export class RunLog {
  /** When the fault began. */
  faultAt = Infinity;
  readonly #file: string;

  constructor(directory: string) {
    this.#file = join(directory, "run.log");
  }

  /** Adds a line, with the time of the members' logs and the time since the fault. */
  note(text: string): void {
    const since = this.faultAt === Infinity ? "before" : `${((now() - this.faultAt) / 1_000).toFixed(1)} s`;
    appendFileSync(this.#file, `${new Date().toISOString()} ${since}: ${text.replaceAll("\n", " ")}\n`);
  }
}
