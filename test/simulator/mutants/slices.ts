import type { Mutant } from "./mutant.ts";
import { interruptedEntries } from "./plans.ts";

/** Entries that are applied in slices. */
const mistakes: readonly Mutant[] = [
  {
    name: "flush-commits-half-an-entry",
    file: "storage/store/segment-store.ts",
    from: `before(this.unfinishedRevision, written)`,
    to: `written`,
    why: "After a crash, the store has some rows of an entry that the member applies again.",
    seenBy: ["store"],
    scenario: ["storage/segment-schedules", "no row of an unfinished revision"],
  },
  {
    name: "snapshot-has-half-an-entry",
    file: "storage/store/segment-store.ts",
    from: `before(\n      this.unfinishedRevision,`,
    to: `before(\n      undefined,`,
    why: "A backup or a follower gets rows of an entry after the index of its snapshot.",
    seenBy: ["store"],
    scenario: ["storage/segment-schedules", "no row of an unfinished revision"],
  },
  {
    name: "finished-entry-stays-unfinished",
    file: "src/server/state/apply.ts",
    from: `      this.#backend.unfinishedRevision = undefined;\n`,
    to: "",
    why: "Flushes and snapshots have the index of an entry, but not its rows.",
    seenBy: ["store", "member"],
    scenario: ["server/state/unfinished-entry", "a delete in slices shows nothing before its last slice"],
  },
  {
    name: "lease-shows-half-an-entry",
    file: "src/server/state/lessor.ts",
    from: `this.#drafts.set(record, draft);`,
    to: `record.keys = draft;`,
    why: "A client that asks for the keys of a lease sees some changes of an unfinished entry.",
    seenBy: ["slices"],
    scenario: ["server/state/unfinished-entry", "a delete in slices shows nothing before its last slice"],
  },
  {
    name: "key-count-shows-half-an-entry",
    file: "storage/mvcc/store.ts",
    from: `change.addedKeys--;`,
    to: `this.keyCount--;`,
    why: "The number of keys falls before the delete has its revision.",
    seenBy: ["slices"],
    scenario: ["server/state/unfinished-entry", "a delete in slices shows nothing before its last slice"],
  },
];

export const sliceMutants = mistakes.map((mutant): Mutant => ({ ...mutant, direct: interruptedEntries }));
