/** A reporter for vitest that hands the failed tests to steps.ts, whose summary repeats them at the end of a long output. */
import { appendFileSync } from "node:fs";
import type { Reporter } from "vitest/node";

export const FAILED_TESTS_FILE = "FAILED_TESTS_FILE";

export const failedTests: Reporter = {
  onTestRunEnd(modules, unhandledErrors) {
    const file = process.env[FAILED_TESTS_FILE];
    if (file === undefined) return;
    const note = (where: string, errors: readonly { message: string }[]) => {
      for (const { message } of errors.slice(0, 1))
        appendFileSync(file, `${where}: ${message.split("\n")[0]?.slice(0, 200)}\n`);
    };
    for (const module of modules) {
      const path = module.relativeModuleId;
      for (const suite of [module, ...module.children.allSuites()]) note(path, suite.errors());
      for (const test of module.children.allTests("failed"))
        note(`${path} > ${test.fullName}`, test.result().errors ?? []);
    }
    note("unhandled error", unhandledErrors);
  },
};
