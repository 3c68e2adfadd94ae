import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, test } from "vitest";
import { quorate, root } from "../../support/cluster.ts";
import { directoryForTest, startForTest } from "../../support/fixtures.ts";

test("writes of the log do not wait for slow name lookups or long work of the store", async () => {
  const fifo = join(directoryForTest(), "fifo");
  execFileSync("mkfifo", [fifo]);
  const cluster = await startForTest(1, [], quorate, {
    NODE_OPTIONS: `--import=${pathToFileURL(join(root, "test", "e2e", "resources", "busy-pool.mjs"))}`,
    BUSY_FIFO: fifo,
    // Half of the pool for lookups, and four long tasks. With Node's default of four threads, nothing would be written.
    BUSY_THREADS: "12",
  });
  const client = cluster.client();
  for (let i = 0; i < 100; i++) await client.put("k", String(i));
  expect((await client.get("k"))?.version).toBe(100);
});
