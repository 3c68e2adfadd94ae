import { join } from "node:path";
import { faultsOf, INSTALLATIONS, machineBefore, type Version } from "../../../test/server/datadir/installations.ts";
import { configWith } from "../../../test/server/datadir/machine.ts";
import { saveDisk } from "../../../test/support/released-data.ts";
import { builtRelease, type Release } from "../../../test/support/released-version.ts";

/** Records each disk that a fault during an installation leaves, as WAL-DIR/INSTALLATION/NUMBER. It needs the sources of 0.3.0. */
export async function recordInstallations(release: Release, directory: string): Promise<void> {
  const files = ["bootstrap.ts", "damaged-data.ts", "new-member.ts", "repair.ts"];
  const modules = files.map((file) => import(join(builtRelease(release), "src", "datadir", file)));
  const version: Version = Object.assign({}, ...(await Promise.all(modules)));
  for (const walDir of ["/a/member/wal", "/log"]) {
    const config = configWith(`--wal-dir=${walDir}`);
    for (const installation of INSTALLATIONS) {
      const origin = await machineBefore(installation, config);
      const left = await faultsOf(origin, (machine) => installation.run(machine, config, version));
      for (const [at, { disk }] of left.entries())
        await saveDisk(disk, join(directory, walDir, installation.name, `${at}`));
    }
  }
}
