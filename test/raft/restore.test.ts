import { expect, test } from "vitest";
import { type Raft, status, step, takeReady } from "../../raft/raft.ts";
import { ENTRY_CONF_CHANGE, ENTRY_NORMAL, type Entry, type EntryType, lazyEntries } from "../../raft/types.ts";
import { newRaft } from "./setup.ts";

const entry = (index: number, type: EntryType): Entry => ({ index, term: 2, type, data: new Uint8Array(0) });

/** Of three voters, with everything up to 3 applied. */
function restored(...types: readonly EntryType[]): Raft {
  return newRaft({
    hardState: { term: 2, vote: 0n, commit: 3 },
    applied: 3,
    before: { index: 3, term: 2 },
    entries: types.map((type, position) => entry(4 + position, type)),
  });
}

test("a change with another one behind it is committed, whatever a torn write left of the commit index", () => {
  const raft = restored(ENTRY_CONF_CHANGE, ENTRY_NORMAL, ENTRY_CONF_CHANGE);
  expect(status(raft).commit).toBe(4);
  step(raft, { kind: "campaign" });
  expect(status(raft).role).toBe("follower");
  expect(takeReady(raft)?.committed.map(({ index }) => index)).toEqual([4]);
  step(raft, { kind: "confChange", change: { kind: "addVoter", node: 4n } });
  step(raft, { kind: "applied", index: 4 });
  step(raft, { kind: "campaign" });
  expect(status(raft).role).toBe("precandidate");
});

test("of the last change nothing is known", () => {
  expect(status(restored(ENTRY_NORMAL, ENTRY_CONF_CHANGE)).commit).toBe(3);
});

test("a commit index that puts a change in force is synced, unlike others", () => {
  const synced = (type: EntryType): boolean | undefined => {
    const raft = restored(type);
    const told = { type: "MsgApp", from: 2n, to: 1n, term: 2, logTerm: 2, index: 4, entries: [], commit: 4 } as const;
    step(raft, { kind: "message", message: told });
    const atOnce = takeReady(raft)?.persist;
    expect(atOnce?.hardState?.commit).toBe(type === ENTRY_CONF_CHANGE ? 4 : undefined);
    step(raft, { kind: "tick" });
    const persist = atOnce ?? takeReady(raft)?.persist;
    expect(persist?.hardState?.commit).toBe(4);
    return persist?.mustSync;
  };
  expect(synced(ENTRY_CONF_CHANGE)).toBe(true);
  expect(synced(ENTRY_NORMAL)).toBe(false);
});

test("a backlog is handed out in parts, and a campaign does not read it", () => {
  let reads = 0;
  const entries = lazyEntries(10_000, (offset) => {
    reads++;
    return entry(1 + offset, ENTRY_NORMAL);
  });
  const raft = newRaft({ hardState: { term: 2, vote: 0n, commit: 10_000 }, entries }, { maxCommittedBytes: 256_000 });
  for (let index = 1_000; index <= 10_000; index += 1_000) {
    expect(takeReady(raft)?.committed).toHaveLength(1_000);
    expect(takeReady(raft)).toBeUndefined();
    step(raft, { kind: "applied", index });
  }
  step(raft, { kind: "trim", index: 10_000 });
  expect(raft.log.backlog).toBeUndefined();

  const candidate = newRaft({ hardState: { term: 2, vote: 0n, commit: 10_000 }, entries }, { digestOf: () => 1 });
  reads = 0;
  step(candidate, { kind: "campaign" });
  expect(status(candidate).role).toBe("precandidate");
  expect(reads).toBeLessThan(10);
});
