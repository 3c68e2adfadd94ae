import { beforeEach, describe, expect, test, vi } from "vitest";
import { errors } from "../../../../src/api/errors.ts";
import { promised } from "../../../../src/api/waiter.ts";
import { Meter } from "../../../../src/platform/scheduling/meter.ts";
import { DEFAULT_LIMITS } from "../../../../src/server/config/limits.ts";
import { markedCheckpoint } from "../../../../src/server/member/leases/checkpoint-marks.ts";
import type { LeaseClock } from "../../../../src/server/member/leases/lease-clock.ts";
import { sleep } from "../../../../src/server/replication/timers.ts";
import { FakeEnv } from "../../../support/fake-env.ts";
import { unsliced } from "../../../support/slices.ts";
import { gate, track } from "../fakes.ts";
import { FakeLeases, leaseClock } from "./fake-leases.ts";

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
  clock = leaseClock({
    env,
    leases,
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
  });
  clock.promote(TERM);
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
    grant(7n, 5);
    await env.advance(4_999);
    expect(revoked).toEqual([]);
    await env.advance(1_000);
    expect(revoked).toEqual([{ id: 7n, at: 5_000 }]);
    expect([...terms]).toEqual([TERM]);
  });

  test("L-1, L-12: no lease expires before the leader's minimum time-to-live, whichever member granted it", async () => {
    leases.grant(7n, -5);
    clock.promote(TERM);
    grant(8n, 1);
    // The next leader may have a lower minimum.
    expect([await renew(7n), await renew(8n)]).toEqual([1, 1]);
    await env.advance(1_999);
    expect(revoked).toEqual([]);
    await env.advance(3_000);
    expect(revoked.map(({ id }) => id)).toEqual([8n, 7n]);
  });

  test("on request, leases end without a scan, however many have expired", async () => {
    const { leaseExpiriesPerScan } = DEFAULT_LIMITS;
    for (let id = 1n; id <= 2 * leaseExpiriesPerScan; id++) grant(id, 5);
    grant(0n, 6);
    await env.advance(4_999);
    expect(revoked).toEqual([]);
    env.jump(1);
    await Promise.all([clock.expire(), env.settle()]);
    expect(revoked).toHaveLength(2 * leaseExpiriesPerScan);
    expect(env.now()).toBe(5_000);
  });

  test("nothing expires on a member that does not lead", async () => {
    clock.demote();
    grant(7n, 1);
    await env.advance(10_000);
    expect(revoked).toEqual([]);
  });

  test("nothing expires while the leadership cannot be confirmed", async () => {
    confirm = () => Promise.reject(errors.notLeader);
    grant(7n, 2);
    await env.advance(20_000);
    expect(revoked).toEqual([]);
    confirm = async () => undefined;
    await env.advance(1_000);
    expect(revoked).toHaveLength(1);
  });

  test("a leader that is deposed during the confirmation revokes nothing", async () => {
    confirm = vi.fn(async () => clock.demote());
    grant(7n, 2);
    await env.advance(20_000);
    expect(confirm).toHaveBeenCalledOnce();
    expect(revoked).toEqual([]);
  });

  test("at most 500 leases expire per scan, with at most 16 concurrent revokes", async () => {
    let running = 0;
    let most = 0;
    const apply = revoke;
    revoke = async (id) => {
      most = Math.max(most, ++running);
      await new Promise<void>((resolve) => env.nextTurn(resolve));
      running--;
      await apply(id);
    };
    for (let id = 1n; id <= 1_200n; id++) grant(id, 3);
    await env.advance(3_000);
    expect(revoked).toHaveLength(500);
    await env.advance(1_000);
    expect(revoked).toHaveLength(1_200);
    expect(most).toBeLessThanOrEqual(16);
  });

  test("a failed revoke is reported and repeated after 3 s", async () => {
    revoke = vi.fn(revoke).mockRejectedValueOnce(errors.timeout);
    grant(7n, 2);
    await env.advance(2_500);
    expect(revoke).toHaveBeenCalledOnce();
    expect(failures).toEqual([7n]);
    await env.advance(2_400);
    expect(revoke).toHaveBeenCalledOnce();
    await env.advance(1_000);
    expect(revoked).toHaveLength(1);
  });
});

describe("L-4: renewal", () => {
  test("extends the lease by the whole time-to-live, counted from the answer, and keeps it while the confirmation takes long", async () => {
    grant(7n, 5);
    await env.advance(4_900);
    const confirmed = gate();
    confirm = () => confirmed;
    const renewal = renew(7n);
    confirm = async () => undefined;
    // A later renewal that is confirmed first does not change that.
    expect(await renew(7n)).toBe(5);
    await env.advance(20_000);
    confirmed.open();
    expect(await renewal).toBe(5);
    await env.advance(4_900);
    expect(revoked).toEqual([]);
    await env.advance(700);
    expect(revoked).toHaveLength(1);
  });

  test("L-4: removes a checkpoint of the lease on all members before the response", async () => {
    leases.grant(7n, 60, 3);
    clock.promote(TERM);
    const dropped = gate();
    dropCheckpoint = (id) => dropped.then(() => void Object.assign(leases.get(id) ?? {}, { remainingSeconds: 0 }));
    const renewal = track(renew(7n));
    await env.advance(1_000);
    expect(renewal.state).toBe("waiting");
    dropped.open();
    await env.settle();
    expect([renewal.state, clock.remainingSeconds(7n), [...terms]]).toEqual([60, 60, [TERM]]);
    clock.demote();
    clock.promote(TERM + 1);
    expect(clock.remainingSeconds(7n)).toBe(62);
  });

  test("a late renewal does not wait for thousands of other expired leases, and no lease is revoked twice", async () => {
    const revokeNow = revoke;
    revoke = (id) => sleep(env, 80).then(() => revokeNow(id));
    for (let id = 1n; id <= 2_000n; id++) grant(id, id < 2_000n ? 5 : 6);
    await env.advance(6_100);
    const renewals = [2_000n, 2_000n, 1_999n].map((id) => track(renew(id)));
    await env.advance(200);
    expect(renewals.map(({ state }) => state)).toEqual([0, 0, 0]);
    await env.advance(20_000);
    expect([revoked.length, leases.size]).toEqual([2_000, 0]);
  });

  test("a late renewal revokes nothing if the leader is not confirmed after the expiry", async () => {
    grant(7n, 5);
    confirm = () => Promise.reject(errors.timeout);
    await env.advance(5_100);
    expect(clock.answerNow(7n)).toBeUndefined();
    await env.advance(1_000);
    expect(revoked).toEqual([]);
  });

  test("fails if the checkpoint cannot be removed", async () => {
    leases.grant(7n, 60, 3);
    clock.promote(TERM);
    dropCheckpoint = () => Promise.reject(errors.timeout);
    await expect(renew(7n)).rejects.toBe(errors.timeout);
  });

  test("an expired lease is not renewed: the response waits for its revoke and is 0", async () => {
    const [committed, apply] = [gate(), revoke];
    revoke = (id) => committed.then(() => apply(id));
    grant(7n, 2);
    await env.advance(2_100);
    const renewal = track(renew(7n));
    await env.advance(1_000);
    expect(renewal.state).toBe("waiting");
    committed.open();
    await env.settle();
    expect(renewal.state).toBe(0);
  });

  test("renewals with the same confirmation, and with the next one, succeed one by one, each counted from its arrival", async () => {
    for (const id of [1n, 2n, 3n]) grant(id, 5);
    const rounds = [gate(), gate()] as const;
    const told: string[] = [];
    const asked = (id: bigint, round: 0 | 1): void => {
      confirm = () => rounds[round];
      void renew(id).then((ttl) => told.push(`${id}: ${ttl}`));
    };
    asked(1n, 0);
    await env.advance(1_000);
    asked(2n, 0);
    asked(99n, 0);
    asked(3n, 1);
    rounds[0].open();
    await env.settle();
    expect(told).toEqual(["1: 5", "2: 5", "99: 0"]);
    // The same promise again. It has settled, and later renewals still get their response.
    asked(1n, 0);
    await env.settle();
    expect(told).toEqual(["1: 5", "2: 5", "99: 0", "1: 5"]);
    rounds[1].open();
    await env.settle();
    expect(told.at(-1)).toBe("3: 5");
    confirm = async () => undefined;
    await env.advance(4_900);
    expect(revoked).toEqual([]);
    await env.advance(600);
    expect(revoked.map(({ id }) => id).sort()).toEqual([1n, 2n, 3n]);
  });

  test("a renewal that waits for the revoke of an expired lease fails at once when the leadership is lost", async () => {
    revoke = () => new Promise(() => undefined);
    grant(7n, 2);
    await env.advance(2_100);
    const lost = renew(7n).catch((error: unknown) => error);
    await env.settle();
    clock.demote();
    expect(await lost).toBe(errors.notLeader);
  });

  test("all renewals with the same confirmation fail with it", async () => {
    for (const id of [1n, 2n]) grant(id, 5);
    const lost = Promise.reject(errors.timeout);
    confirm = () => lost;
    await Promise.all([1n, 2n].map((id) => expect(renew(id)).rejects.toBe(errors.timeout)));
  });

  test("a leader that is deposed before the confirmation acknowledges nothing", async () => {
    grant(7n, 5);
    confirm = async () => clock.demote();
    await expect(renew(7n)).rejects.toBe(errors.notLeader);
  });
});

test("L-9: a new leader counts every lease from its election, plus 2.5 election timeouts", async () => {
  leases.grant(7n, 5);
  leases.grant(8n, 100, 3);
  await env.advance(60_000);
  clock.promote(TERM);
  await env.advance(5_400);
  expect(revoked).toEqual([]);
  await env.advance(600);
  expect(revoked.map(({ id }) => id)).toEqual([8n]);
  await env.advance(1_400);
  expect(revoked.map(({ id }) => id)).toEqual([8n]);
  await env.advance(600);
  expect(revoked.map(({ id }) => id)).toEqual([8n, 7n]);
});

describe("with many leases", () => {
  const MANY = 20_000;
  /** The leases that a turn may look at. */
  const PER_TURN = 1_024;

  function elect(count: number, ttlSeconds: number): void {
    for (let id = 1; id <= count; id++) leases.grant(BigInt(id), ttlSeconds);
    clock.promote(TERM);
  }

  test("L-9: a new leader starts a limited number of deadlines per turn, and those that are needed at once", async () => {
    const lookup = vi.spyOn(leases, "get");
    elect(MANY, 100);
    expect(lookup).toHaveBeenCalledTimes(PER_TURN);
    const last = BigInt(MANY);
    expect(clock.remainingSeconds(last)).toBeGreaterThanOrEqual(101);
    const renewed = renew(last - 1n);
    leases.records.delete(last - 2n);
    clock.applied([{ kind: "revoked", id: last - 2n }]);
    await env.settle();
    expect(await renewed).toBe(100);
    expect(clock.remainingSeconds(last - 2n)).toBeUndefined();
    const remaining = unsliced((meter) => clock.idsByExpiry(meter))?.map((id) => clock.remainingSeconds(id)) ?? [];
    expect([remaining.length, remaining[0]]).toEqual([MANY - 1, 102]);
    expect(remaining.filter((seconds, at) => seconds === remaining[at + 750])).toEqual([]);
  });

  test("a list that is requested before all deadlines have started is complete; at most 750 expire per second, none early", () => {
    elect(3_000, 5);
    const remaining = unsliced((meter) => clock.idsByExpiry(meter))?.map((id) => clock.remainingSeconds(id));
    expect(remaining).toEqual([7, 8, 9, 10].flatMap((seconds) => Array(750).fill(seconds)));
  });

  test("a leader that is deposed before all deadlines have started does not start the others", async () => {
    elect(MANY, 100);
    clock.demote();
    const lookup = vi.spyOn(leases, "get");
    await env.settle();
    expect([lookup.mock.calls.length, clock.remainingSeconds(1n)]).toEqual([0, undefined]);
  });

  test("L-8: expired leases are found behind many that were renewed", async () => {
    for (let id = 1; id <= MANY; id++) grant(BigInt(id), 10);
    await env.advance(5_000);
    for (let id = 1; id < MANY; id++) void renew(BigInt(id));
    await env.advance(5_500);
    expect(revoked.map(({ id }) => id)).toEqual([BigInt(MANY)]);
  });
});

test("L-7: the leader lists leases by expiry; other members do not know the order", async () => {
  grant(1n, 500);
  grant(2n, 1_000);
  grant(-3n, 100);
  expect(unsliced((meter) => clock.idsByExpiry(meter))).toEqual([-3n, 1n, 2n]);
  await env.advance(50_000);
  await renew(-3n);
  grant(4n, 60);
  grant(5n, 2_000);
  expect(unsliced((meter) => clock.idsByExpiry(meter))).toEqual([4n, -3n, 1n, 2n, 5n]);
  clock.demote();
  expect(unsliced((meter) => clock.idsByExpiry(meter))).toBeUndefined();
});

describe("L-10: checkpoints for the next leader", () => {
  const due = () => [...clock.withoutCheckpoint(300, new Meter())].filter((id) => id !== undefined);
  const checkpoints = () => clock.createCheckpoints(due(), 300);

  test("contain leases that were not renewed for a while, and no time is lost", async () => {
    grant(7n, 1_000);
    grant(8n, 1_000);
    grant(9n, 20);
    await env.advance(200_000);
    await renew(8n);
    await env.advance(200_500);
    expect(checkpoints()).toEqual([{ ID: 7n, remainingTTL: 600 }]);
  });

  test.each([
    ["the previous leader", TERM, 302],
    ["an earlier leader, after which a leader of etcd may have renewed the lease,", TERM + 1, 902],
    ["a cluster whose members may not have stored its removal", undefined, 902],
  ])("a marked checkpoint of %s leaves the new leader these seconds", (_, previousTerm, seconds) => {
    leases.grant(9n, 900, markedCheckpoint(300, TERM));
    clock.promote(TERM + 2, previousTerm);
    expect(clock.remainingSeconds(9n)).toBe(seconds);
  });

  test.each([
    ["is valid, although the added time makes the lease seem younger than five minutes", TERM - 1, 603],
    ["has this leader's term, because terms start anew after a restore", TERM, 903],
    ["has a later term, for the same reason", TERM + 1, 903],
  ])("a new leader at once replaces a marked checkpoint that %s", (_, term, remainingTTL) => {
    leases.grant(9n, 900, markedCheckpoint(600, term));
    clock.promote(TERM, TERM - 1);
    expect(checkpoints()).toEqual([{ ID: 9n, remainingTTL }]);
    leases.grant(9n, 900, markedCheckpoint(remainingTTL, TERM));
    expect(checkpoints()).toEqual([]);
  });

  test("a marked checkpoint is exact for the longest lease in a late term", () => {
    leases.grant(9n, 9_000_000_000, markedCheckpoint(8_999_999_700, 123_999_999));
    clock.promote(124_000_000, 123_999_999);
    expect(clock.remainingSeconds(9n)).toBe(8_999_999_702);
  });

  test("a renewal is answered when no checkpoint from before it can follow in the log", async () => {
    grant(7n, 1_000);
    await env.advance(400_000);
    expect(checkpoints()).toHaveLength(1);
    const log: string[] = [];
    dropCheckpoint = async () => {
      // The next checkpoint is proposed while the entry that removes the first one is on its way.
      if (log.push("removed") > 1) return;
      env.jump(400_000);
      expect(checkpoints()).toHaveLength(1);
    };
    expect(await renew(7n)).toBe(1_000);
    expect(log).toEqual(["removed", "removed"]);
    expect(await renew(7n)).toBe(1_000);
    expect(log).toHaveLength(2);
  });
});
