/** A reporter for vitest that hands the failed tests to steps.ts, whose summary repeats them at the end of a long output. */
import type { Reporter } from "vitest/node";
import { writeNote } from "./notes.ts";

export const failedTests: Reporter = {
  onTestRunEnd(modules, unhandledErrors) {
    const note = (where: string, errors: readonly { message: string }[]) => {
      for (const { message } of errors.slice(0, 1))
        writeNote({ failure: `${where}: ${message.split("\n")[0]?.slice(0, 200)}` });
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
