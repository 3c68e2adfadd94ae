import { beforeEach, describe, expect, test } from "vitest";
import type { KeyValue, Outcome, RangeResponse, Response, TxnOp, TxnResponse } from "../history.ts";
import { del, get, put, txn } from "../plain-requests.ts";
import { FakeCluster, messages, UNKNOWN } from "./fake-cluster.ts";
import { checkGeneral } from "./general.ts";
import { checkLinearizability } from "./linearizability.ts";
import { checkRevisions } from "./revisions.ts";
import { checkSerializable } from "./serializable.ts";
import type { Verdict } from "./verdict.ts";

const check = (cluster: FakeCluster): Verdict => cluster.check(checkLinearizability);

let cluster: FakeCluster;
beforeEach(() => {
  cluster = new FakeCluster();
});

const ok = (response: Response) => (): Outcome => ({ kind: "ok", response });
const refused = (reason: string) => (): Outcome => ({ kind: "refused", reason });
const putAt = (revision: number): Response => ({ kind: "put", revision, prevKv: undefined });
const SUCCEEDED = { revision: 3, succeeded: true, responses: [putAt(3)] };

const hasValue = (key: string, value: string) =>
  ({ key, rangeEnd: "", result: "equal", target: { kind: "value", value } }) as const;

function rangeWith(pair: Pick<KeyValue, "key" | "value" | "version">): Response {
  const kvs = [{ ...pair, createRevision: 2, modRevision: 2, lease: 0n }];
  return { kind: "range", revision: 2, kvs, more: false, count: 1 };
}

const pairsWith = (fields: object) => (right: Response) => ({
  kvs: (right as RangeResponse).kvs.map((kv) => ({ ...kv, ...fields })),
});

/** Removes the pairs of the ranges of a transaction. */
function emptied(right: Response): object {
  const { responses } = right as TxnResponse;
  return { responses: responses.map((inner) => (inner.kind === "range" ? { ...inner, kvs: [], count: 0 } : inner)) };
}

/** Every kind of operation, with correct responses. */
function goodRun(): void {
  cluster.ask(put("a", "1"));
  cluster.ask(put("a", "2", { prevKv: true }));
  cluster.ask({ kind: "leaseGrant", id: 7n, ttlSeconds: 10 });
  cluster.ask(put("b", "x", { lease: 7n }));
  cluster.ask(put("c", "x", { lease: 9n }));
  cluster.ask(
    txn(
      [hasValue("a", "2")],
      [put("c", "y"), get("a", "z"), txn([], [del("a", "b", true)]), get("a", "z", { limit: 1, sortTarget: 1 })],
    ),
  );
  cluster.ask(get("a", "z"));
  cluster.ask(get("\0", "\0", { revision: 3 }));
  cluster.ask(del("nothing"));
  cluster.ask(txn([], [get("c"), get("b", "c", { serializable: true })]));
  cluster.ask({ kind: "compact", revision: 3, physical: false });
  cluster.ask({ kind: "compact", revision: 3, physical: false });
  cluster.ask({ kind: "leaseRevoke", id: 7n });
  cluster.ask(get("a", "z", { serializable: true }));
  cluster.ask({ kind: "leaseGrant", id: 0n, ttlSeconds: 5 }, () => UNKNOWN);
}

describe("linearizability by revision order", () => {
  test("accepts a correct run, and checks all its operations", () => {
    goodRun();
    const verdict = check(cluster);
    expect(messages(verdict)).toBe("");
    expect(verdict.counts).toEqual({
      "partly serializable txns": 1,
      writes: 7,
      txns: 1,
      reads: 3,
      "reads at old revisions": 1,
      refused: 2,
      "unknown, placed": 1,
      "unknown, never happened": 0,
    });
    expect(cluster.check(checkSerializable)).toMatchObject({ violations: [], counts: { reads: 1 } });
    expect(checkRevisions(cluster.history, cluster.truth())).toMatchObject({ violations: [], counts: { changes: 5 } });
  });

  test.each<[string, () => void]>([
    ["another revision", () => cluster.askWrong(put("a", "1"), { revision: 4 })],
    ["a lost prev_kv", () => cluster.askWrong(put("k", "2", { prevKv: true }), { prevKv: undefined })],
    ["a wrong deleted count", () => cluster.askWrong(del("k"), { deleted: 2 })],
    ["a wrong branch", () => cluster.askWrong(txn([], [put("k", "z")]), { succeeded: false })],
    ["a wrong inner answer", () => cluster.askWrong(txn([], [put("k", "z"), get("k")]), emptied)],
    ["a wrong value read", () => cluster.askWrong(get("k"), pairsWith({ value: "other" }))],
    ["a wrong version read", () => cluster.askWrong(get("k"), pairsWith({ version: 9 }))],
    ["a wrong create revision", () => cluster.askWrong(get("k"), pairsWith({ createRevision: 1 }))],
    ["a wrong mod revision", () => cluster.askWrong(get("k"), pairsWith({ modRevision: 1 }))],
    ["a wrong lease", () => cluster.askWrong(get("k"), pairsWith({ lease: 3n }))],
    ["a missing key", () => cluster.askWrong(get("a", "z"), { kvs: [] })],
    ["a wrong count", () => cluster.askWrong(get("k", "", { countOnly: true }), { count: 5 })],
    ["a wrong more", () => cluster.askWrong(get("a", "z", { limit: 1 }), { more: true })],
    ["an ok for a lease that is not there", () => cluster.ask(put("q", "1", { lease: 5n }), ok(putAt(3)))],
    ["a refusal without reason", () => cluster.ask(put("q", "1"), refused("etcdserver: requested lease not found"))],
    ["an effect of what was refused", () => cluster.ask(put("q", "1"), refused("etcdserver: too many requests"))],
    ["an effect that nobody asked for", () => cluster.execute(put("q", "1"))],
  ])("refuses %s", (_what, act) => {
    cluster.ask(put("k", "1"));
    expect(messages(check(cluster))).toBe("");
    act();
    expect(check(cluster).violations.length).toBeGreaterThan(0);
  });

  test("an acknowledged write that is not in the log is lost", () => {
    cluster.answered(put("a", "1"), putAt(2));
    expect(messages(check(cluster))).toContain("no step of the log");
  });

  test("refuses a command that was applied twice", () => {
    cluster.ask(put("a", "1"));
    cluster.execute(put("a", "1"));
    expect(messages(check(cluster))).toContain("once more than clients asked for it");
  });

  test("refuses an effect before the call or after the return", () => {
    const before = new FakeCluster();
    const { outcome } = before.execute(put("a", "1"));
    before.history.settle(before.history.invoke(1, 1, put("a", "1")), outcome);
    expect(check(before).violations.length).toBeGreaterThan(0);

    const after = new FakeCluster();
    after.history.settle(after.history.invoke(1, 1, put("a", "1")), outcome);
    after.execute(put("a", "1"));
    expect(check(after).violations.length).toBeGreaterThan(0);
  });

  test("accepts unknown operations with an effect, with a late one, or with none", () => {
    const lost = cluster.history.invoke(1, 1, put("a", "lost"));
    cluster.history.settle(lost, UNKNOWN);
    const late = cluster.history.invoke(1, 1, put("a", "late"));
    cluster.history.settle(late, UNKNOWN);
    cluster.ask(put("a", "1"));
    cluster.execute(put("a", "late"));
    cluster.ask(get("a"));
    const verdict = check(cluster);
    expect(messages(verdict)).toBe("");
    expect(verdict.counts).toMatchObject({ "unknown, placed": 1, "unknown, never happened": 1 });
  });

  test("assigns equal requests to steps by response and time", () => {
    cluster.ask(put("a", "1"));
    const first = cluster.history.invoke(1, 1, del("a"));
    const second = cluster.history.invoke(2, 1, del("a"));
    const won = cluster.execute(del("a")).outcome;
    const lost = cluster.execute(del("a")).outcome;
    cluster.history.settle(first, lost);
    cluster.history.settle(second, won);
    expect(messages(check(cluster))).toBe("");
  });

  test("refuses reads of an outdated, a future and a compacted revision", () => {
    const stale = new FakeCluster();
    stale.ask(put("a", "1"));
    const old = stale.answer(get("a"));
    stale.ask(put("a", "2"));
    stale.ask(get("a"), () => old);
    expect(messages(check(stale))).toContain("stale read");

    const early = new FakeCluster();
    early.askWrong(get("a"), { revision: 2 });
    early.ask(put("b", "1"));
    expect(messages(check(early))).toContain("when 1 was the highest");

    const compacted = new FakeCluster();
    for (const value of ["1", "2", "3"]) compacted.ask(put("a", value));
    compacted.ask({ kind: "compact", revision: 3, physical: false });
    compacted.ask(get("a", "", { revision: 2 }));
    expect(messages(check(compacted))).toContain("below the compact revision");
  });

  test("refuses a read that failed without a reason", () => {
    cluster.ask(put("a", "1"));
    cluster.ask(get("a", "", { revision: 2 }), refused("mvcc: required revision has been compacted"));
    cluster.ask(get("a", "", { revision: 2 }), refused("mvcc: required revision is a future revision"));
    expect(check(cluster).violations.length).toBe(2);
  });

  test("accepts any order of pairs with equal sort values, and no other deviation", () => {
    cluster.ask(txn([], [put("a", "1"), put("b", "1"), put("c", "1")]));
    const request = get("a", "z", { sortTarget: 3, limit: 2 });
    const reversed = (right: Response) => ({ kvs: (right as RangeResponse).kvs.toReversed() });
    cluster.askWrong(request, reversed);
    expect(messages(check(cluster))).toBe("");
    cluster.ask(put("a", "2"));
    cluster.askWrong(request, reversed);
    expect(messages(check(cluster))).toBe("");
    cluster.askWrong(get("a", "z", { sortTarget: 3 }), reversed);
    expect(check(cluster).violations.length).toBe(1);
  });
});

describe("serializable reads", () => {
  test("may be outdated, but must show a single revision", () => {
    cluster.ask(put("a", "1"));
    cluster.ask(put("b", "1"));
    const old = cluster.answer(get("a", "z", { serializable: true }));
    cluster.ask(put("a", "2"));
    cluster.ask(get("a", "z", { serializable: true }), () => old);
    expect(cluster.check(checkSerializable)).toMatchObject({ violations: [], counts: { reads: 1 } });
    // Half of revision 4: b is old, a is new.
    cluster.askWrong(get("a", "z", { serializable: true }), { ...(old.kind === "ok" && old.response), revision: 4 });
    expect(cluster.check(checkSerializable).violations.length).toBe(1);
  });
});

describe("revisions", () => {
  test("refuses a revision that is skipped, and one that changes without a reason", () => {
    const skipped = new FakeCluster();
    skipped.execute(put("a", "1"), 3);
    expect(skipped.said(checkRevisions)).toContain("from 1 to 3");

    const moved = new FakeCluster();
    moved.execute(del("a"), 2);
    expect(moved.said(checkRevisions)).toContain("is 2 and should be 1");
  });
});

describe("general linearizability", () => {
  test("accepts a correct run", () => {
    goodRun();
    const verdict = checkGeneral(cluster.history);
    expect(messages(verdict)).toBe("");
    expect(verdict.counts).toMatchObject({ keys: 3, undecided: 0 });
    expect(verdict.counts["operations"]).toBeGreaterThan(8);
  });

  test.each<[TxnOp[], number]>([
    [[], 1],
    [[get("b")], 1],
    [[get("b", "", { serializable: true })], 0],
  ])("TX-11: only a transaction of serializable ranges may compare an outdated state (%#)", (ops, violations) => {
    goodRun();
    cluster.ask(put("b", "old"));
    cluster.ask(put("b", "new"));
    cluster.askWrong(txn([hasValue("b", "old")], ops), { succeeded: true });
    expect(checkGeneral(cluster.history).violations.length).toBe(violations);
  });

  const readFirstValue = () => cluster.answered(get("a"), rangeWith({ key: "a", value: "1", version: 1 }));

  test.each<[string, ...(() => void)[]]>([
    ["a stale read", () => cluster.ask(put("a", "2")), readFirstValue],
    ["a lost write", () => cluster.answered(put("a", "2"), putAt(2))],
    ["a value that nobody wrote", () => cluster.askWrong(get("a"), pairsWith({ value: "?" }))],
    ["a write of what was refused", () => cluster.ask(put("a", "2"), refused("etcdserver: too many requests"))],
    ["a compare that cannot have held", () => cluster.askWrong(txn([hasValue("a", "9")], [put("a", "2")]), SUCCEEDED)],
    ["a key that comes back", () => cluster.ask(del("a")), readFirstValue],
  ])("refuses %s", (_what, ...steps) => {
    cluster.ask(put("a", "1"));
    for (const step of steps) step();
    cluster.ask(get("a"));
    expect(checkGeneral(cluster.history).violations.length).toBe(1);
  });

  test("accepts concurrent writes in either order, unknown ones at any later time, and expired keys", () => {
    const { history } = cluster;
    cluster.ask({ kind: "leaseGrant", id: 7n, ttlSeconds: 10 });
    const a = history.invoke(1, 1, put("k", "a"));
    const b = history.invoke(2, 1, put("k", "b"));
    const late = history.invoke(3, 1, put("k", "late", { lease: 7n }));
    history.settle(late, UNKNOWN);
    const second = cluster.execute(put("k", "b")).outcome;
    const first = cluster.execute(put("k", "a")).outcome;
    history.settle(a, first);
    history.settle(b, second);
    cluster.ask(get("k"));
    cluster.execute(put("k", "late", { lease: 7n }));
    cluster.ask(get("k"));
    cluster.execute({ kind: "leaseRevoke", id: 7n });
    cluster.ask(get("k"));
    expect(messages(checkGeneral(history))).toBe("");
  });

  test("a delete that finds nothing may also take effect later and find something", () => {
    const { history } = cluster;
    const removal = history.invoke(1, 1, del("k", "l"));
    cluster.ask(put("k", "1"), undefined, 2);
    history.settle(removal, cluster.execute(del("k", "l")).outcome);
    cluster.ask(get("k"));
    expect(messages(checkGeneral(history))).toBe("");
  });

  test("reports that it cannot decide within its limit", () => {
    for (let i = 0; i < 40; i++) {
      cluster.history.settle(cluster.history.invoke(i, 1, put("k", `${i}`)), UNKNOWN);
    }
    for (let i = 0; i < 12; i++) {
      // Version 30 with the value of write i. That requires certain orders of thirty writes, and then of thirty others.
      cluster.answered(get("k"), rangeWith({ key: "k", value: `${i}`, version: 30 - i }));
    }
    const verdict = checkGeneral(cluster.history);
    expect(verdict).toMatchObject({ violations: [], counts: { undecided: 1, keys: 0 } });
  });
});

test("decides ten thousand operations within its limit", () => {
  for (let i = 0; i < 10_000; i++) {
    const key = `k${i % 20}`;
    if (i % 3 === 0) cluster.ask(get(key));
    else if (i % 7 === 0) cluster.ask(get("k1", "k3"));
    else cluster.ask(put(key, `${i}`, { prevKv: i % 2 === 0 }));
  }
  expect(messages(check(cluster))).toBe("");
  const verdict = checkGeneral(cluster.history);
  expect(messages(verdict)).toBe("");
  expect(verdict.counts).toMatchObject({ keys: 20, undecided: 0 });
});
