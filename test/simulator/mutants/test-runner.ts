import { join } from "node:path";
import type { Vitest } from "vitest/node";
import { plant, ROOT } from "./bundle.ts";
import type { Mistake } from "./mutant.ts";

export interface TestOutcome {
  readonly name: string;
  /** Undefined if the test has passed. */
  readonly error: string | undefined;
}

const TIMEOUT_MS = 120_000;

/** Runs tests with a mistake planted, one file at a time. All runs share one Vitest, which then compiles each module only once. */
export class TestRunner {
  #vitest: Vitest | undefined;
  #planted: Mistake | undefined;

  /** Runs the tests whose names contain one of `names`. Throws if the file cannot be loaded. */
  async run(file: string, names: readonly string[], mistake?: Mistake): Promise<TestOutcome[]> {
    this.#vitest ??= await this.#start();
    const vitest = this.#vitest;
    for (const changed of [this.#planted, mistake]) if (changed) vitest.invalidateFile(join(ROOT, changed.file));
    this.#planted = mistake;
    const testNamePattern = new RegExp(names.map((name) => name.replace(/[^\w ]/g, "\\$&")).join("|"));
    const specification = vitest.getRootProject().createSpecification(join(ROOT, file), { testNamePattern });
    // Vitest sets the exit code when a test fails.
    const { exitCode } = process;
    await vitest.runTestSpecifications([specification]);
    process.exitCode = exitCode;
    const { testModule } = specification;
    const problem = testModule === undefined ? "it did not run" : testModule.errors()[0]?.message;
    if (testModule === undefined || problem !== undefined) throw new Error(`${file}: ${problem}`);
    return [...testModule.children.allTests()].flatMap((test) => {
      const { state, errors: [first] = [] } = test.result();
      if (state !== "passed" && state !== "failed") return [];
      return { name: test.name, error: first && `${first.name}: ${first.message}` };
    });
  }

  async close(): Promise<void> {
    await this.#vitest?.close();
  }

  async #start(): Promise<Vitest> {
    const transform = (text: string, path: string): string | undefined => {
      const mistake = this.#planted;
      return mistake && path === join(ROOT, mistake.file) ? plant(mistake, text, mistake.file) : undefined;
    };
    // Most runs of the simulator do not need Vitest.
    const { createVitest } = await import("vitest/node");
    const vitest = await createVitest(
      "test",
      {
        root: ROOT,
        config: false,
        watch: false,
        cache: false,
        pool: "threads",
        reporters: [{}],
        testTimeout: TIMEOUT_MS,
      },
      { plugins: [{ name: "planting", enforce: "pre", transform }] },
    );
    await vitest.standalone();
    return vitest;
  }
}
