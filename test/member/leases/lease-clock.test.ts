import { beforeEach, describe, expect, test, vi } from "vitest";
import { errors } from "../../../src/api/errors.ts";
import { promised } from "../../../src/api/waiter.ts";
import { DEFAULT_LIMITS } from "../../../src/config/limits.ts";
import { LeaseClock } from "../../../src/member/leases/lease-clock.ts";
import { Observer } from "../../../src/platform/observer.ts";
import { FakeEnv } from "../../platform/fake-env.ts";
import { FakeLeases } from "./fake-leases.ts";

const ELECTION_MS = 1_000;
const TERM = 7;

let env: FakeEnv;
let leases: FakeLeases;
let clock: LeaseClock;
let revoked: { id: bigint; at: number }[];
let confirm: () => Promise<void>;
let revoke: (id: bigint) => Promise<void>;
let dropCheckpoint: (id: bigint) => Promise<void>;
let failures: bigint[];
let terms: Set<number>;

beforeEach(() => {
  env = new FakeEnv();
  leases = new FakeLeases();
  revoked = [];
  failures = [];
  terms = new Set();
  confirm = async () => undefined;
  dropCheckpoint = () => Promise.reject(new Error("no lease has a checkpoint"));
  revoke = async (id) => {
    revoked.push({ id, at: env.now() });
    leases.records.delete(id);
    clock.applied([{ kind: "revoked", id }]);
  };
  clock = new LeaseClock({
    env,
    leases,
    electionMs: ELECTION_MS,
    minTtlSeconds: 2,
    confirmLeadership: () => confirm(),
    revoke: (id, term) => {
      terms.add(term);
      return revoke(id);
    },
    dropCheckpoint: (id, term) => {
      terms.add(term);
      return dropCheckpoint(id);
    },
    onRevokeFailed: (id) => failures.push(id),
    observer: new Observer(),
    limits: DEFAULT_LIMITS,
  });
});

function renew(id: bigint): Promise<number> {
  return promised((waiter) => clock.renew(id, waiter));
}

function grant(id: bigint, ttlSeconds: number): void {
  leases.grant(id, ttlSeconds);
  clock.applied([{ kind: "granted", id, ttlSeconds }]);
}

describe("L-8: expiry on the leader", () => {
  test("a lease ends after its time-to-live, within one scan", async () => {
    clock.promote(TERM);
    grant(7n, 5);
    await env.advance(4_999);
    expect(revoked).toEqual([]);
    await env.advance(1_000);
    expect(revoked).toEqual([{ id: 7n, at: 5_000 }]);
    expect([...terms]).toEqual([TERM]);
  });

  test("L-1, L-12: no lease expires before the leader's minimum time-to-live, whichever member granted it", async () => {
    grant(7n, -5);
    clock.promote(TERM);
    grant(8n, 1);
    expect([await renew(7n), await renew(8n)]).toEqual([2, 2]);
    await env.advance(1_999);
    expect(revoked).toEqual([]);
    await env.advance(2_000);
    expect(revoked.map(({ id }) => id)).toEqual([8n, 7n]);
  });

  test("a renewal that arrives in time counts, although the confirmation of the leader comes after the expiry", async () => {
    clock.promote(TERM);
    grant(7n, 5);
    await env.advance(4_900);
    confirm = () => new Promise((resolve) => env.setTimer(resolve, 600));
    const renewed = renew(7n);
    await env.advance(4_900);
    expect([await renewed, revoked]).toEqual([5, []]);
  });

  test("on request, leases end without a scan, however many have expired", async () => {
    clock.promote(TERM);
    const { leaseExpiriesPerScan } = DEFAULT_LIMITS;
    for (let id = 1n; id <= 2 * leaseExpiriesPerScan; id++) grant(id, 5);
    grant(0n, 6);
    await env.advance(4_999);
    expect(revoked).toEqual([]);
    env.jump(1);
    const done = clock.expire();
    await env.settle();
    await done;
    expect(revoked).toHaveLength(2 * leaseExpiriesPerScan);
    expect(env.now()).toBe(5_000);
  });

  test("nothing expires on a member that does not lead", async () => {
    grant(7n, 1);
    await env.advance(10_000);
    expect(revoked).toEqual([]);
  });

  test("nothing expires while the leadership cannot be confirmed", async () => {
    confirm = async () => {
      throw errors.notLeader;
    };
    clock.promote(TERM);
    grant(7n, 2);
    await env.advance(20_000);
    expect(revoked).toEqual([]);
    confirm = async () => undefined;
    await env.advance(1_000);
    expect(revoked).toHaveLength(1);
  });

  test("a leader that is deposed during the confirmation revokes nothing", async () => {
    let deposed = false;
    confirm = async () => {
      if (!deposed) clock.demote();
      deposed = true;
    };
    clock.promote(TERM);
    grant(7n, 2);
    await env.advance(20_000);
    expect(deposed).toBe(true);
    expect(revoked).toEqual([]);
  });

  test("at most 500 leases expire per scan, with at most 16 concurrent revokes", async () => {
    let running = 0;
    let most = 0;
    revoke = async (id) => {
      most = Math.max(most, ++running);
      await new Promise<void>((resolve) => env.nextTurn(resolve));
      running--;
      revoked.push({ id, at: env.now() });
      leases.records.delete(id);
      clock.applied([{ kind: "revoked", id }]);
    };
    clock.promote(TERM);
    for (let id = 1n; id <= 1_200n; id++) grant(id, 3);
    await env.advance(3_000);
    expect(revoked).toHaveLength(500);
    await env.advance(1_000);
    expect(revoked).toHaveLength(1_200);
    expect(most).toBeLessThanOrEqual(16);
  });

  test("a failed revoke is reported and repeated after 3 s", async () => {
    let attempts = 0;
    const good = revoke;
    revoke = async (id) => {
      if (++attempts === 1) throw errors.timeout;
      await good(id);
    };
    clock.promote(TERM);
    grant(7n, 2);
    await env.advance(2_500);
    expect(attempts).toBe(1);
    expect(failures).toEqual([7n]);
    await env.advance(2_400);
    expect(attempts).toBe(1);
    await env.advance(1_000);
    expect(revoked).toHaveLength(1);
  });
});

describe("L-4: renewal", () => {
  test("extends the lease by the whole time-to-live, counted from the answer, and keeps it while the confirmation takes long", async () => {
    clock.promote(TERM);
    grant(7n, 5);
    await env.advance(3_000);
    let release = (): void => undefined;
    confirm = () => new Promise((resolve) => (release = resolve));
    const renewal = renew(7n);
    confirm = async () => undefined;
    await env.advance(20_000);
    release();
    expect(await renewal).toBe(5);
    await env.advance(4_900);
    expect(revoked).toEqual([]);
    await env.advance(700);
    expect(revoked).toHaveLength(1);
  });

  test("L-4: removes a checkpoint of the lease on all members before the response", async () => {
    leases.grant(7n, 60, 3);
    clock.promote(TERM);
    let drop = (): void => undefined;
    dropCheckpoint = async (id) => {
      await new Promise<void>((resolve) => (drop = resolve));
      leases.grant(id, 60);
    };
    let answer: number | undefined;
    void renew(7n).then((ttl) => (answer = ttl));
    await env.advance(1_000);
    expect(answer).toBeUndefined();
    drop();
    await env.settle();
    expect([answer, clock.remainingSeconds(7n), [...terms]]).toEqual([60, 60, [TERM]]);
    clock.demote();
    clock.promote(TERM + 1);
    expect(clock.remainingSeconds(7n)).toBe(61);
  });

  test("fails if the checkpoint cannot be removed", async () => {
    leases.grant(7n, 60, 3);
    clock.promote(TERM);
    dropCheckpoint = () => Promise.reject(errors.timeout);
    await expect(renew(7n)).rejects.toBe(errors.timeout);
  });

  test("returns 0 for an unknown lease", async () => {
    clock.promote(TERM);
    expect(await renew(99n)).toBe(0);
  });

  test("an expired lease is not renewed: the response waits for its revoke and is 0", async () => {
    let finish = (): void => undefined;
    const good = revoke;
    revoke = async (id) => {
      await new Promise<void>((resolve) => (finish = resolve));
      await good(id);
    };
    clock.promote(TERM);
    grant(7n, 2);
    await env.advance(2_100);
    let answer: number | undefined;
    void renew(7n).then((ttl) => (answer = ttl));
    await env.advance(1_000);
    expect(answer).toBeUndefined();
    finish();
    await env.settle();
    expect(answer).toBe(0);
  });

  test("renewals with the same confirmation, and with the next one, succeed one by one, each counted from its arrival", async () => {
    clock.promote(TERM);
    for (const id of [1n, 2n, 3n]) grant(id, 5);
    const ends: (() => void)[] = [];
    const rounds = [0, 1].map(() => new Promise<void>((resolve) => ends.push(resolve)));
    const told: string[] = [];
    const asked = (id: bigint, round: number): void => {
      confirm = () => rounds[round] as Promise<void>;
      void renew(id).then((ttl) => told.push(`${id}: ${ttl}`));
    };
    asked(1n, 0);
    await env.advance(1_000);
    asked(2n, 0);
    asked(99n, 0);
    asked(3n, 1);
    ends[0]?.();
    await env.settle();
    expect(told).toEqual(["1: 5", "2: 5", "99: 0"]);
    // The same promise again. It has settled, and later renewals still get their response.
    asked(1n, 0);
    await env.settle();
    expect(told).toEqual(["1: 5", "2: 5", "99: 0", "1: 5"]);
    ends[1]?.();
    await env.settle();
    expect(told.at(-1)).toBe("3: 5");
    confirm = async () => undefined;
    await env.advance(4_900);
    expect(revoked).toEqual([]);
    await env.advance(600);
    expect(revoked.map(({ id }) => id).sort()).toEqual([1n, 2n, 3n]);
  });

  test("accepts a confirmation that has already settled", async () => {
    clock.promote(TERM);
    grant(1n, 5);
    const over = Promise.resolve();
    confirm = () => over;
    expect(await renew(1n)).toBe(5);
    expect(await renew(1n)).toBe(5);
  });

  test("a renewal that waits for the revoke of an expired lease fails at once when the leadership is lost", async () => {
    revoke = () => new Promise(() => undefined);
    clock.promote(TERM);
    grant(7n, 2);
    await env.advance(2_100);
    const lost = renew(7n).catch((error: unknown) => error);
    await env.settle();
    clock.demote();
    expect(await lost).toBe(errors.notLeader);
  });

  test("an earlier renewal that is confirmed later does not shorten the lease", async () => {
    clock.promote(TERM);
    grant(7n, 5);
    let release = (): void => undefined;
    confirm = () => new Promise((resolve) => (release = resolve));
    const early = renew(7n);
    confirm = async () => undefined;
    await env.advance(3_000);
    expect(await renew(7n)).toBe(5);
    release();
    expect(await early).toBe(5);
    await env.advance(4_900);
    expect(revoked).toEqual([]);
  });

  test("all renewals with the same confirmation fail with it", async () => {
    clock.promote(TERM);
    for (const id of [1n, 2n]) grant(id, 5);
    const lost = Promise.reject(errors.timeout);
    confirm = () => lost;
    expect(await Promise.allSettled([renew(1n), renew(2n)])).toEqual([
      { status: "rejected", reason: errors.timeout },
      { status: "rejected", reason: errors.timeout },
    ]);
  });

  test("a leader that is deposed before the confirmation acknowledges nothing", async () => {
    clock.promote(TERM);
    grant(7n, 5);
    confirm = async () => clock.demote();
    await expect(renew(7n)).rejects.toBe(errors.notLeader);
  });
});

describe("L-9: a new leader", () => {
  test("counts every lease from its election, plus an election timeout", async () => {
    leases.grant(7n, 5);
    leases.grant(8n, 100, 3);
    await env.advance(60_000);
    clock.promote(TERM);
    await env.advance(3_900);
    expect(revoked).toEqual([]);
    await env.advance(600);
    expect(revoked.map(({ id }) => id)).toEqual([8n]);
    await env.advance(1_400);
    expect(revoked.map(({ id }) => id)).toEqual([8n]);
    await env.advance(600);
    expect(revoked.map(({ id }) => id)).toEqual([8n, 7n]);
  });

  test("with 1000 leases or more, at most 750 expire per second, and none early", async () => {
    for (let id = 1n; id <= 3_000n; id++) leases.grant(id, 5);
    clock.promote(TERM);
    const remaining = leases.ids().map((id) => clock.remainingSeconds(id) ?? -1);
    expect(Math.min(...remaining)).toBe(6);
    const perSecond = new Map<number, number>();
    for (const seconds of remaining) perSecond.set(seconds, (perSecond.get(seconds) ?? 0) + 1);
    expect([...perSecond.values()]).toEqual([750, 750, 750, 750]);
  });
});

describe("with many leases", () => {
  const MANY = 20_000;
  /** The leases that a turn may look at. */
  const PER_TURN = 1_000;

  /** Counts the leases that were looked up since the last call. */
  function countLookups(): () => number {
    const lookup = vi.spyOn(leases, "get");
    return () => {
      const count = lookup.mock.calls.length;
      lookup.mockClear();
      return count;
    };
  }

  test("L-9: a new leader starts a limited number of deadlines per turn, and those that are needed at once", async () => {
    for (let id = 1; id <= MANY; id++) leases.grant(BigInt(id), 100);
    const lookups = countLookups();
    clock.promote(TERM);
    expect(lookups()).toBe(PER_TURN);
    const last = BigInt(MANY);
    expect(clock.remainingSeconds(last)).toBeGreaterThanOrEqual(101);
    const renewed = renew(last - 1n);
    leases.records.delete(last - 2n);
    clock.applied([{ kind: "revoked", id: last - 2n }]);
    await env.settle();
    expect(await renewed).toBe(100);
    expect(clock.remainingSeconds(last - 2n)).toBeUndefined();
    const perSecond = new Map<number, number>();
    for (const id of clock.idsByExpiry() ?? []) {
      const seconds = clock.remainingSeconds(id) ?? -1;
      perSecond.set(seconds, (perSecond.get(seconds) ?? 0) + 1);
    }
    expect([...perSecond.values()].reduce((sum, count) => sum + count)).toBe(MANY - 1);
    expect(Math.min(...perSecond.keys())).toBe(101);
    expect(Math.max(...perSecond.values())).toBe(750);
  });

  test("a list that is requested before all deadlines have started is complete", () => {
    for (let id = 1; id <= MANY; id++) leases.grant(BigInt(id), 100);
    clock.promote(TERM);
    expect(clock.idsByExpiry()).toHaveLength(MANY);
  });

  test("a leader that is deposed before all deadlines have started does not start the others", async () => {
    for (let id = 1; id <= MANY; id++) leases.grant(BigInt(id), 100);
    clock.promote(TERM);
    clock.demote();
    const lookups = countLookups();
    await env.settle();
    expect([lookups(), clock.remainingSeconds(1n)]).toEqual([0, undefined]);
  });

  test("L-8: expired leases are found behind many that were renewed", async () => {
    clock.promote(TERM);
    for (let id = 1; id <= MANY; id++) grant(BigInt(id), 10);
    await env.advance(5_000);
    for (let id = 1; id < MANY; id++) void renew(BigInt(id));
    await env.advance(5_500);
    expect(revoked.map(({ id }) => id)).toEqual([BigInt(MANY)]);
  });
});

test("L-7: the leader lists leases by expiry; other members do not know the order", async () => {
  expect(clock.idsByExpiry()).toBeUndefined();
  clock.promote(TERM);
  grant(1n, 500);
  grant(2n, 1_000);
  grant(-3n, 100);
  expect(clock.idsByExpiry()).toEqual([-3n, 1n, 2n]);
  await env.advance(50_000);
  await renew(-3n);
  grant(4n, 60);
  grant(5n, 2_000);
  expect(clock.idsByExpiry()).toEqual([4n, -3n, 1n, 2n, 5n]);
  clock.demote();
  expect(clock.idsByExpiry()).toBeUndefined();
});

test("L-6: the remaining time is in whole seconds, rounded down", async () => {
  clock.promote(TERM);
  grant(7n, 10);
  await env.advance(1);
  expect(clock.remainingSeconds(7n)).toBe(9);
  expect(clock.remainingSeconds(8n)).toBeUndefined();
});

describe("L-10: checkpoints for the next leader", () => {
  const take = (): readonly { ID: bigint; remainingTTL: number }[] =>
    clock.takeCheckpoints(
      [...clock.withoutCheckpoint(300)].filter((id) => id !== undefined),
      300,
    );

  test("contain leases that were not renewed for a while, and no time is lost", async () => {
    clock.promote(TERM);
    grant(7n, 1_000);
    grant(8n, 1_000);
    grant(9n, 20);
    await env.advance(200_000);
    await renew(8n);
    await env.advance(200_500);
    expect(take()).toEqual([{ ID: 7n, remainingTTL: 600 }]);
  });

  test("a renewal is answered when no checkpoint from before it can follow in the log", async () => {
    clock.promote(TERM);
    grant(7n, 1_000);
    await env.advance(400_000);
    expect(take()).toHaveLength(1);
    const log: string[] = [];
    dropCheckpoint = async () => {
      // The next checkpoint is proposed while the entry that removes the first one is on its way.
      if (log.push("removed") > 1) return;
      env.jump(400_000);
      expect(take()).toHaveLength(1);
    };
    expect(await renew(7n)).toBe(1_000);
    expect(log).toEqual(["removed", "removed"]);
    expect(await renew(7n)).toBe(1_000);
    expect(log).toHaveLength(2);
  });
});
