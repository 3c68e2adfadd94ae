import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { root } from "../../support/cluster.ts";
import { startForTest } from "../../support/fixtures.ts";

test("100,000 puts without await succeed in a heap of 256 MiB, and keep a lease alive", async () => {
  const cluster = await startForTest(1);
  const program = [join(root, "test/client/burst.mjs"), "quorate/client", ...cluster.endpoints];
  const { stdout } = await promisify(execFile)(process.execPath, ["--max-old-space-size=256", ...program], {
    timeout: 280_000,
  });
  console.log(stdout);
  const cost = JSON.parse(stdout);
  expect(cost).toMatchObject({ stored: 100_000, isLeaseLost: false });
}, 300_000);
