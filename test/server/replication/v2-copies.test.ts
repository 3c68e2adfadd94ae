import { expect, test, vi } from "vitest";
import { V2Writes } from "../../../src/server/replication/v2-copies.ts";
import { readWholeFile } from "../../../storage/disk/files.ts";
import { MemoryDisk } from "../../../storage/disk/memory-disk.ts";
import { v2Request } from "../datadir/etcd-directory.ts";

async function start(disk: MemoryDisk) {
  await disk.makeDirectory("/member");
  const warn = vi.fn();
  const part = new V2Writes({ disk, memberDir: "/member", log: { warn } });
  const put = (index: number, val: string) =>
    part.applied({ isV2Write: true }, v2Request(index, "PUT", "/1/k", { val }));
  return { part, put, warn };
}

test("the writes of two runs survive power failures, one in each line", async () => {
  let disk = new MemoryDisk();
  for (const first of [1, 3]) {
    const { part, put } = await start(disk);
    put(first, "two\nlines");
    put(first + 1, "two\nlines");
    await part.stop();
    disk = disk.crash(() => 0);
  }
  const text = String(await readWholeFile(disk, "/member/v2-writes.jsonl"));
  const lines = text.trim().split("\n");
  expect(lines.map((line) => JSON.parse(line))).toEqual(
    [1, 2, 3, 4].map((index) => ({ index, method: "PUT", path: "/1/k", value: "two\nlines" })),
  );
});

test("a backlog holds further entries, until even a failing disk has answered", async () => {
  const disk = new MemoryDisk();
  const { part, put, warn } = await start(disk);
  vi.spyOn(disk, "create").mockRejectedValue(new Error("no space"));
  for (let index = 1; index <= 5; index++) put(index, "v".repeat(1 << 20));
  expect(part.holdsApply).toBe(true);
  await part.stop();
  expect(part.holdsApply).toBe(false);
  expect(warn.mock.lastCall).toMatchObject([{ error: "Error: no space" }, "could not save a write of the v2 API"]);
});
