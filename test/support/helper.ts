/**
 * Child processes that create load or observe, so that neither distorts what the other measures. The parent calls their
 * functions; several calls may be open at once. A child ends when its parent is gone.
 */
import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";

const root = join(import.meta.dirname, "../..");

interface Question {
  readonly id: number;
  readonly name: string;
  readonly argument: unknown;
}

interface Answer {
  readonly id: number;
  readonly result?: unknown;
  readonly error?: string;
}

/** The functions of a child. Each has at most one argument, and both it and the result must be JSON. */
// biome-ignore lint/suspicious/noExplicitAny: the argument of each is known where it is asked
type Desk = Record<string, (argument: any) => unknown>;

/** Called in the child. */
export function serve(desk: Desk): void {
  process.on("disconnect", () => process.exit());
  process.on("message", async ({ id, name, argument }: Question) => {
    try {
      process.send?.({ id, result: await (desk[name] as Desk[string])(argument) } satisfies Answer);
    } catch (error) {
      process.send?.({ id, error: String(error) } satisfies Answer);
    }
  });
}

/** A child, as its parent sees it. */
export class Helper<D extends Desk> {
  /** Resolves with the exit code or the signal. */
  readonly ended: Promise<unknown>;
  readonly #child: ChildProcess;
  readonly #file: string;
  readonly #open = new Map<number, { resolve: (value: unknown) => void; reject: (error: Error) => void }>();
  #asked = 0;

  constructor(file: string, folder: string, words: readonly string[] = [], nodeFlags: readonly string[] = []) {
    this.#file = file;
    this.#child = fork(join(root, folder, file), words, { cwd: root, execArgv: [...nodeFlags, "--import", "tsx"] });
    this.#child.on("message", ({ id, result, error }: Answer) => {
      const question = this.#open.get(id);
      this.#open.delete(id);
      if (error === undefined) question?.resolve(result);
      else question?.reject(new Error(`${file}: ${error}`));
    });
    this.ended = once(this.#child, "exit").then(([code, signal]) => {
      for (const { reject } of this.#open.values()) reject(new Error(`${file} ended`));
      return signal ?? code;
    });
  }

  ask<N extends string & keyof D>(
    name: N,
    ...[argument]: Parameters<D[N]> extends [infer A] ? [A] : []
  ): Promise<Awaited<ReturnType<D[N]>>> {
    return new Promise((resolve, reject) => {
      if (!this.#child.connected) throw new Error(`${this.#file} is gone`);
      const id = ++this.#asked;
      this.#open.set(id, { resolve: resolve as (value: unknown) => void, reject });
      this.#child.send({ id, name, argument } satisfies Question);
    });
  }

  async end(): Promise<void> {
    if (this.#child.connected) this.#child.disconnect();
    await this.ended;
  }
}
