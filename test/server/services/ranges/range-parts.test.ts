import { afterEach, beforeEach, expect, test } from "vitest";
import { encode } from "../../../../proto/codec.ts";
import {
  RangeRequestSortOrder as Order,
  RangeRequest,
  RangeResponse,
  RangeRequestSortTarget as Target,
} from "../../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import { errors } from "../../../../src/api/errors.ts";
import type { EncodedResponse, UnaryHandler } from "../../../../src/api/rpc.ts";
import { MemoryPressure } from "../../../../src/platform/memory/pressure.ts";
import { createNodeEnv } from "../../../../src/platform/node-env.ts";
import { ITEM_WORK } from "../../../../src/platform/scheduling/meter.ts";
import { kvService } from "../../../../src/server/services/kv.ts";
import type { ServiceOptions } from "../../../../src/server/services/options.ts";
import { ReadBudget } from "../../../../src/server/services/ranges/read-budget.ts";
import { answerOf } from "../../../support/answer-of.ts";
import { FakeEnv } from "../../../support/fake-env.ts";
import { op } from "../../state/harness.ts";
import { FakeServer, invoke } from "../fake-server.ts";
import { context, serviceOptions } from "../stream-harness.ts";

const ALL = { key: "k", rangeEnd: "l", serializable: true };
const sliceWork = 2 * 3 * ITEM_WORK;
const budget = new ReadBudget(14_000);
let fake: FakeServer;
const openKv = (options: Partial<ServiceOptions>) =>
  kvService(fake.server, serviceOptions({ env: createNodeEnv(), ...options }));

beforeEach(async () => {
  fake = await FakeServer.open();
  for (let i = 0; i < 70; i++) fake.session.put(`k${(i * 7) % 50}`, "v".repeat(1_500 + 10 * i));
});
afterEach(() => {
  expect(budget.heldBytes).toBe(0);
  expect(fake.session.machine.mvcc.oldestPin).toBeUndefined();
});

function readInParts(
  request: Partial<RangeRequest>,
  sendPart: (part: Buffer, total: number) => Promise<void>,
  more = {},
) {
  const handler = openKv({ sliceWork, budget, ...more }).find(({ rpc }) => rpc === rpcs.KVRange) as UnaryHandler;
  return answerOf(handler, RangeRequest.create(request), { ...context(), sendPart }) as Promise<EncodedResponse>;
}

test.each<Partial<RangeRequest>>([
  {},
  { limit: 20 },
  { limit: 50 },
  { revision: 30 },
  { keysOnly: true },
  { minModRevision: 50, limit: 9 },
  { sortOrder: Order.DESCEND, limit: 5 },
  { sortOrder: Order.DESCEND, sortTarget: Target.VERSION, limit: 5 },
  { sortOrder: Order.ASCEND, sortTarget: Target.MOD, limit: 10 },
])("a range without memory has the same bytes in parts, despite writes meanwhile: %o", async (fields) => {
  const request = { ...ALL, ...fields };
  const whole = encode(RangeResponse, await invoke(openKv({}), rpcs.KVRange, request));
  const parts: Buffer[] = [];
  const rest = await readInParts(request, async (part, total) => {
    expect(total).toBe(whole.length);
    fake.session.put(`k${9 * parts.push(part)}`, "new");
  });
  expect(parts.length).toBeGreaterThan(1);
  expect(Buffer.concat([...parts, ...rest.pieces]).equals(whole)).toBe(true);
});

test("a client that stops reading holds no memory for reads, and its revision for a minute", async () => {
  const env = new FakeEnv();
  const read = readInParts(ALL, () => new Promise(() => undefined), { env }).catch((error: unknown) => error);
  await env.advance(59_000);
  expect([budget.heldBytes, fake.session.machine.mvcc.oldestPin]).toEqual([0, 71]);
  await env.advance(1_000);
  expect(await read).toBe(errors.deadlineExceeded);
});

test("at the last step of memory pressure, only large requests are refused, with the reason", async () => {
  const pressure = Object.assign(new MemoryPressure(256 << 20), { level: 3 });
  const kv = openKv({ pressure });
  const reason = /used up its 256 MiB of memory.*give the member more memory/;
  await expect(invoke(kv, rpcs.KVPut, { key: "a", value: Buffer.alloc(100_000) })).rejects.toThrow(reason);
  await expect(invoke(kv, rpcs.KVTxn, { success: [op.range("k", ALL)] })).rejects.toThrow(reason);
  expect((await invoke(kv, rpcs.KVRange, { ...ALL, limit: 3 })).kvs.length).toBe(3);
  expect((await invoke(kv, rpcs.KVPut, { key: "a" })).header?.revision).toBe(72);
});
