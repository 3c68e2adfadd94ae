/** The table of bench/lasting-faults.ts without its limits on time: all clients are served while the fault lasts. */
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, test, vi } from "vitest";
import { COLUMNS, missesOf } from "./lasting/cells.ts";
import { buildHelpers, ROW_LIMIT_MS, type Row, type RowSettings, runRow } from "./lasting/rows.ts";
import { root } from "./programs.ts";

/** Half of the table. A leader that has lost its office is a follower with the same fault, and a full disk ends its member. */
const ROWS: readonly [Row["fault"], Row["role"]][] = [
  ["paused", "follower"],
  ["cut-off", "leader"],
  ["cut-off", "follower"],
  ["cannot-send", "leader"],
  ["cannot-receive", "leader"],
  ["one-peer", "leader"],
  ["large-packets", "leader"],
  ["large-packets", "follower"],
  // With a leader behind this link, the election can take so long that watches rightly end with "no leader".
  ["link-100kbit", "follower"],
  ["disk-hangs", "follower"],
  ["disk-slow", "leader"],
  ["disk-full", "leader"],
];

const RUNS = join(root, "chaos-runs");
const scratch = mkdtempSync(join(tmpdir(), "quorate-lasting-"));
let helpers: RowSettings["helpers"];

vi.setConfig({ maxConcurrency: 4, testTimeout: 2 * ROW_LIMIT_MS });

beforeAll(async () => {
  mkdirSync(RUNS, { recursive: true });
  helpers = await buildHelpers(scratch);
}, 600_000);
afterAll(() => rmSync(scratch, { recursive: true }));

test.concurrent.for(ROWS)("%s.%s", async ([fault, role], { expect, signal }) => {
  const row = { name: `${fault}.${role}`, fault, role };
  const directory = mkdtempSync(join(RUNS, `${row.name}-`));
  const program = join(root, "bin/quorate");
  const { cells, problems } = await runRow({ ...row, directory, program, helpers, isPatient: true }, signal);
  const misses = cells.flatMap((cell, index) => missesOf(cell).map((miss) => `${COLUMNS[index]?.name}: ${miss}`));
  expect([...problems, ...misses], `the logs are in ${directory}`).toEqual([]);
  expect(cells).toHaveLength(COLUMNS.length);
  rmSync(directory, { recursive: true });
});
