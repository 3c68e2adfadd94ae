import { expect, test } from "vitest";
import { rpcs } from "../../../../proto/generated/services.ts";
import type { Rpc } from "../../../../src/api/rpc.ts";
import { Accounting } from "../../../../src/server/services/usage/accounting.ts";
import { LeaseOwners } from "../../../../src/server/services/usage/lease-owners.ts";
import { prefixOf } from "../../../../src/server/services/usage/paths.ts";
import type { Lease } from "../../../../src/server/state/machine.ts";
import { type Order, summaryOf } from "../../../../src/tools/cli/usage/summary.ts";
import { FakeEnv } from "../../../support/fake-env.ts";
import { collectGarbage } from "../../../support/garbage.ts";
import { FakeServer } from "../fake-server.ts";
import { context } from "../stream-harness.ts";

async function open() {
  const env = new FakeEnv();
  const accounting = new Accounting((await FakeServer.open()).server, env, new AbortController().signal);
  const common = { ...context(), receivedBytes: 100, sentBytes: 20, delayMs: 1 };
  const begin = (peer: string, key: string, rpc: object, aborted = false) => {
    const call = {
      rpc: rpc as Rpc<unknown, unknown>,
      request: { key },
      context: { ...common, peer, aborted },
      startedAt: env.now(),
      position: 0,
    };
    accounting.began(call);
    return (ms: number) => accounting.ended(call, ms);
  };
  return {
    env,
    begin,
    call: (peer: string, key: string, ms = 2, rpc: object = rpcs.KVPut) => begin(peer, key, rpc)(ms),
    summary: (order: Order = "load") =>
      summaryOf([{ member: "m1", usage: { header: undefined, ...accounting.report() } }], order, 5),
  };
}

test("a prefix has up to two folders", () => {
  expect(["/registry/pods/default/a", "a/b/c/d", "/a/b", "/a", "plain", "x".repeat(999)].map(prefixOf)).toEqual([
    ...["/registry/pods/", "a/b/", "/a/", "/a", "plain", "x".repeat(128)],
  ]);
});

test("calls become rates, and are forgotten after two periods", async () => {
  const { env, call, summary } = await open();
  for (let i = 0; i < 80; i++) call("[::1]:7", `/a/b/${i}`);
  await env.advance(8_000);
  const rates = { requests: 10, receivedBytes: 1_000, sentBytes: 200, timeMs: 20, delayMs: 10, prefix: "/a/b/" };
  expect(summary()).toMatchObject({ clients: [{ address: "[::1]:7", method: "Put", ...rates }], prefixes: [rates] });
  await env.advance(2_001);
  expect(summary().clients).toEqual([]);
});

test("a few slow reads outweigh many quick calls, but the wait for a lock does not", async () => {
  const { call, summary } = await open();
  for (let i = 0; i < 100; i++) call("quick:1", "a");
  call("slow:1", "a", 900, rpcs.KVRange);
  call("waiting:1", "a", 60_000, rpcs.LockLock);
  expect(summary().clients.map(({ address }) => address)).toEqual(["slow:1", "quick:1", "waiting:1"]);
  expect(summary("requests").clients[0]?.address).toBe("quick:1");
});

test("calls count while they run, unless they were canceled", async () => {
  const { env, begin, summary } = await open();
  const ends = ["a:1", "b:1", "c:1"].map((peer) => begin(peer, "/pods/", rpcs.KVRange));
  ends[0]?.(1);
  ends[2]?.(1);
  begin("gone:1", "a", rpcs.KVPut, true);
  await env.advance(12_000);
  expect(summary().clients).toMatchObject([{ address: "b:1", timeMs: expect.closeTo(1_000), prefix: "/pods/" }]);
});

test("heavy clients and prefixes that come late are found among 100,000 others, in little memory", async () => {
  const { call, summary } = await open();
  await collectGarbage();
  const before = process.memoryUsage().heapUsed;
  for (let i = 0; i < 100_000; i++) {
    call(`host${i}:1`, `/a-long-folder-${i}/${i < 3_000 ? "k".repeat(20_000) : ""}`);
    if (i < 80_000) continue;
    call(`script:${i}`, `/jobs/${i}/state`);
    if (i % 4 === 0) call("greedy:9", "/hot/key");
  }
  await collectGarbage();
  expect(process.memoryUsage().heapUsed - before).toBeLessThan(4e6);
  const { total, clients, prefixes } = summary();
  const top = <Line extends { depth: number }>(lines: readonly Line[]) =>
    lines.filter(({ depth }) => depth === 0).slice(0, 3);
  expect(top(clients).map(({ address }) => address)).toEqual(["", "script", "greedy:9"]);
  expect(top(prefixes).map(({ prefix }) => prefix)).toEqual(["", "/jobs/", "/hot/"]);
  expect(Math.abs(total.requests / 125_000 - 1)).toBeLessThan(0.15);
});

test("of many leases, a sample is kept that stands for all", () => {
  let areAlive = true;
  const owners = new LeaseOwners({ get: () => (areAlive ? ({} as Lease) : undefined) });
  for (let id = 0n; id < 50_000n; id++) owners.granted(id, () => "ann");
  const kept = [...owners.dropEnded().values()];
  expect(kept.length).toBeLessThan(4_097);
  expect(Math.abs(kept.reduce((sum, { weight }) => sum + weight, 0) / 50_000 - 1)).toBeLessThan(0.15);
  areAlive = false;
  expect(owners.dropEnded().size).toBe(0);
});
