import { beforeEach, expect, test } from "vitest";
import { decode } from "../../../proto/codec.ts";
import * as pb from "../../../proto/generated/etcdserverpb.ts";
import { KeyValue } from "../../../proto/generated/mvccpb.ts";
import { AnswerBytes } from "../../../src/server/state/answer.ts";
import { rangeResponse } from "../../../src/server/state/range.ts";
import { planReadTxn } from "../../../src/server/state/read-txn.ts";
import { needsTrial, refusalOf, tooMuchWork } from "../../../src/server/state/txn-trial.ts";
import { copiedBytes } from "../../../src/server/state/work.ts";
import { createRandom } from "../../support/random.ts";
import { unsliced } from "../../support/slices.ts";
import { compare, op, Session } from "./harness.ts";

const KEYS = 600;
const keyOf = (i: number): string => `k${String(i).padStart(3, "0")}`;
const times = <T>(count: number, item: T): T[] => Array(count).fill(item);
const { VERSION, VALUE } = pb.CompareCompareTarget;
const { GREATER, LESS } = pb.CompareCompareResult;
const allExist = compare("k", VERSION, GREATER, undefined, "l");

let session: Session;
beforeEach(async () => {
  session = await Session.open();
  const random = createRandom(1);
  for (let i = 0; i < 2 * KEYS; i++) session.put(keyOf(random.below(KEYS)), `${random.below(50)}`);
  session.delete(keyOf(200), keyOf(300));
  session.put("\0");
});

test("R-7: a range has the same result in slices of any size, and no slice visits more keys than it may", () => {
  const { mvcc } = session.machine;
  const random = createRandom(2);
  const all = session.range("\0", { rangeEnd: "\0" }).kvs.map((kv) => decode(KeyValue, kv));
  for (let round = 0; round < 200; round++) {
    const request = pb.RangeRequest.create({
      key: random.pick(["\0", keyOf(random.below(KEYS))]),
      rangeEnd: random.pick(["\0", keyOf(random.below(KEYS))]),
      sortOrder: 1 + random.below(2),
      sortTarget: random.below(5),
      limit: random.pick([0, 1, 7, 300]),
      minModRevision: random.pick([0, KEYS]),
    });
    const { key, rangeEnd, sortOrder, sortTarget, limit, minModRevision } = request;
    const sign = sortOrder === pb.RangeRequestSortOrder.DESCEND ? -1 : 1;
    const by = (kv: KeyValue) =>
      [kv.key, kv.version, kv.createRevision, kv.modRevision, `${kv.value}`][sortTarget] ?? 0;
    const inRange = all.filter((kv) => kv.key >= key && (rangeEnd === "\0" || kv.key < rangeEnd));
    const sorted = inRange
      .filter(({ modRevision }) => modRevision >= minModRevision)
      .sort((a, b) => (by(a) < by(b) ? -sign : by(a) > by(b) ? sign : 0));
    const work = random.pick([1, 20, 150]);
    let [visited, most] = [mvcc.visitedKeys, 0];
    const measure = (): void => {
      [visited, most] = [mvcc.visitedKeys, Math.max(most, mvcc.visitedKeys - visited)];
    };
    const { kvs, count, more } = unsliced(
      (meter) => rangeResponse(mvcc, request, session.revision, new AnswerBytes(), meter),
      work,
      measure,
    ) as pb.RangeResponse;
    measure();
    expect(kvs.map((kv) => decode(KeyValue, kv).key)).toEqual(sorted.slice(0, limit || undefined).map((kv) => kv.key));
    expect([count, more]).toEqual([inRange.length, limit > 0 && sorted.length > limit]);
    expect(most).toBeLessThanOrEqual(2 * work + 1);
  }
});

test("a transaction that reads sees one revision, although keys change between the slices of its comparisons", () => {
  const { revision } = session;
  const { count } = session.range("k", { rangeEnd: "l" });
  const request = pb.TxnRequest.create({ compare: times(2, allExist), success: [op.range("k", { rangeEnd: "l" })] });
  const deleteAll = () => session.delete("k", "l");
  const plan = unsliced((meter) => planReadTxn(session.machine.mvcc, request, meter), 100, deleteAll);
  if (plan instanceof Error) throw plan;
  expect([session.revision, plan.succeeded]).toEqual([revision + 1, true]);
  expect([...plan.selections][0]?.advance(KEYS)).toMatchObject({ count, revision });
});

const LIMIT = 100_000;
const newKeys = Array.from({ length: 1_000 }, (_, i) => op.put(`n${i}`));

test.each<[string, Partial<pb.TxnRequest>, boolean]>([
  ["nested comparisons", { success: times(20, op.txn({ compare: times(20, allExist) })) }, true],
  ["comparisons of values", { compare: times(30, compare("k", VALUE, GREATER, undefined, "l")) }, true],
  ["counts of deleted keys", { success: times(2_000, op.range("k2", { rangeEnd: "k3", countOnly: true })) }, true],
  ["lists of keys", { success: times(30, op.range("k", { rangeEnd: "l", keysOnly: true })) }, true],
  ["repeated deletes", { success: times(200, op.del("k", "l")) }, true],
  ["deletes of its own keys", { success: [...newKeys, ...times(2_000, op.del("n", "\0"))] }, true],
  ["many deletes of few keys", { success: [...newKeys, ...times(2_000, op.del("x", "y"))] }, false],
  ["comparisons that end at once", { compare: times(400, compare("k", VERSION, LESS, undefined, "l")) }, false],
  ["a large branch that is not chosen", { failure: times(200, op.del("k", "l")) }, false],
])("the trial of a transaction with %s", (_, fields, isRefused) => {
  const request = pb.TxnRequest.create(fields);
  expect(needsTrial(session.machine, request, LIMIT)).toBe(true);
  const refusal = unsliced((meter) => refusalOf(session.machine, request, meter, LIMIT));
  expect(refusal).toEqual(isRefused ? tooMuchWork(LIMIT) : undefined);
});

test("a transaction that cannot be too much work needs no trial", () => {
  const request = pb.TxnRequest.create({ compare: times(128, allExist), success: [...newKeys, op.del("k", "l")] });
  expect(needsTrial(session.machine, request)).toBe(false);
});

test("puts that keep their values count with the size of those values", () => {
  session.put("large", "x".repeat(10_000));
  const keep = (key: string) => op.put(key, "", { ignoreValue: true });
  const txn = pb.TxnRequest.create({
    success: [keep("none"), op.txn({ failure: [keep("large")] })],
    failure: [keep("large")],
  });
  expect(copiedBytes(session.machine, { txn })).toBe(session.range("large").kvs[0]?.length);
});
