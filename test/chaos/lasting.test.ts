/** The table of lasting faults must notice each kind of miss, and each kind of wrong answer. */
import { describe, expect, test } from "vitest";
import type { KeyValue, Request, Response } from "../simulator/history.ts";
import { get, put, txn } from "../simulator/plain-requests.ts";
import type { Call } from "./history.ts";
import { cellOf, missesOf, type Observer, violationsOf } from "./lasting/cells.ts";

const SPAN = { from: 5_000, until: 10_000 };
const TIMEOUT = { kind: "unknown", reason: "timeout" } as const;

function call(from: number, request: Request, response?: Response): Call {
  const outcome = response ? ({ kind: "ok", response } as const) : TIMEOUT;
  return { kind: "call", client: "c", member: "m1", user: "nobody", request, outcome, from, until: from + 10 };
}

function pair(version: number, value = `v${version}`): KeyValue {
  return { key: "k", value, createRevision: 2, modRevision: version + 1, version, lease: 0n };
}

const read = (from: number, kv: KeyValue): Call =>
  call(from, get("k"), { kind: "range", revision: kv.modRevision, kvs: [kv], more: false, count: 1 });

/** A client that writes and reads every 100 ms, for 10 s after a fault at the time 0. */
function served(arrivalOf = (writtenAt: number) => writtenAt + 20) {
  const user: Observer = { name: "c", key: "k", calls: [], changes: [], losses: new Map() };
  const journal = Array.from({ length: 100 }, (_, index) => pair(index + 1));
  for (const [index, kv] of journal.entries()) {
    const [at, write, revision] = [index * 100, put("k", kv.value), kv.modRevision];
    const done = { kind: "put", revision, prevKv: undefined } as const;
    const inTxn = call(at, txn([], [write]), { kind: "txn", revision, succeeded: true, responses: [done] });
    user.calls.push(index % 2 === 0 ? call(at, write, done) : inTxn, read(at + 50, kv));
    user.changes.push({ kv, at: arrivalOf(at) });
  }
  return { user, journal };
}

describe("a cell", () => {
  const misses = (user: Observer): string[] => missesOf(cellOf([user], 0, SPAN));

  test("counts only the failed calls that began in its span", () => {
    const { user } = served();
    user.calls.push({ ...call(4_999, get("k")), until: 9_999 });
    expect(misses(user)).toEqual([]);
    user.calls.push(call(5_000, get("k")));
    expect(misses(user)).toEqual(["1 of 101 calls failed, the last at 5.0 s"]);
  });

  test("requires that a watch has caught up when the span begins", () => {
    expect(misses(served((at) => Math.max(at, 4_900)).user)).toEqual([]);
    expect(misses(served((at) => Math.max(at, 5_100)).user)).toEqual(["a watch was 5.1 s behind"]);
  });

  test("notices a silent watch, a lost lease, and a client without calls", () => {
    const { user } = served();
    expect(misses({ ...user, changes: user.changes.slice(0, 70) })).toEqual(["a watch was 3.0 s behind"]);
    expect(misses({ ...user, losses: new Map([["lease", "expired"]]) })).toEqual(["lost leases: 1"]);
    expect(misses({ ...user, calls: [] })).toEqual(["no calls"]);
  });
});

describe("a history", () => {
  test("may have a write with an unknown outcome once, but not twice", () => {
    const { user, journal } = served();
    user.calls.push(call(10_000, put("k", "late")));
    journal.push(pair(101, "late"));
    expect(violationsOf([user], journal)).toEqual([]);
    journal.push(pair(102, "late"));
    expect(violationsOf([user], journal).join()).toContain("applied twice");
  });

  test("must have every acknowledged write", () => {
    const { user, journal } = served();
    expect(violationsOf([user], journal.slice(0, -1)).join()).toContain("revision 101 was seen by a client");
  });

  test("must have no stale read", () => {
    const { user, journal } = served();
    user.calls.push(read(9_000, pair(3)));
    expect(violationsOf([user], journal).join()).toContain("stale read");
  });

  test("must have no gap in a watch", () => {
    const { user, journal } = served();
    user.changes.splice(10, 1);
    expect(violationsOf([user], journal)).toEqual(["the watch of c has a gap or a wrong event at revision 13"]);
  });
});
