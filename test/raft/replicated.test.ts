import { expect, test } from "vitest";
import { replicatedIndex, status, step, takeReady } from "../../raft/raft.ts";
import { newRaft } from "./setup.ts";

test("only a leader knows which entries all members have, and a learner counts", () => {
  const raft = newRaft(
    {
      hardState: { term: 2, vote: 0n, commit: 3 },
      confState: { voters: [1n, 2n], learners: [3n] },
      applied: 3,
      before: { index: 3, term: 2 },
    },
    { preVote: false },
  );
  expect(replicatedIndex(raft)).toBe(0);
  step(raft, { kind: "campaign" });
  step(raft, { kind: "persisted", seq: takeReady(raft)?.persist?.seq ?? 0 });
  const granted = { to: 1n, term: 3, reject: false, commit: 0, rejectHint: 0, logTerm: 0 };
  step(raft, { kind: "message", message: { ...granted, type: "MsgVoteResp", from: 2n } });
  expect(status(raft).role).toBe("leader");
  const replicatedAfter = (from: bigint, index: number): number => {
    step(raft, { kind: "message", message: { ...granted, type: "MsgAppResp", from, index } });
    return replicatedIndex(raft);
  };
  expect([replicatedAfter(2n, 3), replicatedAfter(3n, 2), replicatedAfter(3n, 3)]).toEqual([0, 2, 3]);
});
