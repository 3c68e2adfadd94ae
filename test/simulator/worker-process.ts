import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import type { Answer } from "./summary.ts";

/** Why a worker has no result for a seed. "start" means that it did not begin the seed. */
export class WorkerFailure extends Error {
  readonly checker: "start" | "process" | "hang";

  constructor(checker: WorkerFailure["checker"], message: string) {
    super(message);
    this.checker = checker;
  }
}

/** A process of the bundled worker.ts. It runs one seed at a time. */
export class WorkerProcess {
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #lines: AsyncIterator<string>;
  readonly #closed: Promise<void>;
  #errors = "";

  /** `words` are the arguments of Node. The process is killed when `ended` is aborted. */
  constructor(words: readonly string[], ended?: AbortSignal) {
    const child = spawn(process.execPath, ["--enable-source-maps", ...words], { signal: ended, killSignal: "SIGKILL" });
    const note = (text: unknown): void => {
      this.#errors = `${this.#errors}${text}`.slice(-2_000);
    };
    child.stderr.on("data", note);
    child.on("error", note);
    // If the process has exited, the end of `stdout` reports that.
    child.stdin.on("error", () => undefined);
    this.#child = child;
    this.#closed = new Promise((resolve) => child.on("close", () => resolve()));
    this.#lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  }

  /** After a failure, the process must not be used again. */
  async run<Result = Answer>(seed: string, limitMs: number): Promise<Result | WorkerFailure> {
    let hang: WorkerFailure | undefined;
    const limit = setTimeout(() => {
      hang = new WorkerFailure("hang", `it took more than ${limitMs} ms`);
      this.#child.kill("SIGKILL");
    }, limitMs);
    this.#child.stdin.write(`${seed}\n`);
    const [begun, result] = [await this.#lines.next(), await this.#lines.next()];
    clearTimeout(limit);
    if (!result.done) return JSON.parse(result.value);
    await this.#closed;
    return hang ?? new WorkerFailure(begun.done ? "start" : "process", `its process died ${this.#errors}`.trim());
  }

  end(): void {
    this.#child.stdin.end();
  }
}
