import { expect, test, vi } from "vitest";
import { LogCutter } from "../../../../src/server/replication/snapshots/log-cutter.ts";

const APPLIED = { index: 90, term: 2, confState: { voters: [1n], learners: [] } };

function create(keepSegments = 1) {
  const wal = { cut: vi.fn(async () => undefined), segmentCount: 1, firstIndex: 5 };
  const enqueue = vi.fn();
  const onFatal = (error: unknown) => expect.unreachable(String(error));
  const positions = { windowStart: () => 80, floor: () => Infinity, point: () => APPLIED };
  return { wal, enqueue, cutter: new LogCutter({ ...positions, wal, keepSegments, enqueue, onFatal }) };
}

test("the log keeps the entries of the last flush, and those that are only applied", () => {
  const { wal, cutter } = create();
  cutter.flushed(20);
  wal.segmentCount = 9;
  cutter.flushed(40);
  expect(wal.cut.mock.calls).toEqual([[20, 1]]);
});

test.each([
  [5, [[20, 1]]],
  [0, []],
])("on a full disk, a log that keeps %d segments is cut to what the member needs: %j", (keepSegments, cuts) => {
  const { wal, cutter } = create(keepSegments);
  wal.segmentCount = 5;
  cutter.flushed(20);
  cutter.flushed(40);
  cutter.makeRoom();
  expect(wal.cut.mock.calls).toEqual(cuts);
});

test("a member that starts with a cut log offers a snapshot", () => {
  const { enqueue, cutter } = create();
  cutter.start();
  expect(enqueue.mock.calls).toEqual([[{ kind: "snapshotAvailable", metadata: APPLIED, storedFrom: 5 }]]);
});
