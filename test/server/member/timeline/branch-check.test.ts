import { expect, test, vi } from "vitest";
import { BranchCheck } from "../../../../src/server/member/timeline/branch-check.ts";
import { newRaft } from "../../../raft/setup.ts";
import { silent } from "../../../support/silent-logger.ts";

const timeline = { id: "00000000000000aa", origin: "founded", since: "2030-01-01T00:00:00Z" };
const [OWN, OTHER] = [11, 22];

/** Member 1 compares its log with those of 2 and 3, which answer with these digests in turn. Undefined is no answer. */
async function withdraws(digests: Record<number, (number | undefined)[]>, fields: object = {}): Promise<boolean> {
  const point = { index: 5, term: 2 };
  const members = [1n, 2n, 3n].map((id) => ({ id, clientURLs: ["http://127.0.0.1:1"] }));
  const request = async (peer: bigint) => {
    const digest = digests[Number(peer)]?.shift();
    const report = {
      claim: timeline.id,
      history: timeline,
      standing: "has run",
      entries: [],
      index: 5,
      revision: 1,
      keys: 0,
    };
    return {
      status: digest ? 200 : 503,
      headers: {},
      body: JSON.stringify({ ...report, point: { ...point, digest }, ...fields }),
    };
  };
  const replicator = {
    memberId: 1n,
    env: { now: () => 0 },
    scope: new AbortController(),
    log: silent,
    config: { electionMs: 1_000 },
    disputes: { index: 0 },
    raft: newRaft({ hardState: { term: 2, vote: 0n, commit: 5 }, applied: 5, before: { ...point, digest: OWN } }),
    machine: {
      appliedIndex: 5,
      confState: { voters: [1n, 2n, 3n] },
      cluster: { members: () => members, member: () => members[0] },
    },
    transport: { request },
    withdraw: vi.fn(),
  };
  const check = new BranchCheck(replicator as never, { firstIndex: 6 } as never, { claim: timeline.id } as never);
  await expect(check.checkSnapshot({ from: 2n, snapshot: { metadata: point } } as never)).rejects.toThrow(
    "another branch",
  );
  return replicator.withdraw.mock.calls.length > 0;
}

test("a peer that has the log of a rival counts against this member", async () => {
  expect(await withdraws({ 2: [OTHER, OTHER, OTHER], 3: [undefined, OTHER] })).toBe(true);
});

test("a rival that heals during the comparison does not make this member withdraw", async () => {
  expect(await withdraws({ 2: [OTHER, OWN, OWN], 3: [undefined, OWN] })).toBe(false);
});

test("a rival that also answers at the name of another member counts only once", async () => {
  expect(await withdraws({ 2: [OTHER, OTHER, OTHER], 3: [OTHER, OTHER] }, { voter: "2" })).toBe(false);
});

test("a log that begins just after the last entry of this member shows another branch by the term of that entry", async () => {
  const cut = { index: 20, point: { index: 7, term: 3, digest: OTHER }, before: { index: 5, term: 3 } };
  expect(await withdraws({ 2: [OTHER], 3: [OTHER] }, cut)).toBe(true);
});
