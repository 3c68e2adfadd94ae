import { describe, expect, test } from "vitest";
import * as pb from "../../../proto/generated/etcdserverpb.ts";
import type { WatchEvent, WatchMessage, WatchRequest, WatchResponse } from "../history.ts";
import { del, get, put, txn, watchAll } from "../plain-requests.ts";
import { watchResponseOf } from "../wire.ts";
import { FakeCluster, messages, STARTED, UNKNOWN } from "./fake-cluster.ts";
import { checkLeases } from "./leases.ts";
import { checkProgress } from "./liveness.ts";
import type { Change } from "./model.ts";
import type { Verdict } from "./verdict.ts";
import { checkWatches } from "./watch.ts";

const ASK_PROGRESS = { kind: "progressRequest" } as const;
const cancel = (watchId: bigint) => ({ kind: "cancel", watchId }) as const;
const eventOf = ({ kind, kv }: Change): WatchEvent => ({ kind, kv, prevKv: undefined });
const withPrevious = ({ kind, kv, before }: Change): WatchEvent => ({ kind, kv, prevKv: before });

/** A stream whose responses the test sends. */
class Watching {
  readonly cluster = new FakeCluster();
  readonly #stream = this.cluster.history.openStream(1, 1);

  record(message: WatchMessage): this {
    this.cluster.history.watched(this.#stream, message);
    return this;
  }

  create(request: Partial<WatchRequest> = {}, watchId = 0n): this {
    this.record({ kind: "create", request: watchAll(request) });
    return this.say({ created: true, watchId, revision: this.cluster.model.revision });
  }

  settle(afterMs = 0): void {
    this.cluster.now += afterMs;
    this.cluster.history.world({ kind: "settled" });
  }

  say(response: Partial<WatchResponse>): this {
    const empty = watchResponseOf(pb.WatchResponse.create());
    return this.record({ kind: "response", response: { ...empty, ...response } });
  }

  events(events: readonly WatchEvent[], more: Partial<WatchResponse> = {}): this {
    return this.say({ events, revision: this.cluster.model.revision, ...more });
  }

  get verdict(): Verdict {
    return checkWatches(this.cluster.history, this.cluster.truth());
  }

  get messages(): string {
    return messages(this.verdict);
  }
}

describe("watch", () => {
  test("live events, history, filters, prev_kv, progress, fragments, cancel and compaction", () => {
    const w = new Watching();
    const { cluster } = w;
    const [first, second] = [cluster.execute(put("a", "1")).changes, cluster.execute(put("a", "2")).changes];
    w.create().create({ startRevision: 2, prevKv: true }, 1n).create({ key: "b", rangeEnd: "", noPut: true }, 2n);
    w.events([...first, ...second].map(withPrevious), { watchId: 1n });
    const third = cluster.execute(txn([], [put("b", "1"), put("c", "1")])).changes;
    w.events(third.map(eventOf)).events(third.map(withPrevious), { watchId: 1n });
    w.record(ASK_PROGRESS).say({ watchId: -1n, revision: 4 });
    const fourth = cluster.execute(del("a", "z")).changes;
    w.events(fourth.map(eventOf)).events(fourth.slice(1, 2).map(eventOf), { watchId: 2n });
    w.events(fourth.map(withPrevious), { watchId: 1n });
    w.create({ startRevision: 4, fragment: true }, 3n);
    w.events(third.map(eventOf), { watchId: 3n, fragment: true }).events(fourth.map(eventOf), { watchId: 3n });
    w.create({ startRevision: 3 }, 4n);
    cluster.execute({ kind: "compact", revision: 5, physical: false });
    w.say({ watchId: 4n, canceled: true, compactRevision: 5 });
    w.record(cancel(0n)).say({ canceled: true, revision: 5 });
    expect(w.messages).toBe("");
    expect(w.verdict.counts).toMatchObject({
      watches: 5,
      events: 18,
      "events with prev_kv": 7,
      "catch-up watches": 3,
      progress: 3,
      "overtaken by compaction": 1,
      fragments: 1,
    });
  });

  test("a compaction removes only a put that was deleted in the same revision", () => {
    const begin = (compact: number): readonly [Watching, readonly Change[]] => {
      const w = new Watching();
      w.cluster.execute(put("a", "1"));
      const { changes } = w.cluster.execute(
        txn([], [txn([], [put("b", "1"), put("c", "1")]), txn([], [del("b", "c")])]),
      );
      if (compact > 0) w.cluster.execute({ kind: "compact", revision: compact, physical: false });
      return [w.create({ startRevision: 3 }), changes];
    };
    const left = (kind: "c" | "b", changes: readonly Change[]): WatchEvent[] =>
      changes.slice(kind === "b" ? 1 : 2).map(eventOf);
    const [compacted, changes] = begin(3);
    expect(changes.map(({ kind, kv }) => `${kind} ${kv.key}`)).toEqual(["put b", "put c", "delete b"]);
    expect(compacted.events(left("b", changes)).messages).toBe("");
    expect(begin(0)[0].events(left("b", changes)).messages).toContain("wrong or missing");
    expect(begin(3)[0].events(left("c", changes)).messages).toContain("wrong or missing");
  });

  /** Gets the four events of three revisions, which have one, two and one. */
  type Act = (w: Watching, events: readonly WatchEvent[], changes: readonly Change[]) => unknown;
  const all: Act = (w, events) => w.events(events);
  const changed =
    (fields: object): Act =>
    (w, events) =>
      w.events(events.map((e) => ({ ...e, kv: { ...e.kv, ...fields } })));

  function run(act: Act, request: Partial<WatchRequest> = {}): string {
    const w = new Watching().create(request);
    const commands = [put("a", "1"), txn([], [put("b", "1"), put("c", "1")]), put("a", "2")];
    const changes = commands.flatMap((command) => w.cluster.execute(command).changes);
    act(w, changes.map(eventOf), changes);
    return w.messages;
  }

  test.each<[string, Act, Partial<WatchRequest>?]>([
    // Order, completeness, uniqueness and atomicity.
    ["wrong or missing", (w, e) => w.events(e.slice(1))],
    ["wrong or missing", (w, e) => w.events(e.toSpliced(1, 2))],
    ["which waits for revision 5", (w, e) => w.events(e).events(e)],
    ["wrong or missing", (w, e) => w.events(e.toReversed())],
    ["is missing", (w, e) => w.events(e.slice(0, 2))],
    ["unasked", (w, e) => w.events(e.slice(0, 2), { fragment: true })],
    // Contents, filters, ranges and prev_kv.
    ["wrong", changed({ value: "?" })],
    ["wrong", changed({ version: 7 })],
    ["gets", all, { noPut: true }],
    ["wrong or missing", all, { key: "a", rangeEnd: "" }],
    ["lost its prev_kv", all, { prevKv: true }],
    ["nobody wants", (w, _, changes) => w.events(changes.map(withPrevious))],
    // Progress.
    ["never got", (w) => w.record(ASK_PROGRESS).say({ watchId: -1n, revision: 3 })],
    ["never got", (w) => w.say({ revision: 3 }), { progressNotify: true }],
    ["does not want", (w) => w.say({ revision: 1 })],
    ["nobody asked for", (w) => w.say({ watchId: -1n, revision: 1 })],
    ["when 4 was the highest", (w) => w.say({ watchId: -1n, revision: 9 })],
    // Cancelations and created responses.
    ["nobody asked", (w) => w.say({ canceled: true })],
    ["is the highest", (w) => w.say({ canceled: true, compactRevision: 3 })],
    ["which is canceled", (w, e) => w.record(cancel(0n)).say({ canceled: true }).events(e)],
    ["nobody asked", (w) => w.say({ created: true, watchId: 5n })],
    ["was created as 0", (w) => w.create({}, 0n)],
    ["its range is empty", (w) => w.create({ key: "b", rangeEnd: "a" }, 1n)],
    ["was refused", (w) => w.record({ kind: "create", request: watchAll() }).say({ created: true, canceled: true })],
  ])("refuses mistake %#: %s", (message, act, request) => {
    expect(run(act, request)).toContain(message);
  });

  test("refuses a cancelation for a compaction that removed nothing which the watch needs", () => {
    const overtaken: Act = (w, events) => {
      w.events(events).cluster.execute({ kind: "compact", revision: 4, physical: false });
      w.say({ canceled: true, compactRevision: 4 });
    };
    expect(run(overtaken)).toContain("needs none below 5");
  });

  test("W-19: accepts an unasked progress response only if the watch would resume at a compacted revision", () => {
    const told: Act = (w) => {
      w.cluster.execute({ kind: "compact", revision: 4, physical: false });
      w.say({ revision: 4 });
    };
    expect(run(told, { key: "z", rangeEnd: "" })).toBe("");
    expect(run((w, events, changes) => told(w.events(events), events, changes))).toContain("does not want");
  });

  test("W-11: at the end, a stream whose watches have received everything gets a progress response", () => {
    const asked = (then: (w: Watching) => Watching): string =>
      run((w, events) => {
        w.events(events).cluster.now += 60_000;
        then(w.record(ASK_PROGRESS)).settle();
      });
    expect(asked((w) => w.say({ watchId: -1n, revision: 4 }))).toBe("");
    expect(asked((w) => w)).toContain("never answered");
    expect(asked((w) => w.create({}, 1n).record(cancel(1n)))).toBe("");
  });

  test("watches that are open at the end have received everything, unless they are new", () => {
    expect(run((w, events) => w.events(events).settle(10_000))).toBe("");
    expect(run((w) => w.settle(10_000))).toContain("never got");
    expect(run((w) => w.record({ kind: "end", reason: "connection lost" }).settle(10_000))).toBe("");
    expect(run((w) => w.settle())).toBe("");
  });
});

describe("leases", () => {
  const keepAlive = { kind: "leaseKeepAlive", id: 7n } as const;

  function granted(ttlSeconds = 10, maxDrift = 0): FakeCluster {
    const cluster = new FakeCluster(maxDrift);
    cluster.ask({ kind: "leaseGrant", id: 7n, ttlSeconds });
    cluster.ask(put("a", "1", { lease: 7n }));
    return cluster;
  }

  const check = (cluster: FakeCluster): Verdict => cluster.check(checkLeases);

  const expire = (cluster: FakeCluster): void => void cluster.execute({ kind: "leaseRevoke", id: 7n });

  function timeToLive(cluster: FakeCluster, ttlSeconds: number, keys: readonly string[]): void {
    const answer = { revision: cluster.model.revision, ttlSeconds, grantedSeconds: ttlSeconds < 0 ? 0 : 10, keys };
    cluster.answered({ kind: "leaseTimeToLive", id: 7n, keys: true }, { kind: "leaseTimeToLive", ...answer });
  }

  test("accepts a lease that is renewed, reported, expired in time and gone", () => {
    const cluster = granted();
    cluster.now = 8_000;
    cluster.ask(keepAlive);
    timeToLive(cluster, 9, ["a"]);
    cluster.now = 18_100;
    expire(cluster);
    cluster.ask(keepAlive);
    timeToLive(cluster, -1, []);
    cluster.ask(get("a"));
    const verdict = check(cluster);
    expect(messages(verdict)).toBe("");
    expect(verdict.counts).toMatchObject({ leases: 1, "keep-alives": 2, "times to live": 2, expired: 1 });
  });

  test.each<[string, number, (cluster: FakeCluster) => void]>([
    ["its grant", 9_000, () => undefined],
    ["a keep-alive", 12_000, (cluster) => cluster.ask(keepAlive)],
    ["a timeToLive", 12_000, (cluster) => timeToLive(cluster, 8, ["a"])],
  ])("refuses an early expiry, counted from %s", (promise, expiresAt, act) => {
    const cluster = granted();
    cluster.now = 9_000;
    act(cluster);
    cluster.now = expiresAt;
    expire(cluster);
    expect(messages(check(cluster))).toContain(`counted from ${promise}`);
  });

  test("a revoke of a client is not an expiry, and a fast clock may be early by its drift", () => {
    const revoked = granted();
    revoked.ask({ kind: "leaseRevoke", id: 7n });
    expect(messages(check(revoked))).toBe("");

    const fast = granted(10, 0.1);
    fast.now = 9_200;
    expire(fast);
    expect(messages(check(fast))).toBe("");
  });

  test.each<[string, ...((cluster: FakeCluster) => void)[]]>([
    ["heard that lease 7 is unknown", (c) => c.askWrong(keepAlive, { ttlSeconds: 0 })],
    ["3 s instead of 10 s", (c) => c.askWrong(keepAlive, { ttlSeconds: 3 })],
    ["answered for lease 8", (c) => c.askWrong(keepAlive, { id: 8n })],
    ["was not there", (c) => c.ask({ kind: "leaseRevoke", id: 7n }), (c) => c.askWrong(keepAlive, { ttlSeconds: 10 })],
    ['holds ["b"]', (c) => timeToLive(c, 9, ["b"])],
    ["of a lease of 10 s", (c) => timeToLive(c, 14, ["a"])],
    ["of a lease of 10 s", (c) => (c.now = 3_000), (c) => timeToLive(c, 5, ["a"])],
  ])("refuses wrong response %#: %s", (message, ...steps) => {
    const cluster = granted();
    for (const step of steps) step(cluster);
    expect(messages(check(cluster))).toContain(message);
  });

  test("leases expire in limited time after the faults, unless they are renewed", () => {
    const ended = (keep: boolean, expireAt: number, recoversAt = 0): FakeCluster => {
      const cluster = granted();
      cluster.history.world({ kind: "healed" });
      cluster.now = Math.max(cluster.now, recoversAt);
      cluster.history.world({ kind: "recovered" });
      for (; keep && cluster.now < 60_000; cluster.now += 5_000) cluster.ask(keepAlive);
      cluster.now = expireAt;
      if (expireAt < 60_000) expire(cluster);
      cluster.now = 60_000;
      cluster.history.world({ kind: "settled" });
      return cluster;
    };
    expect(messages(check(ended(false, 15_000)))).toBe("");
    expect(check(ended(false, 15_000)).counts["ended in time"]).toBe(1);
    expect(messages(check(ended(true, 60_000)))).toBe("");
    expect(messages(check(ended(false, 60_000)))).toContain("is there after");
    expect(messages(check(ended(false, 50_000)))).toContain("is there after");
    expect(messages(check(ended(false, 50_000, 35_000)))).toBe("");
  });
});

describe("progress after healing", () => {
  function healed(act: (cluster: FakeCluster) => void): Verdict {
    const cluster = new FakeCluster();
    cluster.probe({ member: 1, life: 1, ...STARTED });
    cluster.history.world({ kind: "recovered" });
    act(cluster);
    cluster.now += 30_000;
    cluster.history.world({ kind: "settled" });
    return checkProgress(cluster.history, cluster.truth());
  }

  test("accepts a run in which all requests succeed", () => {
    const verdict = healed((cluster) => void cluster.ask(put("a", "1")));
    expect(verdict).toMatchObject({ violations: [], counts: { "answered after healing": 1 } });
  });

  test("refuses timeouts and missing responses, except of a member that is down or during a membership change", () => {
    expect(messages(healed((c) => void c.ask(put("a", "1"), () => UNKNOWN)))).toContain("timed out");
    expect(messages(healed((c) => void c.history.invoke(1, 1, get("a"))))).toContain("not returned");
    const down = healed((c) => {
      c.probe({ member: 1, life: 1, kind: "ended" });
      c.ask(put("a", "1"), () => UNKNOWN);
    });
    expect(messages(down)).toBe("");
    const moved = healed((c) => {
      const move = c.history.invoke(1, 1, { kind: "members", change: "remove", id: 2n });
      c.ask(put("a", "1"), () => UNKNOWN);
      c.history.settle(move, UNKNOWN);
    });
    expect(messages(moved)).toBe("");
  });

  test("L-4: a keep-alive may wait for the revoke of an expired lease, and of no other", () => {
    const waited = (endsAfterMs: number): Verdict =>
      healed((c) => {
        c.execute({ kind: "leaseGrant", id: 1n, ttlSeconds: 10 });
        c.ask({ kind: "leaseKeepAlive", id: 1n }, () => UNKNOWN);
        c.now += endsAfterMs;
        c.execute({ kind: "leaseRevoke", id: 1n });
      });
    // One lease, and 1,000 leases that expire in the same second.
    expect(messages(waited(1))).toBe("");
    expect(messages(waited(2))).toContain("timed out");
  });

  test("L-4: a keep-alive that waits for a revoke gets a response", () => {
    const told = (afterMs: number): Verdict =>
      healed((c) => {
        c.execute({ kind: "leaseGrant", id: 1n, ttlSeconds: 10 });
        const waiting = c.history.invoke(1, 1, { kind: "leaseKeepAlive", id: 1n });
        c.execute({ kind: "leaseRevoke", id: 1n });
        c.now += afterMs;
        c.history.settle(waiting, { kind: "unknown", reason: "client: deadline exceeded" });
      });
    expect(messages(told(3_000))).toBe("");
    expect(messages(told(3_001))).toContain("nobody told it");
  });
});
