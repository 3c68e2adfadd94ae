import { expect, test } from "vitest";
import { Metrics } from "../../../src/tools/cli/connection/metrics.ts";
import type { Vitals } from "../../../src/tools/doctor/vitals.ts";
import { diagnose, IDS, NOW, vitalsOf } from "./made-up-cluster.ts";

/** The disk of each member sets its quota, and has files of these sizes. */
function problemsWith(files: Record<string, number>, vitals: (id: string) => Partial<Vitals>) {
  const memberOf = (id: string) => {
    const lines = [
      `quorate_setting_info{member="${id}",setting="quota-backend-bytes",value="2000000000"} 1`,
      ...Object.entries(files).map(
        ([kind, bytes]) => `quorate_disk_used_bytes{kind="${kind}",path="/${kind}"} ${bytes}`,
      ),
    ];
    const all = { sizeInUse: 9e6, quota: 1e7, revision: 50_000, ...vitals(id) };
    return { metrics: new Metrics(`${lines.join("\n")}\n`), vitals: vitalsOf(id, NOW, all) };
  };
  return diagnose({ changed: Object.fromEntries(IDS.map((id) => [id, memberOf(id)])) }).problems;
}

test.each<[string, Partial<Vitals>]>([
  ["alarm-nospace", { alarms: [{ type: "NOSPACE", memberId: "a" }] }],
  ["quota-nearly-full", {}],
  ["full-disk", { isDiskFull: true }],
])("%s names the largest files, and advises no compaction", (kind, vitals) => {
  const problems = problemsWith({ store: 9e6, wal: 2e7, audit: 9e8, other: 1e3 }, () => vitals);
  expect(new Set(problems.map((problem) => problem.kind))).toEqual(new Set([kind]));
  expect(problems[0]?.meaning).toMatch(
    /largest files on its disk are the audit log \/audit.*write-ahead log.*the store/,
  );
  expect(JSON.stringify(problems)).not.toMatch(/compact the|compaction\b|delete keys/i);
});

test("a smaller store is the second choice, and only if the store fills the disk", () => {
  const [problem] = problemsWith({ store: 9e6, wal: 2e7, other: 1e3 }, () => ({}));
  expect(problem?.nextStep).toContain("more free space");
  expect(problem?.command).toBeUndefined();
  expect(JSON.stringify(problem)).toContain("make the store smaller");
});

test.each([
  [["a"], "warning"],
  [["a", "b"], "critical"],
])("the full disks of %j are a %s", (full, severity) => {
  const problems = problemsWith({ other: 9e9 }, (id) => (full.includes(id) ? { isDiskFull: true } : { sizeInUse: 1 }));
  expect(problems).toMatchObject(full.map(() => ({ kind: "full-disk", severity })));
});
