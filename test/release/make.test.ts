/** scripts/test/test-release.sh runs this file first: the other tests use the release that it makes. */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { succeed } from "../e2e/packages/packed.ts";
import { block, runRecorded, testThatBlocksRan } from "../manual/blocks.ts";
import { root } from "../support/cluster.ts";
import { release } from "./machine.ts";

test("the manual makes the executable, the archive and the package", { timeout: 600_000 }, async () => {
  const since = Date.now();
  const node = process.env.QUORATE_RELEASE_NODE ? ' -- --node "$QUORATE_RELEASE_NODE"' : "";
  await runRecorded(block("npm run release"), (text) => succeed(root, "bash", "-ec", text + node));
  const made = readdirSync(release).filter((name) => statSync(join(release, name)).ctimeMs > since);
  for (const name of [/^quorate$/, /\.tar\.gz$/, /\.deb$/]) expect(made).toContainEqual(expect.stringMatching(name));
});

testThatBlocksRan(import.meta.url);
