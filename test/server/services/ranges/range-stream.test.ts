import { afterEach, beforeEach, describe, expect, test } from "vitest";
import type { RangeResponse, RangeStreamResponse } from "../../../../proto/generated/etcdserverpb.ts";
import {
  RangeRequest,
  RangeRequestSortOrder,
  RangeRequestSortTarget,
} from "../../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import { Code, errors } from "../../../../src/api/errors.ts";
import type { AnyHandler } from "../../../../src/api/rpc.ts";
import { createNodeEnv } from "../../../../src/platform/node-env.ts";
import { ITEM_WORK } from "../../../../src/platform/scheduling/meter.ts";
import type { Server } from "../../../../src/server/member/server.ts";
import { kvService } from "../../../../src/server/services/kv.ts";
import { ReadBudget } from "../../../../src/server/services/ranges/read-budget.ts";
import { PAIR_CHARGE_BYTES } from "../../../../src/server/state/answer.ts";
import { type Access, rangeAccess } from "../../../../src/server/state/auth/access.ts";
import { until } from "../../../support/until.ts";
import { FakeServer, invoke } from "../fake-server.ts";
import { FakeCall, serviceOptions } from "../stream-harness.ts";

const KEYS = 60;
const all = { key: "\0", rangeEnd: "\0" } as const;

let fake: FakeServer;
let kv: AnyHandler[];
let stopping: AbortController;
let budget: ReadBudget;
let slowestClient: { bytes: number; waitMs: number };
let checks: Access[];
let isAllowed: () => boolean;

beforeEach(async () => {
  fake = await FakeServer.open();
  stopping = new AbortController();
  budget = new ReadBudget(1 << 20);
  slowestClient = { bytes: 1_000, waitMs: 50 };
  checks = [];
  isAllowed = () => true;
  const check = (_: unknown, access: Access): void => {
    checks.push(access);
    if (!isAllowed()) throw errors.permissionDenied;
  };
  const server = { ...fake.server, access: { ...fake.server.access, check } } as Server;
  const options = serviceOptions({
    env: createNodeEnv(),
    stopping: stopping.signal,
    slowestClient,
    sliceWork: 14 * ITEM_WORK,
    streamBudget: budget,
  });
  kv = kvService(server, options);
  for (let i = 0; i < KEYS; i++) fake.session.put(`k${String(i).padStart(2, "0")}`, "v".repeat(i));
});

afterEach(async () => {
  await until("the memory is free", () => budget.heldBytes === 0);
  expect(fake.session.machine.mvcc.oldestPin).toBeUndefined();
});

function call(request: Partial<RangeRequest>): FakeCall<RangeRequest, RangeStreamResponse> {
  const one = new FakeCall<RangeRequest, RangeStreamResponse>(kv, rpcs.KVRangeStream.path);
  one.send(RangeRequest.create(request));
  one.halfClose();
  return one;
}

async function answers(request: Partial<RangeRequest>): Promise<RangeResponse[]> {
  const one = call(request);
  await until("the end", () => one.ended !== undefined);
  if (one.ended !== "ok") throw one.ended;
  return one.received.map(({ rangeResponse }) => rangeResponse as RangeResponse);
}

describe("R-12: RangeStream", () => {
  test.each([
    {},
    { limit: 25 },
    { limit: 5 },
    { keysOnly: true },
    { countOnly: true },
    { revision: 20 },
    { serializable: true },
    { sortOrder: RangeRequestSortOrder.ASCEND },
    { key: "k01", rangeEnd: "" },
    { key: "none", rangeEnd: "" },
  ])("the responses together are that of Range: %j", async (request) => {
    const whole = await invoke(kv, rpcs.KVRange, { ...all, ...request });
    const parts = await answers({ ...all, ...request });
    const last = parts.pop() as RangeResponse;
    expect(parts.map(({ header, more, count }) => ({ header, more, count }))).toEqual(
      parts.map(() => ({ header: undefined, more: false, count: 0 })),
    );
    expect({ ...last, kvs: [...parts, last].flatMap(({ kvs }) => kvs) }).toEqual(whole);
    expect(parts.length).toBe(Math.max(0, Math.ceil(whole.kvs.length / ("keysOnly" in request ? 14 : 7)) - 1));
  });

  test.each([
    { sortTarget: RangeRequestSortTarget.VALUE },
    { sortTarget: RangeRequestSortTarget.VALUE, keysOnly: true, limit: 5 },
    { sortTarget: RangeRequestSortTarget.MOD },
    { sortTarget: RangeRequestSortTarget.VERSION, limit: 5 },
    { sortTarget: RangeRequestSortTarget.CREATE, countOnly: true },
  ])("a target without an order sorts as in Range, in one response: %j", async (request) => {
    fake.session.put("k01", "z");
    expect(await answers({ ...all, ...request })).toEqual([await invoke(kv, rpcs.KVRange, { ...all, ...request })]);
  });

  test("refuses to sort more than fits into the memory", async () => {
    for (let i = 0; i < 200; i++) fake.session.put(`large ${i}`, "v".repeat(5_000));
    const sorted = answers({ ...all, sortTarget: RangeRequestSortTarget.VALUE });
    await expect(sorted).rejects.toMatchObject({ code: Code.ResourceExhausted });
  });

  test.each([
    [{ key: "" }, errors.emptyKey],
    [{ sortOrder: 7 }, errors.invalidSortOption],
    [{ sortOrder: RangeRequestSortOrder.DESCEND }, errors.rangeStreamSorted],
    [{ sortOrder: RangeRequestSortOrder.ASCEND, sortTarget: RangeRequestSortTarget.MOD }, errors.rangeStreamSorted],
    [{ minModRevision: 5 }, errors.rangeStreamFiltered],
    [{ revision: 9_999 }, errors.futureRevision],
  ])("refuses %j", async (request, error) => {
    await expect(answers({ ...all, ...request })).rejects.toBe(error);
  });

  test("needs the permission for the range, until the last response", async () => {
    isAllowed = () => false;
    await expect(answers(all)).rejects.toBe(errors.permissionDenied);
    expect(checks).toEqual([rangeAccess(RangeRequest.create(all))]);
    isAllowed = () => checks.length < 4;
    const one = call(all);
    await until("the end", () => one.ended !== undefined);
    expect([one.ended, one.received.length]).toEqual([errors.permissionDenied, 1]);
  });

  test("waits for the client, and holds only a few pairs meanwhile", async () => {
    const one = call(all);
    one.room = 1;
    await until("the first response", () => one.received.length === 1);
    one.writable = false;
    expect(budget.heldBytes).toBeLessThan(KEYS * PAIR_CHARGE_BYTES + 1_500);
    one.room = Number.POSITIVE_INFINITY;
    one.writable = true;
    await until("the end", () => one.ended !== undefined);
    expect(one.ended).toBe("ok");
    expect(one.received.flatMap(({ rangeResponse }) => rangeResponse?.kvs ?? [])).toHaveLength(KEYS);
  });

  test("a compaction ends the paused calls that read a compacted revision, and no others", async () => {
    slowestClient.waitMs = 600_000;
    const { mvcc } = fake.session.machine;
    const revision = mvcc.currentRevision;
    const [older, current] = [call({ ...all, revision: revision - 1 }), call(all)];
    older.room = current.room = 1;
    await until("the first responses", () => older.received.length === 1 && current.received.length === 1);
    mvcc.compact(revision);
    expect([older.ended, current.ended]).toEqual([errors.compacted, undefined]);
    await until("the compaction can proceed", () => mvcc.oldestPin === revision);
    current.cancel();
  });

  test("ends for a client that receives too slowly, for one that has gone, and when the member stops", async () => {
    const slow = call(all);
    slow.room = 1;
    await until("the end", () => slow.ended !== undefined);
    expect(slow.ended).toBe(errors.deadlineExceeded);
    const gone = call(all);
    gone.room = 1;
    await until("the first response", () => gone.received.length === 1);
    gone.cancel();
    const stopped = call(all);
    stopped.room = 1;
    await until("the first response", () => stopped.received.length === 1);
    stopping.abort();
    expect(stopped.ended).toBe(errors.stopped);
  });
});
