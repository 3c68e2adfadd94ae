import { growingFrom } from "../swarm.ts";
import type { Mutant } from "./mutant.ts";
import { lagging, only } from "./plans.ts";

/** Cuts of the log, and snapshots between members. */
export const snapshotMutants: readonly Mutant[] = [
  {
    name: "new-member-gets-the-log-from-its-beginning",
    file: "src/replica/node.ts",
    from: `const FIRST_SENT = 2;`,
    to: `const FIRST_SENT = 1;`,
    why: "The log of restored data begins with the members, so a new member that applies it has none of the data.",
    seenBy: ["state-hash"],
    direct: (plan) => growingFrom("adopted", plan),
  },
  {
    name: "log-cut-to-what-is-applied",
    file: "src/replica/snapshots/log-cutter.ts",
    from: `Math.min(through, windowStart(), held)`,
    to: `Math.max(through, windowStart(), this.#deps.point().index)`,
    why: "A power failure removes entries that were applied and not flushed, and the log starts after them.",
    seenBy: ["member", "durability"],
    // Segments fill within seconds, while the store is flushed rarely.
    direct: (plan) => ({
      ...plan,
      keepSegments: 1,
      segmentBytes: 4_096,
      flushMs: 1_500,
      faults: [...new Set([...plan.faults, "powerLoss" as const])],
    }),
  },
  {
    name: "cut-log-not-told-of-after-a-restart",
    file: "src/replica/snapshots/log-cutter.ts",
    from: `if (this.#deps.wal.firstIndex > 1) this.offer();`,
    to: `if (this.#stopped) this.offer();`,
    why: "A leader that starts with a cut log knows no snapshot to send, so members that are behind stay behind.",
    seenBy: ["liveness", "progress"],
    direct: (plan) =>
      growingFrom("adopted", only(["transfer"], { keepSegments: 0, workload: { thinkMs: 2_000 } })(plan)),
  },
  {
    name: "log-does-not-start-from-the-snapshot",
    file: "storage/wal/wal-replay.ts",
    from: `    if (log === undefined || index > log.last || (known !== undefined && known !== term)) {`,
    to: `    if (log === undefined || (known !== undefined && known !== term)) {`,
    why: "After a restart, the log is the old one, which does not match the state.",
    seenBy: ["member", "durability"],
    direct: lagging,
  },
  {
    name: "state-put-in-place-undecided",
    file: "src/datadir/install.ts",
    from: `const decided = start && received.find((name) => name === nameOf(start));`,
    to: `const decided = start && received.at(-1);`,
    why: "After a crash before the log starts from the snapshot, the state is ahead of its log.",
    seenBy: ["member", "durability"],
    // Members often need a snapshot, and crash while they take it.
    direct: (plan) => ({ ...lagging(plan), syncMs: 12, faults: ["farBehind", "crashAtBoundary"] }),
  },
  {
    name: "state-removed-that-was-decided-for",
    file: "src/replica/snapshots/snapshot-receiver.ts",
    from: `this.#isAccepted = await onReceived(`,
    to: `await onReceived(`,
    why: "The log starts from a state that does not exist.",
    seenBy: ["member", "durability"],
    direct: lagging,
  },
  {
    name: "old-state-under-the-new-log",
    file: "src/replica/node.ts",
    from: `if (snapshot === undefined) this.enqueue({ kind: "persisted", seq });`,
    to: `if (snapshot === undefined || seq > 0) this.enqueue({ kind: "persisted", seq });`,
    why: "The member continues instead of restarting, and applies the entries after the snapshot to the old state.",
    seenBy: ["state-hash", "member"],
    direct: lagging,
  },
  {
    name: "bucket-left-out-of-the-copy",
    file: "storage/store/segment-store.ts",
    from: `          this.put(bucket, key, value);`,
    to: `          if (bucket !== "lease") this.put(bucket, key, value);`,
    why: "Keys have leases that the member does not know.",
    seenBy: ["state-hash", "leases", "lease-lists", "hash-kv", "member", "linearizability"],
    direct: lagging,
  },
  {
    name: "failed-snapshot-not-reported",
    file: "src/replica/snapshots/snapshot-sender.ts",
    from: `    else this.#failed(to);`,
    to: ``,
    why: "Raft waits forever for a failed snapshot, and sends nothing to the follower.",
    seenBy: ["liveness", "progress"],
    direct: only(["farBehind", "crashAtBoundary"], {
      keepSegments: 1,
      segmentBytes: 4_096,
      tinyLimits: true,
      windowEntries: 5,
      storeFlushMs: 1,
      faultEveryMs: 4_000,
      workload: { maxValueBytes: 2_000 },
    }),
  },
];
