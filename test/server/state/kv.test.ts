import { beforeEach, describe, expect, test } from "vitest";
import { decode, encode } from "../../../proto/codec.ts";
import { AlarmRequest, CompactionRequest, DeleteRangeRequest } from "../../../proto/generated/etcdserverpb.ts";
import { KeyValue } from "../../../proto/generated/mvccpb.ts";
import { errors } from "../../../src/api/errors.ts";
import { revisionKey } from "../../../storage/schema.ts";
import { bucketRows, op, putRequest, Session, text } from "./harness.ts";

let session: Session;
beforeEach(async () => {
  session = await Session.open();
});

describe("revisions", () => {
  test("G-2, L-3: an empty store is at 1; each change of keys adds one; leases, alarms, members, compactions none", () => {
    expect(session.revision).toBe(1);
    session.grant(5n);
    const adds = (expected: number, change: () => unknown): void => {
      const before = session.revision;
      change();
      expect(session.revision - before, String(change)).toBe(expected);
    };
    adds(1, () => session.put("a", "1", { lease: 5n }));
    adds(1, () => session.put("b", "1", { lease: 5n }));
    adds(1, () => session.txn({ success: [op.put("c"), op.put("d"), op.del("c")] }));
    adds(1, () => session.delete("c", "z"));
    adds(1, () => session.answer({ leaseRevoke: { ID: 5n } }));
    adds(0, () => session.apply(new Uint8Array()));
    adds(0, () => session.grant(6n));
    adds(0, () => session.answer({ leaseCheckpoint: { checkpoints: [{ ID: 6n, remainingTTL: 9 }] } }));
    adds(0, () => session.answer({ leaseRevoke: { ID: 6n } }));
    adds(0, () => session.answer({ alarm: AlarmRequest.create({ action: 1, memberID: 1n, alarm: 1 }) }));
    adds(0, () => session.answer({ clusterVersionSet: { ver: "3.6.0" } }));
    adds(0, () => session.confChange({ nodeId: 9n, context: Buffer.from('{"id":9,"peerURLs":["http://a:1"]}') }));
    adds(0, () => session.answer({ compaction: CompactionRequest.create({ revision: session.revision }) }));
    adds(0, () => session.delete("nothing"));
    adds(0, () => session.txn({ success: [op.del("nothing")] }));
    expect(session.machine.cluster.member(9n)).toBeDefined();
  });

  test("V-2: the stored form of `put a 1` at revision 2", () => {
    session.put("a", "1");
    const stored = session.backend.get("key", revisionKey(2, 0));
    expect(Buffer.from(stored ?? []).toString("hex")).toBe("0a01611002180220012a0131");
  });
});

describe("Put", () => {
  test("P-1: the lease must exist; a put without one detaches", () => {
    session.grant(5n);
    expect(session.error({ put: putRequest("a", "1", { lease: 6n }) })).toBe(errors.leaseNotFound);
    session.put("a", "1", { lease: 5n });
    expect(session.kv("a")?.lease).toBe(5n);
    expect([...(session.machine.leases.get(5n)?.keys ?? [])]).toEqual(["a"]);
    session.put("a", "2");
    expect(session.kv("a")?.lease).toBe(0n);
    expect(session.machine.leases.get(5n)?.keys.size).toBe(0);
    expect(session.machine.leases.ofKey("a")).toBe(0n);
  });

  test("P-2: ignore_value and ignore_lease keep what was, and count as an update", () => {
    session.grant(5n);
    session.grant(6n);
    session.put("a", "value", { lease: 5n });
    session.put("a", "", { ignoreValue: true, lease: 6n });
    expect(session.kv("a")).toMatchObject({ modRevision: 3, version: 2, lease: 6n });
    expect(text(session.kv("a")?.value ?? new Uint8Array())).toBe("value");
    session.put("a", "other", { ignoreLease: true });
    expect(session.kv("a")).toMatchObject({ modRevision: 4, version: 3, lease: 6n });
    expect(session.all()).toEqual(["a=other"]);
    expect(session.machine.leases.ofKey("a")).toBe(6n);
    session.put("a", "", { ignoreValue: true });
    expect(session.kv("a")).toMatchObject({ version: 4, lease: 0n });
    expect(session.all()).toEqual(["a=other"]);
  });

  test("P-4: an empty value is legal, and the same value again is a change with an event", () => {
    session.put("a");
    const { events, revision } = session.command({ put: putRequest("a") });
    expect(revision).toBe(3);
    expect(events.map(({ type, kv }) => [type, decode(KeyValue, kv).version])).toEqual([["put", 2]]);
  });

  test("a stored pair does not change when the entry's buffer is used again", () => {
    const data = Buffer.from("22080a016b120361626300", "hex").subarray(0, 10);
    session.apply(data);
    data.fill(0xee);
    expect(session.all()).toEqual(["k=abc"]);
  });
});

describe("DeleteRange", () => {
  test("D-2: the key leaves its lease, the event has key and mod_revision alone", () => {
    session.grant(5n);
    session.put("a", "1", { lease: 5n });
    const { events } = session.command({ deleteRange: DeleteRangeRequest.create({ key: "a" }) });
    expect(events.map(({ kv }) => decode(KeyValue, kv))).toEqual([KeyValue.create({ key: "a", modRevision: 3 })]);
    expect(session.machine.leases.get(5n)?.keys.size).toBe(0);
    session.put("a", "again");
    session.answer({ leaseRevoke: { ID: 5n } });
    expect(session.all()).toEqual(["a=again"]);
  });
});

test("N-8, W-9: the rows and events of a delete of many keys, small and large", async () => {
  const many = Array.from({ length: 2_000 }, (_, i) =>
    `k${i}`.padEnd(i % 500 === 0 ? 20_000 : (i * 7) % 40, "x"),
  ).sort();
  for (const key of many) session.put(key);
  const main = session.revision + 1;
  const { events } = session.command({ deleteRange: DeleteRangeRequest.create({ key: "k", rangeEnd: "l" }) });
  expect(events.map(({ key, kv }) => [key, decode(KeyValue, kv)])).toEqual(
    many.map((key) => [key, KeyValue.create({ key, modRevision: main })]),
  );
  const rows = (await bucketRows(session.backend, "key")).slice(-many.length);
  expect(rows.map(([, row]) => Buffer.from(row))).toEqual(
    many.map((key) => encode(KeyValue, KeyValue.create({ key }))),
  );
});
