import { expect, test, vi } from "vitest";
import { AlarmRequestAlarmAction, AlarmType, TxnRequest } from "../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import { op } from "../../server/state/harness.ts";
import { quorate } from "../../support/cluster.ts";
import { etcdBinary } from "../../support/etcdctl.ts";
import { startForTest } from "../../support/fixtures.ts";

vi.setConfig({ testTimeout: 120_000 });

const nested = (key: string, value = "v") =>
  TxnRequest.create({ success: [op.txn({ success: [op.put(key, value)] })] });

test("a nested put counts for the quota", async () => {
  const client = (await startForTest(1, ["--quota-backend-bytes=1000000"])).client();
  await expect(client.unary(rpcs.KVTxn, nested("k", "x".repeat(1_200_000)))).rejects.toThrow("database space exceeded");
  expect(await client.get("k")).toBeUndefined();
});

test("neither Quorate nor etcd applies a nested put during the alarm NOSPACE", async () => {
  const neverLeads = ["--election-timeout=50000", "--initial-election-tick-advance=false"];
  const cluster = await startForTest(2, ({ name }) => (name === "m2" ? neverLeads : []), [quorate, etcdBinary]);
  const [own, etcd] = [cluster.member(0), cluster.member(1)];
  const [atOwn, atEtcd] = [cluster.client(own), cluster.client(etcd)];
  for (const [i, client] of [atOwn, atEtcd].entries()) {
    const header = { revision: 2 + i };
    const inner = { header: { revision: 0 }, responses: [{ response: { kind: "responsePut", value: { header } } }] };
    const expected = { header, succeeded: true, responses: [{ response: { value: inner } }] };
    expect(await client.unary(rpcs.KVTxn, nested("k", "before"))).toMatchObject(expected);
  }
  await atOwn.unary(rpcs.MaintenanceAlarm, {
    action: AlarmRequestAlarmAction.ACTIVATE,
    alarm: AlarmType.NOSPACE,
    memberID: 7n,
  });
  await expect(atOwn.unary(rpcs.KVTxn, nested("k"))).rejects.toThrow("database space exceeded");
  const dropped = expect(atEtcd.unary(rpcs.KVTxn, nested("k"))).rejects.toThrow();
  await own.logged("dropped a transaction with nested puts");
  expect([await atOwn.text("k"), await atEtcd.text("k")]).toEqual(["before", "before"]);
  await atEtcd.unary(rpcs.KVTxn, TxnRequest.create({ success: [op.txn({ success: [op.del("k")] })] }));
  expect(await atOwn.get("k")).toBeUndefined();
  await etcd.kill();
  await dropped;
});
