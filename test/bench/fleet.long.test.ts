import { expect, test } from "vitest";
import { root } from "../support/cluster.ts";
import { run } from "../support/etcdctl.ts";

const TIMEOUT_MS = 400_000;

const fleet = (...words: string[]) =>
  run(process.execPath, ["--import", "tsx", "bench/fleet.ts", "--stores=quorate", "--agents=10", ...words], {
    cwd: root,
    timeoutMs: TIMEOUT_MS,
  });

test("a small fleet loses no session, and both phases have all their figures", { timeout: TIMEOUT_MS }, async () => {
  const { stdout } = await fleet("--limit=240");
  for (const phase of ["start", "restart"]) {
    expect(stdout).toContain(`| ${phase}: lost sessions | 0 |`);
    expect(stdout.match(new RegExp(`^\\| ${phase}: [^|]+\\| \\d`, "gm"))).toHaveLength(11);
  }
  expect(stdout).toMatch(/^\| restart: elections \| [1-9]/m);
});

test("a run that does not finish says so, and exits with 1", { timeout: TIMEOUT_MS }, async () => {
  const { code, stdout } = await fleet("--limit=1");
  expect(stdout).toMatch(/^Not measured: the end of the \w+ with Quorate \(the time of --limit ended/m);
  expect(code).toBe(1);
});
