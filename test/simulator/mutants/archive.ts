import type { Plan } from "../swarm.ts";
import type { Mutant } from "./mutant.ts";
import { only } from "./plans.ts";

const archive = (retentionMs: number): Plan["archive"] => ({ intervalMs: 300, retentionMs, faultShare: 0.1 });

/** The continuous backup. */
export const archiveMutants: readonly Mutant[] = [
  {
    name: "an-uncommitted-entry-is-shipped",
    file: "src/server/archive/member/steps/upload.ts",
    from: `const { index, revision, latest: time } = must(marks.at(-1), "the last applied entry has a mark");`,
    to: `const { index, revision, latest: time } = Object.assign(must(marks.at(-1), ""), { index: tools.replicator.wal.lastIndex });`,
    why: "The leader ships the end of its log, which the next leader may replace.",
    seenBy: ["archive"],
    scenario: ["simulator/schedules/archive", "uploads no entry that it could not commit"],
    direct: only(["isolate"], { archive: archive(600_000), workload: { thinkMs: 60 } }),
  },
  {
    name: "a-new-leader-ships-from-its-own-position",
    file: "src/server/archive/member/steps/position.ts",
    from: `leadership.position = newPosition(place, now);`,
    to: `const end = tip?.end && { ...tip.end, seal: undefined, index: replicator.machine.appliedIndex };
  leadership.position = { ...newPosition(place, now), end };`,
    why: "The entries between the last upload of the former leader and the election are missing.",
    seenBy: ["archive"],
    scenario: ["simulator/schedules/archive", "a new leader uploads the entries"],
    direct: only(["kill"], { archive: archive(600_000), workload: { thinkMs: 60 } }),
  },
  {
    name: "a-needed-base-is-pruned",
    file: "src/server/archive/what-to-prune.ts",
    from: `? undefined : base;`,
    to: `? undefined : bases[bases.indexOf(base) + 1];`,
    why: "The oldest points in time of the retention need the last base before it.",
    seenBy: ["archive"],
    scenario: [
      "server/archive/catalog",
      "pruning keeps the base before the retention, the newest state, and other timelines",
    ],
    direct: only([], { archive: archive(4_000) }),
  },
  {
    name: "the-archive-is-pruned-up-to-the-next-base",
    file: "src/server/archive/what-to-prune.ts",
    from: `if (index > kept.index) break;`,
    to: `if (index > (bases.at(-1) as Base).index) break;`,
    why: "The base that stays is useless without the log after it.",
    seenBy: ["archive"],
    scenario: [
      "server/archive/catalog",
      "pruning keeps the base before the retention, the newest state, and other timelines",
    ],
    direct: only([], { archive: archive(4_000) }),
  },
];
