import { join } from "node:path";
import { expect, test } from "vitest";
import { run } from "../../support/etcdctl.ts";
import { ROOT } from "./bundle.ts";
import { regressions } from "./regressions.ts";

const VITEST = join(ROOT, "node_modules", ".bin", "vitest");
const WORDS = ["run", "--reporter=json", `--config=${join(import.meta.dirname, "regressions.config.ts")}`];

test.each(regressions)("$name makes its unit test fail", async ({ name }) => {
  const env = { ...process.env, REGRESSION: name };
  const { stdout, stderr } = await run(VITEST, WORDS, { cwd: ROOT, env, timeoutMs: 110_000 });
  expect(stdout, stderr).toMatch(/"numFailedTests":[1-9]/);
  expect(stdout).not.toMatch(/ReferenceError|TypeError/);
});
