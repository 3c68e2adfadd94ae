import { execFile } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { bundle } from "../../../simulator/mutants/bundle.ts";
import { effort } from "../../../support/effort.ts";
import { Comparison, type Counts } from "./compare.ts";
import { holes } from "./holes.ts";
import { REFUSALS } from "./rules.ts";

const SEEDS = 20;
const DECISIONS_PER_SEED = 500;
const MIN_COUNT = 5;

test("the member decides as the rules say", async () => {
  const counts: Counts = new Map();
  for (let seed = 0; seed < SEEDS; seed++) await Comparison.run(`test ${seed}`, DECISIONS_PER_SEED, counts);
  const kinds = new Set([...counts.keys()].map((name) => name.slice(0, name.indexOf(":"))));
  expect(kinds.size).toBe(15);
  for (const kind of kinds) expect(counts.get(`${kind}: allowed`), kind).toBeGreaterThan(MIN_COUNT);
  for (const kind of ["range", "put", "delete", "txn", "watch", "revokeLease", "renewLease", "leaseKeys"]) {
    expect(counts.get(`${kind}: ${REFUSALS.denied}`), kind).toBeGreaterThan(MIN_COUNT);
  }
  for (const refusal of Object.values(REFUSALS)) {
    const times = [...counts].reduce((sum, [name, count]) => sum + (name.endsWith(refusal) ? count : 0), 0);
    expect(times, refusal).toBeGreaterThan(MIN_COUNT);
  }
});

let directory = "";
beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), "quorate-holes-"));
});
afterAll(() => rm(directory, { recursive: true, force: true }));

/** Runs the comparison with a mistake in the code, and returns its exit code and output. */
async function runWith(hole: (typeof holes)[number]): Promise<{ readonly code: number; readonly output: string }> {
  const path = join(directory, `${hole.name}.cjs`);
  await bundle("test/server/state/auth/main.ts", hole, path);
  return new Promise((resolve) => {
    execFile(process.execPath, [path, "--decisions", "20000", "--seed", "1"], (error, stdout, stderr) => {
      resolve({ code: error === null ? 0 : Number(error.code), output: `${stdout}${stderr}` });
    });
  });
}

const planted = effort(holes.slice(0, 1), holes);

test.each(planted.map((hole) => [hole.name, hole] as const))(
  "the comparison finds the hole %s",
  async (_name, hole) => {
    const { code, output } = await runWith(hole);
    expect(output).toMatch(/expected .*\n {2}found {4}(allowed|the watch goes on)/);
    expect(code).toBe(1);
  },
);
