import { expect, test } from "vitest";
import { must } from "../../../../raft/assert.ts";
import { descentText } from "../../../../src/server/datadir/timeline/descent.ts";
import { timelineAt } from "../../../../src/server/datadir/timeline/own-timeline.ts";
import { recoveryOf } from "../../../../src/server/datadir/timeline/recovery.ts";
import { readTimelineFile, writeTimelineFile } from "../../../../src/server/datadir/timeline/timeline-file.ts";
import { MemoryDisk } from "../../../../storage/disk/memory-disk.ts";

const timeline = { id: "00000000000000aa", origin: "founded", since: "2026-01-01T00:00:00Z" } as const;

async function written(record: Parameters<typeof writeTimelineFile>[2]): Promise<MemoryDisk> {
  const disk = new MemoryDisk();
  await disk.makeDirectory("/member");
  await writeTimelineFile(disk, "/member", record);
  return disk.crash(() => 0);
}

test.each([
  [[], timeline],
  [[30], timeline],
  [[4096 + 30], timeline],
  [[30, 4096 + 30], undefined],
])("a changed digit at %j never gives another id", async (positions, expected) => {
  const disk = await written({ history: timeline });
  const file = must(await disk.open("/member/history"), "the file exists");
  for (const position of positions) await file.write(Buffer.from("1"), position);
  expect(await readTimelineFile(disk, "/member")).toEqual({ history: expected, isDamaged: positions.length > 0 });
});

test("the id of a forced cluster counts only when the log has its term", async () => {
  const next = { ...timeline, id: "00000000000000bb", origin: "forced" } as const;
  const record = await readTimelineFile(
    await written({ history: timeline, forced: { history: next, term: 1002 } }),
    "/member",
  );
  expect([timelineAt(record, 2), timelineAt(record, 1002)]).toEqual([timeline, next]);
});

test("a failover of 0.6.0 is read without the terms by which that release may undo it", async () => {
  const failover = { ...timeline, origin: "forced", supersedes: ["00000000000000bb"] } as const;
  const released = { ...failover, lostInTerms: [2] };
  expect((await readTimelineFile(await written({ history: released }), "/member")).history).toEqual(failover);
});

test.each([10, 50, 120, 253])("two recoveries fit into the file, with host names of %i letters", async (letters) => {
  const most = 999_999_999_999_999;
  const numbers = [...Array(30).keys()];
  const point = { history: `branch-${timeline.id}-000000cc`, index: most };
  const descent = descentText({ parent: point, replaces: numbers.map(() => point) });
  const kinship = {
    sources: numbers.map((number) => String(number).padStart(16, "0")),
    peers: numbers.map((number) => `https://${String(number).padEnd(letters, "x")}:2380`),
    quorum: 4,
  };
  const recovery = recoveryOf(kinship, most, { mvcc: { currentRevision: most }, auth: { revision: most } });
  expect(recovery.peers[0]).toBe(kinship.peers[0]);
  const history = { ...timeline, descent, recovery };
  const record = { history, forced: { history, term: most } };
  expect(await readTimelineFile(await written(record), "/member")).toEqual({ ...record, isDamaged: false });
});
