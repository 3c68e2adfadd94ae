import { expect, test } from "vitest";
import type { Entry } from "../../../raft/types.ts";
import { restoreMachine } from "../../../src/server/datadir/start/restored-machine.ts";
import { warnOfOtherLimit } from "../../../src/server/member/cluster/learner-limit.ts";
import { UnknownCommandError } from "../../../src/server/state/unknown-command.ts";
import { hashStore } from "../../../storage/mvcc-walk.ts";
import { createMemoryBackend } from "../../support/memory-backend.ts";
import { createRandom } from "../../support/random.ts";
import { silent } from "../../support/silent-logger.ts";
import { drawEntry } from "../state/commands.ts";
import { dump } from "../state/harness.ts";
import { configOf } from "./lone-member.ts";

/** Flags that differ from their defaults. */
const SETTINGS = [
  "--heartbeat-interval=1000",
  "--election-timeout=50000",
  "--max-learners=9",
  "--max-txn-ops=1",
  "--max-request-bytes=1000",
  "--quota-backend-bytes=1",
  "--snapshot-catchup-entries=1",
  "--compaction-batch-limit=1",
  "--backend-batch-interval=1ms",
  "--auto-compaction-mode=revision",
  "--auto-compaction-retention=1",
  "--strict-reconfig-check=false",
  "--pre-vote=false",
];

/** Returns the state that a member with these flags computes from the log. */
async function outcomeOf(flags: readonly string[], log: readonly Entry[]) {
  const backend = createMemoryBackend();
  const machine = await restoreMachine(backend, configOf(...flags), silent);
  const results: unknown[] = [];
  for (const entry of log) {
    try {
      results.push(machine.apply(entry, () => true));
    } catch (error) {
      if (!(error instanceof UnknownCommandError)) throw error;
      results.push(error.what);
      machine.apply({ ...entry, type: 0, data: Buffer.alloc(0) }, () => true);
    }
  }
  await backend.flush();
  const rows = backend.snapshot();
  const hash = await hashStore(rows, new AbortController().signal);
  await rows.close();
  return { hash, results, rows: await dump(backend) };
}

test("a warning is logged if --max-learners differs from the limit of etcd 3.5", () => {
  const warnings: object[] = [];
  const log = { ...silent, warn: (fields: object) => void warnings.push(fields) };
  for (const version of [undefined, "3.5.0", "3.6.0"]) {
    for (const maxLearners of [1, 3]) warnOfOtherLimit(maxLearners, { version }, log);
  }
  expect(warnings).toEqual([{ "max-learners": 3, "cluster-version": "3.5.0" }]);
});

test("the flags of a member do not influence the state that it computes from the log", async () => {
  const random = createRandom(9);
  const log = Array.from({ length: 3_000 }, (_, i) => drawEntry(random, i + 1, Math.floor(i / 3)));
  const usual = await outcomeOf([], log);
  expect(usual.rows.some((row) => row.startsWith("lease "))).toBe(true);
  expect(usual.rows.some((row) => row.startsWith("members "))).toBe(true);
  expect(await outcomeOf(SETTINGS, log)).toEqual(usual);
});
