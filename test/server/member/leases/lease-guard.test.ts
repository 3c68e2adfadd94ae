import { expect, test } from "vitest";
import { ENTRY_NORMAL } from "../../../../raft/types.ts";
import { errors } from "../../../../src/api/errors.ts";
import { leaseGuard } from "../../../../src/server/member/leases/lease-guard.ts";
import type { Replicator } from "../../../../src/server/replication/replicator.ts";
import { encodeCommand } from "../../../../src/server/state/entry.ts";
import { newRaft } from "../../../raft/setup.ts";
import { FakeLeases } from "./fake-leases.ts";

test("a lease has survived a revoke and a grant only if they were applied in the same term", () => {
  const leases = new FakeLeases();
  leases.grant(7n, 5);
  const batch = [{ leaseRevoke: { ID: 7n } }, { leaseGrant: { ID: 7n, TTL: 5 } }].map((command) => ({
    type: ENTRY_NORMAL,
    data: encodeCommand(command, 1n, 1_000) as Buffer,
  }));
  const refusal = (term: number, index: number) => {
    const hardState = { term, vote: 1n, commit: index };
    const raft = newRaft({ hardState, applied: index, before: { index, term }, storedFrom: index + 1 });
    const replicator = { machine: { leases, appliedIndex: index }, raft } as unknown as Replicator;
    return leaseGuard(replicator, term, [7n])({ role: "leader", leader: 1n, term }, batch);
  };

  expect(refusal(2, 10)).toBe(errors.leaseNotFound);
  expect(refusal(2, 12)).toBeUndefined();
  // The leader of term 3 may have replaced both entries.
  expect(refusal(4, 14)).toBe(errors.leaseNotFound);
});
