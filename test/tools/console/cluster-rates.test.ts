import { expect, test } from "vitest";
import { Metrics } from "../../../src/tools/cli/connection/metrics.ts";
import { Rates } from "../../../src/tools/console/cluster/rates.ts";

/** A member that has done `count` of everything. Each sync took between 2 and 4 ms. */
function member(id: string, count: number | undefined, startedAt = 1) {
  const lines = [
    `process_start_time_seconds ${startedAt}`,
    `etcd_server_is_leader ${id === "a" ? 1 : 0}`,
    `etcd_mvcc_range_total ${count}`,
    `etcd_mvcc_put_total ${count}`,
    'etcd_disk_wal_fsync_duration_seconds_bucket{le="0.002"} 0',
    `etcd_disk_wal_fsync_duration_seconds_bucket{le="0.004"} ${count}`,
    `etcd_disk_wal_fsync_duration_seconds_bucket{le="+Inf"} ${count}`,
    'grpc_server_handling_seconds_bucket{grpc_service="etcdserverpb.KV",le="0.1"} 0',
    `grpc_server_handling_seconds_bucket{grpc_service="etcdserverpb.KV",le="+Inf"} ${count}`,
    `grpc_server_handling_seconds_bucket{grpc_service="etcdserverpb.Watch",le="0.1"} ${count}`,
  ];
  return { id, name: id, isStarted: true, metrics: count === undefined ? undefined : new Metrics(lines.join("\n")) };
}

function historyOf(...samples: [seconds: number, ...members: ReturnType<typeof member>[]][]) {
  const rates = new Rates(0);
  for (const [seconds, ...members] of samples) rates.add({ at: seconds * 1_000, members });
  return rates.history();
}

test("adds the reads of all members, and counts each write once", () => {
  const history = historyOf(
    [0, member("a", 10), member("b", 0)],
    [5, member("a", 60), member("b", 500)],
    [10, member("a", 60), member("b", 500)],
  );
  expect(history).toMatchObject({ times: [0, 5, 10], reads: [null, 110, 0], writes: [null, 10, 0], notes: [] });
  expect(history.members[0]).toEqual({ name: "a", sync: [null, 3.98, null], request: [null, 100, null] });
});

test("a restart, a silent member and a pause are gaps with a reason", () => {
  const { reads, notes } = historyOf(
    [0, member("a", 10)],
    [5, member("a", 900, 4)],
    [10, member("a", 5, 4)],
    [15, member("a", undefined)],
    [20, member("a", 10, 4)],
    [600, member("a", 20, 4)],
    [605, member("a", 25, 4)],
  );
  expect(reads).toEqual([null, null, null, null, null, null, 1]);
  expect(notes.map(({ text }) => text)).toEqual([
    "a has restarted.",
    "a has restarted.",
    "a sends no metrics.",
    "a sends metrics again.",
    "The console has paused, or the clock was set.",
  ]);
});

test("keeps one hour, in the order of time", () => {
  const samples = Array.from({ length: 1_000 }, (_, at): [number] => [5 * at]);
  const { since, times } = historyOf(...samples);
  expect([since, times.length]).toEqual([1_400, 720]);
  expect(historyOf([10], [20], [15]).times).toEqual([10, 15]);
});
