/** Follows the status of the archive through a member's metrics and condition to the diagnosis. */
import { expect, test } from "vitest";
import { Observer } from "../../../src/platform/metrics/observer.ts";
import { type ArchiveStatus, PROBLEM_KINDS } from "../../../src/server/archive/status.ts";
import { archiveProblemsOf } from "../../../src/server/client-port/condition.ts";
import { addArchiveMetrics } from "../../../src/server/client-port/metrics/archive-metrics.ts";
import { MetricPage } from "../../../src/server/client-port/metrics/metric-page.ts";
import { Metrics } from "../../../src/tools/cli/connection/metrics.ts";
import { vitalsOf as readVitals } from "../../../src/tools/doctor/vitals.ts";
import { HOUR_MS } from "../../../src/tools/doctor/wording.ts";
import { diagnose, IDS, NOW, QUORATE, SILENT, vitalsOf } from "./made-up-cluster.ts";
import { kindsOf } from "./visit.ts";

const content = { isEncrypted: true, restoresFrom: NOW - 16 * HOUR_MS };
const verified = { agoMs: 2 * HOUR_MS, isReplayed: true };
const NOTHING = { content: undefined, verified: undefined };

const STATUS: ArchiveStatus = { lagMs: 3_000, intervalMs: 5_000, content, verified, problems: new Map() };

async function pageOf(changes: Partial<ArchiveStatus> = {}): Promise<string> {
  const page = new MetricPage();
  addArchiveMetrics(page, () => ({ ...STATUS, ...changes }), new Observer());
  return page.text();
}

/** The first page is the leader's, and the last one is repeated. No member has sent a snapshot. */
function examine(pages: (string | undefined)[], { uptimeMs = 100 * HOUR_MS, problems = STATUS.problems } = {}) {
  const condition = {
    state: { name: "serving" },
    archiveProblems: archiveProblemsOf({ ...STATUS, problems }),
  } as const;
  const members = IDS.map((id, at) => {
    const page = pages[Math.min(at, pages.length - 1)];
    if (page === undefined) return [id, SILENT];
    const metrics = new Metrics(`quorate_build_info 1\n${page}`);
    const archive = readVitals(undefined, metrics, "", condition).measured?.quorate?.archive;
    const quorate = { ...QUORATE, backupAt: 0, archive };
    return [id, { metrics, vitals: vitalsOf(id, NOW, { measured: { quorate, startedAt: NOW - uptimeMs } }) }];
  });
  return diagnose({ changed: Object.fromEntries(members) });
}

test("a working archive is shown and replaces backups, also if only followers answer", async () => {
  const summary = "encrypted, 3 s behind, verified 2 h ago, restores Mon 12:00 to now";
  const archive = { state: "has-base", summary, lagMs: 3_000, ...content, verified };
  expect(examine([await pageOf()])).toMatchObject({ archive, problems: [], unchecked: [] });
  expect(examine([undefined, await pageOf()]).archive).toEqual(archive);
});

test.each<[string, Partial<ArchiveStatus>, string[]]>([
  ["verified 25 h ago (checksums only)", { verified: { agoMs: 25 * HOUR_MS, isReplayed: false } }, []],
  ["verified 27 h ago,", { verified: { ...verified, agoMs: 27 * HOUR_MS } }, ["archive-not-verified"]],
  ["not verified yet", { verified: undefined }, ["archive-not-verified"]],
  ["not encrypted, 0 s behind", { lagMs: 0, content: { ...content, isEncrypted: false } }, []],
  ["restores 2030-01-08 04:00 to now", { content: { ...content, restoresFrom: NOW - 168 * HOUR_MS } }, []],
  ["Mon 12:00 to Tue 03:58", { lagMs: 90_000 }, ["archive-lag"]],
  ["nothing can be restored yet", NOTHING, ["archive-no-base", "no-backup"]],
])("the state says: %s", async (text, changes, kinds) => {
  const diagnosis = examine([await pageOf(changes)]);
  expect(diagnosis.archive.summary).toContain(text);
  expect(kindsOf(diagnosis)).toEqual(kinds);
});

test.each(PROBLEM_KINDS)("a problem of the kind %s is a warning right after the start", async (kind) => {
  const told = new Map([[kind, 'no bucket "b"']]);
  const failing = await pageOf({ ...NOTHING, problems: told });
  const { problems, archive } = examine([await pageOf(NOTHING), failing], { uptimeMs: 1_000, problems: told });
  expect(problems).toMatchObject([
    { kind: `archive-${kind}`, severity: "warning", meaning: 'm2 and m3: no bucket "b".' },
  ]);
  expect(archive.summary).toMatch(/^HAS PROBLEMS, /);
});

test("the text of a store is bounded, and changes no series", async () => {
  const saying = (text: string) => ({ problems: new Map([["access", text] as const]) });
  const told = saying(`age1${"q".repeat(58)}\nup 1\u2028up 2\r\u001b\u202e${"x".repeat(1e5)}: check the key`);
  const page = await pageOf(told);
  expect(page).toBe(await pageOf(saying("other")));
  expect(examine([page], told).problems[0]?.meaning).toMatch(
    /: age1\.{3}q{8} up 1 up 2 \\u\{202e\}[x. ]{1,2000}: check the key\.$/,
  );
});

test("an unknown kind of problem without a text is still a warning", async () => {
  expect(kindsOf(examine([`${await pageOf()}quorate_archive_problem{kind="new"} 1`]))).toEqual(["archive-new"]);
});

test("the state is unknown under a leader that does not archive, and without metrics", async () => {
  expect(examine(["", await pageOf(NOTHING)]).archive).toMatchObject({
    state: "unknown",
    summary: expect.stringMatching(/^3 s behind, .* no leader reports them$/),
  });
  expect(diagnose({ all: { measured: undefined } }).archive.state).toBe("unknown");
});

test("members without an archive, or with a read-only one, make no backup", async () => {
  const readOnly = IDS.map((id) => `quorate_setting_info{member="${id}",setting="archive-read-only",value="true"} 1`);
  expect(examine(readOnly)).toMatchObject({ archive: { state: "read-only" }, problems: [{ kind: "no-backup" }] });
  expect(examine([""])).toMatchObject({ archive: { state: "none" }, problems: [{ kind: "no-backup" }] });
  const page = await pageOf();
  expect(examine([page, "", page]).problems).toMatchObject([{ kind: "archive-incomplete", members: ["m2"] }]);
});
