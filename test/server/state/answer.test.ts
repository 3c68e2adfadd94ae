import { expect, test, vi } from "vitest";
import {
  RangeRequestSortOrder as Order,
  RangeRequest,
  RangeRequestSortTarget as Target,
  TxnRequest,
} from "../../../proto/generated/etcdserverpb.ts";
import {
  ANSWER_BYTES,
  AnswerBytes,
  answerTooLarge,
  PAIR_CHARGE_BYTES,
  VISIT_CHARGE_BYTES,
} from "../../../src/server/state/answer.ts";
import type { Command } from "../../../src/server/state/command.ts";
import { applyTxn } from "../../../src/server/state/txn.ts";
import { unsliced } from "../../support/slices.ts";
import { dump, op, pairs, putRequest, Session } from "./harness.ts";

const VALUE = "x".repeat(1 << 20);
/** So many whole values are too much for one answer. */
const TOO_MANY = ANSWER_BYTES / VALUE.length;
const TOO_LARGE = { kind: "error", error: answerTooLarge(ANSWER_BYTES) };

async function store(count: number): Promise<Session> {
  const session = await Session.open();
  for (let i = 0; i < count; i++) session.put(`k${i}`, VALUE);
  return session;
}

test("an answer is made for the entry whose own id is waited for, whoever else waits", async () => {
  const session = await Session.open();
  const asked: bigint[] = [];
  const put = session.command({ put: putRequest("a") });
  const waiting = put.requestId + 2n;
  const isWaiting = (id: bigint): boolean => {
    asked.push(id);
    return id === waiting;
  };
  const value = vi.spyOn(session.machine.mvcc, "value");
  const again = { put: putRequest("a", "", { prevKv: true }) };
  const other = session.commandFor(again, isWaiting);
  expect([other.result.kind, value.mock.calls.length]).toEqual(["none", 0]);
  const own = session.commandFor(again, isWaiting);
  expect([own.result.kind, value.mock.calls.length]).toEqual(["response", 1]);
  expect(asked).toEqual([put.requestId + 1n, waiting]);
  expect(own.requestId).toBe(waiting);
});

test("a txn whose answer is too large is carried out; its client hears so, and no more values are fetched", async () => {
  const all = op.range("k", { rangeEnd: "l" });
  const session = await store(8);
  const quiet = await store(8);
  const txn = TxnRequest.create({ success: [op.put("a", "1"), ...Array(126).fill(all), op.put("b"), op.del("k0")] });
  const value = vi.spyOn(session.machine.mvcc, "value");
  const applied = session.command({ txn });
  expect(applied.result).toEqual(TOO_LARGE);
  expect(value).toHaveBeenCalledTimes(TOO_MANY);
  expect(applied.events.map(({ type, key }) => `${type} ${key}`)).toEqual(["put a", "put b", "delete k0"]);
  expect(applied.revision).toBe(10);
  value.mockRestore();
  expect(pairs(session.range("a", { rangeEnd: "c" }).kvs)).toEqual(["a=1", "b="]);

  // Nobody waits on the other member: it comes to the same state.
  const { result, ...rest } = quiet.command({ txn }, false);
  expect(result.kind).toBe("none");
  expect({ ...rest, requestId: applied.requestId, result: applied.result }).toEqual(applied);
  await Promise.all([session.backend.flush(), quiet.backend.flush()]);
  expect(await dump(quiet.backend)).toEqual(await dump(session.backend));
  expect(session.put("c").header?.revision).toBe(11);
});

const nestedPuts = Array.from({ length: TOO_MANY + 1 }, (_, i) =>
  op.txn({ success: [op.put(`k${i}`, "", { prevKv: true })] }),
);

test.each<[string, Command, string]>([
  ["DeleteRange with prev_kv", { deleteRange: { key: "k", rangeEnd: "l", prevKv: true } }, ""],
  ["the same in a txn", { txn: TxnRequest.create({ success: [op.del("k", "l", true), op.put("a", "1")] }) }, "a=1"],
  ["nested puts with prev_kv", { txn: TxnRequest.create({ success: [...nestedPuts, op.del("k", "l")] }) }, ""],
])("%s: carried out without its answer", async (_, command, left) => {
  const session = await store(TOO_MANY + 1);
  const { result, events } = session.command(command);
  expect(result).toEqual(TOO_LARGE);
  expect(events.length).toBeGreaterThan(TOO_MANY);
  expect(session.all().join()).toBe(left);
});

test("a range of the log, plain or sorted by value, is bounded too, also when its limit leaves little", async () => {
  const session = await store(TOO_MANY + 1);
  const range = (options: Partial<RangeRequest>) =>
    session.command({ range: RangeRequest.create({ key: "k", rangeEnd: "l", ...options }) }).result;
  expect(range({})).toEqual(TOO_LARGE);
  expect(range({ sortTarget: Target.VALUE, sortOrder: Order.ASCEND, limit: 1 })).toEqual(TOO_LARGE);
  expect(range({ sortTarget: Target.MOD, limit: 1 })).toMatchObject({ kind: "response", response: { more: true } });
  expect(range({ countOnly: true })).toMatchObject({ response: { count: TOO_MANY + 1 } });
});

test("the limit is exact, and counts pairs and visited keys besides their bytes", async () => {
  const session = await Session.open();
  for (let n = 0; n < 100; n++) session.put(`k${n}`, "1");
  const pairBytes = (session.range("k0").kvs[0] as Uint8Array).length;
  for (const [range, bytes] of [
    [op.range("k0"), pairBytes + PAIR_CHARGE_BYTES + VISIT_CHARGE_BYTES],
    [op.range("k", { rangeEnd: "l", countOnly: true }), 100 * VISIT_CHARGE_BYTES],
  ] as const) {
    const request = TxnRequest.create({ success: [range, range] });
    const within = (limit: number) =>
      unsliced((meter) => applyTxn({ ...session.keyspace, meter }, request, new AnswerBytes(limit))).result;
    expect(within(2 * bytes)).toMatchObject({ response: { succeeded: true, responses: [{}, {}] } });
    expect(within(2 * bytes - 1)).toEqual({ kind: "error", error: answerTooLarge(2 * bytes - 1) });
  }
});
