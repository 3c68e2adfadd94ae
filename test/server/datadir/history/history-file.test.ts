import { expect, test } from "vitest";
import { must } from "../../../../raft/assert.ts";
import { readHistoryFile, writeHistoryFile } from "../../../../src/server/datadir/history/history-file.ts";
import { historyAt } from "../../../../src/server/datadir/history/own-history.ts";
import { MemoryDisk } from "../../../../storage/disk/memory-disk.ts";

const history = { id: "00000000000000aa", origin: "founded", since: "2026-01-01T00:00:00Z" } as const;

async function written(record: Parameters<typeof writeHistoryFile>[2]): Promise<MemoryDisk> {
  const disk = new MemoryDisk();
  await disk.makeDirectory("/member");
  await writeHistoryFile(disk, "/member", record);
  return disk.crash(() => 0);
}

test.each([
  [[], history],
  [[30], history],
  [[4096 + 30], history],
  [[30, 4096 + 30], undefined],
])("a changed digit at %j never gives another id", async (positions, expected) => {
  const disk = await written({ history });
  const file = must(await disk.open("/member/history"), "the file exists");
  for (const position of positions) await file.write(Buffer.from("1"), position);
  expect(await readHistoryFile(disk, "/member")).toEqual({ history: expected, isDamaged: positions.length > 0 });
});

test("the id of a forced cluster counts only when the log has its term", async () => {
  const next = { ...history, id: "00000000000000bb", origin: "forced" } as const;
  const record = await readHistoryFile(await written({ history, forced: { history: next, term: 1002 } }), "/member");
  expect([historyAt(record, 2), historyAt(record, 1002)]).toEqual([history, next]);
});
