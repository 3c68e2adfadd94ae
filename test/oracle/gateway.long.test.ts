import { expect, test } from "vitest";
import { explain, findDifference } from "./difference.ts";
import { withPair } from "./pair.ts";

const TIMEOUT_MS = 540_000;

test("the same over gRPC and as JSON", { timeout: TIMEOUT_MS }, async () => {
  const found = await withPair({ members: 1, hasGateway: true }, (pair) => findDifference(pair, "11", 300, {}));
  expect(found.kind === "differs" ? explain(found.difference) : found.kind).toBe("alike");
});
