import { beforeEach, expect, test } from "vitest";
import { errors } from "../../../../src/api/errors.ts";
import type { AutoCompactionConfig } from "../../../../src/server/config/flag-values.ts";
import { AutoCompaction } from "../../../../src/server/member/upkeep/auto-compaction.ts";
import { Scope } from "../../../../src/server/replication/scope.ts";
import { FakeEnv } from "../../../support/fake-env.ts";
import { silent } from "../../../support/silent-logger.ts";

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;

let env: FakeEnv;
let scope: Scope;
let isLeader: boolean;
let compactRevision: number;
let failure: Error | undefined;
/** The revisions that were proposed, by minute. */
let compactions: Record<number, number>;

beforeEach(() => {
  env = new FakeEnv();
  scope = new Scope(env);
  isLeader = true;
  compactRevision = -1;
  failure = undefined;
  compactions = {};
});

/** The revision increases by one per minute. */
function open(config: AutoCompactionConfig, revision = () => 1 + Math.floor(env.now() / MINUTE)): AutoCompaction {
  const auto = new AutoCompaction({
    scope,
    env,
    log: silent,
    config,
    isLeader: () => isLeader,
    currentRevision: revision,
    compactRevision: () => compactRevision,
    propose: async ({ compaction }) => {
      const minute = Math.round(env.now() / MINUTE);
      // A second proposal in the same minute shows as a wrong revision.
      compactions[minute] = minute in compactions ? Number.NaN : (compaction?.revision ?? 0);
      if (failure !== undefined) throw failure;
      compactRevision = compaction?.revision ?? 0;
    },
  });
  auto.start();
  return auto;
}

test("C-6: periodic, less than an hour: after the first period and then each period, to the revision of one period ago", async () => {
  open({ mode: "periodic", periodMs: 10 * MINUTE });
  await env.advance(9 * MINUTE);
  expect(compactions).toEqual({});
  await env.advance(22 * MINUTE);
  expect(compactions).toEqual({ 10: 1, 20: 10, 30: 20 });
  scope.end();
  await env.advance(HOUR);
  expect(Object.keys(compactions)).toHaveLength(3);
});

test("C-6: periodic, more than an hour: after the first period, then each hour", async () => {
  open({ mode: "periodic", periodMs: 3 * HOUR });
  await env.advance(3 * HOUR - MINUTE);
  expect(compactions).toEqual({});
  await env.advance(2 * HOUR + 2 * MINUTE);
  expect(compactions).toEqual({ 180: 1, 240: 55, 300: 115 });
});

test("C-6: only the leader compacts, and a new leader knows the revisions from before its election", async () => {
  isLeader = false;
  open({ mode: "periodic", periodMs: 10 * MINUTE });
  await env.advance(35 * MINUTE);
  expect(compactions).toEqual({});
  isLeader = true;
  await env.advance(MINUTE);
  expect(compactions).toEqual({ 36: 26 });
});

test("C-6: a failed compaction is repeated after a tenth of the interval; without new revisions nothing happens", async () => {
  open({ mode: "periodic", periodMs: 10 * MINUTE }, () => 7);
  failure = errors.timeout;
  await env.advance(11 * MINUTE);
  failure = undefined;
  await env.advance(HOUR);
  expect(compactions).toEqual({ 10: 7, 11: 7, 12: 7 });
});

test("C-6: revision: every five minutes, to the configured number of revisions ago, if that revision is new", async () => {
  let revision = 50;
  open({ mode: "revision", revisions: 100 }, () => revision);
  await env.advance(5 * MINUTE);
  revision = 150;
  await env.advance(10 * MINUTE);
  revision = 170;
  await env.advance(5 * MINUTE);
  expect(compactions).toEqual({ 10: 50, 20: 70 });
});

test("C-6: does nothing when disabled", async () => {
  open({ mode: "off" });
  await env.advance(24 * HOUR);
  expect(compactions).toEqual({});
});
