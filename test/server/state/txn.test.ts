import { beforeEach, describe, expect, test } from "vitest";
import { encode } from "../../../proto/codec.ts";
import {
  CompactionRequest,
  type Compare,
  type ResponseOp,
  CompareCompareResult as Result,
  CompareCompareTarget as Target,
  TxnRequest,
  TxnResponse,
} from "../../../proto/generated/etcdserverpb.ts";
import { type ApiError, errors } from "../../../src/api/errors.ts";
import { validateTxn } from "../../../src/api/validate.ts";
import { AnswerBytes } from "../../../src/server/state/answer.ts";
import { rangeValue } from "../../../src/server/state/range.ts";
import { isReadTxn, planReadTxn } from "../../../src/server/state/read-txn.ts";
import { applyTxn } from "../../../src/server/state/txn.ts";
import { UnknownCommandError } from "../../../src/server/state/unknown-command.ts";
import { unsliced } from "../../support/slices.ts";
import { compare, eventsOf, op, pairs, Session } from "./harness.ts";

let session: Session;
beforeEach(async () => {
  session = await Session.open();
});

/** Refused whole: same error for a client whose request was validated, and nothing has changed. */
function refused(request: Partial<TxnRequest>): ApiError {
  validateTxn(TxnRequest.create(request), 128);
  return refusedByApply(request);
}

function refusedByApply(request: Partial<TxnRequest>): ApiError {
  const before = session.all();
  const error = session.error({ txn: TxnRequest.create(request) });
  expect(session.all()).toEqual(before);
  return error;
}

function rangeOf(response: ResponseOp | undefined): string[] {
  if (response?.response?.kind !== "responseRange") throw new Error("not a range response");
  return pairs(response.response.value.kvs);
}

const version = (value: number) => ({ kind: "version", value }) as const;
const created = (value: number) => ({ kind: "createRevision", value }) as const;
const modified = (value: number) => ({ kind: "modRevision", value }) as const;
const leased = (value: bigint) => ({ kind: "lease", value }) as const;
const valued = (value: string) => ({ kind: "value", value: Buffer.from(value) }) as const;

describe("branches and compares", () => {
  const { VERSION, CREATE, MOD, VALUE, LEASE } = Target;
  const { EQUAL, NOT_EQUAL, LESS, GREATER } = Result;

  test.each<[string, boolean, Compare]>([
    ["a missing key has version 0", true, compare("x", VERSION, EQUAL, version(0))],
    ["and no other", false, compare("x", VERSION, NOT_EQUAL, version(0))],
    ["which is above negative ones", true, compare("x", VERSION, GREATER, version(-1))],
    ["a missing key has create revision 0", true, compare("x", CREATE, EQUAL, created(0))],
    ["which is below 1", true, compare("x", CREATE, LESS, created(1))],
    ["a missing key has mod revision 0", true, compare("x", MOD, EQUAL, modified(0))],
    ["which is not above 0", false, compare("x", MOD, GREATER, modified(0))],
    ["a missing key has lease 0", true, compare("x", LEASE, EQUAL, leased(0n))],
    ["which is above negative leases", true, compare("x", LEASE, GREATER, leased(-1n))],
    ["a missing key has no value", false, compare("x", VALUE, EQUAL, valued(""))],
    ["not even a different one", false, compare("x", VALUE, NOT_EQUAL, valued(""))],
    ["nor for an unknown operator", false, compare("x", VALUE, 77, valued(""))],
    ["a missing operand is 0", true, compare("a", VERSION, GREATER, undefined)],
    ["or empty", true, compare("ab", VALUE, EQUAL, undefined)],
    ["an operand of another kind is 0", true, compare("a", MOD, GREATER, version(100))],
    ["also for a missing key", true, compare("x", CREATE, EQUAL, version(100))],
    ["also for a lease", true, compare("ab", LEASE, EQUAL, valued("9"))],
    ["the version", true, compare("a", VERSION, EQUAL, version(2))],
    ["the create revision", true, compare("a", CREATE, EQUAL, created(2))],
    ["the mod revision", true, compare("a", MOD, EQUAL, modified(3))],
    ["is not below itself", false, compare("a", MOD, LESS, modified(3))],
    ["the lease", true, compare("a", LEASE, EQUAL, leased(-7n))],
    ["is signed", true, compare("a", LEASE, LESS, leased(0n))],
    ["values compare bytewise", true, compare("a", VALUE, GREATER, valued("bz"))],
    ["a prefix is less", true, compare("a", VALUE, LESS, valued("c\0"))],
    ["true of every key in a range", true, compare("a", VERSION, LESS, version(3), "\0")],
    ["true of only the first key", false, compare("a", VERSION, EQUAL, version(2), "b")],
    ["true of only the last key", false, compare("a", VERSION, EQUAL, version(1), "b")],
    ["an empty range is like a missing key", true, compare("c", VERSION, EQUAL, version(0), "d")],
    ["so it is not true of everything", false, compare("c", VERSION, GREATER, version(0), "d")],
    ["an end before the key", true, compare("b", VERSION, EQUAL, version(0), "a")],
    ["an unknown operator holds", true, compare("a", VERSION, 9, version(5))],
    ["an unknown target is equal", true, compare("a", 9, EQUAL, version(5))],
    ["also that of a missing key", false, compare("x", -1, NOT_EQUAL, version(5))],
  ])("TX-3, TX-4, TX-5: %s", (_, expected, comparison) => {
    session.grant(-7n);
    session.put("a", "b");
    session.put("a", "c", { lease: -7n });
    session.put("ab", "");
    expect(session.txn({ compare: [comparison] }).succeeded).toBe(expected);
  });

  test("TX-2: nested compares see the state before the txn", () => {
    const absent = compare("a", Target.VERSION, Result.EQUAL, version(0));
    const response = session.txn({
      success: [
        op.put("a"),
        op.txn({ compare: [absent], success: [op.put("was-absent")], failure: [op.put("was-there")] }),
      ],
    });
    expect(session.all()).toEqual(["a=", "was-absent="]);
    const inner = response.responses[1]?.response;
    expect(inner?.kind === "responseTxn" && inner.value.succeeded).toBe(true);
    session.txn({
      success: [op.del("a"), op.txn({ compare: [absent], success: [op.put("x")], failure: [op.put("y")] })],
    });
    expect(session.all()).toEqual(["was-absent=", "y="]);
  });
});

describe("answers", () => {
  test("V-5: headers of {range x; put x; range x; del missing; put y; range x..z} at revision 8", () => {
    for (let i = 2; i <= 8; i++) session.put("other", String(i));
    const [x, all] = [op.range("x"), op.range("x", { rangeEnd: "z" })];
    const response = session.txn({ success: [x, op.put("x"), x, op.del("missing"), op.put("y"), all] });
    expect(response.header?.revision).toBe(9);
    expect(response.responses.map(({ response: inner }) => inner?.value.header?.revision)).toEqual([8, 9, 9, 9, 9, 9]);
  });

  test("TX-11: a txn that only reads answers at the current revision, without a change being opened", () => {
    session.put("a", "1");
    const request = TxnRequest.create({ success: [op.range("a"), op.range("x")] });
    // Opening a second change would fail an assertion.
    session.machine.mvcc.beginChange();
    const effect = unsliced((meter) => applyTxn({ ...session.keyspace, meter }, request, new AnswerBytes()));
    session.machine.mvcc.endChange();
    expect(effect).toMatchObject({ events: [], result: { response: { header: { revision: 2 } } } });
    expect(session.revision).toBe(2);
  });

  test("TX-11: planned for reading in pieces, it comes to the same; a nested txn or a write is no read", () => {
    session.put("a", "1");
    session.put("b", "2");
    const reads = { success: [op.range("a", { rangeEnd: "z", limit: 1 }), op.range("x")], failure: [op.range("b")] };
    for (const [succeeded, count] of [
      [true, 2],
      [false, 1],
    ] as const) {
      const request = TxnRequest.create({
        ...reads,
        compare: [compare("a", Target.VERSION, succeeded ? Result.EQUAL : Result.GREATER, version(1))],
      });
      expect(isReadTxn(request)).toBe(true);
      const plan = unsliced((meter) => planReadTxn(session.machine.mvcc, request, meter));
      if (plan instanceof Error) throw plan;
      const selections = [...plan.selections];
      expect([plan.succeeded, selections.length, selections[0]?.revision]).toEqual([succeeded, count, 3]);
      const values = selections.map((selection) =>
        pairs(
          selection.advance(100)?.versions.map((found) => rangeValue(session.machine.mvcc, selection.request, found)) ??
            [],
        ),
      );
      expect(session.txn(request).responses.map(rangeOf)).toEqual(values);
    }
    const late = TxnRequest.create({ success: [op.range("a", { revision: 9 })] });
    expect(unsliced((meter) => planReadTxn(session.machine.mvcc, late, meter))).toBe(errors.futureRevision);
    expect(isReadTxn(TxnRequest.create())).toBe(true);
    for (const other of [op.put("a"), op.del("a"), op.txn({}), op.none]) {
      expect(isReadTxn(TxnRequest.create({ success: [op.range("a")], failure: [other] }))).toBe(false);
    }
  });

  test("TX-13, G-3: one revision for all events, sub-revisions in op order", () => {
    session.put("b");
    session.put("a");
    const txn = TxnRequest.create({ success: [op.put("z"), op.txn({ success: [op.del("a", "c")] }), op.put("c")] });
    expect(eventsOf(session.command({ txn }))).toEqual(["put z 4.0", "delete a 4.1", "delete b 4.2", "put c 4.3"]);
  });
});

describe("TX-7: refused whole", () => {
  beforeEach(() => {
    session.put("k", "1");
  });
  const write = op.put("first", "written?");
  const ignoring = (key: string) => op.put(key, "", { ignoreValue: true });

  test("ignore_value and ignore_lease on a key that is not there, or only put earlier in the same txn", () => {
    expect(refused({ success: [write, ignoring("x")] })).toBe(errors.keyNotFound);
    expect(refused({ success: [write, op.put("x", "", { ignoreLease: true })] })).toBe(errors.keyNotFound);
    expect(refused({ success: [write, op.txn({ success: [ignoring("x")] })] })).toBe(errors.keyNotFound);
    // Validation forbids the double put; a log entry may still have it.
    expect(refusedByApply({ success: [op.put("x", "1"), ignoring("x")] })).toBe(errors.keyNotFound);
  });

  test("etcd's order: the key before the lease, every put before any range", () => {
    const both = op.put("x", "", { ignoreValue: true, lease: 9n });
    expect(refused({ success: [both] })).toBe(errors.keyNotFound);
    expect(refused({ success: [op.range("k", { revision: 99 }), ignoring("x")] })).toBe(errors.keyNotFound);
    expect(refused({ success: [op.put("y", "", { lease: 9n }), ignoring("x")] })).toBe(errors.leaseNotFound);
  });

  test("TX-6: range revisions are checked against the state before, and negative ones are not the latest", () => {
    expect(refused({ success: [write, op.range("k", { revision: 3 })] })).toBe(errors.futureRevision);
    session.txn({ success: [op.range("k", { revision: -1 }), op.put("k", "2")] });
    session.answer({ compaction: CompactionRequest.create({ revision: 3 }) });
    expect(refused({ success: [write, op.range("k", { revision: 2 })] })).toBe(errors.compacted);
    expect(refused({ success: [write, op.range("k", { revision: -1 })] })).toBe(errors.compacted);
    expect(refused({ success: [write, op.txn({ success: [op.range("k", { revision: -1 })] })] })).toBe(
      errors.compacted,
    );
    expect(refused({ success: [op.range("k", { revision: -1 })] })).toBe(errors.compacted);
    expect(rangeOf(session.txn({ success: [op.put("x"), op.range("k", { revision: 3 })] }).responses[1])).toEqual([
      "k=2",
    ]);
  });

  test.each([
    ["del --from-key k, then put k", [op.del("k", "\0"), ignoring("k")]],
    ["del --from-key of a smaller key", [op.del("a", "\0"), ignoring("k")]],
    ["del of everything", [op.del("\0", "\0"), ignoring("k")]],
    ["ignore_lease", [op.del("k", "\0"), op.put("k", "v", { ignoreLease: true })]],
    ["the delete is nested", [op.txn({ success: [op.del("k", "\0")] }), ignoring("k")]],
    ["the put is nested", [op.del("k", "\0"), op.txn({ success: [op.txn({ success: [ignoring("k")] })] })]],
    ["both are nested, in siblings", [op.txn({ success: [op.del("k", "\0")] }), op.txn({ success: [ignoring("k")] })]],
    ["a second delete takes it", [op.del("l", "\0"), op.del("j", "\0"), ignoring("k")]],
  ])("a put that needs a key which the same txn has deleted before: %s", (_, ops) => {
    expect(refused({ success: [write, ...ops] })).toBe(errors.keyNotFound);
    expect(session.revision).toBe(2);
    session.put("k", "still usable");
  });

  test.each([
    ["closed range", [op.del("j", "l"), ignoring("k")]],
    ["single key", [op.del("k"), ignoring("k")]],
    ["put again in between, then deleted again", [op.del("k"), op.put("k", "2"), op.del("k"), ignoring("k")]],
    ["put before the delete", [op.put("k", "2"), op.del("a", "\0"), ignoring("k")]],
  ])("the same from a log entry that nobody validated: %s", (_, ops) => {
    expect(refusedByApply({ success: [write, ...ops] })).toBe(errors.keyNotFound);
  });

  test("the delete comes after, or leaves the key alone, or is in the branch not taken: that is fine", () => {
    session.txn({ success: [ignoring("k"), op.del("l", "\0")] });
    session.txn({ success: [op.del("l", "\0"), ignoring("k")] });
    session.txn({ success: [op.del("z", "a"), ignoring("k")] });
    session.txn({ success: [op.txn({ failure: [op.del("a", "\0")] }), ignoring("k")] });
    expect(session.kv("k")?.version).toBe(5);
    session.txn({ success: [ignoring("k"), op.del("a", "\0")] });
    expect(session.all()).toEqual([]);
  });

  test("a key that is there, deleted and put again in between is there for the put that needs it", () => {
    session.txn({ success: [op.del("k"), op.put("k", "2"), op.put("k", "", { ignoreValue: true })] });
    expect(session.all()).toEqual(["k=2"]);
    expect(session.kv("k")).toMatchObject({ createRevision: 3, version: 2 });
  });
});

describe("what validation would not let through", () => {
  test("txns nested as deep as validation lets through run and answer; deeper ones are no entry at all", () => {
    const nested = (levels: number): TxnRequest => {
      let request = TxnRequest.create({ success: [op.put(`level${levels}`), op.range("k")] });
      for (let i = 1; i < levels; i++) request = TxnRequest.create({ success: [op.txn(request)] });
      return request;
    };
    validateTxn(nested(400), 1_000);
    const response = session.txn(nested(400));
    expect(encode(TxnResponse, response).length).toBeGreaterThan(1_600);
    expect(session.all()).toEqual(["level400="]);
    expect(() => session.command({ txn: nested(600) })).toThrow(UnknownCommandError);
  });

  test("a txn of many deletes and of puts that need their keys is applied", () => {
    const count = 2_000;
    const ops = Array.from({ length: count }, (_, i) => {
      const key = String((i * 7919) % count).padStart(5, "0");
      session.put(`p${key}`);
      return [op.del(`d${key}`, `d${key}~`), op.put(`p${key}`, "", { ignoreValue: true })];
    }).flat();
    session.txn({ success: ops });
    expect(session.revision).toBe(count + 2);
  });
});
