import { expect, test } from "vitest";
import { rpcs } from "../../../../proto/generated/services.ts";
import { createNodeEnv } from "../../../../src/platform/node-env.ts";
import { ITEM_WORK } from "../../../../src/platform/scheduling/meter.ts";
import { kvService } from "../../../../src/server/services/kv.ts";
import { pairs } from "../../state/harness.ts";
import { FakeServer, invoke } from "../fake-server.ts";
import { serviceOptions } from "../stream-harness.ts";

test("a range in slices keeps its old revision from a compaction", async () => {
  const { server, session } = await FakeServer.open();
  const kv = kvService(server, serviceOptions({ env: createNodeEnv(), sliceWork: 10 * ITEM_WORK }));
  const keys = Array.from({ length: 80 }, (_, i) => `k${10 + i}`);
  for (const key of keys) session.put(key, "old");
  const { revision } = session;
  session.delete("k", "l");
  const reading = invoke(kv, rpcs.KVRange, { key: "k", rangeEnd: "l", revision, serializable: true });
  session.machine.mvcc.compact(session.revision);
  expect(session.machine.mvcc.oldestPin).toBe(revision);
  expect(pairs((await reading).kvs)).toEqual(keys.map((key) => `${key}=old`));
});
