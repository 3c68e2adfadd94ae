import { expect, test } from "vitest";
import { writeNewFile } from "../../storage/disk/files.ts";
import { MemoryDisk } from "../../storage/disk/memory-disk.ts";

test("a directory that was removed and made again survives a power failure, as on a real disk", async () => {
  const disk = new MemoryDisk();
  await disk.makeDirectory("/data/member");
  await disk.removeTree("/data");
  await disk.makeDirectory("/data/member");
  await writeNewFile(disk, "/data/member/log", [Buffer.from("entry")]);
  await disk.syncDirectory("/data/member");
  for (const choose of [() => 0, (n: number) => n]) expect(disk.crash(choose).paths()).toEqual(["/data/member/log"]);
});
