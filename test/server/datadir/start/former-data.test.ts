import { mkdirSync, writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { formerDataRefusal } from "../../../../src/server/datadir/start/former-data.ts";
import { writeTimelineFile } from "../../../../src/server/datadir/timeline/timeline-file.ts";
import { nodeDisk } from "../../../../storage/disk/node-disk.ts";
import { directoryForTest } from "../../../support/fixtures.ts";
import { configWith, Machine, writeFile } from "../machine.ts";

const DIRS = configWith("--data-dir=/data/quorate", "--wal-dir=/log");

test.each([
  ["/data/quorate/restored", "member/state/table"],
  ["/data/quorate/damaged-1", "member/wal/0.wal"],
  ["/data/quorate/removed-2", "member/state/table"],
  ["/data/quorate/before-restore-1", "member/state/table"],
  ["/data/restored", "member/state/table"],
  ["/log/damaged-1", "0.wal"],
])("%s shows an earlier run", async (directory, file) => {
  const { disk } = new Machine();
  await writeFile(disk, `${directory}/${file}`, "content");
  expect(await formerDataRefusal(disk, DIRS)).toContain(`but ${directory} shows`);
});

test.each(["/log", "/data/quorate/member"])(
  "a timeline file in %s shows an earlier run if it has an id",
  async (path) => {
    const { disk } = new Machine();
    const timeline = { id: "0123456789abcdef", origin: "founded", since: "2026-01-01T00:00:00Z" } as const;
    await disk.makeDirectory(path);
    await writeTimelineFile(disk, path, { candidate: timeline });
    expect(await formerDataRefusal(disk, DIRS)).toBeUndefined();
    await writeTimelineFile(disk, path, { history: timeline });
    expect(await formerDataRefusal(disk, DIRS)).toContain(`but ${path}/history shows`);
  },
);

test("other files, a renamed `member` and the data of a neighbour do not", async () => {
  const top = directoryForTest();
  for (const path of ["m1/lost+found", "m1/member.old/wal", "m1/member", "m2/member/wal"])
    mkdirSync(`${top}/${path}`, { recursive: true });
  for (const path of ["m1/audit.log", "m1/member/lock"]) writeFileSync(`${top}/${path}`, "content");
  expect(await formerDataRefusal(nodeDisk, configWith(`--data-dir=${top}/m1`))).toBeUndefined();
});
