import type { Mutant } from "./mutant.ts";
import { only } from "./plans.ts";

const RARE = { rareRequests: true, tinyLimits: false, workload: { clients: 2 } };

/** Mistakes that only the clients of ../rare-requests.ts meet. */
export const rareRequestMutants: readonly Mutant[] = [
  {
    name: "one-serializable-range-is-enough",
    file: "src/server/services/kv.ts",
    from: `success.every(serializable) && failure.every(serializable);`,
    to: `success.some(serializable) || (success.every(serializable) && failure.every(serializable));`,
    why: "A member that is behind answers the linearizable ranges of a transaction from its old state.",
    seenBy: ["linearizability"],
    scenario: ["server/services/kv", "a transaction of ranges never enters the log"],
    direct: only(["isolate"], RARE),
  },
  {
    name: "conditions-skip-the-read-barrier",
    file: "src/server/services/kv.ts",
    from: `=== 0) return compare.length === 0;`,
    to: `=== 0) return compare.length >= 0;`,
    why: "A member that is partitioned confirms a lock that is lost.",
    seenBy: ["linearizability"],
    scenario: ["server/services/kv", "a transaction with only conditions"],
    direct: only(["isolate"], RARE),
  },
  {
    name: "failed-move-reported-as-done",
    file: "src/server/replication/leadership.ts",
    from: `if (softState().leader !== target) throw errors.timeoutLeaderTransfer;`,
    to: "",
    why: "MoveLeader succeeds although its target is partitioned. The operator then stops the member that still leads.",
    seenBy: ["leader-moves"],
    scenario: "harms no data",
    direct: only(["isolate"], RARE),
  },
  {
    name: "cleared-alarm-stays-on-disk",
    file: "src/server/state/alarms.ts",
    from: `this.#backend.delete("alarm", key);`,
    to: "",
    why: "After a restart, one member refuses the entries that the others apply.",
    seenBy: ["state-hash", "linearizability", "revisions"],
    scenario: ["server/state/entries", "activate, get by type or all, deactivate exactly; each survives a restart"],
    direct: only(["kill"], RARE),
  },
];
