import { expect, test } from "vitest";
import { encode } from "../../../proto/codec.ts";
import { InternalRaftRequest, Request } from "../../../proto/generated/etcdserverpb.ts";
import { commitTo, merge } from "../../../raft/log.ts";
import { unappliedMarked } from "../../../raft/raft.ts";
import { ENTRY_NORMAL, type Entry, lazyEntries } from "../../../raft/types.ts";
import { UnappliedChanges } from "../../../src/server/member/leases/unapplied-changes.ts";
import { isAnnouncement } from "../../../src/server/replication/lost-disk-check.ts";
import { newRaft } from "../../raft/setup.ts";

const ANNOUNCEMENT = encode(InternalRaftRequest, {
  clusterMemberAttrSet: { memberID: 2n, memberAttributes: { name: "m", clientUrls: ["http://c2"] } },
});
const V2_ANNOUNCEMENT = encode(
  Request,
  Request.create({
    ID: 7n,
    method: "PUT",
    path: "/0/members/3/attributes",
    val: '{"name":"m","clientURLs":["http://c3"]}',
  }),
);
const revoke = (ID: bigint) => encode(InternalRaftRequest, { leaseRevoke: { ID } });
const entry = (index: number, term: number, data: Uint8Array): Entry => ({ type: ENTRY_NORMAL, index, term, data });

/** 1,000 entries are on disk, and 500 of them are committed. */
function withBacklog(special: Record<number, Uint8Array>) {
  const reads: number[] = [];
  const entries = lazyEntries(1_000, (offset) => {
    reads.push(offset + 1);
    return entry(offset + 1, 1, special[offset + 1] ?? revoke(1n));
  });
  const raft = newRaft({ hardState: { term: 2, vote: 0n, commit: 500 }, entries }, { isMarked: isAnnouncement });
  reads.length = 0;
  return { raft, reads };
}

test("announcements in both formats are found without reading other entries, unless they were replaced", () => {
  const { raft, reads } = withBacklog({ 100: V2_ANNOUNCEMENT, 900: ANNOUNCEMENT });
  const found = () => unappliedMarked(raft)?.map(({ index }) => index);
  expect(found()).toEqual([100, 900]);
  expect(reads).toEqual([100, 900]);
  merge(raft.log, [entry(900, 2, revoke(1n)), entry(901, 2, ANNOUNCEMENT)]);
  expect(found()).toEqual([100, 901]);
});

test("a renewal waits for a backlog without reading it, and afterwards only for its own lease", () => {
  const { raft, reads } = withBacklog({});
  let applied = 0;
  const changes = new UnappliedChanges(raft, () => applied);
  expect([changes.indexOf(2n), reads]).toEqual([500, []]);
  merge(raft.log, [entry(1_001, 2, revoke(2n)), entry(1_002, 2, revoke(3n))]);
  commitTo(raft.log, 1_001);
  applied = 1_000;
  expect([changes.indexOf(2n), changes.indexOf(3n)]).toEqual([1_001, 1_000]);
  commitTo(raft.log, 1_002);
  expect([changes.indexOf(2n), changes.indexOf(3n)]).toEqual([1_001, 1_002]);
});
