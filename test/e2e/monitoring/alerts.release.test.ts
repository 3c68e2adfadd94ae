import { randomBytes } from "node:crypto";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { type Cluster, quorate, startCluster } from "../../support/cluster.ts";
import { patient, run } from "../../support/etcdctl.ts";
import { hangDisk, MAY_HANG } from "../../support/hanging-disk.ts";
import { until } from "../../support/until.ts";
import { alertQueries, alertsFile, dashboardQueries } from "./monitoring.ts";
import { Prometheus } from "./prometheus.ts";

/** These have no series in a healthy cluster without replicas. */
const EMPTY = ["Failed calls by status", "Lag of replicas"];

/** The alerts that these tests cause. Those about speed also fire on a busy machine. */
const CAUSED = /MemberDown|MemberUnreachable|NoMajority|NoLeader|Alarm|StoreAlmostFull/;

/** In this order: each test leaves the cluster as the next one needs it. */
describe("Prometheus with the project's own rules", () => {
  let cluster: Cluster;
  let archive: string;
  let prometheus: Prometheus;
  const fires = (...names: string[]): Promise<void> =>
    until(
      `${names.join(" and ")} fire`,
      async () => {
        const firing = await prometheus.firing();
        return names.every((name) => firing.has(name));
      },
      120_000,
    );

  beforeAll(async () => {
    archive = await mkdtemp(join(tmpdir(), "quorate-alerts-"));
    const flags = ["--metrics=extensive", `--quota-backend-bytes=${16 << 20}`, `--archive=file://${archive}`];
    cluster = await startCluster(3, flags, quorate, MAY_HANG);
    prometheus = await Prometheus.start(cluster);
  });
  afterAll(async () => {
    await prometheus?.stop();
    await cluster?.destroy();
    await rm(archive, { recursive: true });
  });

  test("every query of the dashboard has a result, and no alert fires in a healthy cluster", async () => {
    await cluster.client().put("a", "b");
    const waiting = new Set(dashboardQueries().filter(({ of }) => !EMPTY.includes(of)));
    await until("every panel has data", async () => {
      for (const query of waiting) if ((await prometheus.query(query.expr)).length > 0) waiting.delete(query);
      return waiting.size === 0;
    }).catch(() => expect([...waiting]).toEqual([]));
    for (const { expr } of alertQueries()) await prometheus.query(expr);
    await until("no alert fires", async () => !CAUSED.test([...(await prometheus.firing())].join()));
  });

  test("a lost member, and then a missing leader", async () => {
    const [lost, second] = await cluster.followers();
    await lost?.kill();
    await fires("QuorateMemberDown", "QuorateMemberUnreachable");
    expect(await prometheus.firing()).not.toContain("QuorateNoLeader");
    expect(await prometheus.annotationsOf("QuorateMemberUnreachable")).toMatchObject([
      { summary: expect.stringContaining(`the member ${lost?.name} (id `) },
    ]);
    await second?.kill();
    await fires("QuorateNoLeader", "QuorateNoMajority");
    lost?.start();
    second?.start();
    await cluster.ready();
    await until("the alerts end", async () => !CAUSED.test([...(await prometheus.firing())].join()));
  });

  test("a disk that hangs", async () => {
    const slow = await cluster.follower();
    const heal = hangDisk(slow);
    await cluster.client(await cluster.leader()).put("a", "c");
    await fires("QuorateMemberTooSlow");
    heal();
    await until("the alert ends", async () => !(await prometheus.firing()).has("QuorateMemberTooSlow"));
  });

  test("a full quota", async () => {
    const client = cluster.client(await cluster.leader());
    const fill = async (): Promise<unknown> => {
      // The store compresses repeated text, and then takes much less than its quota.
      for (let n = 0; n < 100; n++) await client.put(`large${n}`, randomBytes(1 << 19).toString("hex"));
      return undefined;
    };
    await expect(fill()).rejects.toThrow("database space exceeded");
    await fires("QuorateAlarm", "QuorateStoreAlmostFull");
    const [annotations] = await prometheus.annotationsOf("QuorateAlarm");
    expect(annotations).toMatchObject({ runbook_url: "docs/capacity.md#disk-quota-and-the-alarm-nospace" });
    const [, name, id] = /^The member (m\d) \(id (\w+)\) has/.exec(annotations?.["summary"] ?? "") ?? [];
    const { stdout } = await run(quorate, ["alarm", "list", "--names", `--endpoints=${cluster.endpoints}`, ...patient]);
    expect(stdout).toMatch(new RegExp(`│ NOSPACE │ +${name} │ +${id} │`));
  });
});

const series = (name: string, instance: string, values: string) => ({
  series: `${name}{job="quorate",instance="${instance}"}`,
  values,
});

/** The series have a value for each minute. The alert is silent at `silentAt`, and fires at `firesAt`. */
async function expectLateAlert(
  alert: string,
  input_series: ReturnType<typeof series>[],
  state = ".*",
  firesAt = "50m",
  silentAt = "20m",
): Promise<void> {
  const directory = await mkdtemp(join(tmpdir(), "quorate-alerts-"));
  onTestFinished(() => rm(directory, { recursive: true }));
  const expr = `count(ALERTS{alertname="${alert}",alertstate=~"${state}"})`;
  const promql_expr_test = [
    { expr, eval_time: silentAt, exp_samples: [] },
    { expr, eval_time: firesAt, exp_samples: [{ value: 1 }] },
  ];
  const file = join(directory, "test.yml");
  await writeFile(
    file,
    JSON.stringify({ rule_files: [alertsFile], tests: [{ interval: "1m", input_series, promql_expr_test }] }),
  );
  expect(await run("promtool", ["test", "rules", file])).toMatchObject({ code: 0, stderr: "" });
}

test("a learner does not count for the majority, whether it is up or down", async () => {
  const up = { a: "1x60", b: "1x30 0x30", c: "0x60", x: "1 0x30 1x30", y: "1 0x30 1x30" };
  await expectLateAlert("QuorateNoMajority", [
    ...Object.entries(up).map(([instance, values]) => series("up", instance, values)),
    ...["x", "y"].map((instance) => series("etcd_server_is_learner", instance, "1 stale")),
  ]);
});

test("an archive with a long interval lags only when it misses two uploads", async () => {
  await expectLateAlert("QuorateArchiveLag", [
    series("quorate_archive_interval_seconds", "a", "600x60"),
    series("quorate_archive_lag_seconds", "a", "0+60x60"),
  ]);
});

test("a problem of the archive is one alert, unless it passes quickly", async () => {
  const problems = ["a", "b"].map((instance) => series("quorate_archive_problem", instance, "0x17 1x3 0x10 1x30"));
  await expectLateAlert("QuorateArchiveProblem", problems, "firing");
});

test("an archive is not verified if its last verification is old, or if it has had none", async () => {
  const archive = series("quorate_archive_problem", "a", "0x70");
  const age = series("quorate_archive_verification_age_seconds", "a", `${24.5 * 3_600}+60x70`);
  await expectLateAlert("QuorateArchiveNotVerified", [archive, age]);
  await expectLateAlert("QuorateArchiveNotVerified", [archive], "firing", "65m");
});

test("an old snapshot is an alert only if no current archive backs the cluster up", async () => {
  const for28Hours = (name: string) => series(name, "a", `1x${28 * 60} stale`);
  const all = [
    series("quorate_snapshot_saved_timestamp_seconds", "a", `1x${30 * 60}`),
    ...["quorate_archive_lag_seconds", "quorate_archive_restores_from_timestamp_seconds"].map(for28Hours),
  ];
  await expectLateAlert("QuorateOldBackup", all, "firing", "29h", "27h");
});

test("the certificate of a client is an alert in its last 14 days", async () => {
  const end = series("quorate_certificate_client_expiry_timestamp_seconds", "a", `${14 * 86_400 + 30 * 60}x60`);
  await expectLateAlert("QuorateClientCertificateExpires", [end]);
});

test("a prefix is one alert from 80 % of its limit, and a limit of 0 is none", async () => {
  const keysOf = (prefix: string, instance: string, use: string, limit: string) =>
    Object.entries({ use, limit }).map(([name, values]) => ({
      series: `quorate_prefix_${name}{job="quorate",instance="${instance}",prefix="${prefix}",unit="keys"}`,
      values,
    }));
  await expectLateAlert("QuoratePrefixAlmostFull", [
    ...["a", "b"].flatMap((instance) => keysOf("/shop/", instance, "79x30 80x30", "100x60")),
    ...keysOf("/closed/", "a", "5x60", "0x60"),
  ]);
});

test("different settings are one alert, after the time for a rolling change", async () => {
  const differing = ["a", "b"].map((instance) => series("quorate_setting_differs", instance, "1x60"));
  await expectLateAlert("QuorateSettingsDiffer", differing, "firing");
});

test("a withdrawn member has its own alert, unless it has lost its directory", async () => {
  await expectLateAlert("QuorateMemberWithdrawn", [
    { series: 'quorate_member_state{job="quorate",instance="a",state="withdrawn"}', values: "1x60" },
    series("quorate_data_directory_lost", "a", "1x30 0x30"),
  ]);
});

describe("with several sites", () => {
  /** The value is 1 for half an hour, and then 0. */
  const atFirst = (name: string) => series(name, "a", "1x30 0x30");
  const labeled = (name: string, labels: string, values: string) => ({
    series: `${name}{job="quorate",instance="a",${labels}}`,
    values,
  });

  test.each(["1x30 60x30", "1x30 stale"])("a replica lags with the values %s", async (values) => {
    await expectLateAlert("QuorateReplicaLag", [
      series("quorate_is_replica", "a", "1x60"),
      series("quorate_is_replica", "voter", "0x60"),
      series("quorate_replica_lag_seconds", "a", values),
    ]);
  });

  test.each([
    ["QuorateNoLeader", "quorate_is_replica", series("etcd_server_has_leader", "a", "0x60")],
    ["QuorateNoLeader", "quorate_superseded", series("etcd_server_has_leader", "a", "0x60")],
    ["QuorateMemberTooSlow", "quorate_is_replica", series("quorate_fit_to_lead", "a", "0x60")],
    ["QuorateManyLeaderChanges", "quorate_is_replica", series("etcd_server_leader_changes_seen_total", "a", "0+1x60")],
    ["QuorateMemberWithdrawn", "quorate_superseded", labeled("quorate_member_state", 'state="withdrawn"', "1x60")],
  ])("%s is silent while %s is 1", async (alert, metric, cause) => {
    await expectLateAlert(alert, [cause, atFirst(metric)]);
  });

  test.each([
    ["QuorateAlarm", "_x30 1x30"],
    ["QuorateReplicaAlarm", "1x30 stale"],
  ])("%s follows the role of the member", async (alert, asVoter) => {
    await expectLateAlert(alert, [
      labeled("etcd_debugging_server_alarms", 'server_id="2",alarm_type="NOSPACE"', "1x60"),
      labeled("quorate_member_info", 'server_id="2",name="b",role="replica"', "1x60"),
      labeled("quorate_member_info", 'server_id="2",name="b",role="voter"', asVoter),
    ]);
  });

  test("a superseded member has its own alert", async () => {
    await expectLateAlert("QuorateMemberSuperseded", [series("quorate_superseded", "a", "0x30 1x30")]);
  });

  test("a lost site does not count for the majority of the promoted one", async () => {
    const up = [series("up", "a", "1x60"), series("up", "lost", "0x60")];
    await expectLateAlert("QuorateNoMajority", [...up, atFirst("etcd_server_is_leader")]);
  });

  test("round trips from and to a replica may be long", async () => {
    const buckets = Object.entries({ "0.2": "0x60", "0.4": "0+9x60", "+Inf": "0+9x60" }).map(([le, values]) =>
      labeled("etcd_network_peer_round_trip_time_seconds_bucket", `To="2",le="${le}"`, values),
    );
    const peer = (role: string, values: string) =>
      labeled("quorate_member_info", `server_id="2",name="b",role="${role}"`, values);
    await expectLateAlert("QuorateSlowNetwork", [...buckets, peer("voter", "1x60"), atFirst("quorate_is_replica")]);
    await expectLateAlert("QuorateSlowNetwork", [
      ...buckets,
      peer("replica", "1x30 stale"),
      peer("voter", "_x30 1x30"),
    ]);
  });
});
