/** The cases that real clusters cannot show quickly, or not on loopback. */

import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { ResponseHeader, StatusResponse } from "../../../proto/generated/etcdserverpb.ts";
import { UsageRow } from "../../../proto/generated/quoratepb.ts";
import { OTHER_BRANCH } from "../../../src/api/data-lost.ts";
import { requestErrorOf } from "../../../src/client/request-error.ts";
import { type MemberState, STATE_NAMES, stateInText, stateText } from "../../../src/platform/member-state.ts";
import { Metrics } from "../../../src/tools/cli/connection/metrics.ts";
import { NOT_COUNTED, ONLY_ROOT } from "../../../src/tools/cli/usage/reader.ts";
import type { Diagnosis } from "../../../src/tools/doctor/diagnosis.ts";
import { shownLifecycle } from "../../../src/tools/doctor/diagnosis.ts";
import type { SurveyedMember } from "../../../src/tools/doctor/survey.ts";
import { type Measured, type Peer, vitalsOf as readVitals } from "../../../src/tools/doctor/vitals.ts";
import { HOUR_MS, MINUTE_MS } from "../../../src/tools/doctor/wording.ts";
import { root } from "../../support/cluster.ts";
import {
  type Case,
  type Changes,
  diagnose,
  IDS,
  NOW,
  QUORATE,
  SILENT,
  sample,
  stepsOf,
  vitalsOf,
} from "./made-up-cluster.ts";
import { expectManual, kindsOf } from "./visit.ts";

test("a healthy cluster has nothing to report", () => {
  expect(diagnose({})).toMatchObject({
    summary: "The cluster is healthy: 3 members, led by m1.",
    problems: [],
    unchecked: [],
  });
});

test.each<[string, Case, string]>([
  ["/metrics cannot be read", { changed: { a: { metrics: undefined } } }, "partly checked"],
  ["The status of members", { look: { refusal: requestErrorOf(new Error("too busy")) } }, "partly checked"],
  ["The certificates of", { host: "https://127.0.0.1" }, "partly checked"],
  ["The list of members", { isListed: false }, "healthy"],
  ["The other members reach it", { changed: { b: SILENT } }, "healthy"],
  ["The load: only", { look: { usage: ONLY_ROOT } }, "healthy"],
  ["The load: too busy", { look: { usage: "too busy" } }, "healthy"],
  ["The checksum", { backups: { isDirectory: true, newest: { path: "a", at: NOW, isUnchecked: true } } }, "healthy"],
])("a cluster is not called healthy after a failed check: %s", (text, given, firstState) => {
  const diagnosis = diagnose(given);
  expect(diagnosis).toMatchObject({
    summary: "No problem was found, but 1 check could not be completed: 3 members, led by m1.",
    severity: "ok",
    unchecked: [expect.stringContaining(text)],
    isComplete: false,
  });
  expect(diagnosis.members[0]?.state.split(",")[0]).toBe(firstState);
});

test("etcd is healthy although it reports neither its load nor its backups", () => {
  expect(diagnose({ all: { measured: { quorate: undefined } }, look: { usage: NOT_COUNTED } })).toMatchObject({
    summary: "The cluster is healthy: 3 members, led by m1.",
    unchecked: [expect.stringMatching(/^Backups/)],
    isComplete: true,
  });
});

test.each([
  ["quorate_core_wait_ratio 0.62", ["m2 has waited for a core during 62 % of the last minute"]],
  ["quorate_core_wait_ratio 0.2", []],
  ["quorate_core_wait_ratio NaN", []],
  ["", []],
])("a member that waits for a core gets no more than a notice: %s", (line, titles) => {
  const { measured } = readVitals(undefined, new Metrics(`quorate_build_info{version="1.0.0"} 1\n${line}\n`));
  const quorate = { ...QUORATE, coreWait: measured?.quorate?.coreWait };
  const { problems } = diagnose({ changed: { b: { vitals: vitalsOf("b", NOW, { measured: { quorate } }) } } });
  expect(problems).toMatchObject(titles.map((title) => ({ title, severity: "notice", members: ["m2"] })));
});

test("each link of the rules leads to a heading of the manual", () => {
  const directory = join(root, "src/tools/doctor/rules");
  const sources = [...readdirSync(directory), "../states.ts"].map((file) =>
    readFileSync(join(directory, file), "utf8"),
  );
  const links = sources.join().match(/[\w-]+\.md#[^"`]*/g) ?? [];
  expect(links.length).toBeGreaterThan(15);
  for (const link of links) expectManual(link);
});

test("the time since which members are missing is named only if it is known for all of them", () => {
  const at = (minute: number): number => new Date(2030, 0, 15, 3, minute).getTime();
  const title = (lostAt: Record<string, number>): string | undefined =>
    diagnose({
      all: { hasLeader: false, measured: { peers: new Map() } },
      changed: { b: SILENT, c: SILENT },
      lostAt: new Map(Object.entries(lostAt)),
    }).problems[0]?.title;
  const end = "so the cluster has no majority";
  expect(title({ b: at(1), c: at(2) })).toBe(`2 of 3 members unreachable since 03:02, ${end}`);
  expect(title({ b: at(1) })).toBe(`2 of 3 members unreachable, ${end}`);
  expect(title({ b: at(-300), c: at(-240) })).toContain("since 2030-01-14 23:00,");
});

test("a StatefulSet counts as scaled down only if its last pods have left the DNS", () => {
  const gone = { ...SILENT, failure: { kind: "unknown-host", text: "" } } as const;
  const found = (faults: Case["changed"], domain = "headless.shop.svc.cluster.local") => {
    const pods = IDS.map((id, at) => [id, { peerUrls: [`http://my-db-${at}.${domain}:2380`], ...faults?.[id] }]);
    const { problems } = diagnose({ all: { measured: { peers: new Map() } }, changed: Object.fromEntries(pods) });
    return problems.find(({ kind }) => kind === "scaled-down");
  };
  expect(found({ c: gone })).toMatchObject({
    title: "The StatefulSet seems to be scaled to 2, but the cluster still has 3 members",
    ifIgnored: "A leader still needs 2 of 3 voters. One more restart costs the majority.",
    command: "kubectl scale statefulset my-db --namespace shop --replicas 3",
  });
  expect(found({ b: gone, c: gone })?.members).toEqual(["m2", "m3"]);
  expect(found({ b: gone })).toBeUndefined();
  expect(found({ c: SILENT })).toBeUndefined();
  expect(found({ c: gone }, "example.test")).toBeUndefined();
});

test("the forecast for the quota follows the growth of the last hour", () => {
  const history = [sample(2 * HOUR_MS), sample(HOUR_MS / 2, { sizeInUse: 84e7 }), sample(1_000, { sizeInUse: 85e7 })];
  const [problem] = diagnose({ all: { sizeInUse: 85e7 }, history }).problems;
  expect(problem?.title).toBe("The store of m1 takes 85 % of its quota");
  expect(problem?.ifIgnored).toMatch(/At the rate of the last 30 minutes, that is in about [78] hours\.$/);
});

test("unused space counts for the quota of etcd, and not for that of Quorate", () => {
  const sizes = { size: 9e8, sizeInUse: 1e8 };
  expect(kindsOf(diagnose({ all: sizes }))).toEqual([]);
  const [problem] = diagnose({ all: { ...sizes, measured: { quorate: undefined } } }).problems;
  expect(problem).toMatchObject({
    kind: "quota-nearly-full",
    command: expect.stringMatching(/^quorate defrag [^&]*$/),
  });
});

test("NOSPACE for a lack of memory points to the memory, and is one problem", () => {
  const measured = { quorate: { ...QUORATE, heap: 1e9 } };
  const errors = [{ kind: "out-of-memory", text: "out of memory, not of disk space" }] as const;
  const { problems } = diagnose({ all: { alarms: [{ type: "NOSPACE", memberId: "b" }], errors, measured } });
  expect(problems).toMatchObject([{ kind: "alarm-nospace", manual: "capacity.md#memory", members: ["m2"] }]);
  expect(kindsOf(diagnose({ all: { measured } }))).toEqual(["memory-nearly-full"]);
});

test("the warning says if the disk limits the quota, and if current data leaves too little room for history", () => {
  const warning = (configured: number, history: number | undefined, sizeInUse = 9e8) => {
    const settings = { "auto-compaction-before-quota": true, "quota-backend-bytes": configured };
    const info = Object.entries(settings).map(
      ([setting, value]) => `quorate_setting_info{member="a",setting="${setting}",value="${value}"} 1\n`,
    );
    const all = { sizeInUse, quota: 1e9, measured: { quorate: { ...QUORATE, history: { disk: history, memory: 0 } } } };
    return JSON.stringify(diagnose({ all, changed: { a: { metrics: new Metrics(info.join("")) } } }).problems);
  };
  expect(warning(2e9, 0.2)).toMatch(/what fits on its disk.*NOSPACE stops all puts.*more free space/);
  expect(warning(1e9, 0.2)).toContain("(--quota-backend-bytes)");
  const crowded = [
    warning(1e9, 0.2),
    warning(1e9, 0.1),
    warning(1e9, undefined, 8.5e8),
    warning(1e9, undefined, 9.2e8),
  ];
  expect(crowded.map((text) => text.includes("compactions become frequent"))).toEqual([false, true, false, true]);
});

test("the small disk of one member is no reason to compact the history of all", () => {
  const metrics = new Metrics('quorate_setting_info{member="a",setting="quota-backend-bytes",value="2000000000"} 1\n');
  const { problems } = diagnose({
    changed: { a: { metrics, vitals: vitalsOf("a", NOW, { sizeInUse: 9e8, quota: 1e9 }) } },
  });
  expect(problems).toMatchObject([
    { kind: "quota-nearly-full", nextStep: expect.stringContaining("disk of m1 more free space") },
  ]);
  expect(problems[0]?.ifIgnored).toContain("there is no alarm");
  expect(problems[0]?.command).toBeUndefined();
});

test("the warning and the alarm say which share is history, and name the setting if the member has it", () => {
  const meaning = (value: string | undefined, all: Changes): string | undefined => {
    const info = `quorate_setting_info{member="a",setting="auto-compaction-before-quota",value="${value}"} 1\n`;
    return diagnose({ all, changed: { a: { metrics: new Metrics(value ? info : "") } } }).problems[0]?.meaning;
  };
  const history = { disk: 0.97, memory: 0.5 };
  const disk = { sizeInUse: 9e8, measured: { quorate: { ...QUORATE, history } } };
  const memory = { measured: { quorate: { ...QUORATE, history, heap: 1e9 } } };
  for (const alarms of [[], [{ type: "NOSPACE", memberId: "a" }]]) {
    expect(meaning("false", { ...disk, alarms })).toContain(
      "97 % of that is history. With --auto-compaction-before-quota",
    );
    expect(meaning("false", { ...memory, alarms })).toContain("50 % of that is history. With --auto-compaction-before");
    expect(meaning("true", { ...disk, alarms })).toContain("--auto-compaction-before-quota is set");
    expect(meaning(undefined, { sizeInUse: 9e8, alarms })).not.toMatch(/is history|before-quota/);
  }
});

test("no command compacts or clears alarms while the alarm CORRUPT is active", () => {
  const alarms = ["NOSPACE", "CORRUPT"].map((type) => ({ type, memberId: "b" }));
  for (const sizeInUse of [1e6, 1e9]) {
    expect(diagnose({ all: { alarms, sizeInUse } }).problems.map(({ kind, command }) => [kind, command])).toEqual([
      ["alarm-corrupt", undefined],
      ["alarm-nospace", undefined],
    ]);
  }
});

test("a store is called wrong only if a majority of Quorate's members has other data", () => {
  const step = (ids: string[], measured: Partial<Measured> = {}): string | undefined => {
    const alarms = ids.map((memberId) => ({ type: "CORRUPT", memberId }));
    return stepsOf(diagnose({ all: { alarms, measured } }).problems[0]);
  };
  expect(step(["b"])).toContain("quorate heal");
  expect(step(["b", "c"])).toMatch(/^Do not delete or replace/);
  expect(step(["b"], { quorate: undefined })).toMatch(/^Do not delete or replace/);
});

test("without the list of members, learners that are down do not take the majority from a leader", () => {
  const all = { measured: { peers: new Map<string, Peer>() } };
  expect(kindsOf(diagnose({ all, changed: { b: SILENT, c: SILENT }, isListed: false }))).toEqual(["member-down"]);
});

test("a member with few files left is named", () => {
  const vitals = vitalsOf("b", NOW, { measured: { openFiles: 900 } });
  expect(diagnose({ changed: { b: { vitals } } }).problems).toMatchObject([
    { kind: "few-open-files", members: ["m2"] },
  ]);
});

test("slow writes and elections count only if they are recent", () => {
  const all = { measured: { syncs: 1_000, syncSeconds: 900, leaderChanges: 50 } };
  expect(kindsOf(diagnose({ all }))).toEqual([]);
  const history = [sample(10 * MINUTE_MS, { measured: { leaderChanges: 45 } }), sample(1_000, all)];
  expect(diagnose({ all, history }).summary).toBe("The leader has changed 5 times in the last 10 minutes.");
});

test("users are missed only where other machines connect without a certificate", () => {
  const handshake = (asksForCertificate: boolean) => ({ handshake: { asksForCertificate, certificates: [] } });
  expect(kindsOf(diagnose({ host: "http://192.0.2.1" }))).toEqual(["users-off"]);
  expect(kindsOf(diagnose({ host: "https://db.example", look: handshake(false) }))).toEqual(["users-off"]);
  expect(kindsOf(diagnose({ host: "https://db.example", look: handshake(true) }))).toEqual([]);
  expect(kindsOf(diagnose({ host: "http://192.0.2.1", look: { hasUsers: true } }))).toEqual([]);
  for (const host of ["http://localhost", "http://[::1]"]) expect(kindsOf(diagnose({ host }))).toEqual([]);
});

test("behind a load balancer without metrics, the members of a cluster with a leader are not called down", () => {
  const { problems, unchecked } = diagnose({ all: { measured: undefined }, changed: { b: SILENT, c: SILENT } });
  expect(problems).toEqual([]);
  expect(unchecked.map((text) => text.split(":")[0])).toEqual([
    "m2",
    "m3",
    "Disk, quota, elections and peers of m1",
    "Backups",
  ]);
});

test("members tell that backups are missing only if none of them has restarted meanwhile", () => {
  const quorate = { ...QUORATE, backupAt: 0 };
  expect(diagnose({ all: { measured: { quorate } } }).problems).toMatchObject([
    { kind: "no-backup", severity: "notice" },
  ]);
  const vitals = vitalsOf("c", NOW, { measured: { quorate, startedAt: NOW - HOUR_MS } });
  expect(kindsOf(diagnose({ all: { measured: { quorate } }, changed: { c: { vitals } } }))).toEqual([]);
});

test("the same certificate on all members is one problem", () => {
  const certificates = [{ what: "the certificate in /ca.crt (--peer-trusted-ca-file)", endsAt: NOW + 120 * HOUR_MS }];
  expect(diagnose({ all: { measured: { quorate: { ...QUORATE, certificates } } } }).problems).toMatchObject([
    {
      title: "A certificate of m1, m2 and m3 expires in 5 days",
      manual: "secure.md#renew-certificates",
      command: "quorate certs --renew",
    },
  ]);
});

test("names cannot control a terminal, and commands keep their words", () => {
  const user = "--user=it's $(me) `too`";
  const diagnosis = diagnose({
    changed: { c: { name: "\x1b[2J\u009b\n\u202ex", role: "learner" } },
    accessFlags: [user],
  });
  const [{ title, command } = { title: "" }] = diagnosis.problems;
  expect(title).toBe("The learner \\u{1b}[2J\\u{9b}\\u{a}\\u{202e}x has caught up, and can be promoted");
  expect(JSON.stringify(diagnosis)).toMatch(/^[ -~]*$/);
  expect(execFileSync("sh", ["-c", `printf '%s\\n' ${command}`], { encoding: "utf8" }).split("\n")).toEqual([
    ...["quorate", "member", "promote", "c", "--endpoints=http://127.0.0.1:1,http://127.0.0.1:2", user, ""],
  ]);
});

test("labels of metrics can contain quotes, braces and line breaks", () => {
  const metrics = new Metrics('# HELP a x\na{file="x\\"} 1\\n",b=""} 2\na 1e+3\n');
  expect(metrics.get("a")).toBe(1_002);
  expect(metrics.series("a")[0]).toEqual({ labels: { file: 'x"} 1\n', b: "" }, value: 2 });
});

test("a disk that has ended no write for one second is slow, and hangs only after several", () => {
  const waiting = { pending: 1, syncs: 12, syncSeconds: 2.01, quorate: { ...QUORATE, isFit: false } };
  const title = (earlier: Changes): string | undefined =>
    diagnose({ all: { measured: waiting }, history: [sample(3_000, earlier), sample(1_000, { measured: waiting })] })
      .problems[0]?.title;
  expect(title({})).toBe("The disk of m1 is slow: a write takes 1000 ms");
  expect(title({ measured: waiting })).toBe("The disk of m1 hangs");
});

test("a shared client URL counts only if a member has none of its own", () => {
  const withUrls = (a: string[], b: string[]) =>
    diagnose({ look: { hasUsers: true }, changed: { a: { clientUrls: a }, b: { clientUrls: b } } }).problems;
  const [one, other, balancer] = ["http://a.invalid:1", "http://b.invalid:1", "http://all.invalid:1"] as const;
  expect(withUrls([one], [one])).toMatchObject([{ kind: "same-client-url", members: ["m1", "m2"] }]);
  expect(withUrls([one, balancer], [other, balancer])).toEqual([]);
});

test("damaged blocks and a damaged backup are one problem each", () => {
  expect(kindsOf(diagnose({ changed: { b: { metrics: new Metrics("quorate_damaged_blocks 2") } } }))).toEqual([
    "damaged-data",
  ]);
  expect(kindsOf(diagnose({ backups: { isDirectory: true, damaged: "b/1.db" } }))).toEqual(["damaged-backup"]);
});

test("a client is named only if it dominates a busy cluster", () => {
  const problemsWith = (requestsByPath: Record<string, number>) => {
    const clients = Object.entries(requestsByPath).map(([path, requests]) => UsageRow.create({ path, requests }));
    const header = ResponseHeader.create({ clusterId: 1n, memberId: 0xan });
    return diagnose({ look: { usage: { header, periodMs: 1_000, clients, prefixes: [] } } }).problems;
  };
  expect(problemsWith({ "ann\nh\n1\n": 1_000 })).toEqual([]);
  expect(problemsWith({ "ann\nh\n1\n": 5_000, "bob\nh\n2\n": 5_000 })).toEqual([]);
  const [problem] = problemsWith({ "ann\nh\n1\n": 4_000, "ann\ng\n1\n": 3_500, "bob\nh\n2\n": 2_500 });
  expect(problem?.title).toBe("The client ann causes 75 % of the load of a busy cluster");
  expect(problem?.meaning).toContain("connections: h:1 and g:1. The clients of m2 and m3 are not counted.");
});

test("a member's own word on a setting counts first, and a member that tells none is left out", () => {
  const page = (values: Record<string, string>) => ({
    metrics: new Metrics(
      Object.entries(values)
        .map(([id, value]) => `quorate_setting_info{member="${id}",setting="archive",value="${value}"} 1`)
        .join("\n"),
    ),
  });
  const a = page({ a: "x", b: "x", c: "y" });
  expect(diagnose({ changed: { a } }).problems).toEqual([]);
  expect(diagnose({ changed: { a, c: page({ c: "x" }) } }).problems).toEqual([]);
  expect(diagnose({ changed: { a, c: page({ c: "y" }) } }).summary).toBe("--archive differs between m1 and m3.");
  expect(diagnose({ changed: { a, b: SILENT, c: SILENT } }).problems).toMatchObject([
    { title: "--archive differs on m3", meaning: "m1 and m2: x. m3: y.", members: ["m3"] },
  ]);
});

test("the clock that differs from most others is named", () => {
  const lines = ([peer, seconds]: [string, number]): string[] => [
    `quorate_peer_clock_offset_seconds{peer="${peer}"} ${seconds}`,
    `quorate_setting_differs{peer="${peer}",setting="clock"} ${seconds === 0 ? 0 : 1}`,
  ];
  const page = (offsets: object) => ({ metrics: new Metrics(Object.entries(offsets).flatMap(lines).join("\n")) });
  expect(diagnose({ changed: { a: page({ b: 300, c: 300 }), b: page({ a: -300, c: 0 }) } }).problems).toMatchObject([
    { title: "The clock differs on m1", meaning: "m1 is 5 minutes behind m2.", members: ["m1"] },
  ]);
});

/** The other members have no connection to m3. */
function withAbsent(c: Partial<SurveyedMember>, metrics = ""): Diagnosis {
  const hearing = (id: string, other: string) => {
    const peers = new Map([[other, { isActive: true, receivedBytes: NOW, lostAt: undefined }]]);
    return { vitals: vitalsOf(id, NOW, { measured: { peers } }), metrics: new Metrics(metrics) };
  };
  return diagnose({ changed: { a: hearing("a", "b"), b: hearing("b", "a"), c: { ...SILENT, ...c } } });
}

const refusing = (state: MemberState) => ({ failure: { kind: "starting", text: stateText(state), state } }) as const;

test.each(STATE_NAMES.filter((name) => name !== "serving"))(
  "a voter that is %s is neither down nor healthy",
  (name) => {
    const state = { name, reason: "m9: the member is away" };
    const { summary, problems, members } = withAbsent(refusing(state));
    expect(problems).toMatchObject([{ kind: `member-${name}`, meaning: expect.stringContaining(state.reason) }]);
    expect(`${summary} ${problems[0]?.nextStep}`).not.toMatch(/healthy|disk|Replace/);
    expect(members[2]).toMatchObject({ state: name, lifecycleState: name });
    expect(stateInText(`etcdserver: ${stateText(state)}`)?.reason).toBe(state.reason);
  },
);

test("a member that says that it waits is not called silent", () => {
  const look = refusing({ name: "waiting", reason: "m9 is away" });
  const [problem] = diagnose({ all: { hasLeader: false }, look }).problems;
  expect(problem?.meaning).toBe(`m1, m2 and m3 cannot elect one. At http://127.0.0.1:1, ${look.failure.text}.`);
  expect(diagnose({ changed: { a: SILENT, b: SILENT, c: SILENT }, look }).summary).toMatch(
    /^No member serves clients: /,
  );
});

test("members that answer but wait are not called unreachable when the majority is lost", () => {
  const waiting = { ...SILENT, ...refusing({ name: "waiting", reason: "the cluster has no leader" }) };
  const all = { hasLeader: false, measured: { peers: new Map() } };
  const [problem] = diagnose({ all, changed: { b: waiting, c: waiting } }).problems;
  expect(problem?.title).toBe("2 of 3 members unavailable, so the cluster has no majority");
});

test("a process of another timeline that has an old id is named once", () => {
  const lines = Object.entries({ a: "1", c: "2", f: "2" }).map(
    ([id, digit]) => `quorate_history_revision{member="${id}",history="${digit.repeat(16)}"} 1`,
  );
  const changed = { a: { metrics: new Metrics(lines.join("\n")) }, c: SILENT };
  for (const answer of [{ strangerId: "f" }, { metrics: new Metrics('etcd_server_id{server_id="f"} 1') }]) {
    const { problems } = diagnose({ changed, look: { url: "http://127.0.0.1:3", ...answer } });
    expect(problems).toMatchObject([{ kind: "different-histories", members: ["m1", "m3"] }]);
  }
});

test("a joining learner is a notice, unless it is stuck", () => {
  const found = ({ problems }: Diagnosis) => problems.map(({ kind, severity }) => `${kind} ${severity}`).join();
  const joining = (changes: Changes, applied = 5) => {
    const vitals = vitalsOf("c", NOW, { state: "joining", measured: { startedAt: NOW - 5_000 }, ...changes });
    return found(diagnose({ changed: { c: { role: "learner", vitals } }, history: [sample(1_000, { applied })] }));
  };
  expect(joining({})).toBe("member-joining notice");
  expect(joining({ applied: 5 })).toBe("member-joining warning");
  expect(joining({ measured: { startedAt: NOW - HOUR_MS } })).toBe("member-joining warning");
  expect(joining({ hasLeader: false })).toBe("member-cut-off warning");
  const added = { role: "learner" as const, isStarted: false, clientUrls: [], failure: undefined };
  expect(found(withAbsent(added))).toBe("member-not-started warning");
  expect(found(withAbsent(added, 'etcd_network_snapshot_send_inflights_total{To="c"} 1'))).toBe(
    "member-joining notice",
  );
});

test("an initial member that has yet to enable authentication lacks no protection", () => {
  const kindsIn = (state: "starting" | "serving") =>
    kindsOf(
      diagnose({
        all: { state, measured: { quorate: { ...QUORATE, missingProtections: ["authentication is off"] } } },
      }),
    );
  expect(kindsIn("starting")).not.toContain("missing-protection");
  expect(kindsIn("serving")).toContain("missing-protection");
});

test("a state in the status is no error of the member", () => {
  const read = (errors: string[], page = "") => readVitals(StatusResponse.create({ errors }), new Metrics(page));
  const starting = ["etcdserver: the member is starting"];
  expect(read([]).state).toBeUndefined();
  expect(read(starting)).toMatchObject({ state: "starting", errors: [] });
  expect(read(starting, 'quorate_member_state{state="joining"} 1').state).toBe("joining");
  expect(kindsOf(withAbsent({ vitals: { ...read([OTHER_BRANCH.message]), measured: undefined } }))).toEqual([
    "member-withdrawn",
  ]);
});

test("a member whose address was taken needs a new one, whether it runs or not", () => {
  const moved = { peerUrls: ["unix://moved-c:0"], clientUrls: ["http://127.0.0.1:2"] };
  for (const vitals of [undefined, vitalsOf("c", NOW, { hasLeader: false, state: "starting" })]) {
    const { problems } = withAbsent({ ...moved, vitals });
    expect(problems).toMatchObject([
      { kind: "member-moved", laterSteps: [{ command: expect.stringContaining("member update c") }] },
    ]);
    expect(JSON.stringify(problems)).not.toMatch(/remove|replace/i);
  }
});

test("a member without a leader is not shown as serving, but keeps that state in JSON", () => {
  const membersWith = (hasLeader: boolean) => diagnose({ all: { state: "serving", hasLeader } }).members;
  expect(membersWith(true).map(shownLifecycle)).toEqual(["serving", "serving", "serving"]);
  expect(membersWith(false).map(shownLifecycle)).toEqual([undefined, undefined, undefined]);
  expect(membersWith(false)[0]).toMatchObject({ state: "has no leader", lifecycleState: "serving" });
});

test.each([
  ["0.7.0", "A rolling upgrade goes through 0.8.0, so upgrade m2 to that release first."],
  ["0.8.0", "Finish the upgrade, one member at a time."],
])("the step for a member of %s among newer ones", (version, nextStep) => {
  const vitals = vitalsOf("b", NOW, { measured: { quorate: { ...QUORATE, version } } });
  const { problems } = diagnose({ changed: { b: { vitals } } });
  expect(problems).toMatchObject([{ kind: "different-versions", nextStep }]);
});
