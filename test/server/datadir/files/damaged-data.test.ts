import { expect, test } from "vitest";
import { replaceData } from "../../../../src/server/datadir/files/damaged-data.ts";
import { nameOf } from "../../../../src/server/datadir/files/install.ts";
import { hasMark, MARKS } from "../../../../src/server/datadir/files/markers.ts";
import { findObstacle } from "../../../../src/server/datadir/start/obstacles.ts";
import { MemoryDisk } from "../../../../storage/disk/memory-disk.ts";
import { readWalStart } from "../../../../storage/wal/wal-look.ts";
import { chooser, METADATA } from "../../../storage/wal-fixtures.ts";
import { configWith, writeFile } from "../machine.ts";

const POINT = { index: 40, term: 3 };
const STATE_FILE = "/a/member/state/rows";

async function receive(disk: MemoryDisk): Promise<void> {
  await disk.removeTree("/a/incoming");
  await writeFile(disk, `/a/incoming/${nameOf(POINT)}/rows`, "received");
}

test.each([[[]], [["--wal-dir=/log"]], [["--wal-dir=/a"]], [["--wal-dir=/a/member/other"]]])(
  "a crash at any step leaves the old data, the new data, or a refusal, and deletes nothing: %j",
  async (flags) => {
    const config = configWith(...flags);
    const segments = [0, 1].map((n) => `${config.walDir}/000000000000000${n}-0000000000000000.wal`);
    const old = [STATE_FILE, ...segments];
    const expectHealed = async (disk: MemoryDisk): Promise<void> => {
      expect(await findObstacle(disk, config)).toBeUndefined();
      expect(disk.peek(STATE_FILE).toString()).toBe("received");
      expect(await readWalStart(disk, config.walDir, { segmentBytes: 8192 })).toEqual(POINT);
    };
    const outcomes = new Set<string>();
    for (let step = 1; !outcomes.has("finished"); step++) {
      const disk = new MemoryDisk();
      for (const path of old) await writeFile(disk, path, `old ${path}`);
      await receive(disk);
      const crashAt = disk.operations + step;
      const crashed: MemoryDisk[] = [];
      disk.before = ({ count }) => {
        if (count === crashAt)
          crashed.push(disk.restart(), ...[1, 2, 3].map((seed) => disk.crash(chooser(seed * step))));
      };
      await replaceData(disk, config, { ids: METADATA, hardState: undefined }, POINT);
      if (crashed.length === 0) {
        outcomes.add("finished");
        await expectHealed(disk.crash(() => 0));
      }
      for (const after of crashed) {
        if (await hasMark(after, config, MARKS.healing)) {
          outcomes.add("refused");
          expect(await findObstacle(after, config)).toEqual({ kind: "halfHealed" });
          await receive(after);
          await replaceData(after, config, { ids: METADATA, hardState: undefined }, POINT);
        } else if (after.peek(STATE_FILE).toString() !== "received") {
          outcomes.add("unchanged");
          for (const path of old) expect(after.peek(path).toString()).toBe(`old ${path}`);
          continue;
        }
        await expectHealed(after);
        const contents = after.paths().map((path) => after.peek(path).toString());
        for (const path of old) expect(contents, `step ${step}`).toContain(`old ${path}`);
      }
    }
    expect([...outcomes].sort()).toEqual(["finished", "refused", "unchanged"]);
  },
);
