import type { FaultClass, Plan } from "../swarm.ts";
import type { Mutant } from "./mutant.ts";
import { only, rewrites } from "./plans.ts";

/** A short plan with frequent compactions and rewrites, and with these faults besides. */
function rewriting(...faults: FaultClass[]): (plan: Plan) => Plan {
  return (plan) => ({
    ...only(["defragment", ...faults], { workload: { clients: 4, thinkMs: 40 }, mix: { compact: 2.4, hashKv: 1.8 } })(
      plan,
    ),
    faultEveryMs: 400,
    faultLastsMs: 500,
    flushMs: 1,
    compactionBatch: 1,
    store: { ...plan.store, cacheBytes: 0, slowReads: 0.7 },
  });
}

/** Members fall behind a short log, so that they get segments, which have dropped rows. */
function sending(plan: Plan): Plan {
  const faults: FaultClass[] = ["farBehind"];
  const short = { keepSegments: 1, segmentBytes: 4_096, windowEntries: 5 };
  return { ...rewriting()(plan), ...short, members: 3, faults, faultEveryMs: 4_000, faultLastsMs: plan.faultLastsMs };
}

/** The state store: segments and their table. */
export const storeMutants: readonly Mutant[] = [
  // Flushes.
  {
    name: "commit-before-the-sync-of-the-segment",
    file: "storage/store/segment-set.ts",
    from: `    await this.#writeAndSync(states);\n    await this.#commitLengths(states, changes);`,
    to: `    await this.#removeUnlisted();
    const grown = states.filter(({ segment, rows }) => rows > segment.committed.rows);
    for (const { segment, rows } of grown) await segment.write(rows);
    await this.#settings.disk.syncDirectory(this.#settings.directory);
    await this.#commitLengths(states, changes);
    for (const { segment } of grown) await segment.file.sync();`,
    why: "After a power failure between the two, the table lists rows that the segment does not have.",
    seenBy: ["member"],
    scenario: ["storage/segment-schedules", "a power failure during a flush"],
    direct: rewriting("storeTrap", "powerLoss"),
  },
  {
    name: "name-of-a-new-segment-not-synced",
    file: "storage/store/segment-set.ts",
    from: `if (states.some(({ segment }) => segment.committed.rows === 0)) await disk.syncDirectory(directory);`,
    to: ``,
    why: "After a power failure, the table lists a file that does not exist.",
    seenBy: ["member"],
    scenario: ["storage/segment-schedules", "the name of a new segment is synced"],
    direct: rewriting("powerLoss"),
  },
  {
    name: "flush-drops-what-came-during-it",
    file: "storage/store/segment-set.ts",
    from: `state.segment.committed = state;`,
    to: `state.segment.committed = state.segment.state;`,
    why: "Rows that were added during a flush count as written. They are lost unless the segment changes again.",
    seenBy: ["store", "member"],
    scenario: ["storage/segment-schedules", "a row that arrives during a flush"],
    direct: rewrites,
  },
  {
    name: "flush-without-its-index",
    file: "storage/store/segment-store.ts",
    from: `const changes = this.#currentTable().beginFlush();`,
    to: `const changes = this.#table.beginFlush();`,
    why: "The store contains effects and the index of an earlier flush. A restart applies entries twice.",
    seenBy: ["store", "state-hash", "revisions", "member", "durability"],
    scenario: ["storage/segment-schedules", "a flush stores drops and the applied index"],
    direct: rewrites,
  },
  {
    name: "drops-not-stored",
    file: "storage/store/segment.ts",
    from: `Buffer.concat([Buffer.alloc(RECORD_BYTES), dropped.bits])`,
    to: `Buffer.alloc(RECORD_BYTES)`,
    why: "The record of a segment lacks its bits. Revisions that a compaction has dropped return at the next start.",
    seenBy: ["store"],
    scenario: ["storage/segment-schedules", "a flush stores drops and the applied index"],
    direct: rewrites,
  },

  // Rewrites.
  {
    name: "drops-during-a-rewrite-not-repeated",
    file: "storage/store/segment-set.ts",
    from: `    repeatDrops(({ state }) => state);\n`,
    to: ``,
    why: "Revisions return whose drop was staged when the copy replaced their segment.",
    seenBy: ["store"],
    scenario: ["storage/segment-schedules", "a drop that is staged during a rewrite"],
    direct: rewriting(),
  },
  {
    name: "committed-drops-of-a-rewrite-only-staged",
    file: "storage/store/segment-set.ts",
    from: `    repeatDrops(({ committed }) => committed);\n`,
    to: ``,
    why: "Revisions whose drop was committed during a rewrite return after a crash before the next flush.",
    seenBy: ["store"],
    scenario: ["storage/segment-schedules", "a drop that is flushed during a rewrite"],
    direct: rewriting("storeTrap", "kill"),
  },
  {
    name: "rewrite-leaves-out-staged-drops",
    file: "storage/store/segment-set.ts",
    from: `group.map(({ committed }) => committed);`,
    to: `group.map(({ state }) => state);`,
    why: "After a crash before the next flush, the store is back before a compaction, but lacks revisions that it dropped.",
    seenBy: ["store"],
    scenario: ["storage/segment-faults", "a rewrite does not commit deletes that are only staged"],
    direct: only(["defragment", "storeTrap", "starved"], {
      members: 1,
      faultEveryMs: 400,
      faultLastsMs: 500,
      flushMs: 1_500,
      storeFlushMs: 0.3,
      tinyLimits: false,
      compactionBatch: 1,
      turnMs: 2,
      workload: { thinkMs: 80 },
      mix: { put: 30, compact: 2.4 },
    }),
  },
  {
    name: "copy-replaces-during-a-flush",
    file: "storage/store/segment-store.ts",
    from: `while (this.#flush !== undefined) await this.#commit.catch(() => undefined);`,
    to: ``,
    why: "The running flush lists the old segments again, or writes the table at the same time.",
    seenBy: ["store", "member"],
    scenario: ["storage/segment-schedules", "a copy that is complete during a flush"],
    direct: rewriting("kill"),
  },
  {
    name: "originals-removed-before-the-commit",
    file: "storage/store/segment-set.ts",
    from: `    for (const segment of originals) this.#retired.add(segment);\n`,
    to: `    for (const segment of originals) this.#retired.add(segment);\n    await this.release(originals);\n`,
    why: "After a crash before the commit of a rewrite, the table lists files that are gone.",
    seenBy: ["member"],
    scenario: ["storage/segment-schedules", "a power failure during a rewrite"],
    direct: rewriting("storeTrap", "kill"),
  },

  // Reads.
  {
    name: "segment-removed-that-a-reader-needs",
    file: "storage/store/segment-set.ts",
    from: `--segment.users === 0`,
    to: `--segment.users >= 0`,
    why: "A rewrite removes its originals at once, although a backup or a hash still reads a snapshot of them.",
    seenBy: ["member"],
    scenario: ["storage/segment-store", "a rewrite keeps the files that a slow getMany reads"],
    direct: rewriting(),
  },
  {
    name: "snapshot-sees-later-drops",
    file: "storage/store/segment.ts",
    from: `dropped: this.#dropped.copy() }`,
    to: `dropped: this.#dropped }`,
    why: "A snapshot shares the bits of a segment. It lacks revisions that a compaction drops while it is read.",
    seenBy: ["store"],
    scenario: ["storage/segment-schedules", "a snapshot keeps the rows that are dropped after it"],
    direct: rewriting("kill"),
  },
  {
    name: "block-read-unchecked",
    file: "storage/store/segment-file.ts",
    from: `if (isRead && isIntact(bytes) && `,
    to: `if (isRead && `,
    why: "A bit that flips after the start reaches clients and other members.",
    seenBy: ["store"],
    scenario: ["storage/segment-faults", "finds a bit that flips while the store is open"],
    direct: (plan) => {
      const directed = rewriting("storeRot")(plan);
      return { ...directed, heals: true, store: { ...directed.store, minSaving: 1 } };
    },
  },

  // Segments for another member.
  {
    name: "dropped-rows-return-at-the-receiver",
    file: "storage/store/transfer.ts",
    from: `row < segment.index.count && segment.drop(row)`,
    to: `row < 0 && segment.drop(row)`,
    why: "The receiver has revisions that a compaction has dropped.",
    seenBy: ["store"],
    scenario: ["storage/transfer", "a store that gets the files and the later rows of a snapshot equals it"],
    direct: sending,
  },
  {
    name: "unwritten-rows-not-sent",
    file: "storage/store/transfer.ts",
    from: `successor(last.segment.index.key(last.rows - 1))`,
    to: `successor(last.segment.index.key(last.segment.index.count - 1))`,
    why: "The receiver lacks the revisions that the sender had only in memory.",
    seenBy: ["store"],
    scenario: ["storage/transfer", "a store that gets the files and the later rows of a snapshot equals it"],
    direct: (plan) => ({ ...sending(plan), flushMs: 1_000 }),
  },
];
