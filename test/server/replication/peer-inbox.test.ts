import { expect, test } from "vitest";
import type { Input, Message } from "../../../raft/types.ts";
import type { MemberData } from "../../../src/server/datadir/start/member-data.ts";
import { type PeerHandlers, PeerInbox } from "../../../src/server/replication/peer-inbox.ts";

test("after a resignation, only the heartbeats and entries of that leader and term are dropped", () => {
  const machine = { appliedIndex: 1, cluster: { member: () => ({}) } };
  const inbox = new PeerInbox({ memberId: 1n, machine, ahead: { index: 0 } } as unknown as MemberData);
  const inputs: Input[] = [];
  const handlers = { lostDiskCheck: { admits: () => true }, enqueue: (input: Input) => inputs.push(input) };
  inbox.open(handlers as unknown as PeerHandlers);
  const message = (type: Message["type"], from: bigint, term: number) => ({ type, from, to: 1n, term }) as Message;
  const dropped = [message("MsgHeartbeat", 2n, 5), message("MsgApp", 2n, 5)];
  const kept = [message("MsgHeartbeat", 2n, 6), message("MsgApp", 3n, 5), message("MsgPreVoteResp", 2n, 5)];

  inbox.onResigned(2n, 5);
  for (const each of [...dropped, ...kept]) inbox.onMessage(each);

  expect(inputs).toEqual([{ kind: "gone", node: 2n }, ...kept.map((each) => ({ kind: "message", message: each }))]);
});
