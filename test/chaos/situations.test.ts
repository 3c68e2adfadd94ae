/** The judge of situations must draw every kind of situation, and notice each harm and each kind of wrong answer. */
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import type { KeyValue, Request, Response } from "../simulator/history.ts";
import { get, put, txn } from "../simulator/plain-requests.ts";
import { readLines } from "./events.ts";
import type { Call } from "./history.ts";
import { compare, differenceText, type Round } from "./situations/compare.ts";
import { FAULT_NAMES } from "./situations/faults.ts";
import { type Harms, harmsOf } from "./situations/harms.ts";
import { hasPassed, type Judgement } from "./situations/judge.ts";
import { drawSituation, homeRoleOf, parseSituation, textOf, victimRolesOf } from "./situations/situation.ts";
import { User } from "./situations/user.ts";
import { violationsOf } from "./situations/violations.ts";

const TIMES = { faultAt: 1_000, calmAt: 5_000, endAt: 10_000 };
const TIMEOUT = { kind: "unknown", reason: "timeout" } as const;

function call(from: number, request: Request, response?: Response): Call {
  const outcome = response ? ({ kind: "ok", response } as const) : TIMEOUT;
  return { kind: "call", client: "c", member: "m1", user: "nobody", request, outcome, from, until: from + 10 };
}

function pair(version: number, value = `v${version}`): KeyValue {
  return { key: "busy/c", value, createRevision: 2, modRevision: version + 1, version, lease: 0n };
}

const read = (from: number, kv: KeyValue): Call =>
  call(from, get("busy/c"), { kind: "range", revision: kv.modRevision, kvs: [kv], more: false, count: 1 });

/** A client that writes and reads every 100 ms, for 10 s. */
function served(arrivalOf = (writtenAt: number) => writtenAt + 20) {
  const user = new User("c", "m1", true);
  const journal = Array.from({ length: 100 }, (_, index) => pair(index + 1));
  for (const [index, kv] of journal.entries()) {
    const [at, write, revision] = [index * 100, put("busy/c", kv.value), kv.modRevision];
    const done = { kind: "put", revision, prevKv: undefined } as const;
    const inTxn = call(at, txn([], [write]), { kind: "txn", revision, succeeded: true, responses: [done] });
    user.calls.push(index % 2 === 0 ? call(at, write, done) : inTxn, read(at + 50, kv));
    user.changes.push({ kv, at: arrivalOf(at) });
  }
  return { user, journal };
}

describe("a situation", () => {
  const drawn = Array.from({ length: 1_000 }, (_, seed) => drawSituation(seed));

  test("stays the same for a seed, so that kept seeds keep their meaning", () => {
    expect([1, 2].map((seed) => textOf(drawSituation(seed)))).toMatchInlineSnapshot(`
      [
        "members=3,fault=large-packets,victims=two-followers,lasts=4,ttl=15,timeout=10,balancer=nginx",
        "members=1,fault=little-cpu,victims=all,lasts=flapping,ttl=10,timeout=10,balancer=service",
      ]
    `);
  });

  test("is drawn as bench/situations.jsonl has recorded it", () => {
    const recorded = readLines<Judgement>(join(import.meta.dirname, "../../bench/situations.jsonl"));
    expect(recorded).not.toEqual([]);
    for (const { situation } of recorded) expect(drawSituation(situation.seed as number)).toMatchObject(situation);
  });

  test("fails only if it is wrong or invalid", () => {
    const verdicts = ["better", "equal", "worse", "wrong", "invalid"] as const;
    expect(verdicts.filter((verdict) => !hasPassed({ verdict }))).toEqual(["wrong", "invalid"]);
  });

  test("can have every fault, size, victim, duration and balancer, and has mostly three members", () => {
    expect(new Set(drawn.map(({ fault }) => fault))).toEqual(new Set(FAULT_NAMES));
    expect(new Set(drawn.map(({ members }) => members))).toEqual(new Set([1, 3, 5]));
    expect(new Set(drawn.map(({ victims }) => victims)).size).toBe(5);
    expect(new Set(drawn.map(({ lasts }) => lasts))).toEqual(new Set([2, 4, 10, "good", "flapping"]));
    expect(new Set(drawn.map(({ balancer }) => balancer))).toEqual(new Set(["service", "nginx"]));
    expect(drawn.filter(({ members }) => members === 3).length).toBeGreaterThan(650);
  });

  test("can be named by its text", () => {
    for (const situation of drawn)
      expect({ ...parseSituation(textOf(situation)), seed: situation.seed }).toEqual(situation);
  });

  test("has most users at a victim, but not all", () => {
    const away = drawn.filter((situation) => !victimRolesOf(situation).includes(homeRoleOf(situation, "Go/one")));
    expect(away.length).toBeGreaterThan(20);
    expect(away.length).toBeLessThan(150);
  });

  test.each([
    ["members=3", "fault must be one of"],
    ["fault=killed,lasts=3", "lasts must be one of"],
    ["fault=killed,victim=all", 'no "victim"'],
    ["fault=partition,members=1", "needs more than one member"],
    ["fault=one-peer,victims=all", "needs a single victim"],
  ])("%s is refused", (text, message) => {
    expect(() => parseSituation(text)).toThrow(message);
  });
});

describe("the harms of a user", () => {
  test("count the calls that fail after the fault has begun", () => {
    const { user } = served();
    user.calls.push(call(500, get(user.key)));
    expect(harmsOf(user, TIMES)).toMatchObject({ "failed calls": 0, recovery: 0.1, silence: 0.1 });
    user.calls.push({ ...call(900, get(user.key)), until: 5_900 }, call(7_000, get(user.key)));
    expect(harmsOf(user, TIMES)).toMatchObject({ "failed calls": 2, recovery: 2.1 });
  });

  test("count the time around a failure as failed calls if the user makes one call at a time", () => {
    const user = new User("c", "m1", false);
    user.calls.push({ ...call(2_000, get(user.key)), until: 4_000 });
    expect(harmsOf(user, TIMES)).toMatchObject({ "failed calls": (TIMES.endAt - TIMES.faultAt) / 500, recovery: 5 });
    const succeeded = (until: number) => ({ ...(served().user.calls[0] as Call), until });
    user.calls.push(succeeded(2_000), succeeded(5_000));
    expect(harmsOf(user, TIMES)).toMatchObject({ "failed calls": 6 });
  });

  test("have the longest silence of a watch, unless the watch is lost", () => {
    const { user } = served((at) => (at > 2_000 ? Math.max(at, 6_000) : at));
    expect(harmsOf(user, TIMES)).toMatchObject({ silence: 4, "lost busy watch": 0 });
    user.onLoss("busy watch", "compacted");
    expect(harmsOf(user, TIMES)).toMatchObject({ "lost busy watch": 1 });
    expect(harmsOf(user, TIMES)).not.toHaveProperty("silence");
  });
});

describe("a comparison", () => {
  const round = (quorate: Harms, etcd: Harms, subject = "Go/one"): Round => ({
    quorate: { [subject]: quorate },
    etcd: { [subject]: etcd },
  });

  test.each([
    ["failed calls", 0, 2, 3],
    ["failed calls", 40, 52, 53],
    ["lost busy watch", 0, 0, 1],
    ["lost quiet watch", 0, 0, 1],
    ["lost lease", 0, 0, 1],
    ["silence", 4, 8, 8.1],
    ["recovery", 0, 3, 3.1],
    ["lifetime", 6, 11, 11.1],
    ["connections", 10, 30, 31],
  ])("of %s with etcd's %d accepts %d, but not %d", (harm, etcd, equal, worse) => {
    const twice = (quorate: number, other: number) => {
      const each = round({ [harm]: quorate }, { [harm]: other });
      return compare([each, each]).verdict;
    };
    expect([twice(equal, etcd), twice(worse, etcd)]).toEqual(["equal", "worse"]);
    expect([twice(etcd, equal), twice(etcd, worse)]).toEqual(["equal", "better"]);
  });

  test("needs the same harm of the same client in a second round", () => {
    const none = { "failed calls": 0, "lost lease": 0 };
    const first = round({ ...none, "failed calls": 9 }, none);
    expect(compare([first]).verdict).toBe("suspect");
    expect(compare([first, round({ ...none, "lost lease": 1 }, none)]).verdict).toBe("equal");
    expect(compare([first, round({ "failed calls": 9 }, none, "Go/all")]).verdict).toBe("equal");
    const { above } = compare([first, round({ "failed calls": 7 }, none)]);
    expect(above.map(differenceText)).toEqual(["Go/one failed calls 9, 7 (etcd 0, 0)"]);
  });

  test("lets no gain make up for a harm", () => {
    const mixed = round({ "failed calls": 0, "lost lease": 1 }, { "failed calls": 40, "lost lease": 0 });
    expect(compare([mixed, mixed]).verdict).toBe("worse");
  });
});

describe("a history", () => {
  test("may have a write with an unknown outcome once, but not twice", () => {
    const { user, journal } = served();
    user.calls.push(call(10_000, put("busy/c", "late")));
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
