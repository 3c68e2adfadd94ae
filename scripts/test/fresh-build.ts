/** Vitest runs this before its tests, so that `npx vitest FILE` never tests the build of older sources. */
import type { TestProject } from "vitest/node";
import { build } from "../ensure.mjs";
import { NOTES_FILE } from "./notes.ts";

export function setup(project: TestProject): void {
  // The runner of the suites has built already. Another build would replace the files that its other steps are using.
  if (process.env[NOTES_FILE] !== undefined) return;
  build();
  project.onTestsRerun(build);
}
