/** Compares the use of prefixes with a full count, and the growth of a write with what it then adds. */

import { expect, test } from "vitest";
import { ApiError } from "../../../src/api/errors.ts";
import { validatePut, validateTxn } from "../../../src/api/validate.ts";
import { PrefixQuotas } from "../../../src/server/member/prefix-quotas.ts";
import { Scope } from "../../../src/server/replication/scope.ts";
import type { Command } from "../../../src/server/state/command.ts";
import { mostGrowth, netGrowth, possibleGrowth } from "../../../src/server/state/prefix-growth.ts";
import { UnknownCommandError } from "../../../src/server/state/unknown-command.ts";
import type { Mvcc } from "../../../storage/mvcc/mvcc.ts";
import { PrefixTallies } from "../../../storage/mvcc/prefix-tallies.ts";
import { FakeEnv } from "../../support/fake-env.ts";
import { createRandom } from "../../support/random.ts";
import { unsliced } from "../../support/slices.ts";
import { drawEntry, drawKvCommand } from "./commands.ts";
import { putRequest, Session } from "./harness.ts";

const PREFIXES = ["a", "aa", "ab", "abc", "c", "\xff"];

function fullCount(mvcc: Mvcc, prefix: string) {
  const count = { keys: 0, bytes: 0 };
  mvcc.visit("\0", "\0", mvcc.currentRevision, (version) => {
    if (!version.key.startsWith(prefix)) return true;
    count.keys++;
    count.bytes += mvcc.value(version).length;
    return true;
  });
  return count;
}

function follow({ machine }: Session, env: FakeEnv, prefixes = PREFIXES): PrefixQuotas {
  const onFatal = (error: unknown) => expect.fail(String(error));
  const quotas = prefixes.map((prefix) => ({ prefix, keys: Infinity, bytes: Infinity }));
  return new PrefixQuotas(quotas, {
    env,
    scope: new Scope(env),
    machine,
    onFatal,
    caughtUp: async () => undefined,
    requestTimeoutMs: 0,
    queueBytes: 0,
  });
}

function expectFullCounts(quotas: PrefixQuotas, { machine }: Session): void {
  for (const { quota, used } of quotas.uses()) {
    const { keys, bytes } = fullCount(machine.mvcc, quota.prefix);
    expect(used, quota.prefix).toEqual({ keys, bytes });
  }
}

test.each([1, 2])(
  "the use equals a full count after each slice of any entry, and after restarts: seed %i",
  async (seed) => {
    const [random, env, session] = [createRandom(seed), new FakeEnv(), await Session.open()];
    let usedKeys = 0;
    for (let restart = 0; restart < 4; restart++) {
      const quotas = follow(session, env);
      quotas.start();
      await env.advance(100);
      for (let step = 0; step < 150; step++) {
        const { machine } = session;
        const entry = drawEntry(random, machine.appliedIndex + 1, session.revision);
        try {
          while (machine.apply(entry, () => true, 1).result === undefined) expectFullCounts(quotas, session);
        } catch (error) {
          if (!(error instanceof UnknownCommandError)) throw error;
          machine.apply({ ...entry, type: 0, data: Buffer.alloc(0) }, () => true);
        }
        machine.mvcc.compactSlice(2);
        expectFullCounts(quotas, session);
        usedKeys += quotas.uses()[0]?.used?.keys ?? 0;
      }
      await session.reopen();
    }
    expect(usedKeys).toBeGreaterThan(50);
  },
);

test("keys that change during the count are counted once, also by the end of their lease", async () => {
  const [env, session] = [new FakeEnv(), await Session.open()];
  session.command({ leaseGrant: { ID: 7n, TTL: 60 } });
  for (let n = 0; n < 4_000; n++) session.command({ put: putRequest(`a${n}`, "v", { lease: n % 2 ? 7n : 0n }) });
  const quotas = follow(session, env, ["", "a", "a3"]);
  quotas.start();
  expect(quotas.uses()[0]?.used).toBeUndefined();
  session.command({ leaseRevoke: { ID: 7n } });
  for (const key of ["a0", "a998", "a3", "b"]) session.command({ put: putRequest(key, "a longer value") });
  await env.advance(1_000);
  expectFullCounts(quotas, session);
  expect(quotas.uses()[0]?.used?.keys).toBe(2_002);
});

function isValid({ put, txn }: Command): boolean {
  try {
    if (put) validatePut(put);
    if (txn) validateTxn(txn, 128);
    return put !== undefined || txn !== undefined;
  } catch (error) {
    if (error instanceof ApiError) return false;
    throw error;
  }
}

test("the growth of a write is the number of keys that it adds, and its bound is never too low", async () => {
  const [random, session, tallies] = [createRandom(4), await Session.open(), new PrefixTallies(PREFIXES)];
  const { machine } = session;
  let grown = 0;
  for (let step = 0; step < 3_000; step++) {
    const command = drawKvCommand(random, session.revision);
    if (command.deleteRange) session.command(command);
    if (!isValid(command)) continue;
    const mayDeleteItsPut = [command.txn?.success ?? [], command.txn?.failure ?? []]
      .flat()
      .some(
        ({ request: op }) =>
          op?.kind === "requestTxn" || (op?.kind === "requestDeleteRange" && op.value.rangeEnd === "\0"),
      );
    const growths = [netGrowth, possibleGrowth].map((of) => unsliced((meter) => of(machine, tallies, command, meter)));
    const before = tallies.all.map((tally) => ({ tally, ...fullCount(machine.mvcc, tally.prefix) }));
    if (session.command(command).result.kind === "error") continue;
    for (const { tally, ...earlier } of before) {
      const after = fullCount(machine.mvcc, tally.prefix);
      const [keys, bytes] = [after.keys - earlier.keys, after.bytes - earlier.bytes];
      const [net, possible, most] = [...growths, mostGrowth(tallies, command)].map((all) =>
        all.find((each) => each.tally === tally),
      );
      // A key that the transaction puts and then deletes still counts.
      if (!mayDeleteItsPut) expect(net?.keys ?? 0).toBe(keys);
      expect(net?.keys ?? 0).toBeGreaterThanOrEqual(keys);
      // Each of the at most three keys may have got a longer revision and version.
      if (!mayDeleteItsPut) expect(Math.abs((net?.bytes ?? 0) - bytes)).toBeLessThanOrEqual(6);
      expect(possible?.bytes ?? 0).toBeGreaterThanOrEqual(net?.bytes ?? 0);
      expect(most?.bytes ?? 0).toBeGreaterThanOrEqual(possible?.bytes ?? 0);
      if (keys > 0) grown++;
    }
  }
  expect(grown).toBeGreaterThan(100);
});
