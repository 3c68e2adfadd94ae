/** What locks and elections rely on. */
import { expect, test } from "vitest";
import { CompareCompareResult, CompareCompareTarget, TxnRequest } from "../../../proto/generated/etcdserverpb.ts";
import { errors } from "../../../src/api/errors.ts";
import { compare, op, Session } from "./harness.ts";

test("one false comparison fails a transaction, wherever it stands", async () => {
  const session = await Session.open();
  session.put("held");
  const isFree = (key: string) =>
    compare(key, CompareCompareTarget.VERSION, CompareCompareResult.EQUAL, { kind: "version", value: 0 });
  const succeeds = (...keys: string[]) => session.txn({ compare: keys.map(isFree) }).succeeded;
  expect([succeeds("free", "held"), succeeds("held", "free"), succeeds("free", "free")]).toEqual([false, false, true]);
});

test("a key that is created again has a new create revision", async () => {
  const session = await Session.open();
  session.put("lock");
  session.delete("lock");
  session.put("lock");
  session.put("lock");
  expect(session.kv("lock")).toMatchObject({ createRevision: 4, version: 2 });
});

test("a transaction puts no key to a lease that is gone", async () => {
  const session = await Session.open();
  const txn = TxnRequest.create({ success: [op.put("lock", "", { lease: 7n })] });
  expect(session.error({ txn })).toBe(errors.leaseNotFound);
});
