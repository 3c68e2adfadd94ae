/** Kept seeds of bench/situations.ts: in none of them is a client worse off than with etcd. */
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, test, vi } from "vitest";
import { root } from "./programs.ts";
import { type ClientKind, KINDS } from "./situations/clients/client.ts";
import { hasPassed, Judge, lineOf } from "./situations/judge.ts";
import { buildHelpers, type Helpers } from "./situations/runs.ts";
import { drawSituation, textOf } from "./situations/situation.ts";

/** Add the seed of each situation that has found a defect. */
const SEEDS: readonly number[] = [3, 19, 29, 30, 48, 59];

const RUNS = join(root, "chaos-runs");
const kinds = Object.keys(KINDS) as ClientKind[];
const programs = { quorate: join(root, "bin/quorate"), etcd: process.env["NEWEST_ETCD_BIN"] ?? "" };
let helpers: Helpers;

vi.setConfig({ maxConcurrency: 2, testTimeout: 900_000 });

beforeAll(async () => {
  if (programs.etcd === "") throw new Error("NEWEST_ETCD_BIN is not set: run `npm run test:all -- situations`");
  mkdirSync(RUNS, { recursive: true });
  helpers = await buildHelpers(kinds);
}, 900_000);

const cases = SEEDS.map((seed) => [seed, textOf(drawSituation(seed))] as const);

test.concurrent.for(cases)("seed %d: %s", async ([seed], { expect, signal }) => {
  const out = mkdtempSync(join(RUNS, "situations-"));
  const judgement = await new Judge({ programs, kinds, helpers, jobs: 2, out }, signal).judge(drawSituation(seed));
  expect(hasPassed(judgement), `${lineOf(judgement)}\nThe logs are in ${out}`).toBe(true);
  rmSync(out, { recursive: true });
});
