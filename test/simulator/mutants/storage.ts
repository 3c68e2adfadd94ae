import type { Mutant } from "./mutant.ts";
import { compacting, manyWatches, only, rewrites, tornWrites } from "./plans.ts";

/** The write-ahead log, the applied index, keys and revisions. */
export const storageMutants: readonly Mutant[] = [
  // Writing the log.
  {
    name: "append-resolves-before-sync",
    file: "storage/wal/wal-log.ts",
    from: `file.writeSynced(writer.bytes, offset)`,
    to: `file.write(writer.bytes, offset)`,
    why: "A write without a sync: acknowledged data is not on disk yet.",
    seenBy: ["durability", "member", "log-matching"],
    scenario: ["storage/wal-log", "combines all batches that arrive during a sync into one write and one sync"],
  },
  {
    name: "group-synced-when-its-last-wants-it",
    file: "storage/wal/wal-log.ts",
    from: `mustSync ||= needsSync(batch);`,
    to: `mustSync = needsSync(batch);`,
    why:
      "The last batch decides for the whole group. If it has only a commit index, the entries of the others are " +
      "not synced.",
    seenBy: ["durability", "member", "log-matching"],
    scenario: ["storage/wal-schedules", "a commit index follows them in their group"],
    direct: only(["slowDisk", "stalledDisk", "crashAfterPromise"], {
      members: 5,
      heartbeatMs: 50,
      syncMs: 12,
      segmentBytes: 65_536,
      tinyLimits: false,
      faultEveryMs: 700,
      workload: { thinkMs: 1_500, maxValueBytes: 8 },
    }),
  },
  {
    name: "sync-not-waited-for",
    file: "storage/wal/wal-log.ts",
    from: `if (mustSync && !tail.synced) await this.#sync();`,
    to: `if (mustSync && !tail.synced) void this.#sync();`,
    why: "A missing `await` after a commit index that was written alone: acknowledged data is not on disk yet.",
    seenBy: ["durability", "member", "log-matching"],
    scenario: ["storage/wal-schedules", "an append after an unsynced write"],
    direct: only(["crashAfterPromise", "crashAtBoundary", "powerLoss"], {
      syncMs: 12,
      workload: { thinkMs: 1_500, maxValueBytes: 2_000 },
    }),
  },
  {
    name: "own-write-synced-alone",
    file: "storage/wal/wal-log.ts",
    from: `const inOneGo = mustSync && synced && offset`,
    to: `const inOneGo = mustSync && offset`,
    why:
      "A write syncs itself, but not the unsynced one before it. After a power failure, there is a gap before " +
      "acknowledged data.",
    seenBy: ["durability", "member", "log-matching"],
    scenario: ["storage/wal-schedules", "an append after an unsynced write"],
  },
  {
    name: "failed-sync-retried",
    file: "storage/wal/wal-log.ts",
    from: `await file.writeSynced(writer.bytes, offset);`,
    to: `await file.writeSynced(writer.bytes, offset).catch(() => file.sync());`,
    why:
      "After a failed fsync, the kernel may have dropped unwritten data. A second fsync that succeeds proves " +
      "nothing.",
    seenBy: ["durability", "member", "log-matching"],
    scenario: ["storage/wal-schedules", "an append fails with its sync"],
    direct: only(["failingSync", "powerLoss"]),
  },
  {
    name: "segment-cut-without-sync",
    file: "storage/wal/wal-log.ts",
    from: `if (!this.#tail.synced) await this.#sync();`,
    to: ``,
    why:
      "A crash can leave an incomplete record in a segment that is not the last, and the member refuses its own " +
      "log.",
    seenBy: ["member", "durability"],
    scenario: ["storage/wal-schedules", "a new segment after an unsynced write"],
  },
  {
    name: "segment-named-before-its-head-is-synced",
    file: "storage/wal/wal-log.ts",
    from: `    await file.sync();
    const sequence = this.#tail.segment.sequence + 1;`,
    to: `    const sequence = this.#tail.segment.sequence + 1;`,
    why: "After a crash, there is a segment without its first records.",
    seenBy: ["member"],
    scenario: ["storage/wal-schedules", "a new segment after an unsynced write"],
  },
  {
    name: "segment-name-not-synced",
    file: "storage/wal/wal-log.ts",
    from: `    await this.#disk.syncDirectory(this.#directory);
    this.#prepared = undefined;`,
    to: `    this.#prepared = undefined;`,
    why: "A power failure removes the name of the new segment, and with it everything that was acknowledged since.",
    seenBy: ["durability", "member", "log-matching"],
    scenario: ["storage/wal-schedules", "a new segment after an unsynced write"],
  },
  {
    name: "checksum-not-continued-after-a-restart",
    file: "storage/wal/wal-log.ts",
    from: `this.#writer = new RecordWriter(state.crc);`,
    to: `this.#writer = new RecordWriter(0);`,
    why: "The third life of a member cannot read the records of its second life.",
    seenBy: ["member", "durability"],
    scenario: ["storage/wal-log", "combines all batches that arrive during a sync into one write and one sync"],
  },

  // Reading it back.
  {
    name: "torn-record-accepted",
    file: "storage/wal/wal-replay.ts",
    from: `if (frame.kind !== "record" || checksum(bytes, frame, crc) !== frame.crc) {`,
    to: `if (frame.kind !== "record") {`,
    why: "An incomplete or damaged record is accepted.",
    seenBy: ["log-matching", "state-hash", "durability", "member"],
    scenario: ["storage/wal-schedules", "a start erases the rest of a torn write"],
    direct: only(["powerLoss", "logDamage"], { segmentBytes: 65_536, workload: { maxValueBytes: 2_000 } }),
  },
  {
    name: "torn-write-left-behind",
    file: "storage/wal/wal-log.ts",
    from: `const tornEnd = end.offset + end.tornBytes;`,
    to: `const tornEnd = end.offset;`,
    why:
      "The rest of an incomplete write stays after the end of the log. The next start finds it after newer " +
      "records.",
    seenBy: ["member"],
    scenario: ["storage/wal-schedules", "a start erases the rest of a torn write"],
    direct: tornWrites,
  },
  {
    name: "damage-taken-for-a-torn-write",
    file: "storage/wal/wal-tail.ts",
    from: `export function judgeTail(tail: Tail): string | undefined {
  const { bytes, contentEnd, fileEnd } = tail;`,
    to: `export function judgeTail(tail: Tail): string | undefined {
  const { bytes, contentEnd, fileEnd } = tail;
  if (contentEnd >= 0) return undefined;`,
    why: "After a bit flip, the member silently removes all acknowledged records that follow.",
    seenBy: ["damaged log", "durability"],
    scenario: ["storage/wal-schedules", "a changed byte in a synced entry is refused"],
    direct: only(["logDamage", "slowStore"], {
      members: 5,
      faultEveryMs: 400,
      flushMs: 1_500,
      storeFlushMs: 300,
      tinyLimits: false,
      segmentBytes: 65_536,
      workload: { thinkMs: 1_000, maxValueBytes: 8 },
      mix: { compact: 0, hashKv: 0 },
    }),
  },
  {
    name: "replay-keeps-replaced-entries",
    file: "storage/wal/wal-replay.ts",
    from: `    while ((this.#entries.at(-1)?.index ?? -1) >= index) this.#entries.pop();\n`,
    to: "",
    why: "Entries that a later leader replaced return at the start.",
    seenBy: ["member", "log-matching"],
    scenario: ["storage/wal-schedules", "reads and the next start see a replacement"],
    direct: only(["succession", "kill"], { faultEveryMs: 3_000 }),
  },
  {
    name: "replayed-log-not-synced",
    file: "storage/wal/wal-log.ts",
    from: `  await repair(file, size, end, options.segmentBytes);
  if (names.includes(PREPARED_NAME)) await disk.remove(posix.join(directory, PREPARED_NAME));
  // The process that created these names may have been killed before it synced them.
  await disk.syncDirectory(directory);
  await disk.syncDirectory(posix.dirname(directory));
  let offset = end.offset;
  if (!end.marked) {
    // The mark may only be written now, because it says that everything before it is on disk.
    const writer = new RecordWriter(end.crc);
    writer.seed();
    await file.write(writer.bytes, offset);
    await file.sync();
`,
    to: `  const isWhole = end.tornBytes + end.mends.length === 0 && size >= options.segmentBytes;
  if (!isWhole) await repair(file, size, end, options.segmentBytes);
  if (names.includes(PREPARED_NAME)) await disk.remove(posix.join(directory, PREPARED_NAME));
  await disk.syncDirectory(directory);
  await disk.syncDirectory(posix.dirname(directory));
  let offset = end.offset;
  if (!end.marked) {
    const writer = new RecordWriter(end.crc);
    writer.seed();
    await file.write(writer.bytes, offset);
    if (!isWhole) await file.sync();
`,
    why:
      "A process is killed between write and sync. The next one reads the bytes, considers them durable and " +
      "acknowledges them. Then the power fails.",
    seenBy: ["durability", "member"],
    scenario: ["storage/wal-schedules", "entries that a killed process has not synced"],
    direct: tornWrites,
  },
  {
    name: "log-reads-miss-replacements",
    file: "storage/wal/wal-index.ts",
    from: `      replaces ||\n`,
    to: "",
    why: "A member that serves a follower from its disk sends entries that were replaced.",
    seenBy: ["member"],
    scenario: ["storage/wal-log", "accepts a replacement before the requested entries, and one that is replaced again"],
    direct: only(["succession", "farBehind"], { tinyLimits: true, windowEntries: 5, keepSegments: 0 }),
  },
  {
    name: "log-reads-with-the-wrong-previous-term",
    file: "storage/wal/wal-reader.ts",
    from: `const prevTerm = this.#index.termAt(from - 1);
      assert(`,
    to: `const prevTerm = this.#index.termAt(from);
      assert(`,
    why:
      "If the term changes between two reads, a follower that is far behind rejects the entries of the leader " +
      "again and again.",
    seenBy: ["liveness", "log-matching"],
    scenario: ["storage/wal-schedules", "reads and the next start see a replacement"],
    direct: only(["succession", "farBehind"], { tinyLimits: true, windowEntries: 5, keepSegments: 0 }),
  },
  {
    name: "log-reads-unchecked",
    file: "storage/wal/wal-cursor.ts",
    from: `if (frame.kind !== "record" || checksum(bytes, frame, this.#crc) !== frame.crc) {`,
    to: `if (frame.kind !== "record") {`,
    why: "A bit flip on the leader's disk gets into the log of a follower that is far behind.",
    seenBy: ["log-matching", "state-hash"],
    scenario: ["storage/wal-log", "refuses data that has changed since it was written"],
    direct: only(["logRot"], {
      members: 5,
      faultEveryMs: 3_000,
      keepSegments: 0,
      tinyLimits: true,
      windowEntries: 5,
      storeFlushMs: 1,
      workload: { maxValueBytes: 2_000, thinkMs: 600 },
      mix: { put: 30 },
    }),
  },

  // The state store.
  {
    name: "index-staged-before-its-effect",
    file: "src/server/state/apply.ts",
    from: `this.#backend.putAppliedIndex(entry.index);`,
    to: `this.#backend.putAppliedIndex(entry.index - 1);`,
    why:
      "The batch contains the effect of an entry and the index of the previous one. A restart applies the entry " +
      "twice.",
    seenBy: ["state-hash", "revisions", "member", "durability"],
    scenario: ["server/state/entries", "index and term are staged with every entry, whatever its content and result"],
  },

  // Keys and revisions.
  {
    name: "compaction-takes-one-too-many",
    file: "storage/mvcc/key-index.ts",
    from: `return newestUpTo(generation.revisions, target);`,
    to: `return newestUpTo(generation.revisions, target) + 1;`,
    why: "The version that a read at the compact revision needs is also removed.",
    seenBy: ["linearizability", "state-hash", "member", "hash-kv", "watch"],
    scenario: ["storage/mvcc", "a slice removes a limited number of rows, also of a single key"],
  },
  {
    name: "compaction-takes-the-tombstone-at-its-revision",
    file: "storage/mvcc/key-index.ts",
    from: `  if (generation.closed && lastMain(generation) === target) return count - 1;\n`,
    to: `  if (generation.closed && lastMain(generation) === target) return count;\n`,
    why: "A watch from exactly the compact revision misses the deletes of that revision (C-2).",
    seenBy: ["watch", "state-hash", "hash-kv", "member"],
    scenario: ["storage/mvcc", "keeps a tombstone at exactly the revision, and removes earlier ones"],
    direct: manyWatches,
  },
  {
    name: "tombstone-before-its-puts",
    file: "storage/mvcc/key-index.ts",
    from: `removed(revisions[i * 2] as number, revisions[i * 2 + 1] as number, closed && i === count - 1);`,
    to: `removed(revisions[i * 2] as number, revisions[i * 2 + 1] as number, closed && i === dropped - 1);`,
    why: "The last row of a slice is mistaken for the tombstone. Its put stays in the store, and a restart finds it.",
    seenBy: ["state-hash", "linearizability", "hash-kv", "member", "watch"],
    scenario: ["storage/mvcc", "keeps a tombstone at exactly the revision, and removes earlier ones"],
    direct: rewrites,
  },
  {
    name: "re-created-key-keeps-its-age",
    file: "storage/mvcc/key-index.ts",
    from: `newGeneration(main, sub, main, 1,`,
    to: `newGeneration(main, sub, index.createRevision, 1,`,
    why: "A key that was deleted and put again keeps its old create revision.",
    seenBy: ["linearizability"],
    scenario: ["server/state/lock-conditions", "a key that is created again"],
  },
  {
    name: "range-includes-its-end",
    file: "storage/mvcc/key-tree.ts",
    from: `leaf.lowerBound(to));`,
    to: `leaf.lowerBound(to + "\\0"));`,
    why: "A range or a delete includes the key at its end.",
    seenBy: ["linearizability", "revisions", "state-hash"],
    scenario: ["server/state/range", "the end is excluded"],
  },
  {
    name: "read-at-the-compact-revision-refused",
    file: "src/server/state/range.ts",
    from: `if (revision < mvcc.compactRevision) return { kind: "error", error: errors.compacted };`,
    to: `if (revision <= mvcc.compactRevision) return { kind: "error", error: errors.compacted };`,
    why: "The compact revision itself must be readable (C-1). If it is the current one, nothing can be read any more.",
    seenBy: ["linearizability", "serializable"],
    scenario: ["server/state/range", "revisions before the compact revision and after the current one are errors"],
  },
  {
    name: "history-forgets-the-last-change",
    file: "storage/mvcc/history.ts",
    from: `if (event === "end") return bytes;`,
    to: `if (event === "end" || (sub > Math.max(0, holesThrough) && !readEvent(backend, main, sub + 1))) return bytes;`,
    why: "A watch that catches up misses the last of several changes in a revision.",
    seenBy: ["watch"],
    scenario: ["storage/mvcc", "a slice has whole revisions, and at least one"],
  },
  {
    name: "previous-pair-is-the-new-one",
    file: "storage/mvcc/store.ts",
    from: `this.get(key, revision.main - 1);`,
    to: `this.get(key, revision.main);`,
    why: "Watches with prev_kv get the pair after the event.",
    seenBy: ["watch"],
    scenario: ["storage/mvcc", "a put that creates a key has none, even if the same change deleted the key"],
  },
  {
    name: "pinned-too-high",
    file: "src/server/services/ranges/sliced-reader.ts",
    from: `#pinned(revision, context, async (job, share) => {`,
    to: `#pinned(this.#mvcc.currentRevision, context, async (job, share) => {`,
    why: "A compaction removes the data of a read at an old revision that takes several turns.",
    seenBy: ["linearizability", "member"],
    scenario: ["server/services/ranges/old-range", "keeps its old revision from a compaction"],
    direct: compacting([], {
      members: 1,
      tinyLimits: true,
      turnMs: 2,
      readSliceKeys: 1,
      workload: { keys: 40, thinkMs: 60, watchers: 3 },
    }),
  },
  {
    name: "log-reads-the-clock",
    file: "storage/wal/wal-log.ts",
    from: `if (this.#writer.length > 0) await`,
    to: `if (this.#writer.length > 0 && performance.now() >= 0) await`,
    why: "Code that reads the real clock makes two runs of a seed differ.",
    seenBy: ["member"],
    scenario: "harms no data",
  },
];
