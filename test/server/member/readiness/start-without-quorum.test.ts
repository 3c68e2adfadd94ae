import { expect, test } from "vitest";
import { encode } from "../../../../proto/codec.ts";
import { InternalRaftRequest } from "../../../../proto/generated/etcdserverpb.ts";
import { ENTRY_NORMAL } from "../../../../raft/types.ts";
import { StartWithoutQuorum } from "../../../../src/server/member/readiness/start-without-quorum.ts";

async function mayServe(request: object, commit: number): Promise<boolean> {
  const data = encode(InternalRaftRequest, InternalRaftRequest.create(request));
  const restored = { entries: [{ type: ENTRY_NORMAL, term: 2, index: 9, data }], hardState: { commit } };
  const machine = { mvcc: { currentRevision: 5 }, cluster: { members: () => [] } };
  const start = new StartWithoutQuorum({ env: { now: () => 0 }, config: {}, machine } as never, { restored } as never);
  await start.poll();
  return start.mayServe;
}

test("a voter serves no reads with permissions that an acknowledged entry may have changed", async () => {
  expect(await mayServe({ authEnable: {} }, 8)).toBe(false);
  expect(await mayServe({ authEnable: {} }, 9)).toBe(true);
  expect(await mayServe({ authStatus: {} }, 8)).toBe(true);
});
