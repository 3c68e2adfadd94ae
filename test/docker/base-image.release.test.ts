import { expect, onTestFinished, test } from "vitest";
import { block, testThatBlocksRan } from "../manual/blocks.ts";
import { BUILD_MS, createComposeCluster } from "./compose-cluster.ts";

test("the manual starts the cluster without an image registry", { timeout: 2 * BUILD_MS }, async () => {
  const cluster = await createComposeCluster();
  onTestFinished(async () => {
    await cluster.compose("down", "--volumes");
    await cluster.destroy();
  });
  await cluster.type(block("scripts/base-image.sh"));
  await (await cluster.leader()).client.put("greeting", "hello");
  for (const { client } of cluster.members) expect(await client.text("greeting")).toBe("hello");
});

testThatBlocksRan(import.meta.url);
