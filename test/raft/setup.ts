import { createRaft, type Raft } from "../../raft/raft.ts";
import type { RaftConfig, Restored } from "../../raft/types.ts";

export const DEFAULTS: RaftConfig = {
  id: 1n,
  electionTicks: 10,
  heartbeatTicks: 1,
  preVote: true,
  checkQuorum: true,
  maxMessageBytes: 15_000,
  maxInflight: 8,
  maxInflightBytes: 150_000,
  maxCommittedBytes: 150_000,
  maxUncommittedBytes: 150_000,
  random: () => 0,
};

/** By default, member 1 of three voters in term 1, with an empty log. */
export function newRaft(restored: Partial<Restored>, config: Partial<RaftConfig> = {}): Raft {
  const empty: Restored = {
    hardState: { term: 1, vote: 0n, commit: 0 },
    confState: { voters: [1n, 2n, 3n], learners: [] },
    applied: 0,
    before: { index: 0, term: 0 },
    entries: [],
    storedFrom: 1,
  };
  return createRaft({ ...DEFAULTS, ...config }, { ...empty, ...restored });
}
