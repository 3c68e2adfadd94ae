import { beforeEach, describe, expect, test } from "vitest";
import { RangeRequest } from "../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import { errors } from "../../../src/api/errors.ts";
import type { AnyHandler } from "../../../src/api/rpc.ts";
import { createNodeEnv } from "../../../src/platform/node-env.ts";
import { catchUp } from "../../../src/server/member/catch-up.ts";
import type { Server } from "../../../src/server/member/server.ts";
import { kvService } from "../../../src/server/services/kv.ts";
import { until } from "../../support/until.ts";
import { op } from "../state/harness.ts";
import { FakeServer, invoke } from "./fake-server.ts";
import { FakeCall, serviceOptions } from "./stream-harness.ts";

const env = createNodeEnv();
let fake: FakeServer;
let kv: AnyHandler[];

/** The member has revision 1, and the leader has revision 2. */
beforeEach(async () => {
  fake = await FakeServer.open();
  const readBarrier: Server["readBarrier"] = async (limits) => {
    await fake.server.readBarrier(limits);
    fake.session.put("a", "1");
  };
  const server: Server = { ...fake.server, readBarrier, catchUp: (limits) => catchUp(readBarrier, limits, env.now()) };
  kv = kvService(server, serviceOptions({ env }));
});

const at = (revision: number) => ({ key: "a", revision, serializable: true });
const range = (revision: number) => invoke(kv, rpcs.KVRange, at(revision));
const txn = (revision: number) =>
  invoke(kv, rpcs.KVTxn, { success: [op.range("b", at(0)), op.range("a", at(revision))] });

async function stream(revision: number): Promise<unknown> {
  const call = new FakeCall<RangeRequest, unknown>(kv, rpcs.KVRangeStream.path);
  call.send(RangeRequest.create(at(revision)));
  call.halfClose();
  await until("the end", () => call.ended !== undefined);
  if (call.ended instanceof Error) throw call.ended;
  return call.received[0];
}

describe.each([
  ["Range", range, { count: 1 }],
  ["Txn", txn, { responses: [{}, { response: { value: { count: 1 } } }] }],
  ["RangeStream", stream, { rangeResponse: { count: 1 } }],
])("R-4: a serializable %s", (_name, read, found) => {
  test("catches up only if the member lacks the revision", async () => {
    await read(1);
    expect(fake.asked).toEqual([]);
    expect(await read(2)).toMatchObject(found);
  });

  test("is refused if the cluster lacks the revision too", async () => {
    await expect(read(3)).rejects.toBe(errors.futureRevision);
  });

  test("is refused with the same error at a partitioned member", async () => {
    fake.barrierError = errors.deadlineExceeded;
    await expect(read(2)).rejects.toBe(errors.futureRevision);
  });
});

test("R-4: a serializable range in a nested transaction follows a barrier too", async () => {
  await invoke(kv, rpcs.KVTxn, { success: [op.txn({ success: [op.range("a", at(2))] })] });
  expect(fake.asked).toEqual(["readBarrier", "propose txn"]);
});
