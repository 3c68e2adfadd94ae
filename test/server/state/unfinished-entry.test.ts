import { expect, test } from "vitest";
import { encode } from "../../../proto/codec.ts";
import { DeleteRangeRequest, InternalRaftRequest, RequestHeader } from "../../../proto/generated/etcdserverpb.ts";
import { Session } from "./harness.ts";

test("a delete in slices shows nothing before its last slice, and everything after it", async () => {
  const session = await Session.open();
  const { machine, backend } = session;
  const keys = [..."abcdef"];
  session.grant(1n);
  for (const key of keys) session.put(key, "", { lease: 1n });
  const visible = () => ({
    count: machine.mvcc.keyCount,
    leased: [...(machine.leases.get(1n)?.keys ?? [])],
    unfinished: backend.unfinishedRevision,
  });
  const deleteRange = DeleteRangeRequest.create({ key: "a", rangeEnd: "f" });
  const request = InternalRaftRequest.create({ header: RequestHeader.create({ ID: 1n }), deleteRange });
  const entry = session.entry(encode(InternalRaftRequest, request));
  let slices = 0;
  for (; machine.apply(entry, () => true, 1).result === undefined; slices++) {
    expect(visible()).toEqual({ count: 6, leased: keys, unfinished: 8 });
  }
  expect(slices).toBeGreaterThan(1);
  expect(visible()).toEqual({ count: 1, leased: ["f"], unfinished: undefined });
});
