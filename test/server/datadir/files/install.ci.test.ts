import { readdirSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, describe, test } from "vitest";
import { temporaryPaths } from "../../../storage/store-fixtures.ts";
import { extractRecording, loadDisk } from "../../../support/released-data.ts";
import { builtRelease, LAST_RELEASE } from "../../../support/released-version.ts";
import { CURRENT, checkFaults, INSTALLATIONS, type Version } from "../installations.ts";
import { configWith, Machine } from "../machine.ts";

const TIMEOUT_MS = 600_000;
const recording = extractRecording("b888c1cc", "installations", temporaryPaths()());
let released: Version;

beforeAll(async () => {
  const sources = ["datadir/files/damaged-data.ts", "recovery/heal/repair.ts", "recovery/restore/new-member.ts"].map(
    (file) => `src/server/${file}`,
  );
  const modules = [...sources, "test/server/datadir/start-data.ts"].map(
    (file) => import(join(builtRelease(LAST_RELEASE), file)),
  );
  const exported = Object.assign({}, ...(await Promise.all(modules)));
  released = { ...exported, bootstrap: exported.startData };
}, TIMEOUT_MS);

describe.each(["/a/member/wal", "/log"])("with the log in %s", { timeout: TIMEOUT_MS }, (walDir) => {
  const config = configWith(`--wal-dir=${walDir}`);

  test.each(INSTALLATIONS)("$name survives a second fault during the recovery", (installation) =>
    checkFaults(installation, config, [CURRENT, CURRENT, CURRENT]),
  );

  test.each(INSTALLATIONS)("$name that was interrupted in 0.3.0 is continued here", async (installation) => {
    const directory = join(recording, walDir, installation.name);
    const disks = await Promise.all(readdirSync(directory).map((name) => loadDisk(join(directory, name))));
    await checkFaults(
      installation,
      config,
      [CURRENT],
      disks.map((disk) => new Machine(disk)),
    );
  });

  test.each(INSTALLATIONS)(
    "$name can be interrupted in the last release and continued here, and the reverse",
    async (installation) => {
      await checkFaults(installation, config, [released, CURRENT]);
      await checkFaults(installation, config, [CURRENT, released]);
    },
  );
});
