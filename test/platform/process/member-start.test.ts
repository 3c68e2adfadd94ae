/** Checks the reasons for which a member starts quickly and stays small, without measuring time. */
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { isTested } from "../../../src/platform/process/tested-engines.ts";
import { quorate } from "../../support/cluster.ts";
import { run } from "../../support/etcdctl.ts";

/** Loads the code of a member, and returns what the probe has printed. */
async function probed(probe: string) {
  const NODE_OPTIONS = `--require ${JSON.stringify(fileURLToPath(new URL(probe, import.meta.url)))}`;
  const { code, stderr } = await run(quorate, ["--memory-limit=1GiB", "--version"], { env: { NODE_OPTIONS } });
  expect(code, stderr).toBe(0);
  return JSON.parse(stderr);
}

test.runIf(isTested(process))("the code of a member comes from the code cache", async () => {
  const { caches } = await probed("../../tools/cli/start-probe.cjs");
  expect(caches).toMatchObject([{ isRejected: false }]);
});

test("a member does not load the modules of Node that only rare packages need", async () => {
  const { modules } = await probed("../../tools/cli/start-probe.cjs");
  expect(modules).toContain("http");
  expect(["https", "http2", "cluster", "inspector"].filter((name) => modules.includes(name))).toEqual([]);
});

test.runIf(isTested(process))("a member keeps its heap limit, and a thread gets its own", async () => {
  const { memberMib, threadMib } = await probed("heap-probe.cjs");
  expect(memberMib).toBe(512 + 3 * 8);
  expect(threadMib).toBe(20 + 3);
});
