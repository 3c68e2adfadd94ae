import type { Mutant } from "./mutant.ts";
import { compacting, manyWatches, only } from "./plans.ts";

/** Watches: live events, history, progress, compaction. */
export const watchMutants: readonly Mutant[] = [
  {
    name: "catch-up-skips-a-revision",
    file: "src/server/watch/watch-hub.ts",
    from: `watcher.next = Math.max(watcher.next, end);`,
    to: `watcher.next = Math.max(watcher.next, end + 1);`,
    why: "A revision is lost between the history and the live events.",
    seenBy: ["watch"],
    scenario: [
      "server/watch/catch-up",
      "ten thousand watches of single keys: each turn reads a bounded number of events",
    ],
  },
  {
    name: "catch-up-repeats",
    file: "src/server/watch/batches.ts",
    from: `return event.revision.main >= watcher.next && !(event`,
    to: `return !(event`,
    why:
      "A watch that is processed together with one further behind, or with a start in the future, gets events " +
      "that it did not request.",
    seenBy: ["watch"],
    scenario: ["server/watch/catch-up", "a stream that fills in the middle of a publish"],
  },
  {
    name: "watch-from-the-current-revision-misses-it",
    file: "src/server/watch/watch-hub.ts",
    from: `else if (watcher.next <= this.#current) this.#fallBehind(watcher, watcher.next);`,
    to: `else if (watcher.next < this.#current) this.#fallBehind(watcher, watcher.next);`,
    why: "A watch from exactly the current revision does not get that revision.",
    seenBy: ["watch"],
    scenario: ["server/watch/catch-up", "a watch of a deleted key from the compact revision gets the delete"],
  },
  {
    name: "watch-from-now-repeats-the-last",
    file: "src/server/watch/watch-hub.ts",
    from: `next = startRevision === 0 ? this.#current + 1 : startRevision;`,
    to: `next = startRevision === 0 ? this.#current : startRevision;`,
    why: "A watch without a start revision begins with the revision in the response to its creation.",
    seenBy: ["watch"],
    scenario: ["server/watch/create", "an event applied between create and the first take follows the created reply"],
  },
  {
    name: "progress-of-a-watch-that-catches-up",
    file: "src/server/watch/stream.ts",
    from: ` && this.unsyncedCount === 0;`,
    to: `;`,
    why: "A watch gets a progress response for a revision before it has all events up to it.",
    seenBy: ["watch"],
    scenario: ["server/watch/progress", "silence: no watch, a watch that is not caught up, a start in the future"],
    direct: compacting([], {
      members: 1,
      tinyLimits: true,
      turnMs: 2,
      readSliceKeys: 1,
      workload: { keys: 40, thinkMs: 60, watchers: 3 },
    }),
  },
  {
    name: "watch-at-the-compact-revision-canceled",
    file: "src/server/watch/watch-hub.ts",
    from: `if (watcher.next < this.#source.compactRevision) this.#kill(watcher);`,
    to: `if (watcher.next <= this.#source.compactRevision) this.#kill(watcher);`,
    why: "A watch from exactly the compact revision is refused, although it can be served (W-6).",
    seenBy: ["watch"],
    scenario: ["server/watch/catch-up", "a watch of a deleted key from the compact revision gets the delete"],
    direct: manyWatches,
  },
  {
    name: "watch-jumps-over-a-compaction",
    file: "src/server/watch/watch-hub.ts",
    from: `    if (watcher.next < this.#source.compactRevision) this.#kill(watcher);
    else if (watcher.next <= this.#current)`,
    to: `    watcher.next = Math.max(watcher.next, this.#source.compactRevision);
    if (watcher.next <= this.#current)`,
    why: "A watch from a compacted revision starts after the compaction, without reporting the missing events.",
    seenBy: ["watch"],
    scenario: ["server/watch/create", "a start below the compact revision"],
  },
  {
    name: "compaction-does-not-cancel-a-watch-that-catches-up",
    file: "src/server/watch/backlogs.ts",
    from: `      else if (watcher.next < compactRevision) this.#hub.kill(watcher);\n`,
    to: "",
    why: "A watch reads history that a compaction has removed since its creation.",
    seenBy: ["member", "watch"],
    scenario: ["server/watch/catch-up", "compaction overtakes a watch in the middle of catching up"],
    direct: compacting([], {
      members: 1,
      tinyLimits: true,
      turnMs: 2,
      readSliceKeys: 1,
      workload: { keys: 40, thinkMs: 60, watchers: 3 },
    }),
  },
  {
    name: "filters-swapped",
    file: "src/server/watch/batches.ts",
    from: `(event.type === "put" ? watcher.noPut : watcher.noDelete);`,
    to: `(event.type === "put" ? watcher.noDelete : watcher.noPut);`,
    why: "A watch without deletes gets deletes and no puts.",
    seenBy: ["watch"],
    scenario: [
      "server/watch/events",
      "NOPUT and NODELETE; nothing is sent if nothing is left; unknown filters mean nothing",
    ],
  },
  {
    name: "canceled-watch-goes-on",
    file: "src/server/watch/watch-hub.ts",
    from: `if (watcher.state === "synced") this.#synced.delete(watcher);`,
    to: `if (watcher.state !== "synced") this.#synced.delete(watcher);`,
    why: "Events follow after the response that the watch was canceled.",
    seenBy: ["watch"],
    scenario: ["server/watch/canceled", "a canceled watch gets no event"],
  },
  {
    name: "interval-hidden-by-a-rotation",
    file: "src/server/watch/interval-tree.ts",
    from: `  node.right = top.left;
  top.left = node;
  refresh(node);
  refresh(top);`,
    to: `  node.right = top.left;
  top.left = node;
  refresh(node);`,
    why:
      "After a rotation, the root of the tree does not know the ends of the intervals below it. A wide watch " +
      "misses keys.",
    seenBy: ["watch"],
    scenario: ["server/watch/range-set", "a key is found in exactly the ranges that a plain search finds"],
    direct: manyWatches,
  },
  {
    name: "catch-up-not-begun",
    file: "src/server/watch/watch-hub.ts",
    from: `else if (watcher.next <= this.#current) this.#fallBehind(watcher, watcher.next);
    this.#arm();`,
    to: `else if (watcher.next <= this.#current) this.#fallBehind(watcher, watcher.next);`,
    why: "A lost wake-up: a watch of old revisions gets nothing before the next write.",
    seenBy: ["watch", "liveness"],
    scenario: ["server/watch/create", "a watch that starts at the very current revision"],
    // Writes, progress notifications and other streams would wake the watch.
    direct: only([], { members: 1, progressNotifyMs: 600_000, workload: { clients: 2, thinkMs: 2_000, watchers: 1 } }),
  },
  {
    name: "progress-request-never-answered",
    file: "src/server/watch/watch-hub.ts",
    from: `if (stream.isCurrent(this.#current) && stream.accepts) stream.notify(progressResponse(NO_WATCH, this.#current));`,
    to: `if (stream.liveCount < 0 && stream.accepts) stream.notify(progressResponse(NO_WATCH, this.#current));`,
    why: "A client that waits until it has received everything waits forever (W-11).",
    seenBy: ["watch"],
    scenario: ["server/watch/progress", "a progress reply stands behind every event it speaks of"],
  },
  {
    name: "dead-watch-blocks-progress",
    file: "src/server/watch/stream.ts",
    from: `return this.liveCount > 0 &&`,
    to: `return this.liveCount > 0 && this.liveCount === this.watchers.size &&`,
    why:
      "After a compaction has canceled one watch, no other watch on its stream gets progress responses any more, " +
      "as in etcd (W-11).",
    seenBy: ["watch"],
    scenario: ["server/watch/progress", "dead watches are ignored, and alone they are no watch"],
    direct: manyWatches,
  },
];
