import { expect, test } from "vitest";
import { encode } from "../../../proto/codec.ts";
import { ConfChange, ConfChangeType } from "../../../proto/generated/raftpb.ts";
import { applyConfChange, scratchCluster } from "../../../src/server/datadir/start/members-ahead.ts";

test.for([
  ["a demotion", ConfChangeType.ConfChangeDemote, 7n, undefined],
  ["a removal", ConfChangeType.ConfChangeRemoveNode, 7n, undefined],
  ["a forced removal", ConfChangeType.ConfChangeRemoveNode, 0n, true],
] as const)("the allowance for an extra voter after %s", ([, type, id, isExtra]) => {
  const voter = { id: 1n, name: "", peerURLs: [], clientURLs: [], role: "voter" as const };
  const cluster = scratchCluster([voter, { ...voter, id: 2n, isExtra: true }], [], 1);
  applyConfChange(cluster, encode(ConfChange, ConfChange.create({ id, type, nodeId: 1n })));
  expect(cluster.member(2n)?.isExtra).toBe(isExtra);
});
