import { join } from "node:path";
import { expect, test } from "vitest";
import type { DiskFile } from "../../storage/disk/disk.ts";
import { nodeDisk } from "../../storage/disk/node-disk.ts";
import { withoutSync } from "../../storage/disk/unsynced-disk.ts";
import { temporaryPaths } from "./store-fixtures.ts";

const newPath = temporaryPaths();

test("a disk without sync writes and reads like the one behind it, and syncs no written data", async () => {
  const directory = newPath();
  await nodeDisk.makeDirectory(directory);
  let syncs = 0;
  const counting = (file: DiskFile): DiskFile =>
    new Proxy(file, {
      get(target, name) {
        if (name === "sync" || name === "writeSynced") syncs++;
        const value: unknown = Reflect.get(target, name);
        return typeof value === "function" ? value.bind(target) : value;
      },
    });
  const disk = withoutSync({ ...nodeDisk, create: async (path) => counting(await nodeDisk.create(path)) });
  const file = await disk.create(join(directory, "log"));
  await file.allocate(8);
  await file.writeSynced(Buffer.from("abc"), 0);
  await file.write(Buffer.from("def"), 3);
  await file.sync();
  await file.close();
  await disk.syncDirectory(directory);
  const reopened = await disk.open(join(directory, "log"));
  const content = Buffer.alloc(8);
  expect(await reopened?.read(content, 0)).toBe(8);
  expect(content.toString()).toBe("abcdef\0\0");
  await reopened?.close();
  expect(syncs).toBe(0);
});
