import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import type { Config } from "../../../../src/server/config/config.ts";
import type { DataDirs } from "../../../../src/server/datadir/files/state-files.ts";
import { finishRestore, restoreInPlace } from "../../../../src/server/recovery/restore/restore-in-place.ts";
import type { Disk } from "../../../../storage/disk/disk.ts";
import { nodeDisk } from "../../../../storage/disk/node-disk.ts";
import { directoryForTest } from "../../../support/fixtures.ts";

const LOG_FILES = ["0-0.wal", "1-9.wal"];

async function fill({ dataDir, walDir }: DataDirs, content: string): Promise<void> {
  for (const directory of [`${dataDir}/member/state`, walDir]) mkdirSync(directory, { recursive: true });
  for (const path of pathsIn({ dataDir, walDir })) writeFileSync(path, content);
}

const pathsIn = ({ dataDir, walDir }: DataDirs): string[] => [
  `${dataDir}/member/state/rows`,
  ...LOG_FILES.map((name) => `${walDir}/${name}`),
];
const contentOf = (dirs: DataDirs): string[] => pathsIn(dirs).map((path) => readFileSync(path, "utf8"));

function crashingAfter(renames: number): Disk {
  let left = renames;
  return { ...nodeDisk, rename: (from, to) => (left-- > 0 ? nodeDisk.rename(from, to) : Promise.reject("crash")) };
}

test.for(["data/member/wal", "log"])(
  "after a crash at any rename, a restore keeps both copies whole (%s)",
  async (log) => {
    let crashes = 0;
    for (let hasCrashed = true; hasCrashed; crashes++) {
      const root = directoryForTest();
      const dirs = { dataDir: `${root}/data`, walDir: `${root}/${log}` };
      await fill(dirs, "former");
      const restoring = restoreInPlace(dirs as Config, crashingAfter(crashes), (staged) => fill(staged, "new"));
      hasCrashed = await restoring.then(
        () => false,
        (error) => error === "crash" || Promise.reject(error),
      );
      expect(await finishRestore(dirs, nodeDisk)).toBe(hasCrashed && crashes > 0);
      if (crashes === 0) {
        expect(contentOf(dirs)).toEqual(["former", "former", "former"]);
        continue;
      }
      const dataDir = `${dirs.dataDir}/before-restore-1`;
      const walDir = log === "log" ? `${dirs.walDir}/before-restore-1` : `${dataDir}/member/wal`;
      expect(contentOf(dirs)).toEqual(["new", "new", "new"]);
      expect(contentOf({ dataDir, walDir })).toEqual(["former", "former", "former"]);
      expect(readdirSync(dirs.dataDir)).toEqual(["before-restore-1", "member"]);
    }
    expect(crashes).toBe(log === "log" ? 8 : 3);
  },
);
