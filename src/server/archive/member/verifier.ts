import { errors } from "../../../api/errors.ts";
import { hexId } from "../../../api/ids.ts";
import { untilAborted } from "../archive.ts";
import type { Context } from "./context.ts";
import type { Outcome, Report, Task } from "./report.ts";
import { verify } from "./verify.ts";

/** Runs the verification that the leader has assigned to this member in the background, and keeps its outcome for the leader. */
export class Verifier {
  readonly #context: Context;
  #job: { readonly id: string; readonly ending: AbortController; outcome?: Outcome } | undefined;
  /** Jobs use one directory, so each waits for the one before it. */
  #jobs = Promise.resolve();

  constructor(context: Context) {
    this.#context = context;
  }

  get job(): Report["job"] {
    return this.#job && { id: this.#job.id, outcome: this.#job.outcome };
  }

  /** Begins the task if it is assigned to this member, and ends any other task. */
  workOn(task: Task | undefined): void {
    const { archive, replicator, signal: stopping } = this.#context;
    if (task?.id === this.#job?.id) return;
    this.#job?.ending.abort(errors.stopped);
    this.#job = undefined;
    if (task?.verifier !== hexId(replicator.memberId) || stopping.aborted) return;
    this.#job = { id: task.id, ending: new AbortController() };
    const job = this.#job;
    const { signal } = job.ending;
    this.#jobs = this.#jobs.then(async () => {
      job.outcome = await verify({ ...this.#context, signal, archive: untilAborted(archive, signal) }, task);
    });
  }

  stop(): Promise<void> {
    this.workOn(undefined);
    return this.#jobs;
  }
}
