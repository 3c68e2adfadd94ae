import { expect, test } from "vitest";
import { etcdBinary } from "../support/etcdctl.ts";
import { explain, findDifference } from "./difference.ts";
import { withPair } from "./pair.ts";

const TIMEOUT_MS = 540_000;

if (etcdBinary === undefined) console.warn("SKIPPED: no etcd on PATH or in ETCD_BIN to compare with");

test.skipIf(etcdBinary === undefined)("the same over gRPC and as JSON", { timeout: TIMEOUT_MS }, async () => {
  const found = await withPair({ members: 1, hasGateway: true }, (pair) => findDifference(pair, "11", 300, {}));
  expect(found.kind === "differs" ? explain(found.difference) : found.kind).toBe("alike");
});
